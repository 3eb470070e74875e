"""Dates and clock times in a table.  dateutil reads each cell, and this module settles what only a whole column can."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.textfiles import Text

with later():
    from dateutil import parser

DAY = 86_400.0  # seconds
_NO_DATE = datetime(1904, 1, 1, tzinfo=UTC)
_CLOCK = re.compile(r"\d:\d|\d[-./]\d\d?[-./]\d\d?(?!\d)|\d[-./]\d\d?[-./]\d{4}|\d[ -][A-Za-z]{3,9}\.?[ -]\d|, \d{4}$")
_YEAR_LAST = re.compile(r"(?<![\d:])(\d\d?)([-./])(\d\d?)\2(\d{4}|\d\d)(?!\d)")
_RESPELT = {  # forms that dateutil refuses or misreads
    re.compile(r"(?<=\d)[T_](?=\d)"): " ",
    re.compile(r"(?<=\d \d\d)([-.])(\d\d)\1"): r":\2:",  # 10.16.30, as in the name of a file
    re.compile(r"(?<=\d \d\d)[-.]"): ":",
    re.compile(r"(UTC|GMT)(?=[-+]\d)"): "",  # it would read UTC+1 as POSIX does, an hour behind
    re.compile(r"([-+][\d:]+) [A-Z]{3,5}$"): r"\1",  # the name of a zone beside its offset
}
_AS_OFFSET = "write each zone as an offset, as in 09:00:00-05:00"
_AS_ISO = "write it with the year first, as in 2019-12-14 10:16:30"


def is_clock(cell: str) -> bool:
    """Whether it is meant as a date or a time of day, and not as a number.

    >>> [is_clock(cell) for cell in ("13.03.2024", "13 Mar 2024", "9:16:30", "1.234.567", "2.5 min")]
    [True, True, True, False, False]
    """
    return _CLOCK.search(cell) is not None


def read_clocks(file: Text, cells: Iterable[tuple[int, str]]) -> dict[str, float]:
    """Return the seconds since 1970 of the cells that are dates, or since midnight if they are times of day.

    A zone that has only a name counts as UTC, since only the differences of times are used.
    """
    lines = {cell: line for line, cell in cells if is_clock(cell)}
    with suppress(ValueError):  # long files have ISO's form, which Python reads far faster
        moments = ((cell, datetime.fromisoformat(_respelt(cell))) for cell in lines)
        return {cell: moment.replace(tzinfo=moment.tzinfo or UTC).timestamp() for cell, moment in moments}
    is_day_first, zones, years, seconds = _is_day_first(file, lines), set(), set(), {}

    def offset_of(name: str | None, offset: int | None) -> int:
        zones.add(name if offset is None else None)
        return offset or 0

    for cell, line in lines.items():
        if re.fullmatch(r"\d\d?:\d\d([.,]\d+)?", cell):
            advice = f"add its date, or write {cell}:00 or 00:{cell:0>5}"
            raise file.fault(line, f"the time {cell!r} may count hours or minutes; {advice}.")
        text = _respelt(cell)
        try:
            is_swapped = is_day_first and _YEAR_LAST.search(text) is not None
            moment = parser.parse(text[:100], default=_NO_DATE, dayfirst=is_swapped, tzinfos=offset_of)
            seconds[cell] = moment.timestamp() - (_NO_DATE.timestamp() if moment.year == _NO_DATE.year else 0)
        except ValueError, OverflowError:
            raise file.fault(line, f"cannot read the time {cell[:60]!r}; {_AS_ISO}, and any zone as +01:00.") from None
        years.add(moment.year != _NO_DATE.year)
        if len(years) > 1 or (moment.year == _NO_DATE.year and moment.date() != _NO_DATE.date()):
            raise file.fault(line, f"at {cell[:60]!r}, a date is missing or has no year; {_AS_ISO}.")
        if len(zones) > 1:  # CST, for example, has three offsets
            raise file.fault(line, f"the time zone changes at {cell!r}; {_AS_OFFSET}.")
    return seconds


def past_midnight(clocks: list[float]) -> list[float]:
    """Count on into the next day where times of day fall by more than half a day.

    All neighbours are then taken to be less than half a day apart, so rows in disorder still go back.

    >>> past_midnight([DAY - 1, 0, 1])
    [86399.0, 86400.0, 86401.0]
    """
    passes_midnight = np.any(np.diff(clocks) < -DAY / 2) and np.abs(clocks).max() < 2 * DAY  # it has no dates
    return np.unwrap(clocks, period=DAY).tolist() if passes_midnight else clocks


def _respelt(cell: str) -> str:
    for form, plain in _RESPELT.items():
        cell = form.sub(plain, cell)
    return cell


def _is_day_first(file: Text, lines: Mapping[str, int]) -> bool:
    """Tell 13/3/2024 from 3/13/2024.  Where all dates are the same, either reading gives the same differences."""
    dates = {date.groups(): cell for cell in lines if (date := _YEAR_LAST.search(_respelt(cell)))}
    firsts, marks, seconds, years = ({date[k] for date in dates} for k in range(4))
    is_day_first = max(map(int, firsts), default=0) > 12 or marks == {"."}
    is_month_first = max(map(int, seconds), default=0) > 12
    may_begin_with_year = not is_month_first and len(years) > 1 and min(map(len, years)) == 2
    if len(dates) > 1 and (is_day_first == is_month_first or may_begin_with_year):
        cell = next(iter(dates.values()))
        raise file.fault(lines[cell], f"in dates such as {cell[:60]!r}, it is unclear which is the day; {_AS_ISO}.")
    return is_day_first

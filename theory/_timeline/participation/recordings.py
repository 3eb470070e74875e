"""Read a recording of when each client is on.  It is a table in one of three layouts:

    wide     time, and then a column with 0 or 1 for each client
    spells   client, start, end: one row for each time that a client is on, unless a state says that it is off
    log      time, client, state: one row for each change

Times are numbers, dates or times of day.  A table may come as JSON, as do the traces of FedScale and SkyPilot, which
``spells.py`` reads.  The clients are sorted by their names.
"""

import csv
import io
import json
import os
import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from datetime import timedelta
from itertools import pairwise
from pathlib import Path
from typing import cast

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.tables import TITLE_ROWS, first_lines, separator_of
from verify_rates._support.textfiles import Text, read_text
from verify_rates.errors import UsageError
from verify_rates.solvers._data_paths import files_in, natural_order
from verify_rates.theory._measurements.clocks import DAY, is_clock, may_be_serial_days, read_clocks
from verify_rates.theory._measurements.tables import Column, body, decimal_mark, number
from verify_rates.theory._notation import units
from verify_rates.theory._timeline.participation.spells import Spells, of_fedscale, of_skypilot, while_on

with later():
    from pandas import DataFrame

WHAT = "table of on and off times"
LAYOUTS = "a time and 0 or 1 for each client; client, start and end; or time, client and state"
CLIENT = Column("client", r"(client|worker|device|user|node|host|learner|machine|guid|id)( ?(id|name))?", "count")
START, END, TIME = (
    Column(name, pattern, "time", least="")
    for name, pattern in {
        "start": r"(event |session )?(start|begin|from|on|online|active|up)( ?(time|at))?",
        "end": r"(event |session )?(end|stop|to|until|off|offline|inactive|down)( ?(time|at))?",
        "time": r"t|time( ?stamp)?|date( ?time)?|",
    }.items()
)
STATE = Column("state", r"state|status|event( type)?|available|availability|(is )?(on|online|active|up)", "count")
EVENTS = {
    **dict.fromkeys(("add", "added", "join", "joined", "connect", "connected", "start"), True),
    **dict.fromkeys(("remove", "removed", "leave", "left", "disconnect", "disconnected", "stop", "preempted"), False),
}
STATES = {
    **EVENTS,
    **dict.fromkeys(("1", "true", "yes", "on", "online", "up", "available", "active"), True),
    **dict.fromkeys(("0", "false", "no", "off", "offline", "down", "unavailable", "inactive"), False),
}
ROW_LABELS = "index"  # stands for the header that pandas leaves empty
VAGUE = {"id", *STATES.keys() - EVENTS.keys()}  # such a header counts only if no other fits
COUNTER = r"(round|step|epoch|iteration|slot|tick|interval|period|weekday|month|year)s?"
REMARKS = r"(?i)(note|remark|comment)s?"
LATEST = 1e11  # seconds since 1970; a larger stamp counts in a shorter unit


def spells_in_file(path: str) -> Spells:
    """Read a table, a JSON file, or a folder with SkyPilot's JSON file for each zone."""
    if os.path.isdir(path):
        zones = {Path(name).stem: _json_in(read_text(name, WHAT)) for name in files_in(path) or ()}
        return of_skypilot(zones, path)
    file = read_text(path, WHAT)
    if not re.match(r"\s*(\{|\[\s*[\[{])", file.text):
        return _Reader(file, path).read()
    content = _json_in(file)
    if isinstance(content, dict) and content.keys() >= {"metadata", "data"}:
        return of_skypilot({Path(path).stem: content}, path)
    return spells_in_table(content, path)


def _json_in(file: Text) -> object:
    try:
        return json.loads(file.text)
    except (ValueError, RecursionError) as error:
        raise UsageError(f"cannot read {file.path} as JSON: {error}.") from None


def spells_in_table(given: object, path: str = "") -> Spells:
    """Read a data frame, a dictionary of columns or of clients, or a list of records or of the wide layout's rows."""
    if isinstance(given, Mapping) and given and all(isinstance(one, Mapping) for one in given.values()):
        if any("active" in one or "inactive" in one for one in given.values()):
            return of_fedscale(given, path)
        given = {name: list(column.values()) for name, column in given.items()}  # as pandas writes its columns
    text, given = io.StringIO(), _columns_of(given) if hasattr(given, "columns") else given
    try:
        if isinstance(given, Mapping):
            given = [list(given), *zip(*given.values(), strict=True)]
        elif isinstance(given, list) and given and isinstance(given[0], Mapping):
            given = [list(given[0]), *([record[name] for name in given[0]] for record in given)]
        csv.writer(text, delimiter="\t").writerows(cast(Iterable, given))
    except KeyError, TypeError, ValueError, csv.Error:
        raise UsageError(f"{path or 'available'} needs rows of equal length, with {LAYOUTS}.") from None
    return _Reader(Text(path or "available", WHAT, text.getvalue()), path).read()


def _columns_of(given: object) -> dict[str, list[str]]:
    """Return a data frame's cells as texts.  Its index is a column if it has a name of its own, or holds times."""
    frame, index = cast("DataFrame", given), getattr(given, "index", None)
    if index is not None and index.name not in frame.columns and (any(index.names) or index.dtype.kind in "mM"):
        frame = frame.reset_index()
    return {str(name): list(map(_as_text, frame[name])) for name in frame.columns}


def _as_text(cell: object) -> str:
    return f"{cell.total_seconds()} s" if isinstance(cell, timedelta) else str(cell)


class _Reader:
    """The columns of a table by their places.  The wide layout needs no header."""

    def __init__(self, file: Text, path: str = "") -> None:
        self._file, self._path, self._separator = file, path, separator_of(first_lines(file))
        rows = [row for row in file.rows(self._separator) if not row[1][0].startswith("# ")]
        if len(rows) > 1 and rows[1][1][0]:
            rows[0][1][0] = rows[0][1][0] or ROW_LABELS
        widths = [sum(map(bool, cells)) for _, cells in rows[:TITLE_ROWS]]
        if len(rows) < 2 or (width := max(widths, key=Counter(widths).__getitem__)) < 2:
            raise UsageError(f"{file.path} is no {WHAT}: it needs rows with {LAYOUTS}.")
        first = next(k for k, own in enumerate(widths) if own >= width)
        cells = rows[first][1]
        has_header = not (next(filter(None, cells))[0].isdigit() or is_clock(cells[0]))
        self._header = cells if has_header else [f"column {k}" if cell else "" for k, cell in enumerate(cells, 1)]
        self._has_header = has_header
        self._rows = body(file, self._header, rows[first + has_header :])
        self._join_date_and_time()

    def _join_date_and_time(self) -> None:
        names = [name.casefold() for name in self._header]
        if {"date", "time"} <= set(names):
            date, time = names.index("date"), names.index("time")
            self._header[date] = ""
            for _, cells in self._rows:
                cells[time] = f"{cells[date]} {cells[time]}"

    def read(self) -> Spells:
        client, start, end, time, state = map(self._find, (CLIENT, START, END, TIME, STATE))
        if client is not None and start is not None and end is not None:
            return self._read_spells(client, start, end, None if state == start else state)  # "on" may be either
        if client is not None and time is not None and state is not None:
            return self._read_log(client, time, state)
        if client is not None and time is None:  # as with a row for each client, and a column for each time
            raise UsageError(f"{self._file.path} names clients, but lacks a column; it needs {LAYOUTS}.")
        if state is not None and self._rows[0][1][state].lower() in EVENTS:
            raise UsageError(f"{self._file.path} has events, but no column such as client or node.")
        if not self._has_header and EVENTS.keys() & set(self._rows[0][1]):
            header = "'time (ms),event,node' for events such as add and remove"
            raise UsageError(f"{self._file.path} needs a header with the unit of its times, as {header}.")
        return self._read_wide(time)

    def _read_spells(self, client: int, start: int, end: int, state: int | None) -> Spells:
        spells = self._times([start, end], np.arange(2 * len(self._rows)).reshape(-1, 2).tolist()).reshape(-1, 2)
        for row in np.flatnonzero(spells[:, 0] > spells[:, 1])[:1]:
            raise self._file.fault(self._rows[row][0], "this spell ends before it starts.")
        is_on = np.ones(len(spells), bool) if state is None else self._states(state)
        of_each = {name: spells[rows][is_on[rows]] for name, rows in self._rows_of_each(client)}
        return self._checked(of_each, spells.min(), spells.max())

    def _read_log(self, client: int, time: int, state: int) -> Spells:
        if len(names := [name for name in self._header if TIME.unit_in(name) is not None]) > 1:
            raise UsageError(f"both {names[0]!r} and {names[1]!r} of {self._file.path} are times; join them in one.")
        clients, states, of_each = self._rows_of_each(client), self._states(state), {}
        times = self._times([time], [rows for _, rows in clients])
        begin, last = times.min(), times.max()
        for name, rows in clients:
            first = min(rows, key=times.__getitem__)
            was_on = EVENTS.get(self._rows[first][1][state].lower()) is False  # else it could not leave
            of_each[name] = while_on(np.r_[begin, times[rows]], np.r_[was_on, states[rows]], last)
        return self._checked(of_each, begin, last)

    def _read_wide(self, time: int | None) -> Spells:
        named = [place for place, name in enumerate(self._header) if name and not re.fullmatch(REMARKS, name)]
        time = named[0] if time is None else time
        if re.fullmatch(COUNTER, self._header[time], re.IGNORECASE) and not is_clock(self._rows[0][1][time]):
            raise UsageError(f"{self._file.path} counts by {self._header[time]}; give the time of each row instead.")
        named.sort(key=lambda place: natural_order(self._header[place].casefold()))
        places = [place for place in named if place != time and self._header[place] != ROW_LABELS]
        states = {self._header[at] if self._has_header else str(k): self._states(at) for k, at in enumerate(places)}
        if len(states) < len(places):
            raise UsageError(f"two columns of {self._file.path} have the same name; each client has one.")
        times = self._times([time], [range(len(self._rows))])
        for earlier, following in pairwise(np.argsort(times, kind="stable")):
            if times[earlier] == times[following]:
                raise self._file.fault(self._rows[following][0], "an earlier row has this time too.")
        moments = np.sort(times)
        last = 2 * moments[-1] - moments[-2:][0]  # the last row lasts as long as the one before it
        return self._checked({name: while_on(times, own, last) for name, own in states.items()}, moments[0], last)

    def _checked(self, of_each: Mapping[str, np.ndarray], begin: float, end: float) -> Spells:
        if begin == end:
            raise UsageError(f"all times in {self._file.path} are the same.")
        return Spells(of_each, begin, end, self._path)

    def _find(self, column: Column) -> int | None:
        found = {place: name for place, name in enumerate(self._header) if column.unit_in(name) is not None}
        return min(found, key=lambda place: found[place].casefold() in VAGUE, default=None)

    def _cells(self, place: int) -> list[tuple[int, str]]:
        return [(line, cells[place]) for line, cells in self._rows]

    def _rows_of_each(self, place: int) -> list[tuple[str, list[int]]]:
        rows: dict[str, list[int]] = {}
        for row, (line, name) in enumerate(self._cells(place)):
            if name in ("", "nan"):
                raise self._file.fault(line, "this row names no client.")
            rows.setdefault(name.casefold(), []).append(row)
        return [(self._rows[rows[name][0]][1][place], rows[name]) for name in sorted(rows, key=natural_order)]

    def _times(self, places: Sequence[int], runs: Sequence[Sequence[int]]) -> np.ndarray:
        """Return these columns' times, row after row.  ``runs`` lists those that follow each other in time."""
        clocks = read_clocks(self._file, (cell for place in places for cell in self._cells(place)))
        named = [Column(name, "", "time", header=name).unit_in(name) for name in (self._header[k] for k in places)]
        times = np.column_stack([self._seconds(*column, clocks) for column in zip(places, named, strict=True)]).ravel()

        # Times of day, and hours or days that a calendar counts, begin anew.  Sorting them would mix up the rows.
        length = units.factor(named[0] or "s", "time") or 1
        is_of_a_day = (clocks or length == 3600) and times.min() > -DAY / 2 and times.max() <= DAY
        in_order = _across_midnight(times, runs) if is_of_a_day else times
        if in_order is None or (length >= DAY and not clocks and any(np.any(np.diff(times[run]) < 0) for run in runs)):
            raise UsageError(f"the times in {self._file.path} go back; sort the rows, or give each its full date.")
        return in_order

    def _seconds(self, place: int, unit: str | None, clocks: Mapping[str, float]) -> np.ndarray:
        """Numbers without a unit are seconds."""
        file, cells = self._file, self._cells(place)
        mark, column = decimal_mark(file, cells, self._separator), TIME._replace(name=self._header[place][:30])
        times = np.array(
            [clocks[cell] if cell in clocks else number(file, k, cell, column, unit or "s", mark) for k, cell in cells]
        )
        if times.max() > LATEST:
            raise UsageError(f"the times in {file.path} are too large for seconds; name their unit, as (ms).")
        is_bare = not (unit or clocks)
        if is_bare and may_be_serial_days(times):
            why = f"{cells[0][1]} may be a spreadsheet's date; write dates, or add (s) or (days) to the header."
            raise file.fault(cells[0][0], why)
        return times

    def _states(self, place: int) -> np.ndarray:
        states = []
        for line, cell in self._cells(place):
            if (state := STATES.get(re.sub(r"(?<=\d)[.,]0*$", "", cell.lower()))) is None:
                why = f"{self._header[place]:.30} = {cell!r:.30} is neither on nor off; the columns are {LAYOUTS}."
                raise self._file.fault(line, why)
            states.append(state)
        return np.array(states, bool)


def _across_midnight(times: np.ndarray, runs: Sequence[Sequence[int]]) -> np.ndarray | None:
    """Count times of day from where the recording begins, so that each run of them is in order.  None if none does.

    Of the possible beginnings, that of the shortest recording counts.

    >>> _across_midnight(3600.0 * np.array([22, 23, 0, 1]), [range(4)]) / 3600
    array([0., 1., 2., 3.])
    """
    if np.all(np.diff(times) >= 0):
        return times
    moments = np.unique(times % DAY)
    after_longest_gap = moments[np.argmax(np.diff(moments, prepend=moments[-1] - DAY))]
    readings = [times, (times - times[0]) % DAY, (times - after_longest_gap) % DAY]
    possible = (one for one in readings if all(np.all(np.diff(one[run]) >= 0) for run in runs))
    return min(possible, key=np.ptp, default=None)

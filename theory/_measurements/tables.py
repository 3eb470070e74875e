"""The reader of tables with named columns.

It finds the separator, the header, the units and the decimal mark.  If a file can be read in two ways, it says so.
"""

import math
import re
from collections.abc import Iterable, Sequence
from fractions import Fraction
from itertools import islice
from typing import Any, NamedTuple

from verify_rates._support import tables
from verify_rates._support.tables import TITLE_ROWS, TOTAL
from verify_rates._support.textfiles import Row, Text
from verify_rates.errors import UsageError
from verify_rates.theory._measurements.clocks import is_clock, past_midnight, read_clocks
from verify_rates.theory._notation import units

NOTHING = ("", "-", "--", "n/a")
_EXAMPLE = {"time": "ms", "size": "bytes", "rate": "Mbit/s"}


class Column(NamedTuple):
    """A column that a table should have."""

    name: str  # the usual header, and the key in every row
    pattern: str  # matches its headers without the unit; an empty alternative lets a bare unit match
    kind: str = "text"  # or count, time, size, rate
    needed: bool = True
    least: str = "at least 0"  # or "positive", or "" for any finite number
    takes_clock: bool = False  # its cells may be clock times
    header: str = ""  # the user's choice, in place of the pattern
    unit: str = ""  # the user's, for a file that names none
    header_option: str = ""  # the options by which the user gives these two, if there are any
    unit_option: str = ""

    def unit_in(self, header: str) -> str | None:
        """The unit that a header of this column names, "" if it names none,
        and None for the header of another column.
        """
        words = re.sub(r"[\s_()\[\]#*,-]+", " ", re.sub(r"(?<=[a-z]{2})(?=[A-Z])", " ", header)).split()
        if len(words) > 2 and " ".join(words[-2:]).lower() in ("of day", "of week"):  # hour_of_day counts hours
            words = words[:-2]
        if self.header:
            endings = (" ".join(words[k:]) for k in range(len(words)))
            named = next((ending for ending in endings if units.is_unit(ending, self.kind)), "")
            is_chosen = header.strip("'").casefold() == self.header.strip("'").casefold()
            return named if is_chosen else None
        for k in range(len(words), -1, -1) if 0 < len(words) < 10 and words != ["B"] else ():
            unit = " ".join(words[k:]).removeprefix("in ")
            if re.fullmatch(self.pattern, " ".join(words[:k]), re.IGNORECASE) and (
                not unit or units.is_unit(unit, self.kind)
            ):
                return unit
        return None


class Table(NamedTuple):
    """Rows in seconds, bytes and bit/s, each with its line; the header of every column that was found;
    the text above the header.
    """

    rows: list[tuple[int, dict[str, Any]]]
    headers: dict[str, str]
    title: str


def separators_to_try(file: Text) -> list[str]:
    """The likely one comes first.  But most lines of a log are no table, so only the wanted header can tell."""
    likely = tables.separator_of(tables.first_lines(file))
    return [*sorted(tables.SEPARATORS, key=lambda sign: sign != likely), r"\s{2,}", tables.SPACES]


def find_table(file: Text, columns: Sequence[Column]) -> Table | None:
    """The table with these columns; None if the file has no such header, or no row under it.

    >>> text = Text("t.csv", "table", "Report\\nTime (ms);note\\n12,5;ok")
    >>> find_table(text, [Column("seconds", "time|", "time")]).rows
    [(3, {'seconds': 0.0125})]
    """
    found, separators = [], separators_to_try(file)
    for order, separator in enumerate(separators):
        for k, (line, cells) in enumerate(islice(file.rows(separator), TITLE_ROWS)):
            at = {
                c: places
                for c in columns
                if (places := [i for i, cell in enumerate(cells) if c.unit_in(cell) is not None])
            }
            sentence = len(separator) > 1 and any(cell.isdecimal() or re.search(r"\)[,;]", cell) for cell in cells)
            if all(c in at for c in columns if c.needed) and not sentence:
                if len(separator) > 1 and _spaces_lie_within_cells(file, line):
                    continue
                found.append((-len(at), order, k, at))
                break
    if not found:
        return None
    _, order, k, at = min(found, key=lambda f: f[:3])
    rows = list(file.rows(separators[order]))
    title = " ".join(cell for _, cells in rows[:k] for cell in cells)
    chosen = {c: _one(file, rows[k], c, places) for c, places in at.items()}
    values = _values(file, rows[k], body(file, rows[k][1], rows[k + 1 :]), chosen, separators[order])
    return Table(values, {c.name: rows[k][1][i] for c, i in chosen.items()}, title) if values else None


def _spaces_lie_within_cells(file: Text, line: int) -> bool:
    """Whether this line and the next have equally many cells by another separator, but not by their spaces."""
    lines = list(islice((text for number, text in file.lines() if number >= line), 2))
    header, row = lines[0], lines[-1]
    return len(header.split()) != len(row.split()) and any(0 < header.count(s) == row.count(s) for s in ",;\t|")


def no_table(file: Text, columns: Sequence[Column], also: str = "") -> UsageError:
    """The message for a file in which :func:`find_table` finds nothing."""
    first = next((f"its first line is {line[:60]!r}" for _, line in file.lines()), "the file is empty")
    names = ",".join(c.name for c in columns if c.needed)
    return file.refusal(
        f"{file.path} is no {file.what} ({first}): it needs a header with {names} and at least one row{also}."
    )


def _one(file: Text, header: Row, column: Column, places: list[int]) -> int:
    line, cells = header
    places = [i for i in places if cells[i].lower() == column.name] or places
    if len(places) > 1:
        first, second = (cells[i] for i in places[:2])
        option = column.header_option
        advice = f"choose one, as in 'FILE({option}={second})'" if option else "rename one of them"
        raise file.fault(line, f"both {first!r} and {second!r} can be the column {column.name}; {advice}.")
    return places[0]


def _is_comment(cells: list[str]) -> bool:
    """A spreadsheet's error, such as #DIV/0!, is none."""
    return re.match(r"#(?!\d|[A-Z/0]+[!?]|N/A)", cells[0]) is not None


def body(file: Text, header: list[str], rows: list[Row]) -> list[Row]:
    """The rows of data, each as long as the header: no comments, no repeated header, and no totals at the end."""
    rows = [(k, cells) for k, cells in rows if cells != header and not _is_comment(cells)]
    while len(rows) > 1 and TOTAL.fullmatch(next(cell for cell in rows[-1][1] if cell)):
        rows.pop()
    for line, cells in rows:
        if any(cell[:1].isdigit() for cell in cells[len(header) :]):
            raise file.fault(
                line,
                f"the row has {len(cells)} cells and the header {len(header)}; put numbers with a comma in quotes.",
            )
    return [(line, cells + [""] * (len(header) - len(cells))) for line, cells in rows]


def _values(
    file: Text, header: Row, rows: list[Row], at: dict[Column, int], separator: str
) -> list[tuple[int, dict[str, Any]]]:
    unit = {c: c.unit_in(header[1][i]) or "" for c, i in at.items() if c.kind != "text"}
    under = {c: text for c in unit if rows and (text := rows[0][1][at[c]].strip("()[] ")) not in NOTHING}
    if any(units.is_unit(text, c.kind) for c, text in under.items()) and not any(
        units.parts(text)[0] for text in under.values()
    ):
        for c, text in under.items():
            if not units.is_unit(text, c.kind):
                raise file.fault(
                    rows[0][0], f"{text!r} in the row of units is no unit of a {c.kind}, which {c.name} is."
                )
            if unit[c] and units.factor(unit[c], c.kind) != units.factor(text, c.kind):
                raise file.fault(
                    rows[0][0], f"the unit {text!r} contradicts the header {header[1][at[c]]!r}; change one of them."
                )
        unit, rows = unit | under, rows[1:]
    for c in (c for c in unit if c.unit):
        if units.factor(unit[c], c.kind) not in (None, units.factor(c.unit, c.kind)):
            raise file.fault(header[0], f"{c.unit_option}={c.unit} contradicts the unit {unit[c]!r}; leave it out.")
        unit[c] = c.unit
    at = {c: i for c, i in at.items() if c.needed or len(rows) == 1 or any(cells[i] for _, cells in rows)}
    of_times = [(line, cells[i]) for line, cells in rows for c, i in at.items() if c.takes_clock]
    clocks = read_clocks(file, of_times)
    in_turn = iter(past_midnight([clocks[cell] for _, cell in of_times if cell in clocks]))
    mark = decimal_mark(file, ((line, cells[i]) for line, cells in rows for c, i in at.items() if c in unit), separator)

    def value(line: int, cell: str, column: Column) -> object:
        if column.takes_clock and cell in clocks:
            return next(in_turn)
        return number(file, line, cell, column, unit[column], mark) if column in unit else cell

    return [(line, {c.name: value(line, cells[i], c) for c, i in at.items()}) for line, cells in rows]


def decimal_mark(file: Text, cells: Iterable[tuple[int, str]], separator: str) -> str:
    """That of the numbers before the cells' units."""
    numbers = ((line, units.parts(cell)[0]) for line, cell in cells if not is_clock(cell))
    return tables.decimal_mark(file, numbers, separator)


def number(file: Text, line: int, cell: str, column: Column, unit: str, mark: str) -> float:
    """The value of a cell in seconds, bytes or bit/s.  A unit in the cell overrides the unit of the column."""
    digits, own = units.parts(cell)
    plain, value = tables.plain_number(digits, mark), math.nan
    if cell.lower().lstrip("+-") not in ("nan", "inf", "infinity"):
        if plain is None or (own and not units.is_unit(own, column.kind)):
            mixed = f" (the decimal mark of this table is {mark!r})" if digits and not own else ""
            raise file.fault(line, f"{column.name} must be a number, not {cell[:60]!r}{mixed}.")
        unit = own or unit
        if not unit and column.kind in ("time", "rate"):
            advice = f"add one to the header, such as ({_EXAMPLE[column.kind]})"
            if column.unit_option:
                advice += f", or give it as in 'FILE({column.unit_option}={_EXAMPLE[column.kind]})'"
            raise file.fault(line, f"the {column.kind} {cell!r} has no unit; {advice}.")
        factor = units.factor(unit, column.kind) if unit else 1
        if factor is None:
            raise file.fault(
                line, f"the unit {unit!r} is ambiguous: write bit for bits or B for bytes, such as Mbit or MB."
            )
        value = float(plain) if factor == 1 else units.rounded(Fraction(plain) * factor)
    if not math.isfinite(value) or (column.least and value < 0) or (column.least == "positive" and value == 0):
        raise file.fault(line, f"{column.name} must be finite{column.least and ' and ' + column.least}, not {cell!r}.")
    return value

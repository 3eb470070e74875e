"""Write the rows of a result as CSV, in which users' names stay text."""

import csv
import io
import re
from collections.abc import Iterable, Mapping
from numbers import Number

from verify_rates._support.folders import without_folders

FORMULA_SIGNS = ("=", "+", "-", "@")
_NUMBER = re.compile(r"[-+]\d+(\.\d*)?(e[-+]?\d+)?")


def as_csv(rows: Iterable[Mapping[str, object]]) -> str:
    r"""Return a header and a line for each row.  A row may lack some columns.

    >>> as_csv([{"name": "+ momentum", "gain": -1}, {"name": "SGD"}])
    "name,gain\n'+ momentum,-1\nSGD,\n"
    """
    rows = list(rows)
    columns = list(dict.fromkeys(name for row in rows for name in row))
    lines: list[list[object]] = [[*columns], *([row.get(name) for name in columns] for row in rows)]
    # The folders go first, since a file's name may itself begin like a formula.
    lines = without_folders([[_as_cell(value) for value in line] for line in lines])
    table = io.StringIO()
    csv.writer(table, lineterminator="\n").writerows(map(_guard_formula, line) for line in lines)
    return table.getvalue()


def _as_cell(value: object) -> object:
    return value if isinstance(value, Number | None) else str(value)


def _guard_formula(cell: object) -> object:
    """An apostrophe keeps a spreadsheet from running a text as a formula."""
    is_formula = isinstance(cell, str) and cell.lstrip().startswith(FORMULA_SIGNS) and not _NUMBER.fullmatch(cell)
    return f"'{cell}" if is_formula else cell

"""Samples from a table: one row a sample, one column the label, and numbers or categories in all others."""

import math
import os
import re
from collections.abc import Mapping, Sequence
from itertools import compress
from typing import NamedTuple

import numpy as np

from verify_rates._support.tables import (
    SPACES,
    TITLE_ROWS,
    TOTAL,
    decimal_mark,
    first_lines,
    plain_number,
    separator_of,
)
from verify_rates._support.textfiles import Row, Text
from verify_rates.problems._data.categories import Words, has_words, is_category
from verify_rates.problems._data.files import NoSamples
from verify_rates.problems._data.purpose import TRAINING, Purpose
from verify_rates.problems._data.table_columns import (
    LABEL_NAMES,
    Column,
    Columns,
    account_of_columns,
    doubts_about,
    each_of,
    roles_of,
)
from verify_rates.problems._data.usable_cells import MISSING, TRUTH, BadCell, Unusable, complete_rows
from verify_rates.problems._data.usage_report import Account, account_of_lines

_DOTTED_DATE = re.compile(r"\d+\.\d\d?\.\d+")
_UNGROUPED = {mark: re.compile(rf"[-+]?\d+(\{mark}\d*)?([eE][-+]?\d+)?") for mark in ".,"}


class Numbering(NamedTuple):
    """How a LIBSVM file counts its columns, and whether the user has said so."""

    first: int
    is_first_given: bool
    is_width_given: bool


class Samples(NamedTuple):
    """``A`` is (N, d) and ``y`` is (N,).  Labels that are words are numbered in the order of ``classes``."""

    A: np.ndarray
    y: np.ndarray
    classes: tuple[str, ...]
    how: str
    label: str = ""  # the name of its column
    columns: tuple[str, ...] = ()  # the names of the features, if they have any
    clients: np.ndarray | None = None  # (N,) the name of each sample's client
    client_column: str = ""
    account: Account = Account()
    words: tuple[Words, ...] = ()  # further columns, which are not yet in A
    unusable: tuple[Unusable, ...] = ()  # columns for which the data will be refused
    dropped: tuple[str, ...] = ()
    numbering: Numbering | None = None


def samples_in(
    file: Text,
    label: Column,
    client: Column = None,
    drop: Columns = None,
    partition: Mapping[str, str] | None = None,
    purpose: Purpose = TRAINING,
) -> Samples:
    """Read a table.  ``label`` is a column's name, its number from 1, "first" or "last";
    None looks for a usual name.  The same holds for ``client``.  ``drop`` names columns to leave out, and
    ``partition`` further ones with one value for all rows.
    """
    separator = separator_of(first_lines(file))
    if separator == SPACES:
        rows = _between_spaces(file, label)
        found = {line: text.startswith("#") for line, text in file.lines() if text.strip("-= ")}
    else:
        rows = list(file.rows(separator))
        found = {line: _is_comment(cells) for line, cells in rows}
        rows = [(line, cells) for line, cells in rows if not found[line]]
    reasons = {line: "comments" for line, is_comment in found.items() if is_comment}
    names_the_label = (
        k for k, (_, cells) in enumerate(rows[:TITLE_ROWS]) if len(cells) > 1 and _has_label(cells, label)
    )
    rows = _without_empty_columns(rows[next(names_the_label, 0) :])
    if not rows:
        raise NoSamples(f"{file.path} has no samples.")
    first_line, first = rows[0]
    reasons |= {line: "above the table" for line in found if line < first_line}
    words = sum(not _is_number(cell) and cell.lower() not in (*MISSING, *TRUTH) for cell in first)
    names_by_place = isinstance(client, int) or client in ("first", "last")  # then a sample may have two words
    most_words = 1 + bool(client and names_by_place and words < len(first))
    most_words += sum(isinstance(column, int) for column in each_of(drop, ())) * (words < len(first))
    is_sample = _starts_with_a_sample(rows) or (not purpose.has_header and words < len(first))
    has_header = (words > most_words and not is_sample) or (words > 0 and _has_label(first, label))
    names = first if has_header else [f"column {j + 1}" for j in range(len(first))]
    rows = rows[has_header:]
    for line, cells in rows:
        if len(cells) != len(names):
            raise file.fault(line, f"the row has {len(cells)} cells, but the first one has {len(names)}.")
    if further := {name: value for name, value in (partition or {}).items() if name not in names}:
        names = [*names, *further]
        rows = [(line, [*cells, *further.values()]) for line, cells in rows]
    roles = roles_of(str(file.path), names, label, client, drop, purpose=purpose)
    target, holder, features = roles.label, roles.client, roles.features
    naming = [j for j in (holder, *roles.row_names) if j is not None]
    while len(rows) > 1 and any(TOTAL.fullmatch(rows[-1][1][j]) for j in naming):
        reasons[rows.pop()[0]] = "a total"
    missing = {j: np.array([cells[j].lower() in MISSING for _, cells in rows], bool) for j in (*features, target)}
    is_complete, unusable = complete_rows(str(file.path), names, missing, target)
    incomplete = [line for line, _ in compress(rows, ~is_complete)]
    rows = list(compress(rows, is_complete))
    reasons |= dict.fromkeys(incomplete, "a value is missing")
    clients = None if holder is None else _clients(file, rows, holder)
    distinct = [j for j in roles.row_names if len({cells[j] for _, cells in rows}) == len(rows)]
    parts = [f"the column {name!r}" if name else f"column {j + 1}" for j, name in enumerate(names)]
    used = [line for line, _ in rows] + [first_line] * has_header
    account = account_of_columns(parts, roles, distinct, purpose)
    account = account.beside(account_of_lines(os.path.basename(file.path), found, used, reasons))
    no_numbers = {*naming, *roles.dropped, *roles.extra, *unusable}
    ids = frozenset(() if holder is None else (cells[holder] for _, cells in rows))
    rows = [(line, ["" if j in no_numbers else cell for j, cell in enumerate(cells)]) for line, cells in rows]
    marked = ((line, cell) for line, cells in rows for cell in cells if not cell.isdecimal() and _is_number(cell))
    mark = decimal_mark(file, marked, separator, may_group=False)
    numbers, categories = {}, []
    for j in [j for j in features if j not in unusable]:
        try:
            if has_words([cells[j] for _, cells in rows], known=purpose.holds_words(names[j])):
                categories.append(Words(names[j], _words(file, rows, names[j], j), client is None))
            else:
                numbers[j] = [_number(file, line, names[j], cells[j], mark) for line, cells in rows]
        except BadCell as fault:
            unusable[j] = Unusable(names[j], fault.reason, str(fault))
    features = list(numbers)
    A = np.array(list(numbers.values())).reshape(len(features), len(rows)).T
    how = f"a table whose label is {names[target]!r}, features as they are"
    if incomplete:
        count = f"{len(incomplete)} of {len(rows) + len(incomplete)}, first line {incomplete[0]}"
        how += f"; rows with a missing value are left out ({count})"
        account = account.warning(f"rows of {os.path.basename(file.path)} with a missing value are left out ({count})")
    if rows and not purpose.is_test:
        account = account.beside(doubts_about([names[j] for j in features], A, client))
    labels = [cells[target] for _, cells in rows]
    if any(_is_number(cell) or not cell for cell in labels):
        y = np.array([_number(file, line, names[target], cells[target], mark, False) for line, cells in rows])
        classes = np.empty(0)
    else:
        classes, y = np.unique(labels, return_inverse=True)
    return Samples(
        A=A,
        y=y,
        classes=tuple(map(str, classes)),
        how=how,
        label=names[target],
        columns=tuple(names[j] for j in features),
        clients=clients,
        client_column="" if holder is None else names[holder],
        account=account._replace(rows=len(rows), features=A.shape[1], ids=ids),
        words=tuple(categories),
        unusable=tuple(unusable[j] for j in sorted(unusable)),
        dropped=tuple(names[j] for j in roles.dropped),
    )


def _is_comment(cells: Sequence[str]) -> bool:
    """UCI's files in the format of C4.5, such as adult.test, mark a comment with a bar."""
    return cells[0].startswith("# ") or (len(cells) == 1 and cells[0].startswith("|"))


def _starts_with_a_sample(rows: Sequence[Row]) -> bool:
    """Whether the first row has numbers, and its words are values that their columns repeat."""
    (_, first), *others = rows
    in_words = [j for j, cell in enumerate(first) if not _is_number(cell)]
    repeated = (any(cells[j : j + 1] == [first[j]] for _, cells in others) for j in in_words)
    return len(in_words) < len(first) and all(repeated)


def _words(file: Text, rows: Sequence[Row], name: str, column: int) -> list[str]:
    for line, cell in ((line, cells[column]) for line, cells in rows if not is_category(cells[column])):
        wanted = "in a column of words, each cell must be a word or a range"
        raise _bad_cell(file, line, cell, f"{name} is {cell[:60]!r}; {wanted}. Correct it{_or_dropped(name)}.")
    return [cells[column] for _, cells in rows]


def _clients(file: Text, rows: Sequence[Row], column: int) -> np.ndarray:
    """The client of every row, as it is spelled."""
    for line in (line for line, cells in rows if cells[column].lower() in ("", "?", "n/a", "nan")):  # NA is a region
        raise file.fault(line, "the client is missing; name it in every row.")
    return np.array([cells[column] for _, cells in rows], object)


def _between_spaces(file: Text, label: str | int | None) -> list[Row]:
    """The rows.  NumPy writes the header as a comment; R quotes words, and has no name for its first column."""
    rows: list[Row] = []
    for line, text in file.lines():
        cells = [cell.strip('"') for cell in re.findall(r'"[^"]*"|\S+', text.removeprefix("#"))]
        is_header = len(cells) > 1 and not rows and _has_label(cells, label)
        if (is_header or not text.startswith("#")) and text.strip("-= "):
            rows.append((line, cells))
    if len(rows) > 1 and len(rows[0][1]) + 1 == len(rows[1][1]) and not any(map(_is_number, rows[0][1])):
        rows[0][1].insert(0, "")
    return rows


def _bad_cell(file: Text, line: int, cell: str, sentence: str) -> BadCell:
    return BadCell(str(file.fault(line, sentence)), f"{cell[:30]!r} in line {line}")


def _or_dropped(column: str) -> str:
    return f", or leave the column out with 'FILE(drop={column.removeprefix('column ')})'"


def _has_label(cells: Sequence[str], label: str | int | None) -> bool:
    """Whether a row is a header with the label's name.  A sample of the class y has numbers beside it."""
    named = label in cells or any(cell.lower() in LABEL_NAMES for cell in cells)
    return named and (not any(map(_is_number, cells)) or "y" not in map(str.lower, cells))


def _without_empty_columns(rows: Sequence[Row]) -> list[Row]:
    used = {j for _, cells in rows for j, cell in enumerate(cells) if cell}
    return [
        (line, [cell.replace("\N{MINUS SIGN}", "-") for j, cell in enumerate(cells) if j in used])
        for line, cells in rows
    ]


def _is_number(cell: str) -> bool:
    return re.fullmatch(r"[-+]?[.,]?\d[\d.,]*([ ']\d{3}[\d.,]*)*([eE][-+]?\d+)?", cell) is not None


def _number(file: Text, line: int, column: str, cell: str, mark: str, is_feature: bool = True) -> float:
    value = TRUTH.get(cell.lower(), math.nan)
    if _UNGROUPED[mark].fullmatch(cell):  # nearly every cell, so it is read quickly
        value = float(cell.replace(",", "."))
    elif _is_number(cell):
        value = float(plain_number(cell, mark) or math.nan)
    if not math.isfinite(value):
        wanted = f"it must be a finite number with the decimal mark {mark!r}"
        is_misspelt_number = _is_number(cell) and not _DOTTED_DATE.fullmatch(cell)
        way_out = _or_dropped(column) if is_feature and not is_misspelt_number else ""
        sentence = f"{column} is {cell[:60]!r}; {wanted}{way_out}."
        raise _bad_cell(file, line, cell, sentence) if way_out else file.fault(line, sentence)
    return value

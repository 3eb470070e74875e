"""Which rows and columns of a table can be used.  Files, DataFrames and pairs (X, y) all follow these rules.

A row with a missing value is left out and counted, unless most rows would go.  A reader only notes the columns that it
cannot use, so that one refusal names them all.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from verify_rates._support.lists import join_with_and
from verify_rates.errors import UsageError
from verify_rates.problems._data.categories import Words, require_categories

MISSING = ("?", "na", "n/a", "nan", "")
TRUTH = {"false": 0.0, "true": 1.0}
MOST_INCOMPLETE = 0.5  # share of the rows that may be left out
MOST_EXPLAINED = 12  # columns in one refusal; its option drop has them all


class Unusable(NamedTuple):
    """A column.  ``sentence`` is the refusal if it is the only one, and ``reason`` stands in a list of several."""

    name: str
    reason: str
    sentence: str


class BadCell(UsageError):
    """A cell that does not fit its column."""

    def __init__(self, sentence: str, reason: str = "") -> None:
        super().__init__(sentence)
        self.reason = reason


def complete_rows(
    source: str, names: Sequence[str], missing: Mapping[int, np.ndarray], label: int
) -> tuple[np.ndarray, dict[int, Unusable]]:
    """Return which rows have all their values, and the columns that lack too many.  Both dicts go by a column's place.

    >>> gaps = {0: np.array([True, False, False]), 1: np.array([False, True, True]), 2: np.zeros(3, bool)}
    >>> is_complete, unusable = complete_rows("t.csv", ["age", "cabin", "y"], gaps, label=2)
    >>> is_complete.tolist(), unusable[1].reason
    ([False, True, True], 'missing in 2 of 3 rows')
    """
    gaps_in_row = np.sum(list(missing.values()), axis=0)
    rows, unusable = len(gaps_in_row), {}
    for worst in sorted(missing, key=lambda j: -missing[j].sum()):
        if np.count_nonzero(gaps_in_row) <= MOST_INCOMPLETE * rows:
            break
        lack = f"missing in {missing[worst].sum()} of {rows}"
        sentence = f"{source}: most rows have a missing value, and {names[worst]} is {lack}; fill it"
        if worst == label:
            raise UsageError(f"{sentence}.")
        advice = f"or leave the column out with the option drop={_as_option(names[worst])}"
        unusable[worst] = Unusable(names[worst], f"{lack} rows", f"{sentence}, {advice}.")
        gaps_in_row -= missing[worst]
    return gaps_in_row == 0, unusable


def refuse_unusable(source: str, noted: Iterable[Unusable], words: Iterable[Words], dropped: Sequence[str]) -> None:
    """Refuse the noted columns, and those whose words are no categories.  ``dropped`` ones are left out already."""
    unusable: dict[str, Unusable] = {}
    for column in noted:
        unusable.setdefault(column.name, column)
    cells: dict[str, list[str]] = {}
    for one in words:  # a word may be the only one of its client
        cells.setdefault(one.name, []).extend(one.cells)
    for name, own in cells.items():
        try:
            require_categories(source, Words(name, own, may_name_clients=False))
        except UsageError as refusal:
            reason = f"{count} different words" if (count := len(set(own))) > 1 else "only one word"
            unusable.setdefault(name, Unusable(name, reason, str(refusal)))

    if len(unusable) == 1:
        raise UsageError(unusable.popitem()[1].sentence)
    if unusable:
        parts = [f"{one.name!r} ({one.reason})" for one in unusable.values()]
        if len(parts) > MOST_EXPLAINED:
            parts[MOST_EXPLAINED:] = [f"{len(parts) - MOST_EXPLAINED} more"]
        drop = "|".join(map(_as_option, [*dropped, *unusable]))
        raise UsageError(
            f"{len(unusable)} columns of {source} cannot be features: {join_with_and(parts)}; a feature needs numbers "
            f"or a few words that repeat, so correct them, or give the option drop={drop}."
        )


def _as_option(name: str) -> str:
    return name.removeprefix("column ")

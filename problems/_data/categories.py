"""A column of a few words, such as own, rent and mortgage, becomes one feature of 0 or 1 for each word.

A reader only sets such columns aside.  They become features after all files are joined, so every client gets the same.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from verify_rates.errors import UsageError

MOST_WORDS = 30  # a column with more holds names or free text
STAND_FOR_NUMBERS = {"true", "false", "inf", "infinity"}
LOOK_MISSING = {"na", "n/a", "nan", "null"}


class Words(NamedTuple):
    """A column of words.  ``may_name_clients`` is false if the user has said which column does, or that none does."""

    name: str
    cells: Sequence[str]
    may_name_clients: bool

    @property
    def option(self) -> str:
        """As the options of the data name it."""
        return self.name.removeprefix("column ")


class Categories(NamedTuple):
    """The features of one column: ``block`` is (N, words)."""

    names: list[str]
    block: np.ndarray
    warnings: list[str]


def is_word(cell: object) -> bool:
    """Whether it begins with a letter."""
    return isinstance(cell, str) and cell.lstrip()[:1].isalpha()


def has_words(cells: Sequence[object]) -> bool:
    """Whether most cells are words.  So a few typos do not turn numbers or truth values into categories.

    >>> has_words(["rent", "own", "-"]), has_words(["5 kg", "7 kg"]), has_words(["true", "false", "ture"])
    (True, False, False)
    """
    return 2 * sum(is_word(cell) and str(cell).strip().lower() not in STAND_FOR_NUMBERS for cell in cells) > len(cells)


def categories_of(source: str, column: Words, has_clients: bool) -> Categories:
    """UsageError unless it has a few words that repeat.

    >>> categories_of("loans.csv", Words("housing", ["rent", "own", "own ", "rent"], False), True).names
    ['housing = own', 'housing = rent']
    """
    cells = [" ".join(cell.split()) for cell in column.cells]
    counts = Counter(cells)
    if not 2 <= len(counts) <= min(MOST_WORDS, len(cells) / 2):
        held = f"{len(counts)} different words in {len(cells)} rows" if len(counts) > 1 else f"only {cells[0][:60]!r}"
        raise UsageError(
            f"the column {column.name!r} of {source} has {held}; a feature needs numbers, or 2 to {MOST_WORDS} words "
            f"that repeat. The option drop={column.option} leaves it out."
        )
    warnings = list(_doubts(column.name, counts))
    if column.may_name_clients and not has_clients:
        advice = f"drop={column.option} leaves it out, and client={column.option} splits by it"
        warnings.append(f"{column.name!r} is read as categories, with a feature of 0 or 1 for each; {advice}")
    words, numbers = np.unique(np.array(cells, object), return_inverse=True)
    return Categories([f"{column.name} = {word}" for word in words], np.eye(len(words))[numbers], warnings)


def _doubts(name: str, counts: Counter[str]) -> Iterator[str]:
    """The first word that may be another spelling, a missing value or a typo."""
    spellings: dict[str, list[str]] = {}
    for word in sorted(counts):
        spellings.setdefault(re.sub(r"[\s_.\"']|-(?=\w)", "", word.casefold()), []).append(word)
    if alike := next((words for words in spellings.values() if len(words) > 1), None):
        yield f"{alike[0]!r} and {alike[1]!r} are two categories of {name!r}; if they are one, spell them alike"
    elif missing := next((word for word in counts if word.lower() in LOOK_MISSING), None):
        yield f"{missing!r} is a category of {name!r}; if it means a missing value, fill it or drop those rows"
    elif single := next((word for word, count in counts.items() if count == 1), None):
        yield f"{single[:60]!r} is a category of {name!r} with only one row; if it is a typo, correct it"

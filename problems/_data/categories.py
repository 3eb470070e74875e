"""A column of a few words, such as own, rent and mortgage, becomes one feature of 0 or 1 for each word."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from verify_rates.problems._data.table_columns import Column

MOST_WORDS = 30  # a column with more holds names or free text
HAS_VALUE = " = "  # between the column and the word, in the name of a feature
NO_CATEGORIES = {"true", "false", "inf", "infinity"}


class Categories(NamedTuple):
    """The features of one column: ``block`` is (N, words)."""

    names: list[str]
    block: np.ndarray
    warning: str


def categories_of(name: str, cells: Sequence[object], client: Column) -> Categories | None:
    """None unless all cells begin with a letter, and they have a few values that repeat.

    >>> categories_of("housing", ["rent", "own", "own", "rent"], "branch").names
    ['housing = own', 'housing = rent']
    >>> categories_of("weight", ["5 kg", "7 kg", "5 kg", "7 kg"], "branch") is None
    True
    """
    if not all(isinstance(cell, str) and cell[:1].isalpha() for cell in cells):
        return None
    words, numbers = np.unique(np.array(cells, object), return_inverse=True)
    if not 2 <= len(words) <= min(MOST_WORDS, len(cells) / 2) or {word.lower() for word in words} <= NO_CATEGORIES:
        return None
    option = name.removeprefix("column ")
    advice = f"drop={option} leaves it out" + f", and client={option} splits by it" * (client is None)
    warning = f"{name!r} is read as categories, with a feature of 0 or 1 for each; {advice}"
    return Categories([f"{name}{HAS_VALUE}{word}" for word in words], np.eye(len(words))[numbers], warning)

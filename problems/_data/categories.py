"""A column of a few words, such as own, rent and mortgage, becomes one feature of 0 or 1 for each word.

A reader only sets such columns aside.  They become features after all files are joined, so every client gets the same.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

import numpy as np

from verify_rates._support.limits import require_memory
from verify_rates.errors import UsageError
from verify_rates.problems._data.usage_report import private

# A column holds names or free text unless it has few words, or each has many rows on average.
FEW_WORDS, MOST_WORDS, ROWS_A_WORD = 30, 1000, 10
_NUMBER = r"(\d+(?:\.\d+)?)"
_RANGE = re.compile(rf"[\[(]?{_NUMBER} ?(?:-|\N{{EN DASH}}|to|,(?=.*[])])) ?{_NUMBER}[])]?(?: ?[^\W\d]+)?")
_OPEN_RANGE_OR_ORDINAL = re.compile(r"[<>≤≥]=? ?\d|\d+ ?\+|\d+(st|nd|rd|th)\b|[2-6]G$")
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
    """Whether it begins with a letter, or is a range or an ordinal.  A date or a number with a unit is no word.

    >>> [is_word(cell) for cell in ("40-49", "(0, 10]", "<=50K", "11th", "2019-12", "5 kg")]
    [True, True, True, True, False, False]
    """
    if not isinstance(cell, str):
        return False
    text = cell.strip()
    if ends := _RANGE.fullmatch(text):
        return float(ends[1]) < float(ends[2])
    return text[:1].isalpha() or bool(_OPEN_RANGE_OR_ORDINAL.match(text))


def is_category(cell: object) -> bool:
    """Whether it may stand in a column of words, as 4wd does beside fwd and rwd."""
    return is_word(cell) or (isinstance(cell, str) and cell.lstrip()[:1].isdigit() and any(map(str.isalpha, cell)))


def has_words(cells: Sequence[object], known: bool | None = None) -> bool:
    """Whether most cells are words, unless that is known.  So a few typos do not turn numbers into categories.

    >>> has_words(["rent", "own", "-"]), has_words(["5 kg", "7 kg"]), has_words(["true", "false", "ture"])
    (True, False, False)
    """
    if known is not None:
        return known
    return 2 * sum(is_word(cell) and str(cell).strip().lower() not in STAND_FOR_NUMBERS for cell in cells) > len(cells)


def _without_spare_blanks(column: Words) -> list[str]:
    return [" ".join(cell.split()) for cell in column.cells]


def require_categories(source: str, column: Words) -> list[str]:
    """Return its cells without spare blanks.  UsageError unless they are a few words that repeat."""
    cells = _without_spare_blanks(column)
    counts = Counter(cells)
    if not 2 <= len(counts) <= min(MOST_WORDS, len(cells) / 2, max(FEW_WORDS, len(cells) / ROWS_A_WORD)):
        held = f"{len(counts)} different words in {len(cells)} rows" if len(counts) > 1 else f"only {cells[0][:60]!r}"
        raise UsageError(
            f"the column {column.name!r} of {source} has {held}; a feature needs numbers, or 2 to {FEW_WORDS} words "
            f"that repeat, or up to {MOST_WORDS} with {ROWS_A_WORD} rows each on average. "
            f"The option drop={column.option} leaves it out."
        )
    return cells


def categories_of(source: str, column: Words, has_clients: bool, is_test: bool = False) -> Categories:
    """Return a feature for each word.  In test data, the words may be any number, and need not repeat.

    >>> categories_of("loans.csv", Words("housing", ["rent", "own", "own ", "rent"], False), True).names
    ['housing = own', 'housing = rent']
    """
    cells = _without_spare_blanks(column) if is_test else require_categories(source, column)
    counts = Counter(cells)
    require_memory(16 * len(cells) * len(counts), f"the column {column.name!r}", f"give drop={column.option}")
    warnings = list(_doubts(column.name, counts))
    if column.may_name_clients and not has_clients:
        advice = f"drop={column.option} leaves it out, and client={column.option} splits by it"
        warnings.append(f"{column.name!r} is read as categories, with a feature of 0 or 1 for each; {advice}")
    words, numbers = np.unique(np.array(cells, object), return_inverse=True)
    block = (numbers[:, None] == np.arange(len(words))).astype(np.float64)
    return Categories([f"{column.name} = {word}" for word in words], block, [] if is_test else warnings)


def spelt_alike(words: Iterable[str]) -> list[str]:
    """Return the first words that differ only in capitals, blanks or dots.

    >>> spelt_alike(["No", "yes", "no."])
    ['No', 'no.']
    """
    spellings: dict[str, list[str]] = {}
    for word in sorted(words):
        spellings.setdefault(plain_spelling(word), []).append(word)
    return next((alike for alike in spellings.values() if len(alike) > 1), [])


def plain_spelling(word: str) -> str:
    return re.sub(r"[\s_.\"']|-(?=\w)", "", word.casefold())


def _doubts(name: str, counts: Counter[str]) -> Iterator[str]:
    """The first word that may be another spelling, a missing value or a typo."""
    if alike := spelt_alike(counts):
        finding = f"are two categories of {name!r}; if they are one, spell them alike"
        yield private(f"{alike[0]!r} and {alike[1]!r} {finding}", f"two similar words {finding}")
    elif missing := next((word for word in counts if word.lower() in LOOK_MISSING), None):
        yield f"{missing!r} is a category of {name!r}; if it means a missing value, fill it or drop those rows"
    elif single := next((word for word, count in counts.items() if count == 1), None):
        finding = f"is a category of {name!r} with only one row; if it is a typo, correct it"
        yield private(f"{single[:60]!r} {finding}", f"a word {finding}")

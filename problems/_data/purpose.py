"""Whether data are read for training or for testing.  For test data, the training data have settled much."""

from collections.abc import Iterable
from typing import NamedTuple


class Purpose(NamedTuple):
    """What a reader knows beyond the data and their options.

    Attributes
    ----------
    shares_source : training and test data come from one file or folder, so neither set counts as left out.
    words, numbers : the columns of the training data that hold these, by their names in lower case.
    has_header : False if the training data are a table without one.
    test_files : the absolute paths of those that the option ``held_out`` names.
    """

    is_test: bool = False
    shares_source: bool = False
    words: tuple[str, ...] = ()
    numbers: tuple[str, ...] = ()
    has_header: bool = True
    test_files: tuple[str, ...] = ()

    def holds_words(self, column: str) -> bool | None:
        """None if only the cells can tell."""
        name = column.casefold()
        return name in self.words if name in self.words or name in self.numbers else None

    def finds_all_in(self, columns: Iterable[str]) -> bool:
        """Whether the training data name their features, and all are among these columns."""
        names = {*self.words, *self.numbers}
        return self.has_header and bool(names) and names <= {column.casefold() for column in columns}

    @property
    def other_set(self) -> str:
        """Why the other set of the same source is left out."""
        return "training data" if self.is_test else "test data, which the option held_out reads"


TRAINING = Purpose()

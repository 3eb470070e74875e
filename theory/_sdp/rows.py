"""What an inequality of a program says.  Solvers read the kind of a row; its text is for people and stored files."""

import enum


class RowKind(enum.Enum):
    """The kinds of inequalities that some solver or check treats in a way of their own."""

    INTERPOLATION = enum.auto()  # between two points of one function
    COMPRESSOR = enum.auto()  # the relative error of one message
    GRADIENT_BOUND = enum.auto()  # says nothing of the size of positions
    INITIAL = enum.auto()
    REQUIRED = enum.auto()  # by the word ``require``
    MINIMUM = enum.auto()  # a scalar lies below one of several measures
    OTHER = enum.auto()


class Row(str):
    """The label of an inequality, with what it says.  As a text it is the key of the row's multiplier.

    Attributes
    ----------
    points : the numbers of the points, or of the message, that it speaks of.
    function : the term of a sum that it belongs to; empty for the first one.
    is_half : it is one of the two inequalities of an equality with a constant.

    >>> row = Row("interpolation 0 2", RowKind.INTERPOLATION, (0, 2))
    >>> {row: 0.5}, row.points
    ({'interpolation 0 2': 0.5}, (0, 2))
    """

    kind: RowKind
    points: tuple[int, ...]
    function: str
    is_half: bool

    def __new__(
        cls,
        label: str,
        kind: RowKind = RowKind.OTHER,
        points: tuple[int, ...] = (),
        function: str = "",
        is_half: bool = False,
    ) -> Row:
        row = super().__new__(cls, label)
        row.kind = kind
        row.points = points
        row.function = function
        row.is_half = is_half
        return row


def as_row(label: str) -> Row:
    """The row itself; a plain text is a row of no special kind, whatever it reads."""
    return label if isinstance(label, Row) else Row(label)

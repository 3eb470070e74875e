"""The model that real code gets: a vector of d numbers, as named matrices and vectors."""

import enum
import math
from typing import NamedTuple

import numpy as np

from verify_rates.solvers._chunks import largest_divisor

_CUTS = (1 / 8, 5 / 8, 11 / 16)  # faults in buckets show only with tensors of unequal size
_NAMES = ("norm.weight", "hidden.weight", "hidden.bias", "head.weight")


class Layout(enum.Enum):
    """Which tensors a model has.  The value tells it to the user."""

    MIXED = "the model has two matrices and two vectors"
    LISTED = "the tensors are a list without names"
    MATRICES = "all tensors are matrices"
    VECTORS = "all tensors are vectors"
    MATRIX = "the model is one matrix"
    MATRIX_AND_SPARE = "the matrix has a vector beside it, which is not compared"


class Model(NamedTuple):
    """``rows`` is the most rows of a model that is one matrix."""

    layout: Layout = Layout.MIXED
    rows: int = 1

    def shapes(self, d: int) -> dict[str, tuple[int, ...]]:
        """The tensors in the order of their entries.  One matrix is tall, and one is wide.

        >>> Model().shapes(128)
        {'norm.weight': (16,), 'hidden.weight': (16, 4), 'hidden.bias': (8,), 'head.weight': (5, 8)}
        """
        if self.layout in (Layout.MATRIX, Layout.MATRIX_AND_SPARE):
            rows = largest_divisor(d, self.rows)
            return {"hidden.weight": (rows, d // rows)}
        sizes = np.diff([0, *(round(cut * d) for cut in _CUTS), d]).tolist()
        return {name: self._shape(name, size) for name, size in zip(_NAMES, sizes, strict=True) if size}

    def _shape(self, name: str, size: int) -> tuple[int, ...]:
        is_weight = name in ("hidden.weight", "head.weight")
        if self.layout is Layout.VECTORS or not (is_weight or self.layout is Layout.MATRICES):
            return (size,)
        short = largest_divisor(size, max(1, math.isqrt(size - 1)))
        return (size // short, short) if name == "hidden.weight" else (short, size // short)

    def tensors(self, x: np.ndarray) -> dict[str, np.ndarray]:
        """Copies of the parts of a vector."""
        shapes = self.shapes(len(x))
        parts = np.split(x, np.cumsum([math.prod(shape) for shape in shapes.values()])[:-1])
        return {name: part.reshape(shape).copy() for (name, shape), part in zip(shapes.items(), parts, strict=True)}

    def fallbacks(self) -> list[Model]:
        """The models for code that fails on this one, as an optimiser of matrices does on a vector."""
        if self.layout is Layout.MATRIX:
            return [self._replace(layout=Layout.MATRIX_AND_SPARE), Model(Layout.VECTORS)]
        if self.layout is Layout.MIXED:
            return [Model(Layout.LISTED), Model(Layout.MATRICES), Model(Layout.VECTORS)]
        return []

"""The number format in which a user's function computes, so that its rounding is not taken for a fault."""

from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

ROUND_BITS = 5  # numbers with no more bits, such as signs and powers of two, are exact in every format


class Precision(NamedTuple):
    """A format's significant ``bits``, and the relative error ``rtol`` of a short computation in it.

    A vector whose largest entry lies between ``least`` and ``most`` can be squared without underflow or overflow.
    """

    bits: int
    rtol: float
    least: float
    most: float

    def within_range(self, v: np.ndarray) -> np.ndarray:
        size = float(np.abs(v).max())
        return v * (min(max(size, self.least), self.most) / size) if size else v


# Long sums get 64 roundings.  The two short formats only store results, and get four.
FLOAT64 = Precision(53, 64 * 2.0**-53, 1e-152, 1e152)
FLOAT32 = Precision(24, 64 * 2.0**-24, 1e-15, 1e15)
FLOAT16 = Precision(11, 4 * 2.0**-11, 1e-3, 10.0)
BFLOAT16 = Precision(8, 4 * 2.0**-8, 1e-15, 1e15)


def precision_of_numbers(numbers: ArrayLike) -> Precision:
    """Return the shortest format that holds all these results.  Round ones show nothing, and count as float64."""
    values = np.asarray(numbers, float)
    mantissas, _ = np.frexp(values[np.isfinite(values)])

    def fit(bits: int) -> bool:
        return not np.any(np.ldexp(mantissas, bits) % 1)

    if fit(ROUND_BITS):
        return FLOAT64
    return next(one for one in (BFLOAT16, FLOAT16, FLOAT32, FLOAT64) if fit(one.bits))

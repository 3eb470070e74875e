"""A compressor as a factor and white noise.

For random-k and for unbiased compressors that is exact in its mean.  Top-k and signs are treated as if their input
were a Gaussian vector.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers.oracle import Compressor

ENTRIES = 2**16  # of the Gaussian vectors together; the two numbers then err by about 1%
MOST_VECTORS = 2**10
SCALE = 2.0**-10  # a power of two, so that rounding to a grid scales too


class Linearised(NamedTuple):
    """``C(v) = factor*v + noise``, with ``E||noise||^2 = variance*||v||^2``."""

    factor: float
    variance: float


def linearised(compressor: Compressor, d: int) -> Linearised:
    """Raises Unsupported if the messages do not scale with the vectors.

    >>> from verify_rates.solvers.compressors import get_compressor
    >>> [round(number, 2) for number in linearised(get_compressor("scaled_sign"), 1000)]  # 2/pi, and (1 - 2/pi) 2/pi
    [0.64, 0.23]
    """
    vectors = np.random.default_rng(0).standard_normal((min(MOST_VECTORS, -(-ENTRIES // d)), d))
    messages = _messages(compressor, vectors)
    if not np.allclose(_messages(compressor, SCALE * vectors) / SCALE, messages):
        raise Unsupported(
            f"the compressor {compressor.name} has no prediction, since its messages do not scale with the vectors."
        )
    energy = np.sum(vectors**2)
    is_unbiased = "omega" in compressor.constants(d)
    factor = 1.0 if is_unbiased else float(np.sum(messages * vectors) / energy)
    return Linearised(factor, float(np.sum((messages - factor * vectors) ** 2) / energy))


def mask_of(compressor: Compressor, d: int) -> Linearised:
    """The same for the mask that the compressor draws.  Raises Unsupported if some entries are never on it."""
    kept = _messages(compressor, np.ones((min(MOST_VECTORS, -(-ENTRIES // d)), d))) != 0
    share = float(kept.mean())
    if share < 1 and np.all(kept == kept[0]):
        raise Unsupported(f"a mask by {compressor.name} has no prediction, since it is the same in every step.")
    return Linearised(share, share * (1 - share))


def _messages(compressor: Compressor, vectors: np.ndarray) -> np.ndarray:
    return compressor(vectors, [np.random.default_rng(1)] * len(vectors))

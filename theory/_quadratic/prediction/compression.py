"""A compressor as a factor and white noise.

The two numbers are measured on Gaussian vectors.  Those of random-k hold for every vector.  Top-k and signs are not
linear in their mean, so for them this is an approximation.
"""

import math
from typing import NamedTuple

import numpy as np

from verify_rates.errors import NoPrediction
from verify_rates.solvers.compressors.common import RandK
from verify_rates.solvers.oracle import Compressor

ENTRIES = 2**16  # of the Gaussian vectors together; the two numbers then err by a few percent at most
MOST_VECTORS = 2**10
SCALE = 2.0**-10  # a power of two, so that rounding to a grid scales too
FAITHFUL = 0.9  # a compressor with at least this factor changes a vector little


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
    constants = compressor.constants(d)
    if isinstance(compressor, RandK):
        return Linearised(1.0, constants["omega"]) if compressor.scaled else _coin(constants["delta"])
    vectors = np.random.default_rng(0).standard_normal(_shape(d))
    messages = _messages(compressor, vectors)
    if not np.allclose(_messages(compressor, SCALE * vectors) / SCALE, messages):
        raise NoPrediction(
            f"the compressor {compressor.name} has no prediction, since its messages do not scale with the vectors."
        )
    energy = np.sum(vectors**2)
    factor = 1.0 if "omega" in constants else float(np.sum(messages * vectors) / energy)
    return Linearised(factor, float(np.sum((messages - factor * vectors) ** 2) / energy))


def is_roughly_modelled(compressor: Compressor, d: int) -> bool:
    """Whether it has a large bias that may differ between entries, which one factor cannot describe.

    >>> from verify_rates.solvers.compressors import get_compressor
    >>> [is_roughly_modelled(get_compressor(name), 100) for name in ("topk:5", "topk:100", "randk:5", "qsgd:1")]
    [True, False, False, False]
    """
    return not isinstance(compressor, RandK) and linearised(compressor, d).factor < FAITHFUL


def mask_of(compressor: Compressor, d: int) -> Linearised:
    """The same for the mask that the compressor draws.  Raises Unsupported if it is always the same."""
    kept = _messages(compressor, np.ones(_shape(d))) != 0
    share = float(kept.mean())
    if share < 1 and np.all(kept == kept[0]):
        raise NoPrediction(f"a mask by {compressor.name} has no prediction, since it is the same in every step.")
    return _coin(share)


def _coin(chance: float) -> Linearised:
    return Linearised(chance, chance * (1 - chance))


def _shape(d: int) -> tuple[int, int]:
    return min(MOST_VECTORS, math.ceil(ENTRIES / d)), d


def _messages(compressor: Compressor, vectors: np.ndarray) -> np.ndarray:
    return compressor(vectors, [np.random.default_rng(1)] * len(vectors))

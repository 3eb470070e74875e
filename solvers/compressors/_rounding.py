"""Measure how a user's compressor rounds.  One that sends short floats keeps its class only within their range."""

import math

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers.compressors._precision import FLOAT16, FLOAT32, FLOAT64, Precision, precision_of_numbers
from verify_rates.solvers.oracle import Compressor

PROBES = 8
GUARDED = 1e-6  # on smaller vectors, a guard such as v/(||v|| + 1e-8) may take over
HALVINGS = range(2, 60, 2)  # of the smallest tested vector


def _messages(compressor: Compressor, d: int, size: float) -> np.ndarray:
    """Compress the same vectors with the same draws, at this size.  An overflow gives inf."""
    rng = np.random.default_rng(0)
    try:
        with np.errstate(all="ignore"):
            return np.asarray(compressor(size * rng.uniform(-1, 1, (PROBES, d)), rng.spawn(PROBES)), float)
    except UsageError:  # a failure within the format's range is reported by the tests that follow
        return np.full((PROBES, d), math.inf)


def precision_of_compressor(compressor: Compressor, d: int) -> Precision:
    """Return the format of its messages.  If they are rescaled after the rounding, only an overflow shows it."""
    by_digits = precision_of_numbers(_messages(compressor, d, 1.0))
    for precision, too_large in ((FLOAT16, 1e8), (FLOAT32, 1e60)):
        if not np.isfinite(_messages(compressor, d, too_large)).all():
            return precision._replace(rtol=max(precision.rtol, by_digits.rtol))
    # A fixed grid has few digits too, but more of them in larger numbers.
    return by_digits if by_digits == precision_of_numbers(_messages(compressor, d, 100.0)) else FLOAT64


def precision_for_runs(compressor: Compressor, d: int) -> Precision:
    """Return how closely it must keep its class for runs whose verdict allows for ``underflow_of``."""
    precision = min(precision_of_compressor(compressor, d), FLOAT32, key=lambda one: one.bits)
    return precision._replace(least=max(precision.least, GUARDED))


def underflow_of(compressor: Compressor, d: int) -> float:
    """Return the largest ``||C(t v) - t C(v)||`` below the tested range.  Without underflow or a guard, it is 0."""
    least = precision_for_runs(compressor, d).least
    usual = _messages(compressor, d, least)
    differences = [_messages(compressor, d, least / 2**k) - usual / 2**k for k in HALVINGS]
    sizes = np.linalg.norm(differences, axis=2)
    return float(sizes[np.isfinite(sizes)].max(initial=0.0))

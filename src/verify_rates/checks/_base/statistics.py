"""Evidence from samples without normal theory: an e-value for the mean of a non-negative quantity."""

import math
from collections.abc import Sequence

import numpy as np

# Bets, as shares of the largest one that keeps the capital non-negative; averaging over them keeps the test valid.
_BETS = np.array([0.001, 0.003, 0.01, 0.03, 0.1, 0.2, 0.35, 0.5, 0.7, 0.9, 0.99])
_LARGEST_LOGARITHM = 700.0


def e_value(samples: Sequence[float], bound: float) -> float:
    """Evidence against "the mean is at most ``bound``" from independent non-negative samples.

    The capital of a gambler who bets that the mean is larger, ``prod_i (1 + b*(x_i/bound - 1))``, averaged over a few
    constant bets b in (0, 1): under the hypothesis its expectation is at most 1 whatever the tails, so by Markov's
    inequality it exceeds 1/alpha with probability at most alpha (betting tests, Waudby-Smith and Ramdas 2024).

    Parameters
    ----------
    samples : independent non-negative numbers, one a seed.
    bound : the claimed limit on their mean, positive.

    >>> e_value([2.0] * 40, 1.0) > 1e6, e_value([1.0] * 40, 1.0) <= 1.0
    (True, True)
    """
    values = np.asarray(samples, dtype=float)
    if values.size == 0 or np.isnan(values).any() or (values < 0).any():
        return 0.0
    if bound <= 0:
        return math.inf if (values > 0).any() else 0.0
    ratios = values / bound
    if np.isinf(ratios).any():
        return math.inf
    log_capitals = _log_capitals(ratios)
    top = log_capitals.max()
    return float(np.exp(min(top, _LARGEST_LOGARITHM)) * np.mean(np.exp(log_capitals - top)))


def trials_needed(samples: Sequence[float], bound: float, evidence: float) -> float:
    """About how many samples like these give this e-value.

    >>> round(trials_needed([2.0, 2.0], 1.0, 1e9))
    34
    """
    if bound <= 0:
        return 1.0
    growth = _log_capitals(np.asarray(samples) / bound).max() / len(samples)
    return math.log(evidence * len(_BETS)) / growth if growth > 0 else math.inf


def _log_capitals(ratios: np.ndarray) -> np.ndarray:
    return np.log1p(np.outer(_BETS, ratios - 1)).sum(axis=1)

"""When runs have arrived at a target.  All times, whether simulated, tuned or predicted, follow this rule.

An error has arrived at the time t if it is at the target, and its average from t to ``STAYS * t`` is too.  That is
``arrival``, and ``arrival_of_seeds`` estimates it from a few noisy runs.

Runs that go on for longer must also not leave the target again: ``lasting_record`` asks this of a noisy mean, and
``accurate_from`` of an error without noise.
"""

import math

import numpy as np

STAYS = 1.5
SETTLED_ABOVE = 1.25  # times the target; a mean that later averages more has left it, and not by chance
BRIEF = 1.1  # a stay of less than this multiple of its first step may be one chance dip
_HUGE = 1e6  # times the target; one such error ends a stay, and a larger one would spoil the sums of the others
_TINY = 1e-300
_PARABOLA = 3  # its coefficients


def arrival(times: np.ndarray, errors: np.ndarray, eps: float) -> float:
    """Return the time of the first arrival, between two records; inf if these times show none.

    >>> round(arrival(np.arange(8.0), np.array([8, 0.5, 9, 4, 0.25, 0.2, 0.1, 0.1]), 1.0), 2)
    3.5
    """
    (places,) = np.nonzero((errors <= eps) & (times > 0) & (STAYS * times <= times[-1]))
    if places.size and not errors[places[0] :].max() <= eps:  # otherwise no average is needed
        places = places[averages_of_stays(times, np.fmin(errors - eps, _HUGE * abs(eps)))[places] <= 0]
    if not places.size:
        return math.inf
    around = slice(places[0] - 1, places[0] + 1)
    return float(np.interp(-math.log(eps), -np.log(np.maximum(errors[around], _TINY)), times[around]))


def arrival_of_seeds(times: np.ndarray, errors: np.ndarray, eps: float, *, is_noisy: bool = False) -> float:
    """Estimate the arrival of the expected error from the errors of some seeds, which have a row each.

    The mean of three seeds is about 10 % too early, for two reasons.  Both are estimated around its arrival t, from
    ``t/STAYS`` to ``STAYS * t``:

    1. It arrives in its first lucky dip.  So it is moved towards a parabola in log(t), and loses the share of its
       deviations that the scatter between the seeds explains.  It keeps the ripples that all seeds have, as with
       momentum.  A single seed shows no scatter, and loses all deviations if it ``is_noisy``.
    2. Errors are skewed, so a few seeds mostly lack the high ones.  The median of a gamma variable lies below its mean
       by about the share ``variance/(3 mean^2)``, which is added.

    >>> times, dip = np.arange(41.0), np.arange(41) == 17
    >>> errors = np.exp(1 - times / 20) - 0.6 * dip * np.array([[0], [0], [1]])
    >>> round(arrival(times, errors.mean(axis=0), 1)), round(arrival_of_seeds(times, errors, 1))
    (17, 20)
    """
    mean = errors.mean(axis=0)
    first = arrival(times, mean, eps)
    near = (first / STAYS <= times) & (times <= STAYS * first) & (times > 0)
    if near.sum() <= _PARABOLA + 1 or not np.isfinite(mean[near]).all():  # so few records show no noise
        return first
    basis, _ = np.linalg.qr(np.vander(np.log(times[near] / first), _PARABOLA))
    deviations = errors[:, near] - errors[:, near] @ basis @ basis.T
    of_mean = deviations.mean(axis=0)
    size = of_mean @ of_mean
    of_noise = deviations.var(axis=0, ddof=1).sum() / len(errors) if len(errors) > 1 else size * is_noisy
    if not (size and of_noise):
        return first
    variance = errors[:, near].var(axis=0, ddof=1).sum() / len(errors) if len(errors) > 1 else 0
    lift = 1 + variance / (3 * mean[near] @ mean[near])
    mean[near] -= min(1, of_noise / size) * of_mean
    return arrival_if_continued(times, lift * mean, eps)


def arrival_if_continued(times: np.ndarray, errors: np.ndarray, eps: float) -> float:
    """Return the arrival of runs that were stopped when they seemed to have arrived.  They keep their last error."""
    return min(arrival(np.append(times, STAYS * times[-1]), np.append(errors, errors[-1]), eps), float(times[-1]))


def lasting_record(steps: np.ndarray, means: np.ndarray, error: float) -> int:
    """Return the record at which a noisy mean has arrived for good; the number of records if it has not.

    Beyond the rule of ``arrival``, the mean never settles clearly above the error again.

    >>> steps, means = np.arange(12), np.array([9, 0.9, 4, 3, 0.9, 0.5, 1.2, 0.5, 1.2, 0.5, 0.5, 1.2])
    >>> lasting_record(steps, means, 1), lasting_record(steps, np.append(means[:-1], 9), 1)
    (4, 12)
    """
    averages = averages_of_stays(steps, means)
    is_whole = STAYS * steps <= steps[-1]  # the runs show the whole stay that begins here
    (left,) = np.nonzero(is_whole & ~(averages <= SETTLED_ABOVE * error))
    is_candidate = (means <= error) & (averages <= error) & (np.arange(len(steps)) > left.max(initial=-1))

    # If the runs end too soon to show the stay, a mean that has long hovered around the target must be clearly below.
    first_touch = steps[np.argmax(means <= error)]
    is_falling = steps <= BRIEF * first_touch
    is_clearly_below = (BRIEF * steps <= steps[-1]) & (SETTLED_ABOVE * averages <= error)
    (records,) = np.nonzero(is_candidate & (is_whole | is_falling | is_clearly_below))
    return int(records.min(initial=len(steps)))


def accurate_from(curve: np.ndarray, accuracy: float) -> int:
    """Return the index from which a curve stays at most at the accuracy; its length if it ends above."""
    (above,) = np.nonzero(~(curve <= accuracy))
    return int(above[-1]) + 1 if above.size else 0


@np.errstate(all="ignore")
def averages_of_stays(times: np.ndarray, errors: np.ndarray) -> np.ndarray:
    """Return the average over the stay that begins at each record, as far as it is recorded.

    Each record counts for the time around it, so equally spaced ones get their plain mean.
    """
    gaps = times[1:] - times[:-1] if len(times) > 1 else np.ones(1)
    padded = np.concatenate([gaps[:1], gaps, gaps[-1:]])
    weights = (padded[:-1] + padded[1:])[: len(times)]
    ends = np.minimum(times.searchsorted(STAYS * times) + 1, len(times))
    # Summed from the end, the late and small errors are not lost in the rounding of the early ones.
    sums = np.zeros((2, len(times) + 1))
    sums[:, :-1] = weights * errors, weights
    sums = sums[:, ::-1].cumsum(axis=1)[:, ::-1]
    totals, spans = sums[:, :-1] - sums[:, ends]
    return totals / spans

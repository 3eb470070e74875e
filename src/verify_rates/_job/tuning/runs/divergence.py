"""Tell whether the error of one long run grows, leaves its target, or only scatters.

A step size that is slightly too long may reach the accuracy first and diverge later.  The tuning uses these tests to
reject it.  ``errors`` are the mean of a few seeds, recorded at equal distances.
"""

import enum
from collections.abc import Sequence

import numpy as np

from verify_rates._job.experiment.question import Question
from verify_rates.solvers._engine.arrival import SETTLED_ABOVE, STAYS, arrival

FAR_ABOVE = 10  # times a reference error; noise does not keep an error so far above its mean
VISIBLE_FACTOR = 2  # the least factor that counts as a rise or a fall
LAST_PART = 20  # the last twentieth stands for the end of a run, whose error may oscillate
FEWEST_LATE_RECORDS = 8  # that can show a floor
JITTER = 2  # standard errors that chance explains
NO_FALL = 1e-6  # of the expected fall
NEGLIGIBLE = 1e-6  # as a share of another error
RIPPLES = 4  # that must grow in a row; a chaotic run seldom has so many by chance
VISIBLE_RISE = 0.01  # of the first loss
LONG_ENOUGH = 4  # times the steps to the target; in a shorter run, the noise of a few seeds does not average out


class Trend(enum.Enum):
    """What one long run shows.  Only a longer one can tell where a rise ends."""

    SETTLED = enum.auto()
    RISING = enum.auto()
    UNSTABLE = enum.auto()


def ends_far_above(errors: np.ndarray, reference: float) -> bool:
    """Return whether the last third lies far above the reference error, and is not falling again after an outlier.

    >>> ends_far_above(1.1 ** np.arange(60), reference=1)
    True
    >>> ends_far_above(np.append(np.ones(40), 3000 * 0.7 ** np.arange(20)), reference=1)
    False
    """
    *_, late = _medians_of_thirds(errors)
    is_falling_again = VISIBLE_FACTOR * errors[-max(1, len(errors) // LAST_PART) :].max() < late
    return bool(late > FAR_ABOVE * reference and not is_falling_again)


def is_about_to_leave(errors: np.ndarray, eps: float) -> bool:
    """Return whether the error is near eps, and its last third still lies clearly above the one before."""
    _, middle, late = _medians_of_thirds(errors)
    return VISIBLE_FACTOR * late > eps and late > SETTLED_ABOVE * middle


def leaves_target(
    steps: np.ndarray,
    errors: np.ndarray,
    eps: float,
    needed: float,
    *,
    is_noisy: bool,
    is_convex: bool,
    has_few_seeds: bool = False,
) -> bool:
    """Return whether a run that reaches eps in about the ``needed`` steps later lies above it.

    Noise leaves a floor at a constant step size, and so do the corners of a loss.  So the mean over the second half of
    the later steps decides.  It gets no tolerance, since a run also passes the target if its floor is just above it.
    Without convexity, the gradient may rise for a while as a run leaves a plateau, so both halves must lie above.

    Many seeds would show that a floor just at the target is reached late or never.  If the time ``has_few_seeds``, the
    floor must instead lie below the target beyond its own uncertainty.

    Beyond the stable step sizes, a logistic loss does not blow up: its error cycles, or returns in short bursts, which
    a mean can miss.  So in a convex run without noise, a single high error decides too.

    >>> steps = np.arange(60)
    >>> once, late = np.r_[9, np.zeros(40), 9, np.zeros(18)], np.r_[9, np.zeros(40), np.full(19, 2)]
    >>> [leaves_target(steps, errors, 1, 1, is_noisy=True, is_convex=True) for errors in (once, late)]
    [False, True]
    >>> leaves_target(steps, once, 1, 1, is_noisy=False, is_convex=True)
    True
    >>> leaves_target(steps, late, 1, 1, is_noisy=True, is_convex=False)
    False
    >>> leaves_target(steps, np.r_[9, 0.9, 0.9, np.full(57, 1.2)], 1, 1, is_noisy=False, is_convex=False)
    True
    >>> close = 0.95 + 0.4 * (-1) ** steps
    >>> [leaves_target(steps, close, 1, 1, is_noisy=True, is_convex=True, has_few_seeds=few) for few in (False, True)]
    [False, True]
    """
    if (own_steps := arrival(steps, errors, eps)) < np.inf:  # `needed` may be an estimate
        needed = max(needed, own_steps)
    later = errors[steps > STAYS * needed]
    if is_convex and not is_noisy and later.max(initial=0) > VISIBLE_FACTOR * eps:
        return True
    if steps[-1] < LONG_ENOUGH * needed:
        return False
    margin = JITTER if is_noisy and has_few_seeds else 0
    first, second = (half.mean() + margin * half.std() / np.sqrt(len(half)) for half in np.array_split(later, 2))
    return bool(second > eps and (is_convex or first > eps))


def seeds_leave_doubt(errors: np.ndarray, eps: float) -> bool:
    """Return whether chance may decide ``leaves_target`` for these errors, which have a row for each seed.

    That is so unless all seeds end clearly on one side of its limit.

    >>> [seeds_leave_doubt(np.outer(levels, np.ones(60)), eps=1) for levels in ([0.8, 0.5], [1.5, 3], [1, 9], [9, 9])]
    [False, True, True, False]
    """
    late = errors[:, errors.shape[1] // 2 :].mean(axis=1)
    return bool(np.isfinite(late).all() and late.mean() > eps and late.min() < VISIBLE_FACTOR**2 * eps)


def has_stopped_falling(errors: np.ndarray, expected_fall: float) -> bool:
    """Return whether a deterministic run rests or cycles in its second half.

    A slow run falls smoothly, however little.  So the fall from the third quarter to the last may not exceed what the
    jitter between the records explains.  ``expected_fall`` is what a converging run would show there at least, and the
    jitter must be too small to hide it.  Falls are differences of logarithms.

    >>> steps = np.arange(60)
    >>> [has_stopped_falling(errors, 0.5) for errors in (np.ones(60), 1 + 0.01 * (-1) ** steps, 0.9999**steps)]
    [True, True, False]
    """
    late = errors[len(errors) // 2 :]
    if len(late) < FEWEST_LATE_RECORDS or late.min() <= 0:
        return False
    logs = np.log(late)
    earlier, last = np.array_split(logs, 2)
    jitter = JITTER * np.diff(logs).std() / np.sqrt(len(last))
    is_flat = earlier.mean() - last.mean() <= jitter + NO_FALL * min(expected_fall, 1)
    return bool(is_flat and VISIBLE_FACTOR**2 * jitter < min(expected_fall, 1))


@np.errstate(all="ignore")
def extrapolate_arrival(steps: np.ndarray, errors: np.ndarray, eps: float) -> float:
    """Return when the error would reach eps if it went on falling as from its second third to its last.

    >>> round(extrapolate_arrival(np.arange(9), 0.1 ** np.arange(9), 1e-12))
    12
    """
    (_, earlier, late), (_, then, now) = _medians_of_thirds(errors), _medians_of_thirds(steps)
    rate = np.log(np.divide(earlier, late)) / (now - then)
    return float(now + (np.log(late / eps) / np.maximum(rate, 0) if late > eps else 0))


def has_spikes(errors: np.ndarray) -> bool:
    """Return whether some error lies far above both an earlier one and the usual later ones.

    Early spikes count too.  Such a run is chaotic, so with other rounding they may never end.

    >>> has_spikes(np.r_[90, np.ones(10), 40, np.ones(48)]), has_spikes(0.5 ** np.arange(60))
    (True, False)
    """
    _, *later = _medians_of_thirds(errors)
    levels = np.maximum(np.minimum.accumulate(errors), max(later))
    return bool(levels.min() > 0 and (errors > FAR_ABOVE * levels).any())


def is_rising(errors: np.ndarray, eps: float, *, is_noisy: bool) -> bool:
    """Return whether the error has not settled, but is still growing at the end of the run.

    Noise hides all but a clear rise.  It is also taken from early parts of the run, since an error that sums noise only
    grows in proportion to the steps.  Without noise, an unstable mode shows in ever larger ripples, even while the
    error still falls.  Far below eps only fast growth counts, since control variates add up their rounding errors.

    >>> steps = np.arange(60)
    >>> [is_rising(errors, 100, is_noisy=True) for errors in (1 + steps, 1.002**steps, np.minimum(steps, 3))]
    [True, False, False]
    >>> hidden = 0.99**steps + 0.001 * (-1.002) ** steps
    >>> [is_rising(errors, 100, is_noisy=False) for errors in (hidden, 1e-20 * steps**2, 1e-30 * 1.2**steps)]
    [True, False, True]
    """
    _, middle, late = _medians_of_thirds(errors)
    if late < NEGLIGIBLE * eps:
        return late > FAR_ABOVE * middle > 0
    earlier = (np.median(errors[len(errors) // (2 * part) : len(errors) // part + 1]) for part in (2, 4, 8))
    if late > VISIBLE_FACTOR * min(earlier):
        return True
    ripples = [part.max(initial=0) for part in np.array_split(np.abs(np.diff(errors[len(errors) // 3 :], 2)), RIPPLES)]
    return bool(not is_noisy and (np.diff(ripples) > 0).all() and ripples[-1] > NEGLIGIBLE * late)


def _medians_of_thirds(errors: np.ndarray) -> list[float]:
    return [float(np.median(third)) for third in np.array_split(errors, 3)]


def has_higher_loss(question: Question, models: Sequence[np.ndarray]) -> bool:
    """Return whether the loss of these models, or of their workers' means, is often visibly above the first.

    A search would push the mean loss just up to any limit, so its standard deviation counts too.
    """
    points = [model if model.ndim == 1 else model.mean(axis=0) for model in models]
    if not np.isfinite(points).all():
        return True
    with np.errstate(all="ignore"):
        losses = np.array([question.problem.value(np.asarray(point, float)) for point in points])
        return not losses.mean() + losses.std() <= question.first_value + VISIBLE_RISE * abs(question.first_value)

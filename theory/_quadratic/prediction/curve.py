"""The expected error over time, from the linear map that a round applies to the second moments.

``responses`` squares the map again and again.  At times that grow geometrically, that gives what the start causes, and
what each source of noise causes at the strength 1.  The first source is the noise at x*, and the others are *channels*,
such as a compressor.  A channel's strength s(t) in round t is the expected square of its input, which earlier noise has
raised.  If free(t) comes from the start and the first source, and k(j) is the effect of a unit after j rounds, then

    s(t) = free(t) + sum over the rounds u < t of k(t - u) s(u).

``with_channels`` solves this renewal equation on the computed times, and adds the channels' effect to the error.
``needed_rounds`` doubles the time until the error stays accurate (``arrival``), settles above the accuracy, or
diverges.
"""

import math
from collections.abc import Iterator

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.arrival import STAYS, arrival
from verify_rates.theory._quadratic.prediction.maps import Map

with later():
    from scipy.linalg import solve_triangular

RECORDS = 8  # times between a number of rounds and its double
DIVERGED = 1e12  # multiple of the first error
SETTLED = 1e-4  # an error that moves by this share while the time doubles is at its floor

Responses = Iterator[tuple[np.ndarray, np.ndarray]]


def responses(round_: Map, start: np.ndarray, rows: np.ndarray) -> Responses:
    """Times in rounds, and what the rows read then, (1 + sources, times, rows).  Each item doubles the time.

    The first response is that to the start.  The others are those to each source, at the strength 1 in every round.
    """
    count = rows.shape[-2]
    times, span = np.zeros(1), 1
    sums = np.zeros((len(round_.added), 1, count))
    yield times, np.vstack([round_.read(rows, start).reshape(1, 1, count), sums])
    while True:
        later_rows = rows @ round_.step
        later_sums = sums + round_.read(rows, round_.added).reshape(sums.shape)
        yield span + times, np.vstack([round_.read(later_rows, start).reshape(1, -1, count), later_sums])
        kept = np.arange(0, 2 * len(times), 1 if len(times) < RECORDS else 2)
        times = np.append(times, span + times)[kept]
        sums = np.hstack([sums, later_sums])[:, kept]
        rows = np.concatenate([rows, later_rows], axis=-2).take((kept[:, None] * count + np.arange(count)).ravel(), -2)
        round_, span = round_.then(round_), 2 * span


def with_channels(times: np.ndarray, values: np.ndarray) -> np.ndarray:
    """The first row's value if every channel has the strength that its own row reads.  ``values`` are responses."""
    free, sums = (values[0] + values[1])[1:], values[2:]
    channels, count = len(sums), len(free)
    if not channels:
        return values[0, :, 0] + values[1, :, 0]
    ages = times[1:, None] - (times[1:] + times[:-1] - 1) / 2  # of the middle of each interval
    since = np.array([[np.interp(ages, times, row) for row in channel.T] for channel in sums])
    weights = -np.diff(since, append=0.0).transpose(2, 1, 3, 0)  # by time and row, then by earlier time and channel
    strengths = _in_order_of_time(weights[:, 1:], free[:, 1:])
    errors = free[:, 0] + weights[:, 0].reshape(count, -1) @ strengths
    own_gains = np.abs(np.linalg.eigvals(weights[np.arange(count), 1:, np.arange(count)])).max(axis=1)
    return np.append(values[0, 0, 0], np.where(np.maximum.accumulate(own_gains) < 1, errors, np.inf))


def _in_order_of_time(loop: np.ndarray, free: np.ndarray) -> np.ndarray:
    """The solution of ``s = free + loop s``, where no time depends on a later one.

    A solver that exchanges rows would spoil the early values with the rounding errors of huge late ones.
    """
    count, channels = free.shape
    own = np.linalg.inv(np.eye(channels) - loop[np.arange(count), :, np.arange(count)])
    system = own @ (np.eye(free.size).reshape(loop.shape) - loop).reshape(count, channels, -1)
    right = (own @ free[..., None]).ravel()
    return solve_triangular(system.reshape(free.size, -1), right, lower=True, unit_diagonal=True, check_finite=False)


def joined(parts: list[Responses]) -> Responses:
    """The sum of the parts' responses, each time from the time 0 on.  They end where they overflow."""
    times, values = [], []
    for items in zip(*parts, strict=True):
        times.append(items[0][0])
        values.append(sum(part for _, part in items))
        if not np.isfinite(values[-1]).all():
            return
        yield np.concatenate(times), np.hstack(values)


def needed_rounds(so_far: Responses, eps: float, most: float) -> float:
    """The arrival of the error with these joined responses; inf if it takes more than about ``most`` rounds."""
    for times, values in so_far:
        of_start, of_noise = values[:2, :, 0]
        if of_start[-1] > DIVERGED * max(of_start[0], eps):
            break
        if arrival(times, of_start + of_noise, eps) < math.inf:  # the channels can only add to it
            errors = with_channels(times, values)
            if (found := arrival(times, errors, eps)) < math.inf:
                return found
            has_settled = len(errors) > RECORDS and np.ptp(errors[-RECORDS:]) <= SETTLED * errors[-1]
            if has_settled or not errors[-1] <= DIVERGED * max(errors[0], eps):
                break
        if of_noise[-1] > eps or times[-1] > STAYS * most:
            break
    return math.inf

"""The bias that noise causes where the function is not quadratic.

If the points of the gradients scatter with the variance v_j along mode j, the mean gradient is off by
``sum_j v_j T[u_j, u_j]/2``, with the third derivative T and the eigenvectors u_j.  Averaging does not remove that.
Workers that stay apart scatter much further than their mean does, so this term limits the step size of local SGD.
The variances are those of the long run, and of the noise at x*.
"""

import math
from collections.abc import Mapping
from functools import cache, reduce

import numpy as np

from verify_rates.theory._quadratic.prediction.maps import Branches, Layout, Map
from verify_rates.theory._quadratic.prediction.rounds import Stretches

MOST_DOUBLINGS = 24  # of the rounds that stand for the long run
SETTLED = 1.05  # factor by which the moments still grow in the last doubling
SAMPLES = 4  # intervals of a stretch of equal steps, at whose ends the variance is read


def scatter_of_points(layout: Layout, steps: Mapping[int, Branches], round_: Stretches) -> np.ndarray:
    """(modes,) the variances that the noise gives them."""
    modes = layout.setup.modes
    model = modes.model
    if not model.noise.any():
        return np.zeros_like(model.noise)
    noise = modes.total(model.noise)[:, 0]
    gains = _variances_of_points(layout, steps, round_) / np.where(noise > 0, noise, 1)
    return model.noise * (modes.of_modes @ gains)


def _variances_of_points(layout: Layout, steps: Mapping[int, Branches], round_: Stretches) -> np.ndarray:
    """(nodes,) their mean over the workers, and over the gradients of a late round."""
    part = layout.whole

    @cache
    def repeated(t: int, count: int) -> Map:
        return part.map(steps[t]) if count == 1 else repeated(t, 1).times(count)

    def summed(t: int, moments: np.ndarray) -> np.ndarray:
        """Over the gradients of one step.  They are taken to lie at their mean point."""
        total = np.zeros(layout.shape[0])
        for reading, matrix in steps[t]:
            if reading.gradients:
                total += reading.odds * part.square(matrix[:-1, :, -1], moments) / reading.gradients
        return total

    moments = _settled(reduce(Map.then, (repeated(t, count) for t, count in round_)))
    total = np.zeros(layout.shape[0])
    gradients = 0.0
    for t, count in round_:
        gradients += count * sum(reading.odds * reading.gradients for reading, _ in steps[t])
        stride = math.ceil(count / SAMPLES)
        for done in range(0, count, stride):
            length = min(stride, count - done)
            total += summed(t, moments) * (length + 1) / 2
            moments = repeated(t, length).moved(moments) + repeated(t, length).added[0]
            total += summed(t, moments) * (length - 1) / 2
    return total / gradients


def _settled(round_: Map) -> np.ndarray:
    """The moments that the noise at x* leaves after many rounds."""
    for _ in range(MOST_DOUBLINGS):
        before, round_ = round_, round_.then(round_)
        if not np.abs(round_.added[0]).sum() > SETTLED * np.abs(before.added[0]).sum():
            break
    return round_.added[0]

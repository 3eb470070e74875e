"""Find how large a share, such as a consensus step size, may be before long runs diverge.

A larger share is faster up to an edge, beyond which runs grow so slowly that they reach the target first.  A search
with short runs therefore ends beyond the edge, at a place that depends on its seeds, and no learning rate helps there.
Long runs agree on the edge, so a search that keeps a margin from it gives much the same time with any seed.
"""

import numpy as np

from verify_rates._job.tuning.runs.coordinates import Points
from verify_rates._job.tuning.runs.entrant import Entrant

# In halvings of the shares.
MARGIN = 1 / 8  # below the largest that a long run has survived; the edge is found to the same resolution
RETREATS = (1.0, 2.0, 4.0)


def largest_safe_shares(entrant: Entrant, points: Points, point: np.ndarray, steps: float) -> np.ndarray | None:
    """Return the point with smaller shares, if runs of this length show it to be near their edge or beyond it."""

    def survives(halvings: float, of_length: float = 0) -> bool:
        choice, gamma = points.read(point - halvings * points.along_shares - of_length * points.along_length)
        return not entrant.runner.blows_up(entrant.complete(choice), gamma, steps)

    if not points.along_shares.any() or survives(-MARGIN):
        return None
    if survives(-MARGIN, of_length=1):  # the learning rate is to blame
        return None
    unstable, stable = -MARGIN, next(filter(survives, RETREATS), None)
    if stable is None:
        return None
    while stable - unstable > 1.5 * MARGIN:
        middle = (stable + unstable) / 2
        stable, unstable = (middle, unstable) if survives(middle) else (stable, middle)
    return point - (stable + MARGIN) * points.along_shares

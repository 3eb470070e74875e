"""Weight decay in code that is linear in its gradients.

Every point of such code is a weighted sum of the start, the gradients and the messages.  A row lists these weights, and
``Systems`` has the rows for the workers' mean and for their deviations from it.

Code with the decay wd is code without one that gets the gradients of ``f + wd/2 ||x||^2``.  It stays at an x whose
gradient is ``-wd x``, so every model has ``1 - weight of the start = -wd * sum of the gradients' weights``.
``decay_of`` fits wd to this, and ``without_decay`` rewrites the rows for the regularised gradients.
"""

from fractions import Fraction

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._conformance.loops import Word
from verify_rates.solvers._conformance.weights import ROUNDING, Rows, Systems

with later():
    from scipy.linalg import solve_triangular

_LOST = 1e-14  # of the weight of the start, by rounding alone


def _lost_of_the_start(means: Rows) -> np.ndarray:
    """Without gradients, a model stays at the start, and a message at 0."""
    return np.array([(word is not Word.COMPRESS) - row[0] for (_, word), row in means.items()])


def shrinks(systems: Systems) -> bool:
    """Whether the model falls towards 0 where all gradients are 0."""
    _, row = max((key, row) for key, row in systems.means.items() if key[1] is Word.MODEL)
    return bool(abs(row[0]) < 1 - ROUNDING)


def decay_of(systems: Systems) -> Fraction:
    """The wd for which the code stays at every x whose gradient is ``-wd x``; 0 if there is none."""
    lost = _lost_of_the_start(systems.means)
    gained = np.array([-row[1::2].sum() for row in systems.means.values()])
    if np.abs(lost).max() <= ROUNDING or not gained.any():
        return Fraction(0)
    fitted = float(lost @ gained / (gained @ gained))
    for decay in (Fraction(f"{fitted:.3g}"), Fraction(f"{fitted:.7g}"), Fraction(fitted)):
        if decay > 0 and np.abs(lost - float(decay) * gained).max() <= _LOST * len(lost) * max(1, np.abs(lost).max()):
            return decay
    return Fraction(0)


def without_decay(systems: Systems, decay: Fraction) -> Systems:
    """The weights of the gradients of the regularised function."""
    means, deviations = (_substituted(rows, float(decay)) for rows in systems)
    for key in means:
        means[key][0], deviations[key][0] = key[1] is not Word.COMPRESS, 0
    return Systems(means, deviations)


def _substituted(rows: Rows, decay: float) -> Rows:
    new_in_old = np.eye(len(rows[0, Word.MODEL]))
    for (t, word), row in rows.items():
        if word is Word.GRAD:
            new_in_old[1 + 2 * t] += decay * row
    weights = solve_triangular(new_in_old, np.array(list(rows.values())).T, trans="T", lower=True)
    return dict(zip(rows, weights.T.copy(), strict=True))

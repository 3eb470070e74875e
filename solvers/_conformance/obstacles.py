"""Why some code cannot be read as a linear method.

A reading writes each point of the code as a weighted sum of its start, gradients and messages.  If a random run
contradicts these weights, ``obstacle`` finds the cause.  It tests in turn whether two equal runs agree, whether the
points add and scale with the inputs, whether zero inputs give 0, and whether the workers can be exchanged.
"""

from collections.abc import Callable

import numpy as np

from verify_rates.errors import Nonlinear, Unsupported
from verify_rates.solvers._conformance.adapters import Code
from verify_rates.solvers._conformance.loops import ROUNDOFF
from verify_rates.solvers._conformance.runs import Rows, Run, random_answers, runs_of

TOLERANCE = 1e-9  # relative, of a run
SIZES = (1e-6, 1e6)  # of random gradients, beside 1; clipping and an eps show only at the ends
_FLOAT32_ERRORS = 1e-5
_HALF_ERRORS = 0.1


def relative_error(vector: np.ndarray | float, wanted: np.ndarray) -> float:
    return float(np.abs(vector - wanted).max() / (np.abs(wanted).max() or 1.0))


def _error(points: Rows, wanted: Callable[[tuple], np.ndarray]) -> float:
    return float(np.nan_to_num(np.max([relative_error(v, wanted(key)) for key, v in points.items()]), nan=np.inf))


@np.errstate(all="ignore")
def obstacle(code: Code, failed: Run, read_with: int, where: str) -> Unsupported:
    """The refusal, from further runs that test one property each.  ``read_with`` is the number of workers."""
    one, other = (random_answers(failed.steps, failed.n, seed=seed) for seed in (1, 2))
    scripts = [one, one, other, one + other, 0 * one, one[:, ::-1], *(size * one for size in SIZES)]
    runs = runs_of(code, scripts)
    a, again, b, both, zero, mirrored, *scaled = (run.points for run in runs)
    start = f"the reading of this code: {'' if failed.n == read_with else f'with {failed.n} workers '}"
    if any(run.points.keys() != a.keys() for run in runs) or _error(again, a.__getitem__) > TOLERANCE:
        return Unsupported(f"{start}two runs with the same gradients differ, so it draws random numbers or keeps state")
    errors = [_error(both, lambda key: a[key] + b[key] - zero[key])]
    for size, points in zip(SIZES, scaled, strict=True):
        errors.append(_error(points, lambda key, size=size: size * (a[key] - zero[key]) + zero[key]))  # type: ignore[misc]
    if max(errors) > TOLERANCE:
        return _not_linear(start, where, max(errors), runs[0])
    if constant := next((v for v in zero.values() if v.any()), np.zeros(0)).ravel().tolist():
        size = max(constant, key=abs)
        return Unsupported(f"{start}it adds a constant term, of {size:.6g} at first, which moves it off a minimiser")
    if _error(mirrored, lambda key: a[key][::-1]) > TOLERANCE:
        return Unsupported(f"{start}its workers are not alike; {where}")
    if failed.n != read_with:
        return Unsupported(
            f"{start}its step is another one. It changes with the number of workers, as a sum for a mean does; "
            "read it with n, the number that you mean"
        )
    return Nonlinear(
        f"{start}it treats entries differently, as with a weight decay on matrices only; {where}. conforms still works"
    )


def _not_linear(start: str, where: str, error: float, run: Run) -> Unsupported:
    formats = {*run.record.casts, *(name for name, own in ROUNDOFF.items() if own == run.record.roundoff)}
    coarsest = max(formats, key=ROUNDOFF.__getitem__)
    if error < _FLOAT32_ERRORS or (error < _HALF_ERRORS and ROUNDOFF[coarsest] > ROUNDOFF["float32"]):
        name = "float32" if coarsest == "float64" else coarsest
        return Unsupported(f"{start}{where}. It may use {name}, and a reading needs float64")
    return Nonlinear(f"{start}it is not linear; {where}. conforms still works")

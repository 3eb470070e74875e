"""Store a run on parabolas that misses a task's target, and make it again.

Its problem follows from a few constants of the task, so this witness holds no samples and no weights.
"""

import math
from types import SimpleNamespace

import numpy as np

from verify_rates._runs import simulate
from verify_rates.checks._base.records import Json
from verify_rates.errors import UsageError
from verify_rates.solvers.method import _BuiltIn, get_method
from verify_rates.solvers.methods._stalls import Parabolas

MOST_WORK, WORK_OF_STEP = 10**8, 5000  # in entries of a worker's vector; the first takes a few seconds


def most_steps(n: int, d: int) -> int:
    return MOST_WORK // (n * d + WORK_OF_STEP)


def lowest_gap(point: Json) -> float:
    """Return the least gap of the mean model from the step ``since`` on; inf once the run has diverged."""
    problem = Parabolas(*(np.array(point["problem"][name]) for name in Parabolas._fields))
    n, d, steps, since = int(point["n"]), int(problem.lengths.sum()), int(point["steps"]), int(point["since"])
    if not 0 <= since <= steps or not 0 < steps <= most_steps(n, d) or n % len(problem.centres):
        raise UsageError("the witness is damaged: its steps or its sizes are not those of a stall.")
    curvatures, centres = (np.resize(np.repeat(rows, problem.lengths, axis=1), (n, d)) for rows in problem[:2])
    of_mean, minimiser = curvatures.mean(axis=0), np.repeat(problem.minimiser, problem.lengths)
    functions = SimpleNamespace(
        n=n,
        d=d,
        value=lambda x: float(of_mean @ (x - minimiser) ** 2) / 2,
        grads=lambda x: curvatures * (x - centres),
    )
    parts = {name: str(point[name]) for name in ("compressor", "topology") if point[name]}
    method = get_method(_BuiltIn(point["method"]))
    runs = simulate(method, functions, point["hyper"], steps=steps, every=1, measures="loss", engine="numpy", **parts)
    return float(np.nan_to_num(runs.values["loss"][0, since:], nan=math.inf, posinf=math.inf).min())

"""The test of the prices in the plan of one method, which lies in a lower layer and has no experiment."""

import math
from collections.abc import Mapping

import numpy as np

from verify_rates._job.experiment.costs import Cost
from verify_rates._job.guarantees.premises import costs
from verify_rates.problems import get_problem
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._notation.units import ModelSize
from verify_rates.theory._planning.choice import Choices, completed


def find_fault_of_plan(plan: Choices) -> str:
    """Name a wrong price of the best choice.  Without a number of workers only the upload counts, as between two."""
    best, size = plan.optimum, ModelSize.of(round(8 * plan.network["size"] / plan.dtype_bits), plan.dtype_bits)
    hyper = completed(plan.method, {name: value for name, value in best.hyper.items() if name != "delta"})
    share, workers = best.hyper.get("delta", 1), int(plan.letters.get("n", 2))
    setup = _stand_in(get_method(plan.method), hyper, workers, "topk:1" if share < 1 else None)
    given = {**plan.network, "size": size, "collective": plan.collective, "kept": share}
    return _find_wrong_seconds(setup, given, best.seconds / best.steps)


def _stand_in(method: Method, hyper: Mapping[str, float], n: int, compressor: str | None) -> Setup:
    """No cost depends on the problem."""
    values = method.hypers(**{"gamma": 1.0} if "gamma" in method.hyper._fields else {}, **hyper)._asdict()
    parts = get_compressor(compressor or "identity"), None
    return Setup(method, values, get_problem("quadratic", n=n, d=2), *parts, np.zeros(2), {}, frozenset())


def _find_wrong_seconds(setup: Setup, network: Mapping[str, object], seconds_per_step: float) -> str:
    comparisons = costs.compare(setup, network, lambda steps: Cost(steps, math.nan, math.nan, steps * seconds_per_step))
    return "".join(one.fault for one in comparisons)

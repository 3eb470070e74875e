"""The tests of the premises and the prices of ``plan``, which lies in a lower layer and has no experiment."""

from __future__ import annotations

import math
from collections.abc import Mapping

import numpy as np

from verify_rates._experiment.costs import Cost
from verify_rates._guarantees.assumptions import Refuted
from verify_rates._guarantees.premises import costs
from verify_rates._guarantees.premises.gate import require_fit
from verify_rates.problems import get_problem
from verify_rates.problems._gradient_accumulation import accumulated
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.oracle import Oracle
from verify_rates.solvers.topologies import get_topology
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._notation.units import ModelSize
from verify_rates.theory._planning.choice import Choices, completed
from verify_rates.theory._planning.rows import KEPT_SHARE, Row
from verify_rates.theory._planning.step_times import Network


def find_fault(proved: Rate, row: Row, problem: Oracle, x0: np.ndarray) -> str:
    """Name a premise of the bound that this row's run on the problem does not meet; nothing if none is found."""
    compressor = row.compression.compressor(problem.d) or ("identity" if "compress" in row.words else None)
    setup = Setup(
        method=row.method,
        hyper=row.method.hypers(**proved.hyper)._asdict(),
        problem=accumulated(problem, row.B),
        compressor=get_compressor(compressor, problem.d) if compressor else None,
        topology=get_topology(row.topology, problem.n) if row.topology else None,
        x0=x0,
        options={},
        standard=frozenset(),
    )
    try:
        require_fit([proved], setup)
    except Refuted as fault:
        return str(fault)
    return ""


def find_fault_of_row(row: Row, network: Network, seconds_per_round: float) -> str:
    """Name a wrong price of the row.  Rounded numbers are all-reduced as a shorter model, and are not tested."""
    if row.compression.bits:
        return ""
    given = {name: getattr(network, name) for name in ("latency", "bandwidth", "size")}
    given |= {"compute": row.B * network.compute, "collective": network._carrier(row), "kept": KEPT_SHARE}
    setup = _stand_in(row.method, row.hyper, network.n, row.compression.compressor(1), row.topology)
    return _find_wrong_seconds(setup, given, seconds_per_round / row.H)


def find_fault_of_plan(plan: Choices) -> str:
    """Name a wrong price of the best choice.  Without a number of workers only the upload counts, as between two."""
    best, size = plan.optimum, ModelSize.of(round(8 * plan.network["size"] / plan.dtype_bits), plan.dtype_bits)
    hyper = completed(plan.method, {name: value for name, value in best.hyper.items() if name != "delta"})
    share, workers = best.hyper.get("delta", 1), int(plan.letters.get("n", 2))
    setup = _stand_in(get_method(plan.method), hyper, workers, "topk:1" if share < 1 else None, None)
    given = {**plan.network, "size": size, "collective": plan.collective, "kept": share}
    return _find_wrong_seconds(setup, given, best.seconds / best.steps)


def _stand_in(method: Method, hyper: Mapping[str, float], n: int, compressor: str | None, graph: str | None) -> Setup:
    """No cost depends on the problem."""
    values = method.hypers(**{"gamma": 1.0} if "gamma" in method.hyper._fields else {}, **hyper)._asdict()
    parts = get_compressor(compressor or "identity"), get_topology(graph, n) if graph else None
    return Setup(method, values, get_problem("quadratic", n=n, d=2), *parts, np.zeros(2), {}, frozenset())


def _find_wrong_seconds(setup: Setup, network: Mapping[str, object], seconds_per_step: float) -> str:
    comparisons = costs.compare(setup, network, lambda steps: Cost(steps, math.nan, math.nan, steps * seconds_per_step))
    return "".join(one.fault for one in comparisons)

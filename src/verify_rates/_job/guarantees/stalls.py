"""Show that a missing bound is the method's fault, on the problem that its file names.

The proof stands in that file.  Nothing is said unless a run at the setting's own values agrees with it.
"""

import math
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple, cast

import numpy as np

from verify_rates._job.experiment.runs import setup_of
from verify_rates._job.experiment.times import first_error, share_of, steps_per_round
from verify_rates._job.guarantees.assumptions import CONVEX, Unmet, class_of
from verify_rates._job.guarantees.covered_run import name_target_of_bound, wanted_measure
from verify_rates._runs import repeated
from verify_rates._support.lazy_imports import later
from verify_rates._support.lists import join_with_and
from verify_rates._support.progress import doing
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._engine.history import History, Setup
from verify_rates.solvers._user_errors import is_own
from verify_rates.solvers._worker_weights import has_weights
from verify_rates.solvers.compressors._two_way import TwoWay
from verify_rates.solvers.compressors.common import TopK
from verify_rates.solvers.methods._remarks import stall_of
from verify_rates.solvers.methods._stalls import Stall, StallClass

with later():
    from verify_rates.checks.reports import _stall_witness
    from verify_rates.checks.reports.witness import stored

MEASURE = "function_gap"
STEPS, FEWEST_ROUNDS = 1000, 4  # of the run


class ShownStall(NamedTuple):
    reason: str
    witness: dict[str, object]


def find_stall(history: History) -> ShownStall | None:
    """Return why no bound for the class of these runs can keep their target; None if that is not known."""
    setup = setup_of(history).as_it_ran()
    if wanted_measure(history) != MEASURE or (named := stall_of(setup.method)) is None:
        return None
    with suppress(Unmet, Unsupported, UsageError):
        task = _task_of(setup)
        if stall := named(task, setup.method.hypers(**setup.hyper)):
            return _show(stall._replace(problem=stall.problem.fitted(task)), task, history)
    return None


def _task_of(setup: Setup) -> StallClass:
    """The problem will keep the compressor and the graph themselves, so they need no class."""
    of_run = class_of(replace(setup, compressor=None, topology=None), noise_may_grow=True)
    given, problem = of_run.arguments, setup.problem
    if given["functions"] != CONVEX or given.keys() & {"sampled", "delays"}:
        raise Unmet("a stall is shown for smooth convex functions, and with all workers in every round")
    gap = first_error(repeated(setup, steps=1, measure=MEASURE, every=1, seeds=1), MEASURE)
    if not (gap > 0 and of_run.start > 0):
        raise Unmet("the run begins at the minimiser")
    zeta2_star = given.get("zeta2_star", 0.0)
    limits = cast(float, given["L"]), given["mu"], math.inf if zeta2_star is None else zeta2_star, of_run.start, gap
    return StallClass(problem.n, problem.d, *limits, not setup.x0.any(), _name_compressor(setup), _name_topology(setup))


def _name_compressor(setup: Setup) -> str:
    if type(compressor := setup.compressor) is TopK:
        return f"topk:{compressor.k}"
    if compressor is None or isinstance(compressor, TwoWay) or is_own(compressor):
        return ""
    return "sign" if compressor.name == "sign" else ""


def _name_topology(setup: Setup) -> str:
    if setup.topology is None or len(setup.topology.members) > 1:
        return ""
    own = np.eye(setup.problem.n)
    ring = (own + np.roll(own, 1, axis=0) + np.roll(own, -1, axis=0)) / 3
    return "ring" if np.allclose(setup.topology.members[0], ring, rtol=0, atol=np.finfo(float).eps) else ""


def _show(stall: Stall, task: StallClass, history: History) -> ShownStall | None:
    setup, target = setup_of(history).as_it_ran(), share_of(history) * task.gap
    period, affordable = steps_per_round(setup), _stall_witness.most_steps(task.n, task.d)
    shown = stall.shown_at or range(1 + max(min(STEPS, affordable), FEWEST_ROUNDS * period))
    if shown[-1] > affordable or not stall.share * stall.problem.first_gap > target:
        return None

    doing("running a problem on which the method stalls")
    point = {"method": setup.method.name, "hyper": setup.hyper, "n": task.n, "problem": stall.problem._asdict()}
    point |= {"compressor": task.compressor, "topology": task.topology, "since": shown[0], "steps": shown[-1]}
    if (gap := _stall_witness.lowest_gap(point)) <= target:
        return None

    witness = {"kind": "stall", "value": gap, "bound": target, "relation": "<=", "point": point}
    witness["class"] = {name: getattr(task, name) for name in ("L", "mu", "zeta2_star", "distance2", "gap")}
    reason = _describe(stall, setup, name_target_of_bound(history, MEASURE), shown[-1])
    return ShownStall(reason, stored(f"{setup.method.name}.stall", witness))


def _describe(stall: Stall, setup: Setup, goal: str, steps: int) -> str:
    """At other values than those of the proof, only the run is known."""
    proved = f"no bound can keep the gap below {goal} for the task's whole class"
    weights = " and with equal weights" if has_weights(setup.problem) else ""
    proved += f": on one of its problems without noise{weights}, {stall.fate}"
    differing = [name for name, value in stall.exact_at.items() if setup.hyper[name] != value]
    if not differing:
        return proved
    exact = join_with_and(f"{name} = {stall.exact_at[name]:g}" for name in differing)
    own = join_with_and(f"{name} = {setup.hyper[name]:g}" for name in differing)
    return f"with {exact}, {proved}. With {own}, a run on it misses {goal} in all its {steps:,} steps"

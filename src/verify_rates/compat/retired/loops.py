"""The released closed loop of DeCo-SGD: exact gradients, one step size and one start.  ``vr.compare`` replaces it."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from verify_rates._support.plain_data import Plain
from verify_rates.errors import UsageError
from verify_rates.solvers._worker_weights import require_equal_workers
from verify_rates.solvers.compressors import get_compressor
from verify_rates.theory._measurements.traces import Trace
from verify_rates.theory._planning.closed_loop import Course, Policy, Rule
from verify_rates.theory._planning.planner import OBJECTIVES


@dataclass(frozen=True)
class LoopRun(Plain):
    """The time, the gap f - f* and the setting after every step."""

    seconds: np.ndarray  # (steps,) when the step's model was there
    gap: np.ndarray  # (steps,)
    tau: np.ndarray  # (steps,)
    delta: np.ndarray  # (steps,)

    def seconds_to(self, target: float) -> float:
        """When f - f* was at most the target for the first time; infinity where it never was."""
        reached = np.flatnonzero(self.gap <= target)
        return float(self.seconds[reached[0]]) if len(reached) else float("inf")


def fixed(tau: int, delta: float) -> Policy:
    """The policy that never changes its setting."""
    return lambda step, bandwidth, latency: (tau, delta)


def deco(size: float, compute: float, every: int, objective: str = "additive", most: int = 32) -> Policy:
    """Apply DeCo's rule periodically.  It takes the best objective among the settings that just hide the communication.

    Parameters
    ----------
    size, compute : bytes of an uncompressed vector and seconds of one gradient.
    every : steps between two plans.
    objective : one of "phi_A", "phi_B" and "additive".
    most : largest staleness.
    """
    if objective not in OBJECTIVES:
        raise UsageError(f"the objective must be one of {', '.join(OBJECTIVES)}, not {objective!r}.")
    if not (isinstance(every, int) and every >= 1 and size > 0 and compute > 0):
        raise UsageError("a plan needs a positive size and compute time, and at least one step between two plans.")
    return Rule(compute, lambda bits: min(1.0, bits / (8 * size)), 0.0, objective, most).policy(every)


def run_loop(
    problem: Any, policy: Policy, trace: Trace, *, gamma: float, steps: int, compute: float, size: float
) -> LoopRun:
    """Run delayed, compressed gradient descent on a problem over a link that follows a trace.

    Parameters
    ----------
    problem : with exact gradients; starts at 0.
    policy : chooses tau and delta before every step, from the bandwidth and the latency of the transfers so far.
    gamma, steps : step size and number of steps.
    compute, size : seconds of a gradient; bytes of an uncompressed vector (top-k sends ``k = ceil(delta*d)`` entries,
        and that share).

    Errors: UsageError for a problem with noise, and for bad numbers.

    >>> from verify_rates.problems import get_problem
    >>> link = Trace((0,), (8.0,), (1.0,), 1)
    >>> done = run_loop(get_problem("quadratic", n=2, d=4), fixed(1, 0.5), link, gamma=0.1, steps=3, compute=1, size=4)
    >>> done.seconds.tolist()
    [1.0, 4.0, 6.0]
    """
    require_equal_workers(problem, "a closed loop")
    if problem.stochastic:
        raise UsageError("a closed loop is run with exact gradients; leave out sigma2 and batch.")
    if not (steps >= 1 and gamma > 0 and compute >= 0 and size > 0):
        raise UsageError("steps and gamma, and the size of a vector, must be positive, and compute at least 0.")

    def kept(delta: float) -> int:
        return max(1, math.ceil(delta * problem.d - 1e-12))

    course = Course(policy, trace, compute, lambda delta: 8 * size * kept(delta) / problem.d)
    course.follow(steps)
    x, e = np.zeros(problem.d), np.zeros((problem.n, problem.d))
    messages: list[np.ndarray] = []
    applied, gaps = 0, []
    for delta, due in zip(course.delta, course.applied, strict=True):
        p = e + problem.grads(x)
        sent = get_compressor(f"topk(k={kept(delta)})")(p, [])
        e = p - sent
        messages.append(sent.mean(axis=0))
        for message in messages[applied:due]:
            x = x - gamma * message
        applied = due
        gaps.append(problem.value(x) - problem.constants.f_star[0])
    return LoopRun(*np.array([course.ready, gaps, course.tau, course.delta], float))


def compare(
    problem: Any,
    trace: Trace,
    *,
    target: float,
    gamma: float,
    steps: int,
    compute: float,
    size: float,
    every: int = 10,
    taus: Sequence[int] = (0, 1, 2, 4, 8),
    deltas: Sequence[float] = (1.0, 0.5, 0.25, 0.1, 0.05),
) -> dict[str, float]:
    """Seconds until f - f* is at most the target: every fixed choice,
    and DeCo's rule in a closed loop under each objective.

    Keys are such as "tau=2, delta=0.5" and "closed loop, additive"; infinity where the steps do not reach the target.
    """
    given: dict[str, Any] = {"gamma": gamma, "steps": steps, "compute": compute, "size": size}
    policies = {f"tau={tau}, delta={delta:g}": fixed(tau, delta) for tau in taus for delta in deltas}
    policies |= {f"closed loop, {name}": deco(size, compute, every, name) for name in OBJECTIVES}
    return {name: run_loop(problem, policy, trace, **given).seconds_to(target) for name, policy in policies.items()}

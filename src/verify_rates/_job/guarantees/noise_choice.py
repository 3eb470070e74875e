"""Choose the class of noise that gives a run the better bound.

The minibatches of a convex loss lie in two classes.  The one with expected smoothness has the variance at x*, and so
the lower floor.  The other may cover a larger learning rate, or fall faster at first.
"""

import math
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from verify_rates._job.guarantees.assumptions import (
    MAX_MU_SHARE,
    NOISE_MARGIN,
    Arguments,
    ClassOfRun,
    _down,
    _up,
    class_of,
)
from verify_rates.errors import Unsupported
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._tracing.graph import Graph
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers._worker_weights import has_weights, weights_of
from verify_rates.solvers.words import Kind
from verify_rates.theory._lyapunov.answers import Status
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._sdp.work_limit import keeping_best

LOW_FLOOR = 0.5  # of the target


def with_pooled_workers(of_run: ClassOfRun, setup: Setup) -> ClassOfRun:
    """If the step sees only the mean gradient at shared points, let its second class be that of one worker with f.

    Textbooks treat minibatch SGD so, and f may be far better conditioned than the workers' functions.  The mean of n
    independent noises has 1/n of their mean variance, and the mean of the heights D_i is that of f.
    """
    given = of_run.at_minimiser or of_run.arguments
    if setup.problem.n == 1 or not _may_pool(given, setup):
        return of_run
    pooled = _pooled(given, setup)
    if of_run.at_minimiser is None and (pooled["L"], pooled["mu"]) == (given["L"], given["mu"]):
        return of_run
    return replace(of_run, at_minimiser=pooled)


def class_of_weighted_run(setup: Setup, *, noise_may_grow: bool = False) -> ClassOfRun:
    """Return the classes of one worker with ``f = sum_i p_i f_i``, if the step sees nothing else.

    They know ``sum_i p_i^2``, where those of several workers know only the range of the weights.
    """
    if not (sees_only_mean_gradient(setup) and _may_pool((of_run := class_of(setup)).arguments, setup)):
        return class_of(setup, noise_may_grow=noise_may_grow)
    at_minimiser = _pooled(of_run.at_minimiser, setup) if of_run.at_minimiser else None
    return replace(of_run, arguments=_pooled(of_run.arguments, setup), at_minimiser=at_minimiser)


def _may_pool(given: Arguments, setup: Setup) -> bool:
    if given.keys() & {"objective", "sampled", "delays", "noise_growth", "G2"}:
        return False
    return sees_only_mean_gradient(setup)


def sees_only_mean_gradient(setup: Setup) -> bool:
    clock = clock_of(setup.method.program, setup.method.hypers(**setup.hyper))
    return bool(clock.complete and clock.graphs and all(map(_has_only_mean_gradient, clock.graphs.values())))


def _pooled(given: Arguments, setup: Setup) -> Arguments:
    """Return the class of the mean gradient, whose variance is ``sum_i p_i^2 v_i`` if worker i has the variance v_i.

    A bound on every v_i gets the factor ``sum_i p_i^2``.  Expected smoothness bounds only ``sum_i p_i v_i``, and gets
    the largest p_i.  For equal workers both are 1/n.
    """
    n, constants, weights = setup.problem.n, setup.problem.constants, weights_of(setup.problem)
    L = _up(min(constants.L, constants.L_max))
    mu = _down(min(max(constants.mu, constants.mu_min), MAX_MU_SHARE * L)) if given["mu"] > 0 else 0.0
    imbalance = float(weights.max() if "expected_smoothness" in given else (weights**2).mean())
    if has_weights(setup.problem):
        imbalance *= NOISE_MARGIN
    pooled = given | Arguments(n=1, L=L, mu=mu, sigma2=_up(imbalance * given["sigma2"] / n))
    if "expected_smoothness" in given:
        pooled["expected_smoothness"] = _up(imbalance * given["expected_smoothness"] / n)
    pooled.pop("zeta2_star", None)
    pooled.pop("zeta2_sup", None)
    pooled.pop("weight_range", None)
    return pooled


def _has_only_mean_gradient(graph: Graph) -> bool:
    """Return whether the workers' only vectors are gradients, which nothing reads but ``mean``."""
    own = {at for at, node in enumerate(graph.nodes) if node.type in (Kind.PER_WORKER, Kind.PER_WORKER_QUEUE)}
    readers = {node.op for node in graph.nodes if own.intersection(node.args)}
    return not graph.flaw and {graph.nodes[at].op for at in own} == {"grad"} and readers == {"mean"}


def prove_better_rate(
    prove: Callable[..., Rate],
    of_run: ClassOfRun,
    rounds: int | None,
    target: float | None = None,
    *,
    hasty: bool = False,
) -> Rate:
    """Return the bound that reaches the target first, or else that is least after so many rounds, or in the limit.

    ``prove`` takes the arguments of a class.  The second class is not solved if a quadratic shows that it cannot win.
    A ``hasty`` search also skips it if the first has a low floor.
    """
    if of_run.at_minimiser is None:
        return prove(**of_run.arguments)
    try:
        first = prove(**of_run.at_minimiser)
    except Unsupported:  # a lemma may need a variance that is bounded everywhere
        return prove(**of_run.arguments)
    if first.status is Status.DIVERGES:  # on a quadratic without noise, which lies in both classes
        return first
    has_same_noise = ("expected_smoothness" in of_run.at_minimiser) == ("expected_smoothness" in of_run.arguments)
    if (first.ok and has_same_noise) or (hasty and target and first.floor < LOW_FLOOR * target):
        return first
    cost = partial(cost_of, rounds=rounds, target=target)
    if first.ok and _least_floor(first, of_run.arguments) >= max(cost(first)[-1], target or 0):
        return first
    with keeping_best(lambda: first.ok):
        return min(prove(**of_run.arguments), first, key=cost)
    return first


def cost_of(proved: Rate, rounds: int | None, target: float | None) -> tuple[bool, float, float]:
    """Order bounds by their rounds to the target, and then by their value after so many rounds, or in the limit."""
    last_value = proved.floor if rounds is None else proved.bound(rounds)
    return not proved.ok, math.inf if target is None else proved.rounds_to(target), last_value


def _least_floor(proved: Rate, other: Arguments) -> float:
    """Return a floor that no bound for the other class undercuts.  That of a quadratic is linear in sigma2/n."""
    sigma2 = proved.statement.get("sigma2")
    if not (sigma2 and proved.proof):
        return 0.0
    if proved.proof.program.round.participation != 1:  # then a part of that floor is due to the heterogeneity
        return 0.0
    return float((proved.floor_lower or 0) * other["sigma2"] / sigma2 * proved.statement["n"] / other["n"])

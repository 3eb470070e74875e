"""The exact expected error of a random run on least squares: its premises, its cost and its measures."""

from itertools import islice

import numpy as np

from verify_rates._job.guarantees.assumptions import EIGENVALUE_ERROR, Unmet, _compressors_of
from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import doing
from verify_rates._support.threads import one_thread
from verify_rates.problems.base import ADDITIVE
from verify_rates.problems.families.glm import Ridge
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._inputs.problem_kinds import splits_of
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers._worker_weights import has_weights
from verify_rates.solvers.compressors.common import Identity, RandK
from verify_rates.solvers.oracle import Compressor
from verify_rates.theory._quadratic.least_squares import LeastSquaresMoments, Worker
from verify_rates.theory._quadratic.recursion import Recursion

with later():  # it needs NetworkX
    from verify_rates.solvers.topologies.fixed_graphs import Topology

MAX_WORK = 3e11  # multiplications: about half a minute on one core
MAX_ENTRIES = 3e7  # of the covariance or the dense data; with its copies, that is about 1 GB
MAX_WORKERS = 1000  # the mixing matrix is decomposed before the cost is known
LINEAR_WORDS = frozenset({"grad", "mean", "spread", "gossip", "push", "compress", "delay", "gathered", "seldom"})
# With the error e = x - x* and the Hessian H, each measure is ``factor * e' H^power e``.
FACTOR_AND_POWER = {"distance": (1.0, 0), "function_gap": (0.5, 1), "grad_norm": (1.0, 2)}


def is_random_least_squares(setup: Setup) -> bool:
    """Return whether to ask for the expectation.  A run without draws is its own, and a subclass may be any loss."""
    has_random_messages = any(getattr(compressor, "random", True) for compressor in _compressors_of(setup))
    is_one_problem = type(setup.problem) is Ridge and splits_of(setup.problem) == 1
    return is_one_problem and (setup.problem.stochastic or has_random_messages)


@one_thread()
def expected_errors(setup: Setup, measure: str, steps: int) -> np.ndarray:
    """Return the expectation of the measure at t = 0, ..., steps; inf once it overflows.  Unmet names what fails."""
    problem = setup.problem
    assert isinstance(problem, Ridge)
    moments = _moments_of(setup, problem)
    _require_affordable(moments, problem, steps)
    if problem.constants.x_star is None:
        raise Unmet("the minimiser may not be unique; give the problem a positive lam")

    parts = problem._dealt(problem._dense_rows, problem.y)
    workers = [Worker(rows, targets, problem.lam, problem.batch, problem.sigma2) for rows, targets in parts]
    factor, power = FACTOR_AND_POWER[measure]
    weight = factor * np.linalg.matrix_power(np.mean([worker.hessian for worker in workers], axis=0), power)
    values = np.full(steps + 1, np.inf)
    with np.errstate(over="ignore", invalid="ignore"):
        for t, (mean, covariance) in enumerate(islice(moments.of_model(workers, setup.x0), steps + 1)):
            doing(f"computing the exact expectation at step {t} of {steps}")
            error = mean - problem.constants.x_star
            value = error @ weight @ error + np.sum(weight * covariance)
            if not np.isfinite(value):
                break
            values[t] = value
    return values


def _moments_of(setup: Setup, problem: Ridge) -> LeastSquaresMoments:
    hyper = setup.method.hypers(**setup.hyper)
    words = every_word(setup.method, hyper)
    if others := sorted(words - LINEAR_WORDS):
        raise Unmet(f"it is not computed for a step that calls {others[0]}")
    if "x" not in setup.method.kinds:
        raise Unmet("the model must be called x")
    if has_weights(problem) or setup.options.get("sampled") is not None or problem.n > MAX_WORKERS:
        raise Unmet(f"it needs at most {MAX_WORKERS} workers, with weights=equal and full participation")
    if setup.options.get("delays") is not None:
        raise Unmet("it needs a constant delay")
    if setup.options.get("wire_dtype"):
        raise Unmet("it is not computed for rounded messages")
    if problem.noise not in (*ADDITIVE, "batch"):
        raise Unmet(f"it is not computed for {problem.noise} noise")

    graph = setup.topology
    if graph and not (isinstance(graph, Topology) and np.abs(graph.W - graph.W.T).max() <= EIGENVALUE_ERROR):
        raise Unmet("it needs a fixed, symmetric mixing matrix")
    links = [_as_rand_k(compressor, problem.d) for compressor in _compressors_of(setup)] or [RandK(problem.d)]
    mixing = graph.W if graph else np.eye(problem.n)
    return LeastSquaresMoments(Recursion(setup.method, hyper), mixing, uplink=links[0], downlink=links[-1])


def _as_rand_k(compressor: Compressor, d: int) -> RandK:
    if type(compressor) is Identity:
        return RandK(d)
    if type(compressor) is RandK:
        return compressor
    raise Unmet(f"the second moments follow a closed recursion with rand-k, but not with {compressor.name}")


def _require_affordable(moments: LeastSquaresMoments, problem: Ridge, steps: int) -> None:
    total = 0.0
    for t in range(steps):
        work, entries = moments.cost(t, problem.d, sampled_rows=len(problem.y) if problem.batch else 0)
        if max(entries, len(problem.y) * problem.d) > MAX_ENTRIES:
            raise Unmet("it would need too much memory; take fewer features, samples or workers, or a shorter delay")
        total += work
        if total > MAX_WORK:
            raise Unmet(f"it would take too long; at this size it is computed for at most {t} steps")

"""Whether a run meets the clauses of one of our theorems.  Each is verified, or else the theorem does not apply.

A rule says that the run has what its clause speaks of, such as one fixed matrix, or a bound on the noise at every x.
The theorem's letter then takes the run's own constant, in ``runs.constants_of``.  What a user declares about a problem
or a compressor has passed the spot checks of ``vouch``.
"""

import math
from collections.abc import Callable, Iterable
from functools import partial

from verify_rates.proofs_check._checker.steps.assumption_clauses import Assumed
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._inputs.problem_kinds import has_terms
from verify_rates.solvers._worker_weights import has_weights
from verify_rates.solvers.compressors._two_way import TwoWay
from verify_rates.solvers.topologies.fixed_graphs import Topology
from verify_rates.theory._timeline.participation.rounds import Rounds


def _has_smooth_workers(setup: Setup) -> bool:
    """The claim's setting adds their number and their convexity."""
    problem = setup.problem
    return not (has_terms(problem) or has_weights(problem)) and math.isfinite(problem.constants.L_max)


def _problem_has(constant: str, setup: Setup) -> bool:
    value = getattr(setup.problem.constants, constant)
    return value is not None and math.isfinite(value)


def _has_bounded_noise(setup: Setup) -> bool:
    return not setup.problem.stochastic or _problem_has("sigma2_sup", setup)


def _has_similar_workers(constant: str, setup: Setup) -> bool:
    return setup.problem.n == 1 or _problem_has(constant, setup)


def _compressor_has(constant: str, setup: Setup) -> bool:
    compressor = setup.compressor
    if compressor is None or isinstance(compressor, TwoWay):
        return False
    return constant in compressor.constants(setup.problem.d)


def _has_fixed_graph(setup: Setup) -> bool:
    """The rho of a random graph is an expectation, and bounds no eigenvalue of a single matrix."""
    return isinstance(setup.topology, Topology)  # its matrix is symmetric, and keeps the mean


def _has_constant_delays(setup: Setup) -> bool:
    return setup.options.get("delays") is None


def _draws_sample(setup: Setup) -> bool:
    """A list of delays or a network may dictate which workers arrive."""
    delays = setup.options.get("delays")
    is_uniform = not delays.why_not_uniform if isinstance(delays, Rounds) else _has_constant_delays(setup)
    return setup.options.get("sampled") is not None and is_uniform


def _tosses_own_coins(setup: Setup) -> bool:
    if isinstance(rounds := setup.options.get("delays"), Rounds):
        return bool(rounds.own_coin) and not rounds.why_not_uniform
    return setup.options.get("sampled") is None


RULES: dict[str, Callable[[Setup], bool]] = {
    "functions": _has_smooth_workers,
    "sigma2": _has_bounded_noise,
    "unbiased noise": _has_bounded_noise,
    "zeta2_sup": partial(_has_similar_workers, "zeta2_sup"),
    "zeta2_sup at x_0": partial(_has_similar_workers, "zeta2_sup"),
    "zeta2_star": partial(_has_similar_workers, "zeta2_star"),
    "delta": partial(_compressor_has, "delta"),
    "omega": partial(_compressor_has, "omega"),
    "mixing": _has_fixed_graph,
    "gossip": _has_fixed_graph,
    "tau": _has_constant_delays,
    "stale": _has_constant_delays,
    "sampled": _draws_sample,
    "own coins": _tosses_own_coins,
}
# Every run meets these, for the given reason.
OF_EVERY_RUN = {
    "independence": "each worker has its own generator, and ``vouch`` tests that a user's gradients use it",
    "compression": "a compressor gets only its vector and that generator, and ``vouch`` tests that it repeats itself",
    "coins": "the engines draw each coin anew",
    "any coins": "coins that are drawn anew are one such way",
    "whole": "a run takes only whole numbers of workers and of late steps",
}
# Nothing verifies these, so a theorem with one of them applies to no run.
UNVERIFIED = {
    *("weight_range", "pl", "norm", "G2", "growing zeta2_sup"),
    *("minimiser", "own minimisers", "one subgradient", "asks at x*", "class at x*"),
    *("Delta2", "one compressor", "downlink", "mask"),
    *("growing sigma2", "expected_smoothness", "L_sample", "convex samples"),
    *("doubly stochastic", "consensus", "pull", "push", "overlap", "gains", "gain", "push_sum", "delays"),
    *("dimension", "operators", "shares", "squares", "any quotients", "declared", "local operator"),
    *("stated conditions", "usual start"),
}


def unmet_clause(clauses: Iterable[Assumed], setup: Setup) -> str:
    """Say which clause the run is not known to meet; empty if it meets all."""
    for clause in clauses:
        if clause.name in OF_EVERY_RUN:
            continue
        if clause.name not in RULES or not RULES[clause.name](setup):
            return f'this experiment is not known to meet its assumption "{clause.text}"'
    return ""

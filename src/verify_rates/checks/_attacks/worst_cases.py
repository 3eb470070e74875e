"""Exact worst cases for a claim that lists no parameter values of its own.

``usual_points`` picks a few values near ``USUAL`` that meet the conditions, with the longest step size that these
allow, and ``worst_cases_at`` solves them.  ``find_further_refutation`` then tries L far from 1 and ever more steps, as
long as the programs stay small.  Their size is counted in vectors: one for each gradient, message or similar call.

A worst case is the largest error over a whole class of functions after a few steps, from a semidefinite program
(performance estimation).  One above the bound refutes the claim.
"""

import itertools
import math
from collections.abc import Iterator
from dataclasses import replace

import numpy as np

from verify_rates.checks._attacks.faces.climb import STEP_SIZES
from verify_rates.checks._attacks.faces.terms import VIOLATED, has_errors
from verify_rates.checks._attacks.points.arenas import Exact, Ranges, possible_draws
from verify_rates.checks._attacks.points.domain import START, Domain, Range
from verify_rates.checks._attacks.points.point_trials import candidates
from verify_rates.checks._attacks.points.record import Front
from verify_rates.checks._base.arithmetic import names_in
from verify_rates.checks._base.records import Values
from verify_rates.checks._base.verdicts import PART, Check, State, Verdict, outcome
from verify_rates.checks._by_worst_case.exact_evidence import check_worst_case
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._tracing.graph import Untraceable
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.words import Kind
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory.claims import Claim, Point

SMALLEST_STEP = 1e-6  # in units of 1/L
USUAL = {
    **dict.fromkeys(("L", "c", "omega", "sigma2", "zeta2_star", "zeta2_sup", "Delta2", "G2"), 1.0),
    **dict.fromkeys(("gamma", "beta", "delta", "p", "rho"), 0.5),
    "tau": 1,
    "H": 2,
}
WORST_CASES = ({"N": 2, "n": 2, "mu": 0.1}, {"N": 4, "n": 2, "mu": 0.5}, {"N": 3, "n": 3, "mu": 0.1, "H": 3})
FAR_FROM_USUAL = ({"L": 10.0, "N": 1}, {"L": 0.1, "mu": 0.01})  # L = 1 would hide a wrong power of L
LENGTHS = (2, 4, 8, 16)  # the values of N, while the ratio grows
MOST_VECTORS = 32  # of a program that is still cheap
# The operations that add a vector to the program.
ORACLES = ("grad", "full_grad", "grad_pair", "prox", "prox_of", "implicit", "compress", "gossip", "operate")


def nearest_allowed_point(domain: Domain, usual: Values) -> Values | None:
    """Return a point near these values that meets the conditions, with the longest step that they allow; or None."""
    point = {name: usual_range.read_or_first(usual.get(name)) for name, usual_range in domain.ranges.items()}
    point = domain.admitted(point, np.random.default_rng(0))
    for name in STEP_SIZES:
        # ``edged`` has the parameters that a condition may limit.
        if name in domain.edged:
            longest = domain.edge(point, name, up=True)
            if longest[name] < domain.ranges[name].high:  # a condition has stopped it, and not just the range
                point = longest
    return point if domain.has(point) else None


def with_small_steps(ranges: Ranges, claim: Claim) -> Ranges:
    """Extend the ranges of step sizes far downwards, since a condition may allow only very short ones."""
    free = [name for name in STEP_SIZES if name in ranges and name not in claim.domain]
    return ranges | {name: replace(ranges[name], low=SMALLEST_STEP * ranges[name].low) for name in free}


def _build_domain(claim: Claim) -> Domain:
    domain = Exact(claim).domain
    return replace(domain, ranges=with_small_steps(domain.ranges, claim))


def usual_points(claim: Claim, seed: int) -> list[Point]:
    """Return a few points that meet the conditions: near the usual values, or else the first that a search finds."""
    domain = _build_domain(claim)
    defaults = get_method(claim.method).hyper._field_defaults
    points = list(filter(None, (nearest_allowed_point(domain, defaults | USUAL | usual) for usual in WORST_CASES)))
    points = points or list(itertools.islice(candidates(domain, Front("", ""), seed), len(WORST_CASES)))
    distinct = {repr(point): point for point in points}
    return [domain.actual(point) for point in distinct.values()]


def any_refutes(checks: list[Check]) -> bool:
    return any(outcome(check) is Verdict.REFUTED for check in checks)


def worst_cases_at(claim: Claim, points: list[Point]) -> list[Check]:
    """Solve the worst case at each point, and leave out those that do not apply."""
    # A worst case sets the size of the start itself, so a definition such as R2 = Max(R2, 1) rules it out.
    redefines_start = any(name in names_in(claim.lets[name]) for name in claim.lets.keys() & set(START))
    if claim.only_searched or redefines_start:
        return []
    checks = [check_worst_case(claim, point, guard=True) for point in points]
    return [_as_part_if_undecided(check) for check in checks if check.state in (State.OK, State.FAULT)]


def _as_part_if_undecided(check: Check) -> Check:
    """Mark an undecided worst case as one that covers only a part of the claim, and proves nothing."""
    is_undecided = check.state is State.OK and outcome(check) is Verdict.INCONCLUSIVE
    return replace(check, kind=PART, proves=False) if is_undecided else check


def _solve_near(claim: Claim, domain: Domain, values: Values) -> list[Check]:
    """Solve the worst case nearest to these values, without a certificate; empty if there is none."""
    defaults = get_method(claim.method).hyper._field_defaults
    point = nearest_allowed_point(domain, defaults | USUAL | WORST_CASES[0] | values)
    try:
        return worst_cases_at(replace(claim, partial=True), [domain.actual(point)]) if point else []
    except Unsupported, UsageError:
        return []


def _count_oracle_calls(method: Method) -> int:
    """Return how many vectors one step adds to the program of a worst case."""
    usual = {name: USUAL.get(name, 1) for name in method.hyper._fields} | method.hyper._field_defaults
    try:
        graphs = method.program.every(method.hypers(**usual))
        return max(sum(node.op in ORACLES for node in graph.nodes) for graph in graphs)
    except Untraceable, Unsupported, UsageError:
        return MOST_VECTORS


def worst_cases_at_doubling_n(claim: Claim) -> Iterator[tuple[Check, float]]:
    """Yield worst cases for N = 2, 4, 8, ..., each with its measured/bound, as far as they are cheap."""
    method = get_method(claim.method)
    if claim.free or "N" in (*claim.domain, *claim.lets) or has_errors(claim) or possible_draws(method):
        return
    has_shared_state = claim.setting.n == 1 or all(kind is Kind.SHARED for kind in method.kinds.values())
    is_exact = not any(get_class(term.kind).necessary for term in claim.setting.terms)  # else an instance is searched
    vectors = _count_oracle_calls(method) * (1 if has_shared_state else 2) * (1 if is_exact else 2)
    domain = _build_domain(claim)
    domain.ranges["N"] = Range(1, LENGTHS[-1], LENGTHS, whole=True)
    for steps in (steps for steps in LENGTHS if steps * vectors <= MOST_VECTORS):
        for check in _solve_near(claim, domain, {"N": steps}):
            if check.bound and 0 < check.lower < math.inf and check.parameters.get("steps", steps) == steps:
                yield check, check.lower / check.bound


def find_further_refutation(claim: Claim) -> list[Check]:
    """Return a worst case above the bound with L far from 1, or with more steps; empty if there is none."""
    for values in FAR_FROM_USUAL:
        allowed = {name: value for name, value in values.items() if name in ("N", *claim.setting.letters)}
        if any_refutes(checks := _solve_near(claim, _build_domain(claim), allowed)):
            return checks

    before = 0.0
    for done, (check, ratio) in enumerate(worst_cases_at_doubling_n(claim)):
        if any_refutes([check]):
            return [check]
        doublings = len(LENGTHS) - done  # those that are left, and one more
        if before and ratio * (ratio / before) ** doublings <= VIOLATED:
            break  # at this pace the ratio will not reach 1
        before = ratio
    return []

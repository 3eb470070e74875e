"""Exact worst cases for a claim that lists no parameter values of its own.

``usual_points`` picks a few values near ``USUAL`` that meet the conditions, with the longest step size that these
allow, and ``worst_cases_at`` solves them.  ``further_refutation`` then tries L far from 1 and ever more steps, as long
as the programs stay small.  Their size is counted in vectors: one for each gradient, message or similar call.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator
from dataclasses import replace

import numpy as np

from verify_rates.checks._attacks.faces.climb import STEP_SIZES
from verify_rates.checks._attacks.faces.terms import VIOLATED, has_errors
from verify_rates.checks._attacks.points.arenas import Exact, Ranges, possible_draws
from verify_rates.checks._attacks.points.domain import START, Domain, Range
from verify_rates.checks._attacks.points.record import Front
from verify_rates.checks._attacks.points.tried import candidates
from verify_rates.checks._base.arithmetic import names_in
from verify_rates.checks._base.records import Values
from verify_rates.checks._base.verdicts import PART, Check, State, Verdict, outcome
from verify_rates.checks._by_worst_case.exact import check_worst_case
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._traced.graph import Untraceable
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
FAR_FROM_USUAL = ({"L": 10.0, "N": 1}, {"L": 0.1, "mu": 0.01})
LENGTHS = (2, 4, 8, 16)
MOST_VECTORS = 32
ORACLES = ("grad", "full_grad", "grad_pair", "prox", "prox_of", "implicit", "compress", "gossip", "operate")


def admitted(domain: Domain, usual: Values) -> Values | None:
    """The point nearest to usual values that meets the conditions, with the longest step that they allow."""
    point = {name: letter.read_or_first(usual.get(name)) for name, letter in domain.ranges.items()}
    point = domain.admitted(point, np.random.default_rng(0))
    for name in STEP_SIZES:
        if name in domain.edged:
            longest = domain.edge(point, name, up=True)
            point = longest if longest[name] < domain.ranges[name].high else point
    return point if domain.has(point) else None


def with_small_steps(ranges: Ranges, claim: Claim) -> Ranges:
    free = [name for name in STEP_SIZES if name in ranges and name not in claim.domain]
    return ranges | {name: replace(ranges[name], low=SMALLEST_STEP * ranges[name].low) for name in free}


def _domain(claim: Claim) -> Domain:
    domain = Exact(claim).domain
    return replace(domain, ranges=with_small_steps(domain.ranges, claim))


def usual_points(claim: Claim, seed: int) -> list[Point]:
    domain = _domain(claim)
    defaults = get_method(claim.method).hyper._field_defaults
    points = list(filter(None, (admitted(domain, defaults | USUAL | usual) for usual in WORST_CASES)))
    points = points or list(itertools.islice(candidates(domain, Front("", ""), seed), len(WORST_CASES)))
    distinct = {repr(point): point for point in points}
    return [domain.actual(point) for point in distinct.values()]


def refute(checks: list[Check]) -> bool:
    return any(outcome(check) is Verdict.REFUTED for check in checks)


def worst_cases_at(claim: Claim, points: list[Point]) -> list[Check]:
    """Empty if the claim changes the size of the start, which a worst case sets itself, or is only searched."""
    if claim.only_searched or any(name in names_in(claim.lets[name]) for name in claim.lets.keys() & set(START)):
        return []
    checks = [check_worst_case(claim, point, guard=True) for point in points]
    return [_as_part_if_undecided(check) for check in checks if check.state in (State.OK, State.FAULT)]


def _as_part_if_undecided(check: Check) -> Check:
    is_undecided = check.state is State.OK and outcome(check) is Verdict.INCONCLUSIVE
    return replace(check, kind=PART, proves=False) if is_undecided else check


def _near(claim: Claim, domain: Domain, letters: Values) -> list[Check]:
    """The worst case nearest to these letters, without a certificate; empty if there is none."""
    point = admitted(domain, get_method(claim.method).hyper._field_defaults | USUAL | WORST_CASES[0] | letters)
    try:
        return worst_cases_at(replace(claim, partial=True), [domain.actual(point)]) if point else []
    except (Unsupported, UsageError):
        return []


def _calls_of_a_step(method: Method) -> int:
    """Those that add a vector to a worst case."""
    usual = {name: USUAL.get(name, 1) for name in method.hyper._fields} | method.hyper._field_defaults
    try:
        graphs = method.program.every(method.hypers(**usual))
        return max(sum(node.op in ORACLES for node in graph.nodes) for graph in graphs)
    except (Untraceable, Unsupported, UsageError):
        return MOST_VECTORS


def with_doubled_steps(claim: Claim) -> Iterator[tuple[Check, float]]:
    """Worst cases of ever more steps, each with its measured/bound, as far as they are cheap."""
    method = get_method(claim.method)
    if claim.free or "N" in (*claim.domain, *claim.lets) or has_errors(claim) or possible_draws(method):
        return
    is_small = claim.setting.n == 1 or all(kind is Kind.SHARED for kind in method.kinds.values())
    is_exact = not any(get_class(term.kind).necessary for term in claim.setting.terms)  # else an instance is searched
    vectors = _calls_of_a_step(method) * (1 if is_small else 2) * (1 if is_exact else 2)
    domain = _domain(claim)
    domain.ranges["N"] = Range(1, LENGTHS[-1], LENGTHS, whole=True)
    for steps in (steps for steps in LENGTHS if steps * vectors <= MOST_VECTORS):
        for check in _near(claim, domain, {"N": steps}):
            if check.bound and 0 < check.lower < math.inf and check.parameters.get("steps", steps) == steps:
                yield check, check.lower / check.bound


def further_refutation(claim: Claim) -> list[Check]:
    """A worst case above the bound with L far from 1, or with more steps; empty if there is none.

    N doubles while the ratio grows fast enough to reach 1.
    """
    for letters in FAR_FROM_USUAL:
        allowed = {name: value for name, value in letters.items() if name in ("N", *claim.setting.letters)}
        if refute(checks := _near(claim, _domain(claim), allowed)):
            return checks
    before = 0.0
    for done, (check, ratio) in enumerate(with_doubled_steps(claim)):
        if refute([check]):
            return [check]
        if before and ratio * (ratio / before) ** (len(LENGTHS) - done) <= VIOLATED:
            break
        before = ratio
    return []

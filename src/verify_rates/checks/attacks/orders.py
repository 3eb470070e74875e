"""Bounds with unknown constants, such as ``O(1/N)``.

The answer is the least constant that can work, or a direction in which none does.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, replace

import sympy as sp

from verify_rates.checks.attacks._stability import tested_stability
from verify_rates.checks.attacks.attack_climb import CLEAR, Climb, Ray
from verify_rates.checks.attacks.attack_faces import NO_BOUND, Face
from verify_rates.checks.attacks.attack_terms import (
    SHRINK_WORK,
    TURN_WORK,
    Turn,
    confirmed,
    domain_of,
    largest_terms,
    merged,
    searched,
    testable_faces,
)
from verify_rates.checks.attacks.monomial import monomial
from verify_rates.checks.attacks.summands import least_constant, spelt_out, with_strict_conditions
from verify_rates.checks.base.arithmetic import hides_a_constant, names_in
from verify_rates.checks.base.records import Json, Numbers, Values
from verify_rates.checks.base.verdicts import Check, State, Verdict, outcome, shown
from verify_rates.errors import UsageError
from verify_rates.theory.claims import Claim, Point
from verify_rates.theory.letters.symbols import parse
from verify_rates.theory.letters.table import SYMBOLS

KIND = "constant"
TOO_LARGE = 1e4  # an order is refuted if its ratio grows steadily, and a witness beats the bound with this constant
SUSPECT = 100.0  # an order that needs a larger constant does not pass
GROWTH = 3.0  # if the whole range has this much more ratio than its inner half, a ray is sought
MAX_DECADES = 12
RAY_WORK = 2000.0
SMALL_SHARE, SMALLEST_SHARE = 0.01, 0.001  # the constant of O(...) in a condition: in a search, and in a refutation

Evidence = Callable[[Claim], list[Check]]


@dataclass(frozen=True)
class Need:
    """A constant that some instance needs.  It is ``exact`` unless it comes from a sample or an estimate."""

    constant: float
    where: Values
    exact: bool


def check_order(claim: Claim, seed: int, evidence: Evidence) -> list[Check]:
    """The checks of a claim with unknown constants.  The last one has the answer.

    ``evidence`` checks an ordinary claim.
    """
    _validate(claim)
    if not any(map(hides_a_constant, claim.when)):
        return _searched_order(claim, seed, evidence)
    strict = with_strict_conditions(claim, SMALL_SHARE)
    checks = _searched_order(strict, seed, evidence)
    if outcome(checks[0]) is Verdict.REFUTED:
        strict = at_its_strictest(claim)
        checks = _searched_order(strict, seed, evidence, furthest=True)
    return [*checks[:-1], checks[-1].with_remark(f"the conditions were read as {' and '.join(strict.when)}")]


def at_its_strictest(claim: Claim) -> Claim:
    """The claim whose conditions a witness has to meet."""
    return with_strict_conditions(claim, SMALLEST_SHARE)


def _searched_order(claim: Claim, seed: int, evidence: Evidence, furthest: bool = False) -> list[Check]:
    faces = testable_faces(claim)
    stability = tested_stability(faces, seed, TOO_LARGE, furthest)
    if stability.refutation:
        return _refuted(stability.refutation, stability.sentence)
    needs: list[Need] = []
    terms: Numbers = {}
    doubts: list[Check] = []
    for number, face in enumerate(faces):
        climb = Climb(face, f"{seed} {number}")
        turn = searched(climb, [], NO_BOUND)
        if not turn.ratio:
            continue
        terms = merged(terms, turn.terms)
        growing = _without_constant(climb, turn.point, seed, furthest)
        if growing and outcome(growing[0]) is Verdict.REFUTED:
            return growing
        doubts += growing
        needs.append(_need(face, turn.point, seed))
    if doubts:
        return doubts[:1]
    if claim.grid or claim.runs or not needs:
        needs += _at_points(claim, evidence)
    answer = _answer(claim, needs, terms)
    if terms or stability.points:
        answer = answer.with_remark(f"searched: {domain_of(faces)}").with_remark(stability.sentence)
    return [answer]


def take_order_turn(face: Face, seed: int, number: int, known: list[Numbers], work: float = TURN_WORK) -> Turn:
    """One more search of a face in an attack.  Its ratio is the constant that the best point needs."""
    climb = Climb(face, f"attack {seed} {number}")
    turn = searched(climb, known, NO_BOUND, work)
    growing = _without_constant(climb, turn.point, seed) if turn.ratio else []
    if growing and outcome(growing[0]) is Verdict.REFUTED:
        turn.check = growing[0].with_remark(growing[-1].message)
    elif growing:
        turn.doubt = growing[-1].message
    return turn


def _refuted(check: Check, reason: str) -> list[Check]:
    answer = f"no C works: {reason}; the witness beats the bound with C = {TOO_LARGE:g}"
    return [check, Check(KIND, {}, None, math.inf, math.inf, message=answer)]


def _validate(claim: Claim) -> None:
    bound = parse(claim.bound)
    elsewhere = {name for text in (*claim.when, *claim.lets.values()) for name in names_in(text)}
    if misplaced := sorted(elsewhere.intersection(claim.unknown_constants)):
        raise UsageError(
            f"claim {claim.id}: the unknown constant {misplaced[0]} may stand in the bound only; "
            "in a condition, write a number or O(...)."
        )
    if "O(" in claim.bound.replace(" ", "") and any("C" in point for point in (claim.lets, *claim.grid, *claim.runs)):
        raise UsageError(f"claim {claim.id}: O(...) hides the unknown constant C, so the claim must not set C.")
    if claim.relation != "<=":
        raise UsageError(f"claim {claim.id}: unknown constants are allowed in upper bounds only.")
    positive = {letter: sp.Dummy(positive=True) for letter in bound.free_symbols}
    for name in claim.unknown_constants:
        slope = sp.diff(bound.xreplace(positive), positive.get(SYMBOLS[name], SYMBOLS[name]))
        if slope.is_nonpositive:
            raise UsageError(
                f"claim {claim.id}: the bound must grow with its unknown constant {name}; write 1/{name} in its place."
            )


def _need(face: Face, point: Numbers, seed: int) -> Need:
    """The constant that a point needs: by the full check where that is exact, else by the estimate."""
    case = (face.fitted(point) or [face.inside(point)])[0]
    check = None if face.needs_sample(point) else confirmed(face, point, seed)[0]
    if check is None or check.samples:
        return Need(face.ratio(point), face.where(point), exact=False)
    V0 = face.measured(replace(face.run(*case), steps=1)).V0
    values = case.values if V0 is None else case.values | {"V0": V0}
    return Need(least_constant(face.claim)(check.lower, values), face.where(point), exact=True)


def _growing_ray(climb: Climb, point: Numbers) -> Ray | None:
    """A ray from the inner half of the ranges, if the whole ranges have a much larger ratio."""
    face = climb.face
    inner = face.moved(point, dict.fromkeys(face.axes, 0), reach=0.5)
    inner = climb.admitted(inner, reach=0.5)
    inner = climb.climb(inner, face.ratio, TURN_WORK / 4, reach=0.5, enough=face.ratio(point) / GROWTH)
    grows = face.ratio(inner) and face.ratio(point) > min(GROWTH * face.ratio(inner), SUSPECT)
    return climb.ray(inner, RAY_WORK) if grows else None


def _without_constant(climb: Climb, point: Numbers, seed: int, furthest: bool = False) -> list[Check]:
    """The refutation and its answer, or an open answer if the growth is only estimated; empty without growth.

    With ``furthest`` a ray may start at the point itself: the strictest conditions leave little of the inner ranges.
    """
    face = climb.face
    family: Json
    if ray := _growing_ray(climb, point) or (climb.ray(point, RAY_WORK) if furthest else None):
        far_points = _far_points(climb, ray)
        growth = _growth(ray)
        family = {"powers": ray.powers, "exponent": ray.exponent, "missing": monomial(face, climb.along(ray, 3))}
    elif face.ratio(point) >= NO_BOUND:
        far_points = [climb.simplest(point, NO_BOUND, SHRINK_WORK)]
        growth = f"the left side is more than {NO_BOUND:g} times the bound"
        family = {"missing": monomial(face, point)}
    else:
        return []
    reason = f"{growth}; this was found on {face.description}"
    if family["missing"]:
        reason += f"; the missing term is about {family['missing']}"
    for far in far_points:
        check, _ = confirmed(face, far, seed, TOO_LARGE)
        if check is None:
            break
        if outcome(check) is Verdict.REFUTED:
            return _refuted(replace(check, witness=(check.witness or {}) | {"family": family}), reason)
    doubt = f"no C seems to work: {reason}; this is an estimate, and no witness beats it with C = {TOO_LARGE:g}"
    return [Check(KIND, {}, None, math.nan, math.nan, status=doubt, message=doubt)]


def _growth(ray: Ray) -> str:
    """How the ratio grows, in the first parameter of the ray.

    >>> _growth(Ray({}, {"delta": -1, "N": 1}, 0.96))
    'the left side outgrows the bound as delta falls; their ratio is like 1/delta^0.96, with N ~ 1/delta'
    """
    (first, pace), *others = ray.powers.items()

    def power_of_first(power: float) -> str:
        size = f"{abs(power):.2g}"
        return "1/" * (power < 0) + (first if size == "1" else f"{first}^{size}")

    tied = " and ".join(f"{name} ~ {power_of_first(power / pace)}" for name, power in others)
    moves = "grows" if pace > 0 else "falls"
    law = power_of_first(ray.exponent / pace) + (tied and f", with {tied}")
    return f"the left side outgrows the bound as {first} {moves}; their ratio is like {law}"


def _far_points(climb: Climb, ray: Ray) -> list[Numbers]:
    """Points of the ray from where its ratio should pass the largest constant."""
    lacking_decades = math.log10(CLEAR * TOO_LARGE / climb.face.ratio(ray.start))
    first = max(1, math.ceil(lacking_decades / ray.exponent) - 1)
    points = [climb.along(ray, decades) for decades in range(first, MAX_DECADES + 1)[:3]]
    return [point for point in points if climb.face.case(point)]


def _at_points(claim: Claim, evidence: Evidence) -> list[Need]:
    """What worst cases and runs need, if the constant is a factor of the bound."""
    bound = parse(claim.bound)
    doubled = bound.xreplace({SYMBOLS[name]: 2 * SYMBOLS[name] for name in claim.unknown_constants})
    if sp.expand(doubled - 2 * bound) != 0:
        return []
    lets = dict.fromkeys(claim.unknown_constants, "1") | dict(claim.lets)
    return [
        Need(check.lower / check.bound, (check.witness or {}).get("point", check.parameters), exact=not check.samples)
        for check in evidence(replace(claim, bound=spelt_out(claim.bound), lets=lets))
        if check.state is State.OK and math.isfinite(check.lower) and check.bound
    ]


def _answer(claim: Claim, needs: list[Need], terms: Numbers) -> Check:
    if not any(need.constant > 0 for need in needs):
        message = "no point met the claim's conditions"
        return Check(KIND, {}, None, math.nan, math.nan, status=State.NOT_APPLICABLE, message=message)
    *others, last = claim.unknown_constants
    subject = f"the largest of {', '.join(others)} and {last}" if others else last
    most = max(needs, key=lambda need: need.constant)
    sure = max((need for need in needs if need.exact), key=lambda need: need.constant, default=None)
    parts = []
    if sure:
        parts.append(f"{subject} must be at least {_floor(sure.constant):g}, as at {shown(sure.where)}")
    if sure is None or most.constant > 1.05 * sure.constant:
        parts.insert(0, f"by an estimate, {subject} must be at least {most.constant:.2g}, as at {shown(most.where)}")
    message = "; ".join(filter(None, (*parts, largest_terms(claim, terms, "C"))))
    status = State.OK if most.constant < SUSPECT else message
    return Check(KIND, dict(most.where), None, sure.constant if sure else 0.0, math.inf, status=status, message=message)


def _floor(value: float) -> float:
    """The value with three digits, rounded down."""
    unit = 10.0 ** (math.floor(math.log10(value)) - 2) if value > 0 else 1.0
    return float(f"{math.floor(value / unit + 1e-9) * unit:.3g}")


def require_large_constants(claim: Claim, point: Point) -> None:
    """Raise UsageError if a witness against an order takes a constant that is merely too small."""
    if any(not point.get(name, 0) >= TOO_LARGE for name in claim.unknown_constants):
        raise UsageError(
            f"the witness of {claim.id} must beat its bound with unknown constants of at least {TOO_LARGE:g}."
        )

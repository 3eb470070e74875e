"""Does a theorem lose an order?  It is compared with the best rate for fixed, extreme values of its parameters.

A *gap* is a point where that rate has a much lower floor than the theorem, or allows a much longer step.  Only a gap
that grows counts.  It must be wide at an extreme point, by a proof that was checked in fractions, and much narrower
where all parameters are moderate.  A solve that fails shows no gap.

For example, a floor ``gamma sigma2`` that lacks its 1/n is 64 times the least one at n = 64, and 4 times at n = 4.

``_place`` chooses a point, by the parameters' shares in (0, 1] and the step size over its limit.  ``_compared`` solves
for the rate there.  ``gap_of_floor`` asks for a term that is 32 times lower, and ``gap_of_step`` for a step that is 64
times the limit.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._lyapunov.find_theorem.parameters import SHARE_OF_STEPS
from verify_rates.theory._lyapunov.find_theorem.search import Finding
from verify_rates.theory._lyapunov.find_theorem.sketch import Bound
from verify_rates.theory._lyapunov.proof.rate_choice import Bounds
from verify_rates.theory._lyapunov.proof.rate_program import Proof, RateProgram
from verify_rates.theory._lyapunov.prove_theorem.scalars import scalar_of
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, Parameter, RateStatement, with_values
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.scripts.random_round import Letter

MODERATE = Fraction(1, 4)  # a share, and the step over its limit
SMALL = (Fraction(1, 256), Fraction(1, 64))  # the share of one parameter, and of each of several
MANY, VERY_MANY = 64, 4096  # workers
SHORT = Fraction(1, 1024)  # the step over its limit
WIDE_GAP, GROWTH = 32, 8  # of a floor: the theorem's over the least one, and that over the moderate point's
LONGER = 64  # the step over its limit
ALIKE = 4  # the other terms of a bound may be so many times the theorem's
NEGLIGIBLE = 1e-3  # a term that the theorem's floor lacks, over one that it has
WEIGHT_OF_START = 2.0**-8  # where the floor is compared
Shares = Mapping[str, Fraction]


class Place(NamedTuple):
    """The shares of the parameters, and the step size over its limit."""

    shares: Shares
    step: Fraction


class Gap(NamedTuple):
    """At this place the floor of a letter is much lower.  Without a letter, the place lies far beyond the limit."""

    place: Place
    letter: Letter | None = None


def values_at(statement: RateStatement, shares: Shares) -> dict[str, Fraction]:
    """Of the parameters."""
    return {name: Parameter(name, kind).value(shares[name]) for name, kind, _ in statement.parameters}


def limit_at(statement: RateStatement, shares: Shares) -> Fraction:
    """Of the step size."""
    return cast(Fraction, min(scalar_of(limit, values_at(statement, shares)) for limit in statement.limits))


def round_at(statement: RateStatement, shares: Shares, gamma: Fraction) -> ScriptedRound:
    """The method and its problems at these numbers."""
    values = values_at(statement, shares) | {STEP_SIZE: gamma}
    fields: dict[str, object] = {
        name: tuple(scalar_of(end, values) for end in value) if isinstance(value, tuple) else scalar_of(value, values)
        for name, value in statement.values.items()
    }
    counts = {name: cast(Fraction, fields[name]) for name in ("n", "sampled") if name in fields}
    multiple = math.lcm(*(count.denominator for count in counts.values()))
    fields |= {name: int(multiple * count) for name, count in counts.items()}
    fields |= {"tau": int(cast(Fraction, fields["tau"]))} if "tau" in fields else {}
    return ScriptedRound(with_values(statement.question, fields | {STEP_SIZE: gamma}))


def _place(finding: Finding, step: Fraction, workers: int = 4, is_extreme: bool = False) -> Place:
    """A long queue would take too long, so tau stays moderate."""
    shares = {parameter.name: MODERATE for parameter in finding.statement.parameters}
    own = [one.name for one in finding.sketch.own if one.name not in ("tau", SHARE_OF_STEPS)]
    if is_extreme:
        shares |= dict.fromkeys([*own, "mu"], SMALL[len(own) > 1])
    return Place(shares | {finding.sketch.workers.name: Fraction(1, workers), SHARE_OF_STEPS: Fraction(1)}, step)


class _Compared(NamedTuple):
    """A proof at numbers, and the theorem's start and the multiples of its floor there."""

    proof: Proof
    start: Fraction
    floor: dict[Letter, Fraction]

    def times_lower(self, letter: Letter) -> float:
        least = self.proof.of_floor.get(letter, 0)
        return float(self.floor[letter] / least) if least > 0 else math.inf


def _multiples(terms: Bound, values: Mapping[str, Fraction]) -> dict[Letter, Fraction]:
    return {letter: cast(Fraction, scalar_of(term, values)) for letter, term in terms.items()}


def _compared(statement: RateStatement, place: Place, start_weight: float) -> _Compared | None:
    """If no term is much worse than the theorem's.  The letters have values with which each term of the floor is 1."""
    gamma = place.step * limit_at(statement, place.shares)
    if gamma > 1:
        return None
    values = values_at(statement, place.shares) | {STEP_SIZE: gamma}
    floor, of_start = _multiples(statement.floor, values), _multiples(statement.start, values)
    first = of_start.pop(Letter.D)
    sizes = {letter: 1 / multiple for letter, multiple in floor.items()}
    sizes |= dict.fromkeys(of_start.keys() - floor.keys(), max(sizes.values(), default=1 / gamma))
    start = first + sum(sizes[letter] * multiple for letter, multiple in of_start.items())
    try:
        round = round_at(statement, place.shares, gamma)
        question = round.question.assuming(**{str(letter): size for letter, size in sizes.items()})
        round = replace(round, question=replace(question, initial_value=1))
        shape = Bounds(round, statement.take).shape(cast(Fraction, scalar_of(statement.factor, values)))
        proof = RateProgram(round, shape, only_doubles=True).least(start_weight / float(start))
    except (Unsupported, UsageError):
        return None
    if proof is None or proof.of_start[Letter.D] > ALIKE * first:
        return None
    limits = dict.fromkeys(sizes, NEGLIGIBLE) | dict.fromkeys(floor, ALIKE)
    is_alike = all(size * proof.of_floor.get(letter, 0) < limits[letter] for letter, size in sizes.items())
    return _Compared(proof, start, floor) if is_alike else None


def _is_comparable(finding: Finding) -> bool:
    """G2 bounds the measure at any step, and a second scale has no value here."""
    return finding.statement.scale is None and finding.statement.question.setting.G2 is None


def gap_of_floor(finding: Finding) -> Gap | None:
    """For short steps, or else for small shares and very many workers."""
    statement = finding.statement
    if not (statement.floor and _is_comparable(finding)):
        return None
    for_short_steps = _place(finding, SHORT, MANY), _place(finding, MODERATE)
    for_small_shares = _place(finding, MODERATE, VERY_MANY, is_extreme=True), _place(finding, MODERATE, VERY_MANY)
    for place, moderate in (for_short_steps, for_small_shares):
        far = _compared(statement, place, WEIGHT_OF_START)
        if far is None:
            continue
        letter = max(far.floor, key=far.times_lower)
        times = far.times_lower(letter)
        near = _compared(statement, moderate, WEIGHT_OF_START) if times >= WIDE_GAP else None
        if near and times >= GROWTH * near.times_lower(letter) and far.proof.holds:
            return Gap(place, letter)
    return None


def gap_of_step(finding: Finding) -> Gap | None:
    """For small shares and very many workers.  The bound is the theorem's formula, beyond its limit."""
    if not _is_comparable(finding):
        return None
    place = _place(finding, Fraction(LONGER), VERY_MANY, is_extreme=True)
    far = _compared(finding.statement, place, 1)
    if far is None or far.proof.start > ALIKE * far.start or not far.proof.holds:
        return None
    return None if _compared(finding.statement, _place(finding, Fraction(LONGER, 2)), 1) else Gap(place)

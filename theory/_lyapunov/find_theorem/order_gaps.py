"""Test whether a theorem loses an order, by comparing it with the best rate for fixed, extreme parameter values.

The *floor* is the part of a bound that does not fall with k, and the *start* is the rest, with the initial error D.
For fixed values, one semidefinite program gives the best Lyapunov proof.  ``lower_floor.py`` uses the comparison to
decide whether a better theorem is worth a search.

A *gap* is a point where that rate has a much lower floor than the theorem, or allows a much longer step.  A loose
constant does not count, so the gap must grow.  It must be wide at an extreme point, by a proof that was checked in
fractions, and much narrower where all parameters are moderate.  A solve that fails shows no gap.

For example, a floor ``gamma sigma2`` that lacks its 1/n is 64 times the least one at n = 64, and 4 times at n = 4.

A point is given by the parameters' normalised values u in (0, 1], such as delta or 1/n, and by the step size over its
limit.
"""

import math
from collections.abc import Mapping
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._lyapunov.find_theorem.parameters import DRIFT_FACTOR
from verify_rates.theory._lyapunov.find_theorem.search import Finding
from verify_rates.theory._lyapunov.find_theorem.template import Bound
from verify_rates.theory._lyapunov.proof.rate_choice import Bounds
from verify_rates.theory._lyapunov.proof.rate_program import Proof, RateProgram
from verify_rates.theory._lyapunov.prove_theorem.scalars import scalar_of
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, Parameter, RateStatement, with_values
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.scripts.random_round import Letter

# The points.
MODERATE = Fraction(1, 4)  # as a normalised value, and as the step over its limit
EXTREME_ALONE, EXTREME_TOGETHER = Fraction(1, 256), Fraction(1, 64)  # u, if there is one parameter or several
FEW, MANY, VERY_MANY = 4, 64, 4096  # workers
SHORT_STEP, LONG_STEP = Fraction(1, 1024), Fraction(64)  # over the limit
LESS_SHORT_STEP = Fraction(1, 256)  # at the short step, rounding can decide whether a solve in doubles succeeds

# What counts as a gap.
WIDE_GAP = 32  # the theorem's floor over the least one, at the extreme point
MIN_GROWTH = 8  # that quotient over the one at the moderate point
# A rate must not buy its low term with a much larger other one.
MAX_OTHER_TERM = 4  # each term of its bound, over the theorem's
MAX_NEW_TERM = 1e-3  # a term that the theorem's floor lacks, over one that it has
WEIGHT_OF_START = 2.0**-8  # in the cost of a solve for the least floor, where each term of the floor has the weight 1
NormalisedValues = Mapping[str, Fraction]


class Point(NamedTuple):
    """The normalised value of each parameter, and the step size over its limit."""

    normalised: NormalisedValues
    step: Fraction


class Gap(NamedTuple):
    """A point where the floor from this source of error can be much lower, or else where a much longer step works."""

    point: Point
    source: Letter | None = None


def find_gap_in_floor(finding: Finding) -> Gap | None:
    """Return a point where a rate has a much lower floor: for short steps, or else for extreme parameters."""
    statement = finding.statement
    if not (statement.floor and _is_comparable(finding)):
        return None
    extreme_and_moderate = [
        (_point(finding, SHORT_STEP, MANY), _point(finding, MODERATE, FEW)),
        (_point(finding, MODERATE, VERY_MANY, is_extreme=True), _point(finding, MODERATE, VERY_MANY)),
    ]
    for extreme_point, moderate_point in extreme_and_moderate:
        extreme = _compare_at(statement, extreme_point, WEIGHT_OF_START)
        if extreme is None and extreme_point.step == SHORT_STEP:
            extreme_point = extreme_point._replace(step=LESS_SHORT_STEP)
            extreme = _compare_at(statement, extreme_point, WEIGHT_OF_START)
        if extreme is None:
            continue
        source = max(extreme.floor, key=extreme.looseness)
        gap = extreme.looseness(source)
        if gap < WIDE_GAP:
            continue
        moderate = _compare_at(statement, moderate_point, WEIGHT_OF_START)
        if moderate and gap >= MIN_GROWTH * moderate.looseness(source) and extreme.proof.holds:
            return Gap(extreme_point, source)
    return None


def find_gap_in_step(finding: Finding) -> Gap | None:
    """Return a point with extreme parameters, where the theorem's formula still holds far beyond its limit."""
    if not _is_comparable(finding):
        return None
    point = _point(finding, LONG_STEP, VERY_MANY, is_extreme=True)
    extreme = _compare_at(finding.statement, point, start_weight=1)
    if extreme is None or extreme.proof.start > MAX_OTHER_TERM * extreme.start or not extreme.proof.holds:
        return None
    # If moderate parameters allow half such a step, only the limit's constant is loose.
    moderate = _compare_at(finding.statement, _point(finding, LONG_STEP / 2, FEW), start_weight=1)
    return None if moderate else Gap(point)


def _is_comparable(finding: Finding) -> bool:
    """Return False for bounded gradients, and for a step that clips or normalises.

    Their bound G2 holds for any step size.  A clipping threshold, or the free weight in the theorem of a normalised
    step, would need a value.
    """
    return finding.statement.scale is None and finding.statement.question.setting.G2 is None


def _point(finding: Finding, step: Fraction, workers: int, is_extreme: bool = False) -> Point:
    """Return a point with moderate or extreme parameters.  A long delay is slow to solve, so tau stays moderate."""
    normalised = {parameter.name: MODERATE for parameter in finding.statement.parameters}
    if is_extreme:
        names = [one.name for one in finding.template.extra_parameters if one.name not in ("tau", DRIFT_FACTOR)]
        normalised |= dict.fromkeys([*names, "mu"], EXTREME_TOGETHER if len(names) > 1 else EXTREME_ALONE)
    return Point(normalised | {finding.template.workers.name: Fraction(1, workers), DRIFT_FACTOR: Fraction(1)}, step)


def values_at(statement: RateStatement, normalised: NormalisedValues) -> dict[str, Fraction]:
    """Return the parameters that have these normalised values."""
    # A new Parameter has no square root, so that its variable is u itself.
    return {one.name: Parameter(one.name, one.range).value(normalised[one.name]) for one in statement.parameters}


def limit_at(statement: RateStatement, normalised: NormalisedValues) -> Fraction:
    """Return the theorem's largest step size there."""
    return cast(Fraction, min(scalar_of(limit, values_at(statement, normalised)) for limit in statement.limits))


def round_at(statement: RateStatement, normalised: NormalisedValues, gamma: Fraction) -> ScriptedRound:
    """Return a round of the method there, with this step size."""
    values = values_at(statement, normalised) | {STEP_SIZE: gamma}
    fields: dict[str, object] = {
        name: tuple(scalar_of(end, values) for end in value) if isinstance(value, tuple) else scalar_of(value, values)
        for name, value in statement.values.items()
    }
    # The numbers of all and of sampled workers must be whole, so both are scaled up alike.
    counts = {name: cast(Fraction, fields[name]) for name in ("n", "sampled") if name in fields}
    multiple = math.lcm(*(count.denominator for count in counts.values()))
    fields |= {name: int(multiple * count) for name, count in counts.items()}
    if "tau" in fields:
        fields["tau"] = int(cast(Fraction, fields["tau"]))
    return ScriptedRound(with_values(statement.question, fields | {STEP_SIZE: gamma}))


class _Comparison(NamedTuple):
    """The best proof at one point, beside the theorem's start and the coefficients of its floor there."""

    proof: Proof
    start: Fraction
    floor: dict[Letter, Fraction]

    def looseness(self, source: Letter) -> float:
        """Return the theorem's floor from this source of error, over the proof's."""
        least = self.proof.of_floor.get(source, 0)
        return float(self.floor[source] / least) if least > 0 else math.inf


def _evaluate(bound: Bound, values: Mapping[str, Fraction]) -> dict[Letter, Fraction]:
    return {source: cast(Fraction, scalar_of(term, values)) for source, term in bound.items()}


def _compare_at(statement: RateStatement, point: Point, start_weight: float) -> _Comparison | None:
    """Solve for the best rate at a point.  Return None if there is none, or if a term of it is much worse."""
    gamma = point.step * limit_at(statement, point.normalised)
    if gamma > 1:
        return None
    values = values_at(statement, point.normalised) | {STEP_SIZE: gamma}
    floor, in_start = _evaluate(statement.floor, values), _evaluate(statement.start, values)
    of_initial_error = in_start.pop(Letter.D)

    # sigma2 and its like get the sizes with which each term of the theorem's floor is 1, so that all count equally.
    sizes = {source: 1 / coefficient for source, coefficient in floor.items()}
    sizes |= dict.fromkeys(in_start.keys() - floor.keys(), max(sizes.values(), default=1 / gamma))
    start = of_initial_error + sum(sizes[source] * coefficient for source, coefficient in in_start.items())
    try:
        round = round_at(statement, point.normalised, gamma)
        question = round.question.assuming(**{str(source): size for source, size in sizes.items()})
        round = replace(round, question=replace(question, initial_value=1))
        shape = Bounds(round, statement.take).shape(cast(Fraction, scalar_of(statement.factor, values)))
        proof = RateProgram(round, shape, only_doubles=True).least(start_weight / float(start))
    except Unsupported, UsageError:
        return None

    if proof is None or proof.of_start[Letter.D] > MAX_OTHER_TERM * of_initial_error:
        return None
    for source, size in sizes.items():
        if size * proof.of_floor.get(source, 0) >= (MAX_OTHER_TERM if source in floor else MAX_NEW_TERM):
            return None
    return _Comparison(proof, start, floor)

"""Which exponents of a theorem cannot be improved, and which can.  Both are seen at a few parameter values.

The floor of a quadratic problem is computed at two values of a parameter, 1/4 and 1/64, and likewise at two step sizes.
If it changes by the power that the theorem's floor has, to within 0.25, that power cannot be improved.  For SGD, a
sixteenth of the step gives about a sixteenth of the floor, which confirms the first power of gamma.  The limit of the
step size has the best power of a parameter if quadratics diverge at 128 times that limit.  This is evidence, and no
proof.

``remarks`` makes these two tests, by ``_diverges`` and ``_reached``.  ``better_orders`` reports the opposite: parameter
values at which a checked rate is far better than the theorem (``../find_theorem/order_gaps.py``).
"""

import math
from collections.abc import Callable, Iterator, Mapping
from fractions import Fraction
from itertools import product

import numpy as np

from verify_rates.theory._lyapunov.find_theorem.order_gaps import (
    WIDE_GAP,
    NormalisedValues,
    Point,
    find_gap_in_floor,
    find_gap_in_step,
    limit_at,
    round_at,
    values_at,
)
from verify_rates.theory._lyapunov.find_theorem.parameters import DRIFT_FACTOR
from verify_rates.theory._lyapunov.find_theorem.search import Finding
from verify_rates.theory._lyapunov.find_theorem.template import SAMPLED_FRACTION
from verify_rates.theory._lyapunov.proof.rate_on_quadratics import MEASURES, Quadratics
from verify_rates.theory._lyapunov.prove_theorem.statement import (
    STEP_SIZE,
    Parameter,
    Range,
    RateStatement,
)
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound
from verify_rates.theory._lyapunov.state_theorem.monomials import Monomial, factor, monomials_of
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._symbolic.scripts.random_round import NOTHING, Letter
from verify_rates.theory._symbolic.scripts.script import COMPRESSIONS, GRADIENTS, MIXINGS, Call, Word, combined
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec

NEAR, FAR = Fraction(1, 4), Fraction(1, 64)  # two values of a share
SHORT = Fraction(1, 16)  # the step size over the least limit on the way; higher orders then do not count
TOO_LONG = 128  # a step of so many limits must diverge
TOLERANCE = 0.25  # of an exponent
DOUBLINGS = 48  # of the rounds, on the way to a fixed point
SMALLEST = 1e-24  # a floor below this is rounding


def _squared_bias(round: ScriptedRound, scalings: tuple[Fraction, ...]) -> float:
    """Two workers have the curvatures L and L/2, and the gradients 1 and -1 at x*.  Their compressors scale."""
    size = len(round.names)
    one = 2 * size

    def by_worker(v: Vec, first: Fraction, second: Fraction) -> Vec:
        middle, half = (first + second) / 2, (first - second) / 2
        return Vec(combined([(middle, v.mean), (half, v.dev)]), combined([(half, v.mean), (middle, v.dev)]), False)

    def answer(call: Call, v: Vec) -> Vec:
        if call.word in GRADIENTS:
            return by_worker(v, ONE, ONE / 2) + Vec({}, {one: ONE}, False)
        if call.word in MIXINGS:
            return (round.setting.mixing or (ZERO,))[-1] * v
        return by_worker(v, *scalings) if call.word is Word.COMPRESS else v

    ends = round.run(NOTHING, [Vec({k: ONE}, {size + k: ONE}, False) for k in range(size)], answer)
    rows = [*(v.mean for v in ends), *(v.dev for v in ends), {one: ONE}]
    power = np.array([[float(row.get(k, 0)) for k in range(one + 1)] for row in rows])
    with np.errstate(all="ignore"):
        for _ in range(DOUBLINGS):
            power = power @ power
        return float(power[round.model, one] ** 2)


def _floor_of_heterogeneity(round: ScriptedRound) -> float:
    if round.has_coins or not round.words <= {*GRADIENTS, *COMPRESSIONS, Word.GOSSIP}:
        return 0.0
    delta = round.setting.delta
    least = ONE if delta is None else delta * (1 + delta) / 2  # then (1 - least)^2 <= 1 - delta
    return max(_squared_bias(round, scalings) for scalings in product({least, ONE}, repeat=2))


def _reached(statement: RateStatement, term: Monomial, floor: Callable[[ScriptedRound], float]) -> list[str]:
    """The factors of a term whose powers the floor of quadratics has too."""
    near = {parameter.name: NEAR for parameter in statement.parameters}
    gamma = SHORT * min(limit_at(statement, near | {name: FAR}) for name in (*near, ""))
    base = floor(round_at(statement, near, gamma))

    def matches(shares: NormalisedValues, step: Fraction, power: Fraction | int) -> bool:
        moved = floor(round_at(statement, shares, step))
        are_resolved = all(SMALLEST < one < 1 / SMALLEST for one in (base, moved))
        return are_resolved and abs(math.log(moved / base, FAR / NEAR) - power) < TOLERANCE

    if not matches(near, gamma * FAR / NEAR, term.power(STEP_SIZE)):
        return []
    names = [STEP_SIZE] * bool(term.power(STEP_SIZE))
    if statement.question.setting.sampled and term.power("n"):  # a larger sample of the same share moves n too
        return names
    for parameter in statement.parameters:
        (share,) = monomials_of(parameter.normalised, [parameter])
        ((name, sign),) = share.powers.items()
        if term.power(name) and matches(near | {parameter.name: FAR}, gamma, sign * term.power(name)):
            names.append(name)
    return names


def _diverges(statement: RateStatement, parameter: Parameter) -> bool:
    """Whether a fixed multiple of the limit is too long at two small shares, although it is far below 1/L."""
    others = {one.name: Fraction(1, 4) for one in statement.parameters}
    for share in (FAR**2, FAR**3):
        shares = others | {parameter.name: share}
        gamma = TOO_LONG * limit_at(statement, shares)
        if gamma > NEAR:
            return False
        quadratics = Quadratics(round_at(statement, shares, gamma))
        apart = quadratics.disagreement if statement.floor else None
        if max(quadratics.slowest.factor, apart.factor if apart else 0) < 1 + gamma / TOO_LONG:
            return False
    return True


def remarks(statement: RateStatement, bound: LetterBound) -> Iterator[str]:
    """One for the step size, and one for the floor."""
    if statement.question.measure not in MEASURES or statement.question.setting.G2 is not None:
        return
    own = (
        one
        for one in statement.parameters
        if one.range is not Range.RECIPROCAL and one.name not in ("mu", SAMPLED_FRACTION)
    )
    if hard := [parameter for parameter in own if _diverges(statement, parameter)]:
        factors = listed([name for one in hard for name in monomials_of(one.normalised, [one])[0].powers])
        yield f"the limit's power of {factors} cannot be improved: quadratics diverge at {TOO_LONG} times the limit"
    floors: dict[Letter, Callable[[ScriptedRound], float]] = {
        Letter.SIGMA2: lambda round: Quadratics(round).floor(statement.take),
        Letter.ZETA2_STAR: _floor_of_heterogeneity,
    }
    for letter, floor in floors.items():
        terms = [term for term in bound.floor if term.power(letter)]
        lowest = min((term.power(STEP_SIZE) for term in terms), default=0)
        leading = [term for term in terms if term.power(STEP_SIZE) == lowest]  # it hides the others
        if len(leading) == 1 and (names := _reached(statement, leading[0], floor)):
            subject = f"the power{'s' * (len(names) > 1)} of {listed(names)} in {(leading[0] ** 1).text()}"
            yield f"{subject} cannot be improved: quadratics have such a floor at the values that were tried"


def _at(finding: Finding, point: Point, units: Mapping[str, int]) -> str:
    names = {name: (factor(name) / factor("L", unit)).text() for name, unit in units.items()}
    names[SAMPLED_FRACTION] = f"{finding.template.workers.name}/n"
    values = values_at(finding.statement, point.normalised)
    numbers = [f"{names.get(name, name)} = {value}" for name, value in values.items() if name != DRIFT_FACTOR]
    return f"at {listed([*numbers, f'{point.step} times the longest step'])}"


def better_orders(finding: Finding, units: Mapping[str, int]) -> Iterator[str]:
    """One line for the step size and one for the floor, if a rate at numbers is of a better order.

    The rates have L = 1.  ``units`` has the power of L with which each parameter grows.
    """
    if gap := find_gap_in_step(finding):
        place = _at(finding, gap.point, units)
        yield f"the limit is not of the best order: such a bound also holds {place}"
    if gap := find_gap_in_floor(finding):
        lower = f"a numerical bound is at least {WIDE_GAP} times smaller in the term of {gap.source}"
        yield f"the floor is not of the best order: {lower} {_at(finding, gap.point, units)}"

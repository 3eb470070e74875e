"""The search for the bound of a step that changes with t.  How fast the steps shrink decides its form.

With steps like c/t on strongly convex functions, the squared distance on the flattest quadratic falls like
``k^(-2 c mu)``.  The Lyapunov function V is asked to forget its past like ``k^-decay``, for a *decay* between 1 and
2 c mu.  Noise then adds terms in 1/k and 1/k^2.  For c = 2/mu the first decay that is tried is 3.7, and the term of the
initial error D falls like 1/k^3.

Steps that do not shrink get the bound ``A D/k + floor``, or ``A D/k^2`` where that can be proved without noise.  Steps
that fall like 1/t^2 or faster get none, since their sum is finite.

``ScheduleSearch.proof`` refuses hopeless steps (``_check_speed``), and tries the forms of ``_with_falling_noise`` or of
``_with_a_floor``.  ``_solved`` poses one form (``system.py``), and minimises a weighted sum of the bound's
coefficients.  Then ``_tidied`` drops negligible terms, and ``with_short_weights`` rounds V.
"""

import itertools
import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from decimal import ROUND_FLOOR
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

from verify_rates.theory._lyapunov.proof.rate_program import Shape, Take
from verify_rates.theory._lyapunov.prove_theorem.linear_forms import Role, Unknown
from verify_rates.theory._lyapunov.prove_theorem.matrices import Combination
from verify_rates.theory._lyapunov.prove_theorem.proof import Evidence, PieceEvidence
from verify_rates.theory._lyapunov.prove_theorem.scalars import Scalar, to_fmpq, to_fraction, value_at
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._lyapunov.schedules.bernstein import ACCURACY, PolynomialProgram
from verify_rates.theory._lyapunov.schedules.round import ScheduledRound, U, limit
from verify_rates.theory._lyapunov.schedules.system import BoundForm, Costly, Induction, ScheduleProgram, level, weight
from verify_rates.theory._symbolic.scripts.random_round import Letter, Name
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO
from verify_rates.theory._typeset.numbers import rounded

SHARES = (Fraction(9, 10), Fraction(1, 2), Fraction(1, 8), Fraction(1, 64))  # of what the best decay has beyond 1
SETTLINGS = (Fraction(1, 4), Fraction(1, 32))
DECAY_DIGITS = 3
WEIGHT_DIGITS = (4, 6, 8, 10, 12)  # the fewest that still prove the bound
MAX_POWER = 3  # of 1/k in the term of D
LATE = 0.01  # by default the bound is made small at this u
AT_THE_START = 0.001  # and at u = 1, with this weight
NEGLIGIBLE = 0.05  # a letter's leading term with this share of its cost is tried at 0
PRICE = 1.02  # by which the cost may grow for that
SHORT_STEP = 0.001  # over L; first steps below it are no obstacle
MODERATE_L = 1e4
OF_GRADIENTS = (Letter.SIGMA2, Letter.ZETA2_STAR, Letter.ZETA2_SUP, Letter.G2)
Levels = dict[Letter, dict[int, Fraction]]  # the multiple of each power of u


class Function(NamedTuple):
    """The weights of a Lyapunov function's parts, what bounds it after a round, and its levels."""

    weights: list[Scalar]
    factors: list[Scalar]
    levels: Levels


@dataclass(frozen=True)
class ScheduleProof:
    """Numbers that have passed the check in fractions."""

    induction: Induction
    program: PolynomialProgram
    numbers: Mapping[Unknown, Fraction]

    def with_short_weights(self) -> ScheduleProof:
        """The same levels from weights that a page can show.  The solver has left room for that."""
        solved, numbers = self.program.solved, self.numbers
        levels = {unknown: number for unknown, number in numbers.items() if unknown.role is Role.CONSTANT}
        for digits in WEIGHT_DIGITS:
            free = [rounded(numbers[one], digits) if one not in levels else numbers[one] for one in solved.free]
            short = solved.complete(list(map(to_fmpq, free[:-1])))
            keeps_levels = all(to_fraction(short[unknown]) == number for unknown, number in levels.items())
            if keeps_levels and all(matrix.is_semidefinite(short) for matrix in self.program.matrices):
                return replace(self, numbers={unknown: to_fraction(number) for unknown, number in short.items()})
        return self

    def _value(self, combination: Combination) -> Scalar:
        polynomials = self.induction.polynomials
        total: Scalar = ZERO
        for function, factor in combination.items():
            total += factor * sum(self.numbers[one] * term for one, term in polynomials[function].items())
        return total

    def levels(self, function: int = -1) -> Levels:
        """By default those of the function that lies above the measure."""
        plan = self.induction.plan
        k = function % len(plan.mixtures)
        return {one: {j: self.numbers[level(k, one, j)] for j in powers} for one, powers in plan.powers.items()}

    @property
    def functions(self) -> Iterator[Function]:
        """V, and perhaps W."""
        induction = self.induction
        mixtures = induction.plan.mixtures
        parts = range(len(induction.program.pairs) + len(induction.round.features.forms))
        powers = range(induction.degree + 1)
        for k, mixture in enumerate(mixtures):
            weights = [sum((self.numbers.get(weight(k, part, j), ZERO) * U**j for j in powers), ZERO) for part in parts]
            factors = [mixture.get(other, ZERO) * induction.factor for other in range(len(mixtures))]
            yield Function(weights, factors, self.levels(k))

    @property
    def multipliers(self) -> list[dict[Name, Scalar]]:
        """For each inequality, by the names of the conditions."""
        return [{name: self._value(one) for name, one in named.items()} for named in self.induction.multipliers]

    @property
    def evidence(self) -> dict[tuple[int, int], Evidence]:
        """The bases in which the matrices have semidefinite coefficients, by their names."""
        evidence = {}
        for matrix in self.program.matrices:
            source = matrix.source
            if source.name and matrix.orders:
                piece = PieceEvidence(list(matrix.moves), (0,), (matrix.degree,))
                evidence[source.name] = Evidence(source.columns, source.scale, {}, (), {(): piece})
        return evidence


@dataclass(frozen=True)
class ScheduleSearch:
    """With ``rounds``, the bound is made least after so many."""

    round: ScheduledRound
    rounds: float | None = None

    @cached_property
    def program(self) -> ScheduleProgram:
        """All plans share its inequalities."""
        return ScheduleProgram(self.round, Shape(Take.LAST))

    @cached_property
    def errors(self) -> list[Letter]:
        """The constants of noise and heterogeneity that are not 0."""
        return [one for one, value in self.program.letters.items() if value and one not in (Letter.D, Letter.UNIT)]

    def _price(self, letter: Letter, power: int) -> float:
        """Without a goal, every constant of the gradients counts as L^2 D.  So a small one keeps a tight term."""
        shift, letters = self.round.shift, self.program.letters
        if self.rounds is not None:
            return float(shift / (self.rounds + shift)) ** power * float(letters[letter])
        size = self.round.setting.L**2 if letter in OF_GRADIENTS else letters[letter] / letters[Letter.D]
        return (LATE**power + AT_THE_START) * float(size)

    def _costs(self, proof: ScheduleProof) -> dict[Letter, dict[int, float]]:
        return {one: {j: self._price(one, j) * c for j, c in own.items()} for one, own in proof.levels().items()}

    def _cost(self, proof: ScheduleProof | None) -> float:
        return math.inf if proof is None else sum(sum(own.values()) for own in self._costs(proof).values())

    def _solved(self, plan: BoundForm) -> ScheduleProof | None:
        induction = Induction(self.program, plan)
        last = len(plan.mixtures) - 1
        prices = {level(last, one, j): self._price(one, j) for one, powers in plan.powers.items() for j in powers}
        with suppress(NoProof):
            program = PolynomialProgram(induction.matrices, induction.equations, induction.polynomials)
            numbers = {unknown: to_fraction(number) for unknown, number in program.least(prices).items()}
            return ScheduleProof(induction, program, numbers)
        return None

    def _plan(self, decay: Fraction, powers: Sequence[int], costly: Costly) -> BoundForm:
        return BoundForm(decay, {Letter.D: [min(int(decay), MAX_POWER)]} | dict.fromkeys(self.errors, powers), costly)

    def _with_falling_noise(self, small_draws: tuple[str, ...] = ()) -> ScheduleProof | None:
        """A faster decay gives a smaller term 1/k, as long as the first rounds can keep up with it."""
        costly = Costly.CLOSE if self.round.measure.calls else Costly.NONE
        best = None
        for share in SHARES:
            beyond = share * (self._best_decay() - 1)
            decay = 1 + rounded(beyond, DECAY_DIGITS, ROUND_FLOOR)
            proof = self._solved(self._plan(decay, [1, 2], costly)._replace(small_draws=small_draws))
            if best and self._cost(proof) >= self._cost(best):
                break
            best = proof
        if not (best and self.errors and any(self.round.spans)):
            return best
        settled = (self._solved(best.induction.plan._replace(settling=one)) for one in SETTLINGS)
        return min(best, next(filter(None, settled), None), key=self._cost)

    def _best_decay(self) -> Fraction:
        """On the flattest quadratic the squared distance falls like this power of 1/k."""
        round = self.round
        return 2 * round.setting.mu * round.shift * (limit((round.speed or ZERO) / U) or ZERO)

    def _with_a_floor(self) -> ScheduleProof | None:
        """Without noise, a momentum may give the order 1/k^2."""
        decays = [ONE] if self.errors else [2 * ONE, ONE]
        forms = itertools.product(decays, (Costly.CLOSE, Costly.OF_THE_RUN, Costly.ALL))
        plans = (self._plan(decay, [0, 1], costly) for decay, costly in forms)
        return next(filter(None, map(self._solved, plans)), None)

    def _needed_powers(self, proof: ScheduleProof) -> Iterator[tuple[Letter, list[int]]]:
        for letter, costs in self._costs(proof).items():
            total = sum(costs.values())
            least = dict.fromkeys(costs, ACCURACY * total) | {min(costs): NEGLIGIBLE * total}
            if letter is Letter.D or total > ACCURACY * self._cost(proof):
                yield letter, [power for power, cost in costs.items() if cost >= least[power]]

    def _tidied(self, proof: ScheduleProof) -> ScheduleProof:
        """Without the terms that tend to 0."""
        plan = proof.induction.plan
        powers = dict(self._needed_powers(proof))
        shorter = self._solved(plan._replace(powers=powers)) if powers != plan.powers else None
        return shorter if shorter and self._cost(shorter) <= PRICE * self._cost(proof) else proof

    def proof(self) -> ScheduleProof:
        """NoProof says what stands in the way."""
        self._check_speed()
        proof = self._with_falling_noise() if self.round.slowing == 1 else self._with_a_floor()
        if proof is None and self.round.slowing == 1 and self.round.participation != 1:
            proof = self._with_falling_noise(small_draws=("sample",))
        if proof is None and self.round.slowing == 1 and self.round.setting.noise_grows:
            proof = self._with_falling_noise(small_draws=("sample", "noise"))
        if proof is None:
            raise NoProof(f"no Lyapunov function was found, which does not show divergence. {self._advice()}")
        return self._tidied(proof).with_short_weights()

    def _check_speed(self) -> None:
        slowing = self.round.slowing
        if slowing > 1:
            raise NoProof(f"the steps fall like 1/t^{slowing}, so their sum is finite, and a run may stop short of x*.")
        if slowing == 1 and not self.round.setting.mu:
            raise NoProof(
                "steps that fall like 1/t give the order 1/k on strongly convex functions only. "
                "Give mu, or let rounds=k tune a constant step size."
            )
        if slowing == 1 and (decay := self._best_decay()) <= 1:
            raise NoProof(
                f"late steps act like c/t with c mu = {float(decay / 2):.6g}, and the order 1/k needs c mu > 1/2. "
                "Take a larger c, such as 2/mu."
            )

    def _advice(self) -> str:
        round, setting = self.round, self.round.setting
        if round.workers_differ_freely and setting.G2 is None:
            return "The workers' functions may differ without limit, which few methods bear; bound that by zeta2_star."
        if not 1 / MODERATE_L <= setting.L <= MODERATE_L:
            return "The search works in doubles, which may not suffice at this L. Choose units in which L is near 1."
        if round.slowing != 1:
            return (
                "The steps do not shrink like 1/t, so the bound sought is A D/k + floor for the last state. "
                "With noise that needs an average of the iterates. A smaller step size may help too."
            )
        if setting.Delta2:
            return "The compressor's absolute error does not shrink with the steps, which may leave a floor."
        first = value_at(round.speed or ZERO, [ONE]) * setting.L / round.period
        if first >= 2 and setting.functions.smooth:
            return f"The first steps act like {float(first):.3g}/L, which is too long. Take a larger a in c/(t + a)."
        floor = "may keep a floor however short its steps are; check that with `rate` at a small constant gamma."
        if first < SHORT_STEP:
            return f"The method {floor}"
        return f"Shorter first steps may have one: take a larger a in c/(t + a). Or the method {floor}"

"""Choose among the bounds  start * q^k + floor  of a method: the factor q, the shape of the proof, and the step size.

``rate_program.py`` finds the best bound for one q.  A faster q may cost a larger start or floor, so a ``Goal`` says
which bound is best: the least after k rounds, the first to reach a target, or else one with a small floor.

The *progress* of a factor is 1 - q.  No bound makes more than the slowest quadratic does, so factors are tried as
*shares* of that progress.  If that quadratic has the factor 0.9, the share 0.75 stands for q = 0.925, up to rounding.
A factor or a floor that a quadratic attains is a *lower end*.  A *hasty* search gives the solver no second try.

``Bounds.candidates`` is the entrance.  ``_walk`` goes down ``PROGRESS_SHARES`` until the bounds get worse, and then
bisects towards the least factor that has a proof.  For each factor, ``at`` takes the ``shapes`` and calls
``Goal.solve``.  Where the factor is all that counts, ``fastest`` only bisects.  ``best_step_size`` moves the step size
and the share together.

All searches here are local.  They propose; the exact check of the proof decides.
"""

import itertools
import math
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from decimal import ROUND_FLOOR
from fractions import Fraction
from functools import cache, cached_property
from typing import ClassVar, NamedTuple

from verify_rates._support import progress as _progress
from verify_rates.theory._lyapunov.proof.rate_on_quadratics import LOWERED, Quadratics
from verify_rates.theory._lyapunov.proof.rate_program import ACCURACY, Proof, RateProgram, Shape, Take
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._sdp.work_limit import keeping_best
from verify_rates.theory._symbolic.vectors.algebra import ONE
from verify_rates.theory._typeset.numbers import rounded

# 1 - q is tried at these shares of its value on the slowest quadratic.  A strictly feasible proof needs less than 1.
PROGRESS_SHARES = (1 - 1e-6, 0.99, 0.9, 0.75, 0.6, 0.45, 0.3, 0.15, 0.05, 0.01)
CLAIM_SHARES = (0.2, 0.5, 0.9)  # are tried for a claim with a slower factor
MUCH_SLOWER = 0.8  # below this share, a factor that is asked for may be proved by a faster one
MAX_BISECTIONS = 10
ROUGH_PROGRESSES = tuple(Fraction(1, 4**k) for k in range(13))  # are tried where no quadratic gives a guess
FACTOR_RESOLUTION = 5e-7  # of a bisection where the factor is all that counts
FACTOR_DIGITS = 9  # of 1 - q there
WIDE_BAND = 8  # neighbours of a point there, in rounds of up to so many steps
LEAST_GAIN = 1e-3  # a bisection ends when it can gain less than this share of the progress
LEAST_GAIN_WITH_FLOOR = 1e-2
START_EXPONENT = 0.02  # without a goal, the bound has the least floor * start^START_EXPONENT / (1 - q)
LEAST_START_WEIGHT = 1e-9  # keeps the start finite where only the floor counts
ROOMY_START_WEIGHT = 1e-2  # where the floor can vanish; a smaller one leaves less room than the rounding needs
NEGLIGIBLE_FLOOR = 1e-7  # over D
NEAR_LOWER_END = 1.01  # a floor within this factor of its lower end ends the search
MODEST_START = 10  # over D; a larger start lets the search go on
WEIGHT_TOLERANCE = 3  # a guess at the weight of the start that is off by this factor is mended
FALL = 1e-6  # a step size without a goal makes the first term fall soonest to this share of D
FEWEST_ROUNDS = 1.0  # fewer are no gain
TUNING_ACCURACY = 1e-3
LEAST_STEP_SIZE = 1e-7  # times L
FINEST_LOG_STEP = 0.02  # of the step size
LARGEST_LOGIT = 7.0  # of the share of the progress, while tuning


def rounds_to(target: float, factor: float, start: float, floor: float, *, is_mean: bool = False) -> float:
    """When ``start * decay(factor, k) + floor`` reaches the target.  It is not rounded."""
    if not floor < target:
        return math.inf
    if factor == 1:
        return start / (target - floor)
    if is_mean:
        return math.log1p(start * (1 - factor) / (target - floor)) / -math.log(factor)
    return math.log((target - floor) / start) / math.log(factor) if start else 0.0


def decay(factor: float, rounds: float, *, is_mean: bool = False) -> float:
    """What is left of the start of a bound: q^k, or for a mean (1 - q)/(q^-k - 1), which is 1/k at q = 1."""
    if factor == 1:
        return 1 / rounds
    if is_mean:
        return factor**rounds * (1 - factor) / -math.expm1(rounds * math.log(factor))
    return factor**rounds


@dataclass(frozen=True)
class Goal:
    """What makes a bound the best: its value after some rounds, the rounds to a target, or else a small floor soon."""

    rounds: float | None = None
    target: float | None = None

    @property
    def purpose(self) -> str:
        """In words."""
        if self.target is not None:
            return f"the fewest rounds to {self.target:g}"
        if self.rounds is not None:
            return f"the least bound at k = {self.rounds}"
        return "the quickest fall of the first term"

    def solve(self, program: RateProgram, start_weight: float, accuracy: float) -> Proof | None:
        """The best bound of one shape.  ``start_weight`` is a guess at the weight that balances start and floor."""
        q = float(program.shape.factors[0])
        if self.target is not None:
            return program.soonest(self.target, accuracy)
        if self.rounds is not None:
            left = decay(q, self.rounds, is_mean=program.shape.is_weighted)
            return program.least(max(LEAST_START_WEIGHT, left), accuracy)
        proof = program.least(start_weight, accuracy)
        if proof and proof.floor < LEAST_START_WEIGHT * proof.start and not proof.holds:
            return program.least(ROOMY_START_WEIGHT, accuracy)
        if (
            proof
            and proof.floor
            and not 1 / WEIGHT_TOLERANCE < balancing_weight(proof) / start_weight < WEIGHT_TOLERANCE
        ):
            return program.least(balancing_weight(proof), accuracy) or proof
        return proof

    def cost(self, proof: Proof | None) -> float:
        """Less is better."""
        if proof is None:
            return math.inf
        D = float(proof.program.round.question.initial_value)
        is_mean = proof.program.shape.is_weighted
        return self.cost_of(float(proof.factor), float(proof.start), float(proof.floor), D, is_mean=is_mean)

    def cost_of(self, q: float, start: float, floor: float, D: float, *, is_mean: bool = False) -> float:
        """The same for the numbers of a bound."""
        if self.target is not None:
            return max(FEWEST_ROUNDS, rounds_to(self.target, q, start, floor, is_mean=is_mean))
        if self.rounds is not None:
            return floor + start * decay(q, self.rounds, is_mean=is_mean)
        return (floor + NEGLIGIBLE_FLOOR * D) * start**START_EXPONENT / (1 - q or 1)


class Fastest(Goal):
    """The goal of a step size where the user has none: the first term falls soonest, whatever the floor."""

    def solve(self, program: RateProgram, start_weight: float, accuracy: float) -> Proof | None:
        return program.least_start(accuracy)

    def cost_of(self, q: float, start: float, floor: float, D: float, *, is_mean: bool = False) -> float:
        return max(FEWEST_ROUNDS, rounds_to(FALL * D, q, start, 0.0, is_mean=is_mean))


def balancing_weight(proof: Proof) -> float:
    """The weight of the start at which ``floor + weight * start`` falls like ``floor * start^START_EXPONENT``."""
    return max(LEAST_START_WEIGHT, START_EXPONENT * float(proof.floor / (proof.start or 1)))


@dataclass(frozen=True)
class Bounds:
    """The bounds of a method at fixed hyper-parameters."""

    round: ScriptedRound
    take: Take
    goal: Goal = Goal()
    starts_in_doubles: ClassVar[bool] = True

    @cached_property
    def quadratics(self) -> Quadratics:
        """The quadratics of the class.  No bound beats their factor or their floor."""
        return Quadratics(self.round)

    @cached_property
    def likely_factor(self) -> float:
        """A factor that no bound will beat.  Quadratics know nothing of free vectors, so there a rough search tells."""
        if not self.round.states_conditions:
            factor = max(self.quadratics.likely_factor, float(self.round.least_factor))
            return 1.0 if factor == LOWERED else factor  # a search for the rounding's progress would take minutes
        for refuted, progress in itertools.pairwise(ROUGH_PROGRESSES):
            shape = Shape(Take.LAST, (1 - progress,), self._lag, self._band)
            if self._hasty(shape).least_start(TUNING_ACCURACY):
                return float(1 - refuted)
        return 1.0

    @cached_property
    def floor_lower(self) -> float | None:
        """A floor that a quadratic reaches."""
        if not self.quadratics.give_lower_ends:
            return None
        return max(self.quadratics.floor(self.take), self.quadratics.sampled_floor(self.take))

    @property
    def may_weigh(self) -> bool:
        """Whether a mean may have a factor below 1."""
        is_strongly_convex = self.round.setting.minimiser and not self.round.world().is_flat
        return self.take is Take.MEAN and is_strongly_convex and not self.round.first_rounds

    @property
    def _band(self) -> int:
        return WIDE_BAND if self.round.is_thorough and self.round.period <= WIDE_BAND else 1

    @property
    def _lag(self) -> int:
        """How many rounds later V bounds the measure: the delay, if the goal lasts so long."""
        least_lag = int(self.round.measure_needs_a_step)
        if self.take is not Take.LAST:
            return least_lag
        outlasts_delay = (self.goal.rounds or math.inf) >= self.round.delay
        lag = max(least_lag, self.round.delay if outlasts_delay else 0)
        return min(lag, 1) if self.round.setting.consensus else lag  # later matrices may depend on the first draws

    def shape(self, factor: Fraction) -> Shape:
        """The usual shape for a factor.  It has a second, faster function where one may help, as that never hurts."""
        if self.take is not Take.LAST:
            return Shape(self.take, (factor,), self._lag, self._band)
        faster = self._settling_before(min(factor, Fraction(min(1.0, self.likely_factor))))
        return Shape(self.take, (factor, *faster), self._lag, self._band)

    def _settling_before(self, factor: Fraction) -> tuple[Fraction, ...]:
        """The slowest of the fields that settle sooner than this, if there is one.  It only lowers a floor."""
        if self.round.is_thorough or self.round.setting.is_directed:
            return ()
        settling = [1 - rounded(1 - r, 2, ROUND_FLOOR) for r in self.quadratics.settling if r < 1]
        faster = [r for r in settling if r < factor]
        return (max(faster),) if faster else ()

    def shapes(self, factor: Fraction) -> list[Shape]:
        """The usual shape first.

        A mean may count the states after the steps.  Far below the progress on quadratics, the model may count as a
        fast field too.
        """
        usual = self.shape(factor)
        if self.take is not Take.LAST:
            may_lag = self.round.is_thorough and not self.round.setting.adversary
            return list(dict.fromkeys([usual, usual._replace(lag=int(may_lag) or usual.lag)]))
        return list(dict.fromkeys([usual, usual._replace(factors=(factor, *self._settling_before(factor)))]))

    def program(self, shape: Shape) -> RateProgram:
        """The inequalities of a shape."""
        return self._programs.setdefault(shape, replace(self._first_program, shape=shape))

    @cached_property
    def _first_program(self) -> RateProgram:
        """The others share what does not depend on their factors with it."""
        return RateProgram(self.round, Shape(self.take))

    @cached_property
    def _programs(self) -> dict[Shape, RateProgram]:
        return {}

    def at(self, factor: Fraction, near: Proof | None = None, accuracy: float = ACCURACY) -> Proof | None:
        """The best bound with this factor.  ``near`` is a bound with another one."""
        if self.take is Take.LAST and self.quadratics.give_lower_ends and factor < self.quadratics.slowest.factor:
            return None
        _progress.doing(f"trying the factor {float(factor):.8g}")
        return self._best_of(map(self.program, self.shapes(factor)), near, accuracy)

    def _hasty(self, shape: Shape) -> RateProgram:
        return replace(self._first_program, shape=shape, patient=False)

    def hastily(self, share: float, near: Proof | None = None, accuracy: float = ACCURACY) -> Proof | None:
        """As ``at_share``, but the solver gets no second try.  A mean has weights unless the share is 0."""
        if not share:
            return self._best_of(map(self._hasty, self.shapes(ONE)), near, accuracy)
        if self.likely_factor >= 1:
            return None
        factor = self._factor_at(share)
        has_won = near is not None and near.factor > factor and near.program.shape == self.shape(near.factor)
        shapes = [self.shape(factor)] if has_won else self.shapes(factor)  # the other one suits slower factors
        return self._best_of(map(self._hasty, shapes), near, accuracy)

    def _best_of(self, programs: Iterable[RateProgram], near: Proof | None, accuracy: float) -> Proof | None:
        guess = START_EXPONENT * (self.floor_lower or 0) / float(self.round.question.initial_value)
        weight = balancing_weight(near) if near else max(LEAST_START_WEIGHT, guess)
        proofs = (self.goal.solve(program, weight, accuracy) for program in programs)
        if self.take is Take.LAST:  # another second factor does not make a first one feasible
            return min(itertools.takewhile(bool, proofs), key=self.goal.cost, default=None)
        return min(proofs, key=self.goal.cost)

    def stated_with(self, factor: Fraction) -> list[Proof]:
        """Bounds with this factor, the best first.  A faster factor often has a smaller floor, and implies this one."""
        proofs = [self.at(factor)]
        if self._has_faster(factor) and not self._meets_lower_ends(proofs[0]):
            proofs += [replace(proof, slower=factor) for proof in self.candidates() if proof.factor < factor]
        return sorted(filter(None, proofs), key=self.goal.cost)

    def faster_than(self, factor: Fraction) -> Iterator[Fraction]:
        """Factors between this one and that of the quadratics, each with a few times the progress of the one before."""
        for share in CLAIM_SHARES if self._has_faster(factor) else ():
            faster = self._factor_at(share)
            if faster < factor:
                yield faster

    def _has_faster(self, factor: Fraction) -> bool:
        return self.take is Take.LAST and 1 - factor < MUCH_SLOWER * (1 - self.likely_factor)

    def at_share(self, share: float, near: Proof | None = None, accuracy: float = ACCURACY) -> Proof | None:
        """The best bound that makes this share of the progress of the slowest quadratic."""
        if self.take is not Take.LAST:
            return self.at(ONE, near, accuracy)
        if self.likely_factor >= 1:
            return None
        return self.at(self._factor_at(share), near, accuracy)

    def _factor_at(self, share: float) -> Fraction:
        digits = 2 + math.ceil(-math.log10(1 - share))
        return 1 - rounded(share * (1 - self.likely_factor), digits, ROUND_FLOOR)

    def candidates(self) -> list[Proof]:
        """Bounds with different factors, the best first.

        A factor that is too fast is quickly seen in doubles.  Only if no bound is left, more digits look again.
        """
        if self.take is not Take.LAST or not self.starts_in_doubles:
            return self._walk()
        proofs = self.fastest() if self.round.is_thorough and self.goal == Goal() else self._walk(patient=False)
        if proofs or (self.goal.target is None and self.at_share(PROGRESS_SHARES[-1]) is None):
            return proofs
        return self._walk()

    def proved(self, factor: Fraction, accuracy: float = TUNING_ACCURACY) -> Proof | None:
        """A bound with this factor and a small start, if a hasty search finds one that passes the check."""
        proof = self._hasty(self.shape(factor)).least_start(accuracy)
        return proof if proof and proof.holds else None

    def fastest(self, roughly: bool = False) -> list[Proof]:
        """The bounds that a bisection meets on its way to the least factor, the fastest first."""
        if self.likely_factor >= 1:
            return []
        refuted = self._factor_at(PROGRESS_SHARES[0])
        first = self.proved(refuted) or self.proved(self._factor_at(PROGRESS_SHARES[-1]))
        if first is None:
            return []
        proofs = [first]
        resolution = 1.0 if roughly else FACTOR_RESOLUTION
        with keeping_best(lambda: proofs):
            while (least := proofs[0].factor) - refuted > min(resolution, LEAST_GAIN * (1 - least)):
                between = 1 - rounded(float(1 - (least + refuted) / 2), FACTOR_DIGITS, ROUND_FLOOR)
                if proof := self.proved(between):
                    proofs.insert(0, proof)
                else:
                    refuted = between
            if not roughly:
                proofs[0] = self.proved(least, ACCURACY) or proofs[0]
        return proofs

    def _walk(self, patient: bool = True) -> list[Proof]:
        """The bounds at several shares, the best first."""
        tried: dict[float, Proof | None] = {}
        latest: Proof | None = None
        with keeping_best(lambda: latest):
            for share in self._shares(tried):
                tried[share] = self.at_share(share, latest) if patient else self.hastily(share, latest)
                latest = tried[share] or latest
                if leading := min(tried.values(), key=self.goal.cost):
                    _progress.best(f"factor {float(leading.factor):.8g}, floor {float(leading.floor):.3g}")
        return sorted(filter(None, tried.values()), key=self.goal.cost)

    def _shares(self, tried: dict[float, Proof | None]) -> Iterator[float]:
        """Walk down until the bounds get worse.  The caller enters the bound of each share before it asks again."""
        first, second, *_, last = PROGRESS_SHARES
        yield first
        if self.take is not Take.LAST or self._meets_lower_ends(tried[first]):
            return
        yield second
        if tried[second] is None:
            yield last
            if tried[last] is None and self.goal.target is None:
                return
        for above, share in itertools.pairwise(PROGRESS_SHARES[1:]):
            least_so_far = min(self.goal.cost(tried[higher]) for higher in tried if higher >= above)
            if self.goal.cost(tried[above]) > least_so_far:
                break
            if share not in tried:
                yield share
        yield from self._towards_border(tried)

    def _towards_border(self, tried: dict[float, Proof | None]) -> Iterator[float]:
        """Bisect between the best share and a larger one that has no bound."""
        for _ in range(MAX_BISECTIONS):
            best = min(tried, key=lambda share: self.goal.cost(tried[share]))
            border = min((share for share in tried if share > best), default=best)
            proof = tried[best]
            if proof is None or tried[border] is not None:
                return
            least_gain = LEAST_GAIN_WITH_FLOOR if proof.floor else LEAST_GAIN
            if border / best - 1 < least_gain:
                return
            yield (best + border) / 2

    def _meets_lower_ends(self, proof: Proof | None) -> bool:
        if proof is None or self.goal != Goal():
            return False
        D = float(self.round.question.initial_value)
        has_least_floor = proof.floor <= NEAR_LOWER_END * (self.floor_lower or 0) + NEGLIGIBLE_FLOOR * D
        return has_least_floor and proof.start <= MODEST_START * D


class _Trial(NamedTuple):
    """A point of the search for a step size, or a move of it."""

    log_step_size: float
    logit_share: float

    @property
    def parameters(self) -> tuple[float, float]:
        """The step size, with three digits, and the share of the progress."""
        return float(f"{math.exp(self.log_step_size):.3g}"), 1 / (1 + math.exp(-self.logit_share))

    def moved(self, move: _Trial, length: float) -> _Trial:
        logit_share = min(LARGEST_LOGIT, self.logit_share + length * move.logit_share)
        return _Trial(self.log_step_size + length * move.log_step_size, logit_share)


def best_step_size(
    cost: Callable[[float, float], float], first: float, L: float, shares: bool
) -> tuple[float, float] | None:
    """A step size and a share of the progress with a locally least cost, by a compass search."""

    @cache
    def cost_at(gamma: float, share: float) -> float:
        return cost(gamma, share) if LEAST_STEP_SIZE <= gamma * L <= 1 / LEAST_STEP_SIZE else math.inf

    best = _Trial(math.log(first), 1.0)
    while math.isinf(cost_at(*best.parameters)):
        best = best.moved(_Trial(-1, 0), 1)
        if best.log_step_size < math.log(LEAST_STEP_SIZE / L):
            return None
    moves = [_Trial(1, 0), _Trial(-1, 0)]
    if shares:
        moves += [_Trial(0, 4), _Trial(0, -4), _Trial(1, -4), _Trial(-1, 4)]
    length = 0.5
    while length > FINEST_LOG_STEP:
        _progress.best(f"gamma = {best.parameters[0]:g}")
        for move in moves:
            trial = best.moved(move, length)
            if cost_at(*trial.parameters) < (1 - 2 * TUNING_ACCURACY) * cost_at(*best.parameters):
                best = trial
                moves.remove(move)
                moves.insert(0, move)  # it is tried first from now on
                break
        else:
            length /= 2
    return best.parameters

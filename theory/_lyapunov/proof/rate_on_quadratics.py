"""Lower ends of a rate: what the mean model does if all workers have the function ``c/2 ||x - x*||^2``.

A bound  start * q^k + floor  holds for these functions too.  So their factor and their floor are *lower ends*: they
show how much a proved bound can be off, and where its search should begin.  On a quadratic, with a compressor that
multiplies by a number, a round is a linear map of the state plus noise.  For example, SGD on n workers has

    factor = (1 - gamma c)^2,        floor of the squared distance = gamma^2 sigma2/(n (1 - factor)).

``QuadraticRound`` is one such instance.  ``rows`` is its exact matrix over the *places*, the vectors of the state.
``factor`` is the squared modulus of the slowest mode that a run from the start shows in the model.
``squared_distance`` sums the noise over the rounds, and ``deviation_factor`` says how fast the workers agree.
``Quadratics`` tries a few c from mu to L, and keeps the ``slowest`` instance and the largest ``floor``.  They count as
lower ends only if ``give_lower_ends`` says so.  Otherwise they only guide the search.

With coins, the ends are those of the model's expectation over the coins.  By Jensen's inequality they hold for the
model too.
"""

import itertools
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple, cast

import numpy as np
import scipy.linalg
from flint import acb, fmpq, fmpq_mat, fmpq_poly

from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.proof.sampled_floor import SampledQuadratic
from verify_rates.theory._lyapunov.rounds.scripted_round import MAX_STEPS, Outcome, ScriptedRound
from verify_rates.theory._symbolic.scripts.classes import holds_quadratics
from verify_rates.theory._symbolic.scripts.random_round import NOTHING
from verify_rates.theory._symbolic.scripts.script import (
    COMPRESSIONS,
    GRADIENTS,
    MIXINGS,
    OWN,
    SAMPLES,
    Call,
    Script,
    Word,
    curvatures_of,
)
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec

CURVATURE_COUNT = 5  # tried from mu to L
LEAST_CURVATURE = Fraction(1, 10**4)  # over L, where the class has no mu
SCALING_DENOMINATOR = 10**6  # of the number by which a compressor multiplies
ROUNDING = 1e-9  # a floor in doubles is lowered by this share
LOWERED = 1 - 4 * math.ulp(1.0)  # times a factor, so that its rounding leaves a lower end
MAX_DOUBLINGS = 24  # of the rounds whose noise is summed; more would let the rounding grow beyond ROUNDING
CLEAR_GROWTH = 1.001  # a factor in doubles above this is no rounding of 1
SLIGHT_GROWTH = 1 + 1e-6  # here the term of lowest order in the step size decides whether a factor exceeds 1
MAX_DECADES = 20  # by which a curvature is lowered to get there
MAX_COIN_PLACES = 16  # the second moments of more places are not formed
MANY_PLACES = 10  # from here on, doubles say which quadratics are worth their exact factor
MEASURES = ("distance", "function_gap", "grad_norm")  # multiples of the squared distance on a quadratic
LINEAR_WORDS = frozenset(  # ``exact_answer`` knows what they do on a quadratic
    {*GRADIENTS, *COMPRESSIONS, *MIXINGS, *SAMPLES, Word.LOCAL_REST, Word.PROX, Word.VALUE, Word.MASKED, Word.DELAY}
    | {Word.STALE}  # at the age 0
)


@dataclass(frozen=True)
class QuadraticRound:
    """The means in one round.  The compressor multiplies by ``scaling``.

    The further functions of a sum are the flattest quadratics of their classes.
    """

    round: ScriptedRound
    curvature: Fraction
    scaling: Fraction = ONE
    choice: int = field(default=0, kw_only=True)  # of an adversary, in all rounds
    server_scaling: Fraction = field(default=ONE, kw_only=True)  # if the server has a compressor of its own

    def scaling_of(self, word: Word) -> Fraction:
        """The number by which a word multiplies; 1 unless it compresses."""
        if word is Word.COMPRESS_SHARED and self.round.setting.downlink:
            return self.server_scaling
        return self.scaling if word in COMPRESSIONS else ONE

    @cached_property
    def curvatures(self) -> list[Fraction]:
        """Of every function."""
        further = curvatures_of(self.round.setting)[OWN + 1 :]
        return [self.curvature, *(mu for mu, _ in further)]

    def exact_answer(self, call: Call, v: Vec) -> Vec:
        """The result of a call without noise.  Gossip leaves the vector as it is."""
        curvature = self.curvatures[call.function]
        if call.word in GRADIENTS:
            return curvature * v
        if call.word is Word.PROX:
            return v / (1 + call.step_size * curvature)
        if call.word in SAMPLES:
            return NOTHING  # its expectation
        graph = self.round.setting.directed
        if call.word is Word.PULL and call.more and graph and graph.overlap:  # only a guess, for pushed gradients
            return call.more[0] + graph.overlap[1] * (v - call.more[0])
        return self.scaling_of(call.word) * v if call.word in COMPRESSIONS else v

    def _run(self, steps: Sequence[Script]) -> list[list[Vec]]:
        size = len(self.round.names)
        noises: list[Vec] = []

        def answer(call: Call, v: Vec) -> Vec:
            if call.word is Word.GRAD:
                noises.append(Vec({size + len(noises): ONE}, shared=False))
            return self.exact_answer(call, v) + (noises[-1] if call.word in (Word.GRAD, Word.SAME_GRAD) else NOTHING)

        states = [[Vec({k: ONE}, shared=False) for k in range(size)]]
        for step in steps:
            states.append(step.run(NOTHING, states[-1], answer))
        return states

    @cached_property
    def _states(self) -> list[list[Vec]]:
        """Before every step and after the last one, over the first places and then the means of the noises."""
        if not self.round.has_coins or self.round.setting.adversary:
            return self._run(self.round.outcomes[self.choice].steps)
        return [self._run([])[0], self._expected(self.round.outcomes)]

    def _expected(self, outcomes: Sequence[Outcome]) -> list[Vec]:
        expected = [NOTHING] * len(self.round.names)
        for probability, steps in outcomes:
            expected = [total + probability * v for total, v in zip(expected, self._run(steps)[-1], strict=True)]
        return expected

    @cached_property
    def _arrays(self) -> np.ndarray:
        """(states, places, first places and noises)."""
        unknowns = {k for state in self._states for v in state for k in v.mean}
        width = 1 + max([len(self.round.names), *unknowns])
        return np.array([[[float(v.mean.get(k, 0)) for k in range(width)] for v in state] for state in self._states])

    @cached_property
    def rows(self) -> list[list[Fraction]]:
        """The matrix of a round."""
        return [[v.mean.get(k, ZERO) for k in range(len(self.round.names))] for v in self._states[-1]]

    @cached_property
    def factor(self) -> float:
        """The factor of the squared distance in a run from the start: from the least recurrence of the mean model."""
        size = len(self.round.names)
        entries = itertools.chain(*self.rows)
        matrix = fmpq_mat(size, size, [fmpq(c.numerator, c.denominator) for c in entries])
        after_first = self._expected(self.round.first_outcomes)
        start = [sum((v.mean.get(k, ZERO) * c for k, c in enumerate(self.round.start)), ZERO) for v in after_first]
        state = fmpq_mat(size, 1, [fmpq(c.numerator, c.denominator) for c in start])
        models = []
        for _ in range(size):
            models.append(state[self.round.model, 0])
            state = matrix * state
        characteristic = matrix.charpoly()  # the models' generating function is a quotient with this denominator
        numerator = (characteristic * fmpq_poly(models[::-1])).right_shift(size)
        recurrence = characteristic // characteristic.gcd(numerator)
        roots = cast("list[tuple[acb, int]]", recurrence.numer().complex_roots())  # its stub omits the multiplicities
        radius = max((float(abs(root).lower()) for root, _ in roots), default=0.0)
        return radius * radius * LOWERED

    @cached_property
    def moduli(self) -> np.ndarray:
        """Of the eigenvalues of a round."""
        return np.abs(np.linalg.eigvals(self._arrays[-1, :, : len(self.round.names)]))

    def squared_distance(self, take: Take) -> float:
        """What noise of variance 1 at every worker leaves of the mean squared distance, at least."""
        size = len(self.round.names)
        power, noise = np.split(self._arrays[-1], [size], axis=1)
        covariance = noise @ noise.T
        measured = self._arrays[:-1] if take is Take.MEAN_OF_STEPS else self._arrays[:1]
        with np.errstate(all="ignore"):
            for _ in range(MAX_DOUBLINGS):
                covariance = covariance + power @ covariance @ power.T
                power = power @ power
            models = measured[:, self.round.model]
            squares = [row[:size] @ covariance @ row[:size] + row[size:] @ row[size:] for row in models]
        distance = float(np.mean(squares)) / (self.round.setting.n or 1)
        return distance * (1 - ROUNDING) if math.isfinite(distance) else 0.0

    def per_squared_distance(self, measure: str) -> Fraction:
        """A measure over the squared distance."""
        return {"distance": ONE, "function_gap": sum(self.curvatures, ZERO) / 2, "grad_norm": self.curvature**2}[
            measure
        ]

    def deviation_factor(self, eigenvalue: Fraction) -> float:
        """The factor of the workers' squared deviations, along an eigenvector of the mixing matrix."""
        scripted = self.round
        heard = sorted(scripted.heard)
        directions = np.array([[float(direction.get(k, 0)) for k in heard] for direction in scripted.spans[1]])
        basis = scipy.linalg.orth(directions.T)

        def answer(call: Call, v: Vec) -> Vec:
            return eigenvalue * v if call.word in MIXINGS else self.exact_answer(call, v)

        places = [Vec(dev={k: ONE}, shared=False) for k in range(len(scripted.names))]
        matrices = []
        for end in scripted.ends(NOTHING, places, answer):
            whole = np.array([[float(end[j].dev.get(k, 0)) for k in heard] for j in heard])
            matrices.append(basis.T @ whole @ basis)
        if not scripted.has_coins:
            return _spectral_radius(matrices[0]) ** 2
        pairs = zip(scripted.outcomes, matrices, strict=True)
        return _spectral_radius(np.sum([float(one.probability) * np.kron(A, A) for one, A in pairs], axis=0))


def _spectral_radius(matrix: np.ndarray) -> float:
    return float(np.abs(np.linalg.eigvals(matrix)).max(initial=0.0))


class Disagreement(NamedTuple):
    """The factor of the workers' squared deviations on a quadratic, and the instance."""

    factor: float
    member: QuadraticRound
    eigenvalue: Fraction

    @property
    def grows(self) -> bool:
        """Whether the factor is clearly above 1."""
        return self.factor > CLEAR_GROWTH

    @property
    def grows_without_gradients(self) -> bool:
        """Whether that is so on a flat function too."""
        return replace(self.member, curvature=ZERO).deviation_factor(self.eigenvalue) > CLEAR_GROWTH

    @property
    def grows_at_smaller_steps(self) -> bool:
        """Whether the growth fades with the step size, but never turns into a decay, as that by 1 + gamma L.

        A smaller step size acts like a smaller curvature.  So that is lowered until the growth is slight.
        """
        if abs(replace(self.member, curvature=ZERO).deviation_factor(self.eigenvalue) - 1) > ROUNDING:
            return False
        factor, member = self.factor, self.member
        for _ in range(MAX_DECADES):
            if factor <= SLIGHT_GROWTH:
                return factor > 1 + ROUNDING
            member = replace(member, curvature=member.curvature / 10)
            factor = member.deviation_factor(self.eigenvalue)
        return False


@dataclass(frozen=True)
class Quadratics:
    """The quadratics of a class, with compressors that scale."""

    round: ScriptedRound

    @cached_property
    def _members(self) -> list[QuadraticRound]:
        choices = sorted({0, len(self.round.choices) - 1})
        members = itertools.product(self.curvatures(), self._scalings(), choices)
        at_server = self._scalings(shared=True) if self.round.setting.downlink else [ONE]
        return [
            QuadraticRound(self.round, *member, choice=choice, server_scaling=scaling)
            for (*member, choice), scaling in itertools.product(members, at_server)
        ]

    @cached_property
    def _mixing(self) -> tuple[Fraction, ...]:
        """Extreme eigenvalues of a fixed matrix of the class."""
        setting = self.round.setting
        if not setting.consensus:
            return setting.mixing or ()
        largest = Fraction(float(1 - setting.consensus) ** (0.5 / max(self.round.matrices, 1)))
        low, high = setting.mixing or (-ONE, ONE)
        return max(low, -largest), min(high, largest)

    def curvatures(self) -> Iterator[Fraction]:
        """A few, from the least to the largest."""
        setting = self.round.setting
        is_flat = not any(mu > 0 for mu, _ in curvatures_of(setting))
        least = setting.pl or (LEAST_CURVATURE * setting.L if is_flat else setting.mu)
        yield least
        for between in np.geomspace(float(least or LEAST_CURVATURE * setting.L), float(setting.L), CURVATURE_COUNT)[
            1:-1
        ]:
            curvature = Fraction(f"{between:.2g}")
            if least < curvature < setting.L:
                yield curvature
        yield setting.L

    def _scalings(self, shared: bool = False) -> list[Fraction]:
        """``C(v) = s v`` has the relative error ``(1 - s)^2``."""
        setting = self.round.setting.compressing(shared)
        if setting.delta is None or setting.omega is not None or setting.Delta2 is not None:
            return [ONE]
        if self.round.words.isdisjoint(COMPRESSIONS):
            return [ONE]
        loss = Fraction(math.isqrt(int((1 - setting.delta) * SCALING_DENOMINATOR**2)), SCALING_DENOMINATOR)
        return [ONE, 1 - loss, 1 + loss]

    @property
    def _run_as_written(self) -> bool:
        """Whether every operation, also of the first rounds, is linear on them."""
        return self.round.words_of_all_rounds <= LINEAR_WORDS

    @property
    def give_lower_ends(self) -> bool:
        """Whether they belong to the problems, and the measure is a known multiple of the squared distance on them."""
        setting = self.round.setting
        measure = self.round.question.measure
        if not (self._run_as_written and holds_quadratics(setting)) or Word.LOCAL_GRAD in self.round.words:
            return False
        if self.round.keeps_sums:  # here they run without the delay, and only guide the search
            return False
        return setting.G2 is None and measure in MEASURES and not (setting.others and measure == "grad_norm")

    @cached_property
    def slowest(self) -> QuadraticRound:
        """The one with the largest factor."""
        if len(self.round.names) < MANY_PLACES:
            return max(self._members, key=lambda member: member.factor)
        slowest, *others = sorted(self._members, key=lambda member: -member.moduli.max())
        for member in others:  # the eigenvalues of the round bound the factor
            if member.moduli.max() ** 2 > slowest.factor * (1 + ROUNDING) and member.factor > slowest.factor:
                slowest = member
        return slowest

    @cached_property
    def disagreement(self) -> Disagreement | None:
        """The slowest agreement of the workers, where gossip or a coin brings it about.  It is not verified."""
        return self.slowest_agreement if self.round.has_coins or self._mixing else None

    @cached_property
    def slowest_agreement(self) -> Disagreement | None:
        """The same in any round, also where exact means alone bring it about."""
        scripted = self.round
        is_known = len(scripted.heard) <= MAX_COIN_PLACES if scripted.has_coins else scripted.period <= MAX_STEPS
        if not (is_known and scripted.spans[1] and self._run_as_written):
            return None
        instances = itertools.product(self._members, dict.fromkeys(self._mixing or [ZERO]))
        candidates = [Disagreement(member.deviation_factor(end), member, end) for member, end in instances]
        return max(candidates, key=lambda candidate: candidate.factor)

    @property
    def drift_apart(self) -> bool:
        """Whether the workers' differences clearly grow on a quadratic."""
        return self.disagreement is not None and self.disagreement.grows

    @property
    def likely_factor(self) -> float:
        """A factor that a Lyapunov function will hardly beat."""
        if self.disagreement and self.slowest.factor < self.disagreement.factor < 1 - ROUNDING:
            return max(self.disagreement.factor, self.left_out)
        return max(self.slowest.factor, self.left_out)

    @property
    def left_out(self) -> float:
        """What is left after a round of the fields that only some rounds or some workers renew.

        The noise of a pair grows with the distance of its points.  V pays for it with half of the renewal.
        """
        scripted = self.round
        of_pairs = (
            1 - scripted.least_renewal / 2 if Word.SAME_GRAD in scripted.words and scripted.least_renewal < 1 else 0
        )
        return float(max(of_pairs, 1 - scripted.participation if scripted.spans[1] else 0))

    def floor(self, take: Take) -> float:
        """The largest floor from noise."""
        sigma2 = self.round.setting.sigma2
        if not sigma2:
            return 0.0
        measure = cast(str, self.round.question.measure)
        return max(
            float(sigma2 * one.per_squared_distance(measure)) * one.squared_distance(take) for one in self._members
        )

    def sampled_floor(self, take: Take) -> float:
        """The largest floor from noise and from the differences of sampled workers, at the starts of the rounds."""
        if self.round.participation == 1 or (take is Take.MEAN_OF_STEPS and self.round.period > 1):
            return 0.0
        measure = cast(str, self.round.question.measure)
        return max(
            float(one.per_squared_distance(measure))
            * SampledQuadratic(self.round, list(map(float, one.curvatures))).squared_distance()
            for one in self._members
            if one.scaling == 1
        )

    @cached_property
    def settling(self) -> list[float]:
        """Guesses at the factors of fields that settle sooner than the model: momenta, error memories, deviations."""
        setting = self.round.setting
        factors = [float(modulus) for modulus in self._members[0].moduli if modulus > ROUNDING**0.5]
        links = [setting.compressing(word is Word.COMPRESS_SHARED) for word in COMPRESSIONS if word in self.round.words]
        factors += dict.fromkeys(1 - float(link.delta) / 3 for link in links if link.delta is not None)
        if setting.mask and setting.mask < 1:
            factors.append(1 - float(setting.mask) / 3)
        if setting.adversary and self.round.tau:
            factors.append(1 - 1.5 / (self.round.tau + 1))
        if self.left_out:
            factors.append((1 + self.left_out) / 2)
        if self._mixing and self.round.spans[1]:
            spectral_gap = float(setting.consensus or 1 - max(map(abs, self._mixing)) ** 2)
            factors.append(1 - spectral_gap / 3)
        if self.round.has_coins and self.disagreement:
            factors.append(1 - (1 - self.disagreement.factor) / 3)
        return factors

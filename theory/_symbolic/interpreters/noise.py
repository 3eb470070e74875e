"""One step in expectation: unbiased compressors, noisy gradients and sampled workers.

Every worker draws its random vector z independently, with mean zero.  So z is orthogonal in expectation to every
settled (not random) vector, and ``E||mean_i z_i||^2 = mean_i E||z_i||^2 / n``.  Random vectors are basis vectors whose
products with settled ones never occur.  Their squares carry the weights 1/n and 1 - 1/n.  A function may have curvature
L along the random directions, so some instance reaches ``E f(x + z) = f(x) + L/2 E||z||^2``.
"""

import math
from collections.abc import Hashable
from dataclasses import dataclass, field
from fractions import Fraction
from typing import NamedTuple

import numpy as np

from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.assembler import Assembler
from verify_rates.theory._symbolic.interpreters.mean_square import (
    SAME_NOISE,
    SEARCH_IS_RANDOM,
    sampling_variance,
    unbiased_limits,
)
from verify_rates.theory._symbolic.interpreters.points import Answer, Part, Point
from verify_rates.theory._symbolic.interpreters.world import Copy, PepWorld
from verify_rates.theory._symbolic.vectors.algebra import MEAN, ONE, ZERO, Form, Vec, inner, sqnorm

ONE_STEP = (
    "at a random point it has no finite description; ask for one step (steps=1) of squared distances, energies and gaps"
)


class _ExpectedValue(NamedTuple):
    """The ends of a function's expected value at a random point."""

    least: Form
    largest: Form


@dataclass
class RandomWorld(PepWorld):
    """A :class:`PepWorld` whose vectors may have random parts.

    In a form, the negative number ``-1 - k`` stands for the expected value at the k-th random point.
    """

    drawing: bool = False  # a step is under way, not a measure
    twins: dict[int, int] = field(default_factory=dict)  # for the deviation of a random vector, the mean of its size
    _gaps: list[_ExpectedValue] = field(default_factory=list)
    _read: dict[Hashable, int] = field(
        default_factory=dict
    )  # the numbers of the values at random points, by their keys
    _signs: set[bool] = field(default_factory=set)  # whether values at random points count, or count against

    # --- random parts ------------------------------------------------------------------------------------------------

    def split(self, v: Vec) -> tuple[Vec, Vec]:
        """The settled part of a vector, and its random part.

        The deviation of a shared vector comes from sampling, so it is random.
        """
        settled = Vec({k: c for k, c in v.mean.items() if k not in self.weights}, shared=v.shared)
        if not v.shared:
            settled.dev = {k: c for k, c in v.dev.items() if k not in self.twins}
        return settled, v - settled

    def _is_random(self, v: Vec) -> bool:
        _, random = self.split(v)
        return not random.is_zero

    def _fresh_random(self, unit: float, shared: bool) -> Vec:
        z = self.basis(unit, shared)
        (k,) = z.mean
        self.weights[k] = ONE if shared else Fraction(1, self.setting.n or 1)
        self.twins |= dict.fromkeys(z.dev, k)
        return z

    def _draw(self, unit: float, shared: bool, limits: list[Form]) -> Vec:
        """A random vector, independent of all before, whose mean square is within the limits."""
        earlier = list(self.weights)
        z = self._fresh_random(unit, shared)
        (k,) = z.mean
        for i, limit in enumerate(limits):
            self.constrain(f"noise {k} ({i})", sqnorm(Vec(z.mean)) - limit)
        for j in earlier:
            self.equate(f"independent {j} {k}", inner(Vec({j: ONE}), Vec(z.mean)))
        return z

    def sqnorm(self, v: Vec) -> Form:
        settled, random = self.split(v)
        total = sqnorm(settled)
        for weight in sorted({self.weights[k] for k in random.mean}):
            alike = Vec({k: c for k, c in random.mean.items() if self.weights[k] == weight})
            total += sqnorm(alike) * weight
        share = sampling_variance(self.setting) if v.shared else ONE
        drawn = Vec({self.twins[k]: c for k, c in random.dev.items() if k in self.twins})
        if not drawn.is_zero:
            total += sqnorm(drawn) * (share * (1 - Fraction(1, self.setting.n or 1)))
        sampled = Vec(dev={k: c for k, c in random.dev.items() if k not in self.twins})
        if not sampled.is_zero:
            total += sqnorm(sampled) * share
        return total

    def random_coordinates(self, v: Vec, builder: Assembler) -> tuple[np.ndarray, np.ndarray]:
        """The random coordinates of the mean and of the deviation, scaled to their mean squares."""
        _, random = self.split(v)
        drawn = {self.twins[k]: c for k, c in random.dev.items() if k in self.twins}
        mean = {k: Fraction(math.sqrt(self.weights[k])) * c for k, c in random.mean.items()}
        deviation = {k: Fraction(math.sqrt(1 - self.weights[k])) * c for k, c in drawn.items()}
        rows = builder.coordinates([Vec(mean), Vec(deviation)])[MEAN]
        return rows[0], rows[1]

    # --- words of a step ---------------------------------------------------------------------------------------------

    def _evaluate(self, x: Vec, part: Part | None = None) -> Point:
        if self._is_random(x):
            self.refuse("grad", ONE_STEP)
        return super()._evaluate(x, part)

    def grad(self, x: Vec) -> Vec:
        g = super().grad(x)
        sigma2 = self.setting.sigma2
        if not (self.drawing and sigma2):
            return g
        noise = self.once(("noise", x.key), lambda: self._draw(float(self.setting.L), False, [Form(sigma2)]))
        self.draws.append(noise)
        self.copies |= dict.fromkeys(noise.mean, Copy(math.sqrt(sigma2) / 2, None))
        return g + noise

    def grad_pair(self, x: Vec, y: Vec) -> tuple[Vec, Vec]:
        return self.refuse("grad_pair", SAME_NOISE)

    def mean(self, v: Vec) -> Vec:
        if self.drawing and self.setting.sampled:
            return Vec(v.mean, v.dev)
        return super().mean(v)

    def consensus(self, x: Vec) -> Vec:
        return x if x.shared else super().mean(x)

    def spread(self, v: Vec) -> Vec:
        if v.dev:
            self.refuse(
                "spread",
                "of a mean over workers drawn at random, which the other workers need not have seen; "
                "rate and simulate take it",
            )
        return super().spread(v)

    def gossip(self, v: Vec) -> Vec:
        low, high = self.setting.mixing or (0, 0)
        if low != high and self._is_random(v):
            self.refuse(
                "gossip", "of random vectors, unless the mixing matrix has one eigenvalue; rate and simulate take it"
            )
        return super().gossip(v)

    def prox(self, v: Vec, gamma: object) -> Vec:
        if self._is_random(v):
            self.refuse("prox", ONE_STEP)
        return super().prox(v, gamma)

    def _implicit(self, v: Vec, a: object, weights: dict[str, Fraction], error: object = 0) -> Vec:
        if self._is_random(v):
            self.refuse("implicit", ONE_STEP)
        return super()._implicit(v, a, weights, error)

    def _value(self, x: Vec, part: Part) -> Form:
        if self._is_random(x):
            self.refuse("gap", ONE_STEP)
        return super()._value(x, part)

    def needs_whole(self, word: str) -> None:
        self.refuse(
            word, "it does not work together with noise, unbiased compressors or sampled workers; simulate takes it"
        )

    def line_search(self, x: Vec, directions: object) -> Vec:
        return self.refuse("line_search", SEARCH_IS_RANDOM)

    def compress(self, v: Vec) -> Vec:
        setting = self.setting.compressing(v.shared)
        if setting.omega is None:
            return super().compress(v)
        variance, limits = unbiased_limits(setting, self.sqnorm(v))
        if not variance or (v.is_zero and setting.Delta2 is None):
            return v
        unit = (self.size(v) or 1.0) * math.sqrt(variance)
        error = self.once(("compress", v.key, v.shared), lambda: self._draw(unit, v.shared, limits))
        self.copies |= dict.fromkeys(error.mean, Copy(math.sqrt(variance) / 2, v))
        self.answers.append(Answer(v, v + error))
        return v + error

    def _answer(self, v: Vec) -> Vec:
        """A contractive compressor's message of a partly random vector.

        The error has a random part too, which may be correlated with that of the vector.
        """
        settled, random = self.split(v)
        message = super()._answer(settled)
        if random.is_zero:
            return message
        own_noise = not v.shared and random.mean == {self.twins.get(k): c for k, c in random.dev.items()}
        if not own_noise and self.setting.n != 1:  # the workers' errors would be correlated
            self.refuse(
                "compress",
                "the vector holds a mean of random vectors; a contractive compressor may see only a worker's own noise",
            )
        loss = self.setting.compressing(v.shared).loss
        error = self._fresh_random(loss * self.size(v), v.shared)
        self.copies |= dict.fromkeys(error.mean, Copy(loss / 2, random))
        return message + random + error

    # --- words of a measure ------------------------------------------------------------------------------------------

    def gap(self, x: Vec) -> Form:
        if not self._is_random(x):
            return super().gap(x)
        if x.key not in self._read:
            self._gaps.append(self._expected_gap(x))
            self._read[x.key] = -len(self._gaps)
        return Form(f={self._read[x.key]: ONE})

    def _expected_gap(self, x: Vec) -> _ExpectedValue:
        settled, random = self.split(x)
        terms = [self.parts[name].setting for name in self.setting.objective]
        for term in terms:
            if not term.functions.bends:
                self.refuse("gap", f"at a random point nothing bounds the values of the class {term.functions.name!r}")
        if any(k not in self.twins for k in random.dev):
            self.relaxed = "values at the mean over some workers enter through the descent inequality"
        variance = self.sqnorm(x) - self.sqnorm(settled)
        value = super().gap(settled)
        flattest = sum(map(_least_curvature, terms), ZERO)
        steepest = sum((term.L for term in terms), ZERO)
        return _ExpectedValue(value + variance * (flattest / 2), value + variance * (steepest / 2))

    def settled(self, form: Form) -> Form:
        """Replace every value at a random point by the bound that makes the measure largest."""
        total = Form(form.const, {}, form.squares)
        for k, c in form.f.items():
            if k < 0:
                expected = self._gaps[-1 - k]
                total += (expected.largest if c > 0 else expected.least) * c
                self.flat = self.flat or c < 0
                self._signs.add(c > 0)
        convex = all(self.parts[name].functions.convex for name in self.setting.objective)
        if len(self._signs) > 1:
            self.relaxed = "curvature along random directions cannot be largest for one value and least for another"
        elif self.flat and not convex:
            self.relaxed = "values at random points that count against may fall below the infimum"
        return total + Form(f={k: c for k, c in form.f.items() if k >= 0})


def _least_curvature(term: Setting) -> Fraction:
    if not term.functions.convex:
        return -term.L
    return term.mu if term.functions.takes_mu else ZERO

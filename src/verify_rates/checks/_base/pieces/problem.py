"""A few workers of two kinds, with everything that a step can meet.  The only minimiser is 0.

``Small`` holds many such problems, along the last axis of each array.  Each kind of worker has a function that is a sum
over the coordinates, with five curvatures that change at four knots.  The kinds' gradients at 0 differ by ``apart``,
and their mean there is ``tilt``, which the further terms of a sum must balance.  ``rules`` says which numbers make a
valid problem, and ``to_dict`` and ``in_words`` give a single one as data and as text.
"""

import enum
import itertools
import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy import ndarray

from verify_rates._support.significant_digits import rounded
from verify_rates.checks._base.pieces.functions import MIDDLE, Pieces
from verify_rates.checks._base.records import Json
from verify_rates.errors import UsageError
from verify_rates.theory._quadratic.parabolas import parabola_in_words, workers_in_words

KIND = "small"
MOST_WORKERS, MOST_COORDINATES = 1024, 128
OF_COORDINATES = {"knots": (4,), "curvatures": (2, 5), "apart": (), "tilt": (), "x0": ()}  # with their first axes
USUAL = {"heavier": 1.0, "sigma2": 0.0, "skew": 0.5, "mixing": 0.0, "sent": 1.0, "scale": 1.0, "bias": 0.0}
USUAL |= {"radius": math.inf, "ages": 0.0, "growth": 0.0}
ROUNDING = 1e-14  # far more than the share of the workers' gradients that rounding leaves in their mean
MOST_BLUR = 0.5


class Form(enum.StrEnum):
    """Which entries a compressor changes."""

    ALL = "all"
    NEGATIVE = "negative"  # it scales only these, so that the errors of noisy workers do not cancel
    TOP = "top-1"


class Ages(enum.IntEnum):
    """How old the stale models are.  They follow no draw, so a claim about any ages up to tau covers them."""

    NONE = 0  # the step reads none
    OLDEST = 1
    SAWTOOTH = 2
    RISING = 3  # on a parabola, it diverges from a shorter step on than any constant age does
    UNEQUAL = 4


PERIODS = {Ages.SAWTOOTH: 1.0, Ages.RISING: 2.5}  # over tau + 1; so often the age falls to 0, and then it rises again
AGES_IN_WORDS = {
    Ages.OLDEST: "stale models that are always tau rounds old",
    Ages.SAWTOOTH: "stale models that are renewed every tau + 1 rounds",
    Ages.RISING: "stale models whose age rises from 0 to tau and stays there, anew every floor(2.5 (tau + 1)) rounds",
    Ages.UNEQUAL: "stale models that are tau rounds old at every other worker from the first on, and else new",
}


class Simple(NamedTuple):
    """A further term of a sum: ``curvature*x^2/2 + corner*|x|`` from ``low`` to ``high``, in each coordinate."""

    curvature: ndarray
    corner: ndarray
    low: ndarray
    high: ndarray

    def value(self, x: ndarray) -> ndarray:
        is_inside = (self.low * (1 + 1e-12) <= x) & (x <= self.high * (1 + 1e-12))  # a mean of points may round
        return np.where(is_inside, self.curvature * x**2 / 2 + self.corner * abs(x), math.inf)

    def in_words(self, name: str) -> str:
        curvature, corner, low, high = (part.item() for part in self)
        summands = [parabola_in_words(curvature)] * bool(curvature) + [f"{corner:.6g} |x|"] * bool(corner)
        within = f" on the set {low:.6g} <= x <= {high:.6g}" if math.isfinite(high) else ""
        return f"{name}(x) = {' + '.join(summands) or 0}{within}"


@dataclass(frozen=True, eq=False)
class Small:
    """Problems with the same workers and dimension.

    Attributes
    ----------
    kinds : for each worker, which of the two functions it has.
    knots, curvatures, apart, tilt : as in ``Pieces``.
    others : the further terms of a sum, which all workers share.
    heavier : the weight of a worker of the first kind over that of the others.
    sigma2, skew : the noise has two values in each coordinate.  The positive one has the probability ``skew``.
    mixing : gossip keeps this share of a worker's deviation from the mean.
    sent, scale, bias, form : the compressor sends each entry with this probability, times the scale, plus the bias.
    radius : no gradient may be taken further out.  Strongly convex functions have bounded gradients only so.
    ages : one of ``Ages``.
    growth : the noise of an entry g of a worker's gradient has the variance ``sigma2/d + growth*g^2``.
    """

    kinds: tuple[int, ...]
    knots: ndarray
    curvatures: ndarray
    apart: ndarray
    tilt: ndarray
    x0: ndarray
    others: Mapping[str, Simple]
    heavier: ndarray
    sigma2: ndarray
    skew: ndarray
    mixing: ndarray
    sent: ndarray
    scale: ndarray
    bias: ndarray
    radius: ndarray
    ages: ndarray
    growth: ndarray
    form: Form = Form.ALL

    @property
    def n(self) -> int:
        return len(self.kinds)

    @property
    def d(self) -> int:
        return len(self.x0)

    @property
    def count(self) -> int:
        """Of the problems."""
        return len(self.sigma2)

    def take(self, chosen: ndarray) -> Small:
        """Some of the problems, perhaps several times."""
        arrays = {name: getattr(self, name)[..., chosen] for name in (*OF_COORDINATES, *USUAL)}
        others = {name: Simple(*(part[chosen] for part in term)) for name, term in self.others.items()}
        return replace(self, others=others, **arrays)

    @cached_property
    def weights(self) -> ndarray:
        """(n, problems); they add up to 1."""
        sizes = np.where(np.array(self.kinds)[:, None] == 0, self.heavier, 1.0)
        return sizes / sizes.sum(axis=0)

    @cached_property
    def functions(self) -> Pieces:
        first = self.kinds.count(0) * self.heavier
        return Pieces(self.knots, self.curvatures, self.apart, self.tilt, first / (first + self.kinds.count(1)))

    @property
    def noises(self) -> tuple[ndarray, ndarray]:
        """The positive and the negative value of the noise in a coordinate."""
        size, odds = np.sqrt(self.sigma2 / self.d), np.sqrt(self.skew / (1 - self.skew))
        return size / odds, -size * odds

    @property
    def unit_noises(self) -> tuple[ndarray, ndarray]:
        """The same two values for the variance 1."""
        odds = np.sqrt(self.skew / (1 - self.skew))
        return 1 / odds, -odds

    @property
    def is_noisy(self) -> bool:
        return bool(self.sigma2.any() or self.growth.any())

    @property
    def longest_noise(self) -> ndarray:
        """Without its growth."""
        return math.sqrt(self.d) * np.abs(self.noises).max(axis=0)

    @property
    def differ(self) -> bool:
        """Whether some workers have different functions."""
        return bool(self.functions.zeta2_sup.any())

    @property
    def blur(self) -> ndarray:
        """The largest share of an entry of the start by which rounding can move the minimiser.

        Near the minimiser, the workers' gradients cancel in their mean, and so may their noise in a difference.
        Their rounding errors do not.
        """
        error = ROUNDING * (abs(self.apart) + abs(self.tilt) + self.longest_noise) * (1 + np.sqrt(abs(self.growth)))
        pull = self.functions.mean_curvatures[MIDDLE] * abs(self.x0)
        return np.divide(error, pull, out=np.zeros(pull.shape), where=pull > 0).max(axis=0)

    def ages_in(self, round_number: int, tau: int) -> ndarray:
        """Of the workers' stale models, (n, problems)."""
        ages = np.where((self.ages == Ages.UNEQUAL) & (np.arange(self.n)[:, None] % 2 == 1), 0, tau)
        for pattern, period in PERIODS.items():
            ages = np.where(self.ages == pattern, min(round_number % int(period * (tau + 1)), tau), ages)
        return np.where(self.ages == Ages.NONE, 0, ages)

    def gap(self, x: ndarray) -> ndarray:
        further = sum(term.value(x) for term in self.others.values())
        return (self.functions.height(x) + (self.tilt * x + further)).sum(axis=0)

    def rules(self) -> Iterator[tuple[str, ndarray]]:
        """What makes these numbers a problem."""
        functions, terms = self.functions, self.others.values()
        yield "0 must be the only minimiser", functions.is_least_at_zero
        yield "every worker's function must have a minimiser", functions.have_minimisers
        corners = sum(term.corner for term in terms)
        at_a_wall = np.any([term.low == 0 for term in terms], axis=0)
        is_balanced = (self.tilt >= -corners) & (at_a_wall | (self.tilt <= corners))
        yield "the other terms must balance the gradient at 0", is_balanced.all(axis=0)
        for term in terms:
            yield "a further term must be convex", (term.curvature >= 0) & (term.corner >= 0)
            yield "a set must contain 0", (term.low <= 0) & (term.high >= 0)
        yield "the start must have a finite value", np.isfinite(self.gap(self.x0))
        yield "the start must not be lost in the rounding of the gradients", self.blur <= MOST_BLUR
        yield "weights must be positive", (self.heavier > 0) & np.isfinite(self.heavier)
        yield (
            "the noise must have a variance",
            (self.sigma2 >= 0) & (self.growth >= 0) & (self.skew > 0) & (self.skew < 1),
        )
        yield "a mixing matrix has no negative entry", (self.mixing <= 1) & (self.mixing * (self.n - 1) >= -1)
        yield "an entry is sent with a probability", (self.sent > 0) & (self.sent <= 1)
        yield "the ages follow one of the known patterns", np.isin(self.ages, list(Ages))

    def compressor_constants(self) -> dict[str, ndarray]:
        """The best constant of each class.  It is 0 for delta, and infinite for the others, outside of the class."""
        is_exact = (self.sent == 1) & (self.scale == 1)
        delta = np.maximum(self.sent * self.scale * (2 - self.scale), 0.0)
        is_unbiased = np.isclose(self.sent * self.scale, 1, rtol=1e-15, atol=0) & (is_exact | (self.form is Form.ALL))
        if self.form is Form.TOP:
            delta, is_unbiased, is_exact = is_exact / self.d, is_exact & (self.d == 1), is_exact & (self.d == 1)
        return {
            "delta": np.where(self.bias == 0, delta, 0.0),
            "omega": np.where(is_unbiased & (self.bias == 0), 1 / self.sent - 1, math.inf),
            "Delta2": np.where(is_exact, self.d * self.bias**2, math.inf),
        }

    # --- one problem as data, and in words ---

    def to_dict(self) -> Json:
        data = {"name": KIND, "n": self.n, "kinds": list(self.kinds), "form": self.form.value}
        data |= {name: getattr(self, name)[..., 0].tolist() for name in OF_COORDINATES}
        data |= {name: value for name, usual in USUAL.items() if (value := getattr(self, name).item()) != usual}
        return data | {"others": [[name, [part.item() for part in term]] for name, term in self.others.items()]}

    @staticmethod
    def from_dict(data: Json) -> Small:
        """The problem that :meth:`to_dict` has written.  Raises UsageError if the numbers describe none."""
        arrays = {name: np.array((USUAL | data)[name], float)[..., None] for name in (*OF_COORDINATES, *USUAL)}
        others = {name: Simple(*np.array(parts, float)[:, None]) for name, parts in data["others"]}
        problem = Small(tuple(data["kinds"]), others=others, form=Form(data["form"]), **arrays)
        shapes = {name: (*axes, problem.d, 1) for name, axes in OF_COORDINATES.items()} | dict.fromkeys(USUAL, (1,))
        fits = all(arrays[name].shape == shape for name, shape in shapes.items())
        is_finite = all(np.isfinite(array).all() for name, array in arrays.items() if name != "radius")
        has_workers = 1 <= problem.n <= MOST_WORKERS and {0} <= set(problem.kinds) <= {0, 1}
        if not (fits and is_finite and has_workers and 1 <= problem.d <= MOST_COORDINATES):
            raise UsageError("these numbers describe no problem.")
        for rule, holds in problem.rules():
            if not np.all(holds):
                raise UsageError(f"these numbers describe no problem: {rule}.")
        return problem

    def in_words(self) -> str:
        """The workers with their functions, noise, compressor and start."""
        parts = [f"{workers_in_words(self.n)} with {self._functions_in_words()}"]
        parts += [term.in_words(name) + " in each coordinate" * (self.d > 1) for name, term in self.others.items()]
        if self.heavier.item() != 1:
            parts.append(f"the weights {_numbers(self.weights[:, 0])}")
        if self.is_noisy:
            parts.append(f"gradient noise of {self._noise_in_words()}")
        if (message := self._compressor_in_words()) != "v":
            parts.append(f"the compressor Q(v) = {message}")
        if mixing := self.mixing.item():
            parts.append(f"gossip that keeps the share {rounded(mixing, 6)} of a worker's deviation from the mean")
        if pattern := int(self.ages.item()):
            parts.append(AGES_IN_WORDS[Ages(pattern)])
        return f"{', '.join(parts)}, and x0 = {_numbers(self.x0[:, 0])}"

    def _functions_in_words(self) -> str:
        if not self.differ:
            return self._function_in_words("f", 0)
        if self.kinds == (0, 1):
            return f"{self._function_in_words('f_1', 0)} and {self._function_in_words('f_2', 1)}"
        first = ", ".join(str(i + 1) for i, kind in enumerate(self.kinds) if not kind)
        return f"{self._function_in_words('f_i', 0)} for i = {first} and {self._function_in_words('f_i', 1)} otherwise"

    def _function_in_words(self, name: str, kind: int) -> str:
        parts = [self._coordinate_in_words(kind, j) for j in range(self.d)]
        return f"{name}(x) = {' + '.join(parts)}".replace("+ -", "- ")

    def _coordinate_in_words(self, kind: int, j: int) -> str:
        x = "x" if self.d == 1 else f"x_{j + 1}"
        curvatures, knots = self.curvatures[kind, :, j, 0].tolist(), self.knots[:, j, 0].tolist()
        text = parabola_in_words(curvatures[MIDDLE], self.functions.slopes[kind, j, 0]).replace("x", x)
        changes = [
            f"{after:.6g} from {x} = {knot:.6g} on" if knot > 0 else f"{before:.6g} left of {x} = {knot:.6g}"
            for (before, after), knot in zip(itertools.pairwise(curvatures), knots, strict=True)
            if before != after
        ]
        return f"{text} (continued with the curvature {' and '.join(changes)})" if changes else text

    def _noise_in_words(self) -> str:
        growth = self.growth.item()
        up, down = (value.item() for value in (self.unit_noises if growth else self.noises))
        values = f"+-{up:.6g}" if up == -down else f"{up:.6g} with probability {self.skew.item():g} and else {down:.6g}"
        if growth:
            values += f", times sqrt({self.sigma2.item() / self.d:.6g} + {growth:.6g} g^2) at the exact gradient g"
        return values + " in each coordinate" * (self.d > 1)

    def _compressor_in_words(self) -> str:
        sent, scale, bias = self.sent.item(), self.scale.item(), self.bias.item()
        message = "top-1(v)" if self.form is Form.TOP else "v"
        if scale != 1:
            message = f"{rounded(scale, 6)} {message}" + " for v < 0 and v otherwise" * (self.form is Form.NEGATIVE)
        if sent < 1:
            message += f" with probability {rounded(sent, 6)} and 0 otherwise"
        message += f" plus {bias:.6g}" if bias else ""
        return message + " in each coordinate" * (self.d > 1 and message not in ("v", "top-1(v)"))


def _numbers(values: ndarray) -> str:
    text = ", ".join(f"{value:.6g}" for value in values)
    return text if len(values) == 1 else f"({text})"

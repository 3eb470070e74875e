"""Functions and operators in the plane that have their solution at 0: parabolas, Huber's function, |x|, rotations."""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from verify_rates.checks._base.records import Json
from verify_rates.errors import UsageError
from verify_rates.theory._quadratic.parabolas import parabola_in_words, workers_in_words
from verify_rates.theory._symbolic.assumptions.classes import Linear, get_class

KIND = "plane"
ROUNDED = 1 + 1e-14  # a member on the border of its class may exceed it by this factor


class Bowl(NamedTuple):
    """A function of ``|x|``, or a linear operator.

    Attributes
    ----------
    curvature, knee : the curvature up to ``|x| = knee``.
    fall : the length of the stretch behind the knee on which the curvature is ``-curvature``.
    outside : the curvature beyond that.
    corner : the weight of ``|x|``.
    turn : the operator adds this multiple of x, turned by a right angle.
    radius : the function is infinite outside of this ball.
    """

    curvature: float = 0.0
    knee: float = math.inf
    fall: float = 0.0
    outside: float = 0.0
    corner: float = 0.0
    turn: float = 0.0
    radius: float = math.inf

    @property
    def linear_within(self) -> float:
        """The distance from 0 up to which the gradient is linear."""
        return 0.0 if self.corner else min(self.knee, self.radius)

    @property
    def is_valid(self) -> bool:
        is_ordered = self.outside <= self.curvature < math.inf and self.fall <= self.knee
        return all(number >= 0 for number in self) and is_ordered and (not self.turn or math.isinf(self.linear_within))

    def _stretches(self, r: ArrayLike) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """The parts of a distance that lie before the knee, in the fall, and beyond it."""
        near = np.minimum(r, self.knee)
        behind = np.subtract(r, near)
        falling = np.minimum(behind, self.fall)
        return near, falling, behind - falling

    def gradient(self, x: np.ndarray) -> np.ndarray:
        if math.isinf(self.linear_within):
            return complex(self.curvature, self.turn) * x
        r = np.abs(x)
        near, falling, far = self._stretches(r)
        slope = self.corner + self.curvature * (near - falling) + self.outside * far
        return self._inside(r, slope / np.where(r > 0, r, 1.0)) * x

    def value(self, x: np.ndarray) -> np.ndarray:
        """NaN for an operator, and outside of the ball."""
        r = np.abs(x)
        if math.isinf(self.knee):
            return self._inside(r, r * (math.nan if self.turn else self.corner + self.curvature / 2 * r))
        near, falling, far = self._stretches(r)
        bent = near**2 / 2 + falling * (near - falling / 2) + far * (near - falling)
        return self._inside(r, self.corner * r + self.curvature * bent + self.outside * far**2 / 2)

    def _inside(self, r: np.ndarray, values: np.ndarray) -> np.ndarray:
        return values if math.isinf(self.radius) else np.where(r <= self.radius * ROUNDED, values, math.nan)

    def steepest(self, reach: float = math.inf) -> float:
        """A bound on the gradients within this distance from 0."""
        if math.isfinite(self.radius):
            return math.inf
        size = math.hypot(self.curvature, self.turn)
        near = size * min(reach, self.knee) if size else 0.0
        far = self.outside * (reach - self.knee) if self.outside and reach > self.knee else 0.0
        return self.corner + near + far

    def belongs_to(self, kind: str, L: float, mu: float) -> bool:
        """Whether it is known to be a member of a class.

        >>> [Bowl(turn=1).belongs_to(kind, 1, 0) for kind in ("lipschitz_monotone", "cocoercive", "convex")]
        [True, False, False]
        """
        functions = get_class(kind)
        if functions.indicator:
            return self == Bowl(radius=self.radius) and (not functions.bounded or 2 * self.radius <= L)
        if self.turn and (functions.values or functions.linear is Linear.SYMMETRIC):
            return False
        if functions.linear and math.isfinite(self.linear_within):
            return False
        least = self.curvature if math.isinf(self.knee) else self.outside
        if least * ROUNDED < mu or (self.fall and functions.minimiser):
            return False
        is_continuous = not self.corner and math.isinf(self.radius)
        size = math.hypot(self.curvature, self.turn) if is_continuous else math.inf
        match kind:
            case "convex" | "strongly_convex" | "monotone":
                return True
            case "convex_lipschitz":
                return self.steepest() <= L * ROUNDED
            case "cocoercive" | "cocoercive_monotone":
                return size**2 <= L * self.curvature * ROUNDED
            case "nonexpansive_residual":
                return is_continuous and math.hypot(1 - self.curvature, self.turn) <= (1 - mu) * ROUNDED
            case "skew_operator":
                return not self.curvature and size <= L * ROUNDED
        return size <= L * ROUNDED

    def in_words(self, name: str) -> str:
        """The function under a name.

        >>> Bowl(corner=0.5).in_words("h")
        'h(x) = 0.5 |x|'
        """
        if self.turn:
            a, b = f"{self.curvature:.6g}", f"{self.turn:.6g}"
            return f"the linear operator {name} = [[{a}, -{b}], [{b}, {a}]]"
        summands = [parabola_in_words(self.curvature)] if self.curvature else []
        if self.corner:
            summands.append(f"{self.corner:.6g} |x|".removeprefix("1 "))
        text = f"{name}(x) = {' + '.join(summands) or 0}"
        if math.isfinite(self.knee):
            fall = f"{-self.curvature:.6g} up to |x| = {self.knee + self.fall:.12g} and then " if self.fall else ""
            text += f" (continued beyond |x| = {self.knee:.6g} with the curvature {fall}{self.outside:.6g})"
        return text + f" on the set |x| <= {self.radius:.6g}" * math.isfinite(self.radius)


@dataclass(frozen=True)
class Plane:
    """Equal workers with a sum of bowls.  Their messages are exact, and their noise is plus or minus its root."""

    terms: Mapping[str, Bowl]
    x0: float = 1.0
    n: int = 1
    sigma2: float = 0.0

    @property
    def first(self) -> Bowl:
        return next(iter(self.terms.values()))

    @property
    def turns(self) -> bool:
        """Whether a run leaves the first axis."""
        return any(bowl.turn for bowl in self.terms.values())

    @property
    def linear_within(self) -> float:
        return min(bowl.linear_within for bowl in self.terms.values())

    def gap(self, x: np.ndarray) -> np.ndarray:
        values = (bowl.value(x) for bowl in self.terms.values() if bowl != Bowl())
        return sum(values, np.zeros(x.shape))

    def to_dict(self) -> Json:
        terms = [
            [name, {key: value for key, value in bowl._asdict().items() if value != Bowl._field_defaults[key]}]
            for name, bowl in self.terms.items()
        ]
        return {"name": KIND, "terms": terms, "x0": self.x0, "n": self.n, "sigma2": self.sigma2}

    @staticmethod
    def from_dict(data: Json) -> Plane:
        """The problem that :meth:`to_dict` has written.  Raises UsageError if the numbers describe none."""
        plane = Plane({name: Bowl(**numbers) for name, numbers in data["terms"]}, data["x0"], data["n"], data["sigma2"])
        has_workers = isinstance(plane.n, int) and plane.n >= 1
        if not (has_workers and plane.sigma2 >= 0 and all(bowl.is_valid for bowl in plane.terms.values())):
            raise UsageError("these numbers describe no problem in the plane.")
        return plane

    def in_words(self) -> str:
        functions = " and ".join(bowl.in_words(name) for name, bowl in self.terms.items())
        vector = "({:.6g}, 0)" if self.turns else "{:.6g}"
        noise = f", gradient noise of +-{vector.format(math.sqrt(self.sigma2))}" if self.sigma2 else ""
        return f"{workers_in_words(self.n)} with {functions}{noise}, and x0 = {vector.format(self.x0)}"

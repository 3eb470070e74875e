"""A class of functions and compressors, and its members on which a method is slow.

On each member, a worker's vector is known from two numbers: its mean, and its deviation.  There are two reasons.

1. The model is a number x and a point y of the plane.  The n unit vectors u_i form a regular polygon, and
   ``f_i = m x^2/2 + b x <u_i, y> + h |y|^2/2 + zeta <u_i, y>``.  Worker i's vectors are (mean, deviation*u_i).
   Its compressor multiplies ``mean + i deviation`` by a complex number.
2. The model is a number, and the workers form two halves.  Their signs s_i have the mean 0 and the mean square 1, and
   ``f_i'(x) = m x + s_i clip(zeta + b x)``.  Worker i's vectors are ``mean + deviation*s_i``.
   The clip keeps the heterogeneity bounded everywhere.  It acts only beyond the reach of the run.

In both, a gradient is ``[[m, b], [b, h]] (mean, deviation) + (0, zeta)``, and the eigenvalues are the curvatures.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

from verify_rates.errors import Unsupported

FLAT = 1 / 16  # of L: the least curvature, if neither mu nor the first gradient sets it
CONCAVE_MEAN = 1 / 8  # of L: the curvature of the mean function, where half of the workers' functions are concave


class Shape(NamedTuple):
    """The entries m, b and h of the Hessian, and the compressor.

    Attributes
    ----------
    message : the factor of the compressor.  If it ``alternates``, every other round takes the conjugate.
    is_clipped : the function is of the second kind.
    """

    mean: float
    coupling: float
    deviation: float
    message: complex
    alternates: bool = False
    is_clipped: bool = False

    @property
    def is_plain(self) -> bool:
        """Whether the mean ignores the deviations.  Only then can every worker draw its own noise."""
        return not (self.coupling or self.message.imag)


@dataclass(frozen=True)
class Family:
    """The workers' functions are L-smooth, and mu-strongly convex if there is a mu.

    With a mu and a zeta2_star, the heterogeneity is bounded at x* alone.  Otherwise zeta2_sup bounds it everywhere.
    The start meets those of D, F0 and G0 that are given.  Noise or heterogeneity without a constant is 0.
    ``slowest`` is a further curvature to try, for an error that mu does not make slowest.
    """

    constants: Mapping[str, float]
    delta: float

    def __post_init__(self) -> None:
        if not 0 < self.constants.get("L", 0) < math.inf:
            raise Unsupported("the worst case needs a finite smoothness constant L.")
        if self.constants.keys().isdisjoint({"D", "F0", "G0"}):
            raise Unsupported("the worst case needs the size of the error at the start.")

    @property
    def n(self) -> int:
        return int(self.constants["n"])

    @property
    def L(self) -> float:
        return self.constants["L"]

    @property
    def mu(self) -> float:
        return self.constants.get("mu", 0.0)

    @property
    def sigma2(self) -> float:
        return self.constants.get("sigma2", 0.0)

    @property
    def is_bounded_everywhere(self) -> bool:
        return not (self.mu and "zeta2_star" in self.constants)

    @property
    def zeta2(self) -> float:
        name = "zeta2_sup" if self.is_bounded_everywhere else "zeta2_star"
        return self.constants.get(name, 0.0) if self.n > 1 else 0.0

    @property
    def flat(self) -> float:
        """The curvature of the slowest direction.  Without a mu, the start there has both F0 and G0."""
        gap, slope = self.constants.get("F0"), self.constants.get("G0")
        return self.mu or (min(self.L, slope / (2 * gap)) if gap and slope else FLAT * self.L)

    def start(self, curvature: float) -> float:
        """The largest squared distance of the start, on a mean function with this curvature."""
        per_distance = {"D": 1.0, "F0": curvature / 2, "G0": curvature**2}
        return min(self.constants[name] / size for name, size in per_distance.items() if name in self.constants)

    def shapes(self, has_own_points: bool) -> list[Shape]:
        """Unequal Hessians are left out unless the workers take their gradients at points of their own."""
        L, flat, error = self.L, self.flat, math.sqrt(1 - self.delta)
        shapes = [
            Shape(flat, 0, flat, 1 - error),  # the slowest progress
            Shape(L, 0, L, 1 + error),  # the shortest stable step
        ]
        if (slowest := self.constants.get("slowest", flat)) != flat:
            shapes.append(Shape(slowest, 0, slowest, 1 - error))
        if self.zeta2 and error:
            shapes += [
                Shape(L, 0, L, 1 - error * 1j, alternates=True),  # errors pile up, and swing the model to and fro
                Shape(flat, 0, flat, 1 - error * 1j),  # the messages of unlike workers have a common bias
            ]
        if has_own_points and self.n > 1:
            shapes += self._with_unequal_hessians()
        return shapes

    def _with_unequal_hessians(self) -> list[Shape]:
        L, mu, half = self.L, self.mu, self.n // 2 / self.n
        if not self.is_bounded_everywhere:
            # In the first, the drift in a steep direction pushes a flat one.  That costs a factor L/mu.
            return [self._between(mu, share) for share in (mu / (L + mu), 1 / 2)]
        lows = [mu] if mu else [0.0, L * (CONCAVE_MEAN - half) / (1 - half)]
        return [self._between(low, half)._replace(is_clipped=True) for low in lows]

    def _between(self, low: float, share: float) -> Shape:
        """The curvatures are L and ``low``.  In that of the mean function, L has this share."""
        mean = share * self.L + (1 - share) * low
        return Shape(mean, (self.L - low) * math.sqrt(share * (1 - share)), self.L + low - mean, 1.0)

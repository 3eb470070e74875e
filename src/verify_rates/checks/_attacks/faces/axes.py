"""The ranges of a claim's parameters in the search on parabolas, which are much wider than in worst cases and runs.

An ``Axis`` is a range on a logarithmic scale.  Its plain value, such as n = 1 or tau = 0, is where a search starts and
what a simple counterexample prefers.  For a parameter such as the momentum beta, the odds beta/(1 - beta) are scaled
instead, so that it can come close to 1.
"""

import enum
import math
from dataclasses import dataclass

from verify_rates.checks._attacks.points.arenas import natural_range
from verify_rates.checks._attacks.points.domain import FREE, NATURAL, Range, declared
from verify_rates.theory.claims import Claim

LEAST_ODDS, MOST_ODDS = 0.01, 1e12
STEPS_FROM_ZERO = 1000  # a range that contains 0 begins with this fraction of its length


class Scale(enum.Enum):
    REAL = enum.auto()
    WHOLE = enum.auto()
    ODDS = enum.auto()  # between 0 and 1, fine at both ends


@dataclass(frozen=True)
class Axis:
    """The range of a parameter that moves by factors.

    Attributes
    ----------
    low, plain, high : the ends, and the simplest value between them.
    unit : the values are multiples of ``L**unit``, so a step size has -1.
    stretches : the search may go beyond the ends, since they are its own and not the claim's.
    """

    low: float
    plain: float
    high: float
    scale: Scale = Scale.REAL
    unit: int = 0
    stretches: bool = True

    @staticmethod
    def of(letter: Range) -> Axis:
        """Return the axis with the ends of a given range, which the search must not leave."""
        low, high = min(letter.marks), max(letter.marks)
        if low == 0 and high < 1 and not letter.whole:
            return Axis(0, 0, high, Scale.ODDS, stretches=False)
        plain = _clip(1, low, high)
        return Axis(low, plain, high, Scale.WHOLE if letter.whole else Scale.REAL, stretches=False)

    def oddness(self, value: float) -> float:
        """Return how far a value is from the plain one, in logarithms."""
        if self.scale is Scale.ODDS:
            return -math.log(1 - value)
        if self.low > 0:
            return abs(math.log(value / self.plain))
        return math.log1p(abs(value - self.plain))

    def moved(self, value: float, decades: float, reach: float = 1.0) -> float:
        """Multiply the value by ``10**decades``, clip it to the range, and round it to three digits.

        ``reach`` stretches the range in logarithms: with 2, the range 0.1..10 becomes 0.01..100.
        """
        reach = reach if self.stretches else 1.0
        if self.scale is Scale.ODDS:
            return self._move_odds(value, decades, reach)
        if self.low <= 0:
            # No factor moves a delay of 0, so we scale the distance from a point just below the range.
            step = 1 if self.scale is Scale.WHOLE else (self.high - self.low) / STEPS_FROM_ZERO
            origin = self.low - step
            moved = _clip(origin + (value - origin) * 10**decades, self.low, self.high)
        else:
            low, high = (self.plain * (end / self.plain) ** reach for end in (self.low, self.high))
            moved = _clip(value * 10**decades, low, high)
        moved = float(f"{moved:.3g}")
        if not self.stretches:  # rounding may have crossed an end
            moved = _clip(moved, self.low, self.high)
        return round(moved) if self.scale is Scale.WHOLE else moved

    def _move_odds(self, value: float, decades: float, reach: float) -> float:
        """Multiply value/(1 - value) by ``10**decades``.  The new distance from 1 has two digits, as in 0.9975."""
        odds = max(value / (1 - value), LEAST_ODDS) * 10**decades
        odds = min(odds, (self.high / (1 - self.high)) ** reach, MOST_ODDS)
        if odds < LEAST_ODDS:
            return 0.0
        return round(1 - float(f"{1 / (1 + odds):.2g}"), 14)


def _clip(value: float, low: float, high: float) -> float:
    return min(max(value, low), high)


WIDE = Axis(1e-3, 1, 1e3)
AXES = {
    **dict.fromkeys(("R2", "omega"), Axis(1e-6, 1, 1e6)),
    **dict.fromkeys(("sigma2", "zeta2_star", "Delta2"), Axis(1e-6, 1, 1e6, unit=2)),
    **dict.fromkeys(("p", "delta"), Axis(1e-3, 1, 1)),
    **dict.fromkeys(("beta", "theta", "rho"), Axis(0, 0, 0.999, Scale.ODDS)),
    **dict.fromkeys(("L", "noise_growth", "dissimilarity"), WIDE),
    "mu": Axis(1e-6, 1, 1, unit=1),
    "ratio": Axis(1, 4, 1e3),  # of the two curvatures
    "knee": Axis(1e-2, 0.3, 100),  # in units of the distance that noise puts between the workers in a round
    "gamma": Axis(1e-5, 1, 100, unit=-1),
    "c": Axis(1e-5, 1, 100),
    **dict.fromkeys(("n", "sampled"), Axis(1, 1, 10**6, Scale.WHOLE)),
    "H": Axis(1, 1, 10**4, Scale.WHOLE),
    **dict.fromkeys(("N", "T", "R"), Axis(1, 1, 10**12, Scale.WHOLE)),
    "tau": Axis(0, 0, 12, Scale.WHOLE),
}


def axis_of(claim: Claim, name: str) -> Axis:
    """Return the range of a parameter: the claim's own, or that in ``AXES``, or one that suits its type and default."""
    if isinstance(claim.domain.get(name), tuple):
        return Axis.of(declared(claim.domain[name]))
    if name in AXES:
        return AXES[name]
    natural = natural_range(claim, name)
    if natural is FREE:
        return WIDE
    return AXES["beta"] if natural is NATURAL["beta"] else Axis.of(natural)

"""What a comparison has found, as plain data.  Seconds are inf if the accuracy is not reached, and NaN if unknown."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from enum import StrEnum


class Growth(StrEnum):
    """How the steps of tuned runs grow, beside those of the theorem."""

    AGREES = "agrees"
    FLATTER = "flatter"  # the theorem may be loose, or the function not hard enough
    STEEPER = "steeper"  # the only one that speaks against the theorem
    UNCLEAR = "unclear"
    SILENT = "no bound"  # the bound does not apply there, or promises nothing
    UNREACHED = "not reached"  # by any run


class Basis(StrEnum):
    """Where the bound of a method comes from."""

    THEOREM = "theorem"  # in letters, and proved
    CLAIM = "claim"
    ORDER = "order"  # a claim with unknown constants
    RATE = "rate"  # at numbers
    RUNS = "runs"  # there is no bound


@dataclass(frozen=True)
class Point:
    """Seconds to the accuracy on one network.

    Attributes
    ----------
    value : of the latency, the bandwidth or delta.
    tuned, tuned_low, tuned_high : on the data, at the best settings and step size; 95 % of the draws of the seeds.
    settings, gamma : with which the bound needs the fewest seconds.
    regime : what limits these seconds: compute, latency or bandwidth.
    bound, at_numbers : by the bound, and by ``rate`` at the same settings and step size.
    hard, data : runs at these settings and this step size.
    """

    value: float
    tuned: float
    tuned_low: float
    tuned_high: float
    tuned_settings: dict[str, float]
    tuned_gamma: float
    settings: dict[str, float] = field(default_factory=dict)
    gamma: float = math.nan
    regime: str = ""
    bound: float = math.nan
    at_numbers: float = math.nan
    hard: float = math.nan
    data: float = math.nan


@dataclass(frozen=True)
class Exponent:
    """The steps grow like a power of one letter: by the bound, and in tuned runs on the hard function.

    Attributes
    ----------
    obstacle : what else makes the function hard, if that is not plain from the letter.
    bound, near : the bound's exponent far out, and between the two runs.
    low, high : 95 % of the draws of the seeds.
    """

    letter: str
    obstacle: str
    bound: float
    near: float
    measured: float
    low: float
    high: float
    growth: Growth

    @property
    def is_measured(self) -> bool:
        return self.growth not in (Growth.SILENT, Growth.UNREACHED)

    @property
    def name(self) -> str:
        return f"{self.letter} with {self.obstacle}" if self.obstacle else self.letter


@dataclass(frozen=True)
class Gap:
    """The bound's seconds over those of the tuned runs at one point, as a product.

    Attributes
    ----------
    proof : the bound over the run on the hard function.
    short_step : what a tuned step size gains on the hard function.
    easy_data : what the data and their own best settings gain beyond that.
    at_numbers : the part of ``proof`` that is left by ``rate`` at numbers.
    """

    value: float
    proof: float
    short_step: float
    easy_data: float
    at_numbers: float

    @property
    def total(self) -> float:
        return self.proof * self.short_step * self.easy_data


@dataclass(frozen=True)
class Statement:
    """A bound in letters on a quantity.

    Attributes
    ----------
    compressor : "contractive", "unbiased", or empty if the method has none.
    seconds : the order in seconds, with its regimes.  In LaTeX, ``remarks_latex`` has all but the order.
    """

    quantity: str
    compressor: str
    bound: str
    region: list[str]
    seconds: str
    bound_latex: str
    region_latex: list[str]
    seconds_latex: str
    remarks_latex: str


@dataclass(frozen=True)
class Study:
    """One method on one problem.

    Attributes
    ----------
    accuracy : in words.
    origin : the claim's id; or why there is no theorem in letters.
    fixed : hyper-parameters that the bound sets to other values than their defaults.
    line : the bound's seconds and regime, also between the points.
    unmet : conditions of the bound that the problem violates.
    runs_tested, runs_on_data : runs at the bound's step size that were held against it; all, and those on the data.
    objections : what speaks against the bound.
    """

    method: str
    problem: str
    convex: bool
    accuracy: str
    basis: Basis
    origin: str
    points: list[Point]
    statement: Statement | None = None
    fixed: dict[str, str] = field(default_factory=dict)
    line: list[tuple[float, float, str]] = field(default_factory=list)
    exponents: list[Exponent] = field(default_factory=list)
    gap: Gap | None = None
    unmet: list[str] = field(default_factory=list)
    runs_tested: int = 0
    runs_on_data: int = 0
    objections: list[str] = field(default_factory=list)

    @property
    def is_doubtful(self) -> bool:
        """Whether some runs never reach the accuracy, and unknown constants leave open whether they should."""
        return any(exponent.growth is Growth.UNREACHED for exponent in self.exponents) and self.basis is Basis.ORDER

    @property
    def is_tested(self) -> bool:
        """Whether anything could have spoken against a bound, and no doubt is left."""
        is_clear = (exponent.is_measured and exponent.growth is not Growth.UNCLEAR for exponent in self.exponents)
        return bool(self.runs_tested or any(is_clear)) and not self.is_doubtful

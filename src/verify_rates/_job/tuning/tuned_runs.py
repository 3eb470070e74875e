"""The tuned runs of one experiment: what is asked, and what is found."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from verify_rates._job.experiment.caveats import Caveat
from verify_rates._job.experiment.record import Experiment, in_numbers
from verify_rates.solvers._engine.history import Setup


class Budget(NamedTuple):
    """The values are to give the best value of this measure after so many steps."""

    steps: int
    measure: str


@dataclass(frozen=True)
class TuningQuestion:
    """What is to be tuned.  No proof and no checked run has a part in it, beyond the choice of the measure.

    Attributes
    ----------
    asked : the experiment with the user's values alone.  These never change.
    setup : of its first step, which remembers the step function.
    measure : the one that is timed.
    max_steps : a run that needs more is cut.
    budget : without one, the values are to give the fewest steps to the target.
    schedule : the learning rate as a formula in the tuned gamma, such as "gamma/(1 + t)"; empty for a constant one.
    """

    asked: Experiment
    setup: Setup
    measure: str
    max_steps: int
    budget: Budget | None = None
    schedule: str = ""

    def rate_at(self, gamma: float) -> float | str:
        return self.schedule.replace("gamma", repr(float(gamma))) if self.schedule else gamma

    def rates_at(self, gamma: float) -> object:
        """Return the same as the engine takes it."""
        return in_numbers(self.asked, {**self.asked.hyper, "gamma": self.rate_at(gamma)})["gamma"]

    @property
    def tuned_measure(self) -> str:
        """The one that chooses the values."""
        return self.budget.measure if self.budget else self.measure


@dataclass(frozen=True)
class TunedRuns:
    """The result, as plain data.  It holds on every network.

    Attributes
    ----------
    steps, interval : until the error stays at the target for a while; inf if it never does, and NaN if that is unknown.
    hyper : the learning rate, and then all other tuned values.  Runs that miss the target without diverging have those
        of their lowest error.
    run : the other values of an experiment that repeats the runs.
    least_steps : runs that were cut have not arrived within so many.
    shortfall : why there is no time, or with a budget why there are no values.
    doubts : the warnings for which no winner may be named.
    caveats : the other warnings, about the target or the progress of the runs.
    predicted_steps : on the quadratic model, at its best learning rate; inf if it never arrives, and NaN without one.
    """

    steps: float = math.nan
    interval: Sequence[float] = (math.nan, math.nan)
    hyper: Mapping[str, float] = field(default_factory=dict)
    run: Mapping[str, object] = field(default_factory=dict)
    least_steps: float = 0
    shortfall: str = ""
    doubts: Sequence[str] = ()
    has_momentum: bool = False
    caveats: Sequence[Caveat] = ()
    predicted_steps: float = math.nan

    def beside(self, *, untuned_steps: float, proved_steps: float) -> TunedRuns:
        """Return a miss without the claims that other values of the same setting refute.  A search tries only some."""
        claimed = math.inf if math.isinf(self.steps) else self.least_steps
        if not min(untuned_steps, proved_steps) < claimed:
            return self
        evidence = "the untuned runs reach" if untuned_steps < claimed else "the bound reaches"
        shortfall = f"the search has found no values that stay at the target, although {evidence} it"
        return replace(self, steps=math.nan, least_steps=0, shortfall=shortfall)

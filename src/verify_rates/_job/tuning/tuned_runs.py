"""The tuned runs of one experiment."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from verify_rates._job.experiment.caveats import Caveat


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

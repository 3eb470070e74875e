"""The steps and seconds that a bound proves.  They need no run and no prediction, so a verdict may test them."""

import math
from collections.abc import Mapping

from verify_rates._job.experiment.runs import clock_of_runs
from verify_rates._job.experiment.times import (
    target_of,
    value_at_target,
)
from verify_rates._job.guarantees.findings import Findings


class ProvedTimes:
    """By default, the target and the network are the experiment's.  An accuracy without a target has NaN times."""

    def __init__(self, answer: Findings, share: object = None, network: Mapping[str, object] | None = None) -> None:
        self.answer = answer
        self.network = network
        self.clock = clock_of_runs(answer.history, network)
        self.measure = answer._timed_measure
        self.share = target_of(answer.history, self.measure, share)
        self.target = value_at_target(answer.history, self.measure, self.share)

    @property
    def proved_steps(self) -> float:
        return self.answer._proved_steps(self.share)

    def seconds_of_bound(self, steps: float) -> float | None:
        """Return None where only runs have seconds."""
        clock = self.clock and self.clock.for_bounds
        if clock is None or clock.is_asynchronous or clock.ledger:
            return None
        return math.nan if math.isnan(self.share) else clock.seconds_after(steps)

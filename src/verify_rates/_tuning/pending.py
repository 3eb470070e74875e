"""Tunings that are made when somebody first reads them, so that a test of a verdict never waits for one."""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass, replace

from verify_rates._experiment.record import Experiment
from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import doing, shown
from verify_rates._tuning.tuned_runs import TunedRuns, TuningQuestion
from verify_rates._work.process_pool import Pool

with later():
    from verify_rates._tuning.one_experiment import tune_experiment


@dataclass(eq=False)
class PendingTuning:
    """The settings that differ only in their network share one."""

    question: TuningQuestion
    _found: TunedRuns | None = None

    @property
    def runs(self) -> TunedRuns:
        finish_tunings([self], Pool(jobs=1))
        assert self._found is not None
        return self._found

    @property
    def has_given_rate(self) -> bool:
        return "gamma" in self.question.asked.hyper

    def experiment_like(self, other: Experiment) -> Experiment | None:
        """Return the experiment that repeats the tuned runs on the other's network; None if they have not arrived."""
        asked, runs = self.question.asked, self.runs
        if not math.isfinite(runs.steps):
            return None
        changes: dict = {"measure": self.question.measure, "arrival": "first", "until": None, **runs.run}
        tuned = replace(asked, hyper={**runs.hyper, **asked.hyper}, network=other.network, **changes)
        return tuned._with_choices({*runs.run, *runs.hyper} - set(asked.hyper))


def finish_tunings(tunings: Iterable[PendingTuning], pool: Pool) -> None:
    if waiting := [one for one in dict.fromkeys(tunings) if one._found is None]:
        with shown("guarantee"):
            for index, found in pool.map(_tune, [one.question for one in waiting]):
                waiting[index]._found = found


def _tune(question: TuningQuestion) -> TunedRuns:
    doing(f"tuning {question.asked._method.name} by runs")
    return tune_experiment(question)

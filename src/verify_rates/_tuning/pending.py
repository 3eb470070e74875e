"""Tunings that are made when somebody first reads them, so that a test of a verdict never waits for one."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

from verify_rates._experiment.record import Experiment
from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import shown
from verify_rates._tuning.tuned_runs import TunedRuns, TuningQuestion
from verify_rates._work.process_pool import Pool
from verify_rates.problems._edits import require_unedited

with later():
    from verify_rates._tuning.one_experiment import tune_experiment


@dataclass(eq=False)
class Tunings:
    """Those of one sweep, by the names of their runs."""

    questions: Mapping[str, TuningQuestion]
    pool: Pool

    @cached_property
    def results(self) -> dict[str, TunedRuns]:
        """The call may lie far back, so a user's part may have changed, and a cluster may have closed."""
        names, questions = list(self.questions), list(self.questions.values())
        for question in questions:
            question.setup._require_unchanged()
            require_unedited(question.setup.problem)
        stages = [f"tuning {self._title(name)}" for name in names]
        with shown("guarantee"):
            return {names[index]: runs for index, runs in self.pool.or_local().map(_tune, questions, stages)}

    def _title(self, name: str) -> str:
        return name.replace("method=", "") or self.questions[name].asked._method.name


class PendingTuning(NamedTuple):
    """One among them.  The settings that differ only in their network share it."""

    among: Tunings
    name: str

    @property
    def question(self) -> TuningQuestion:
        return self.among.questions[self.name]

    @property
    def runs(self) -> TunedRuns:
        return self.among.results[self.name]

    @property
    def has_given_rate(self) -> bool:
        return "gamma" in self.question.asked.hyper

    def experiment_like(self, other: Experiment) -> Experiment | None:
        """Return the experiment that repeats the tuned runs on the other's network; None if they have not arrived."""
        return self.best_experiment(other) if math.isfinite(self.runs.steps) else None

    def best_experiment(self, other: Experiment) -> Experiment:
        """Return the same, also for runs that have only come nearest to the target."""
        asked, runs = self.question.asked, self.runs
        changes: dict = {"measure": self.question.measure, "arrival": "first", "until": None, **runs.run}
        tuned = replace(asked, hyper={**runs.hyper, **asked.hyper}, network=other.network, **changes)
        setup = self.question.setup
        if (method := setup.as_it_ran().method) is not setup.method:  # a global that the step reads has changed
            tuned = tuned._with(method=method)
        return tuned._with_choices({*runs.run, *runs.hyper} - set(asked.hyper))


def _tune(question: TuningQuestion) -> TunedRuns:
    """Another process needs a function, and ``tune_experiment`` may still be a placeholder."""
    return tune_experiment(question)

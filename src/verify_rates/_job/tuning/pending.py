"""Tunings that are made when somebody first reads them, so that a test of a verdict never waits for one."""

import math
import time
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple, cast

from verify_rates._job.experiment.record import Experiment
from verify_rates._job.experiment.runs import as_it_ran, require_as_it_ran
from verify_rates._job.pricing.number_formats import format_number
from verify_rates._job.pricing.run_seconds import RunClock
from verify_rates._job.tuning.question.scope import Scope
from verify_rates._job.tuning.tuned_runs import TunedRuns
from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import is_wanted, meanwhile, results_so_far, shown
from verify_rates._work.process_pool import Pool

with later():
    from verify_rates._job.tuning.one_experiment import tune_experiment

LONG_WAIT = 10.0  # seconds of tuning after which a log gets the times that are known; a bar has them at once
INTERRUPTED = TunedRuns(shortfall="the tuning was interrupted")


@dataclass(eq=False)
class Tunings:
    """Those of one sweep, by the names of their runs.  After an interrupt, the next reader makes the missing ones.

    The experiments have the user's values alone, and the measure that is timed.  No proof has another part in them.
    If all have ``one_network`` each, their times can be told in seconds.
    """

    asked: Mapping[str, Experiment]
    scopes: Mapping[str, Scope]
    pool: Pool
    one_network: bool = False
    finished: dict[str, TunedRuns] = field(default_factory=dict)

    def runs_of(self, name: str) -> TunedRuns:
        if name not in self.finished:
            self._finish()
        return self.finished[name]

    def _finish(self) -> None:
        """The call may lie far back, so a user's part may have changed, and a cluster may have closed."""
        names = [name for name in self.asked if name not in self.finished]
        questions = [(self.asked[name], self.scopes[name]) for name in names]
        for name in names:
            require_as_it_ran(self.scopes[name].first_step)

        stages = [f"tuning {self._title(name)}" for name in names]
        began, untold = time.monotonic(), []
        with shown("guarantee"), results_so_far() as show:
            for index, runs in self.pool.or_local().map(_tune, questions, stages):
                self.finished[names[index]] = runs
                if show:
                    show(self._describe_time(names[index]))
                    continue
                untold.append(names[index])
                has_more = len(self.finished) < len(self.asked)
                if has_more and is_wanted() and time.monotonic() - began >= LONG_WAIT:
                    while untold:
                        meanwhile(self._describe_time(untold.pop(0)))

    def _describe_time(self, name: str) -> str:
        runs, setup = self.finished[name], self.scopes[name].first_step
        if self.scopes[name].last_value:
            return f"{self._title(name)} is {f'not tuned, since {runs.shortfall}' if runs.shortfall else 'tuned'}"
        if not math.isfinite(runs.steps):
            return f"{self._title(name)} has no tuned time, since {runs.shortfall}"
        needed = f"{runs.steps:,.0f} {'step' if runs.steps == 1 else 'steps'}"
        if self.one_network and not setup.ledger and (network := setup._on_network(None)) is not None:
            needed = f"{format_number(RunClock(setup, network).seconds_after(runs.steps))} s ({needed})"
        return f"{self._title(name)} reaches the target in {needed}"

    def _title(self, name: str) -> str:
        return name.replace("method=", "") or self.asked[name].question.method._label


class PendingTuning(NamedTuple):
    """One among them.  The settings that differ only in their network share it."""

    among: Tunings
    name: str

    @property
    def asked(self) -> Experiment:
        return self.among.asked[self.name]

    @property
    def scope(self) -> Scope:
        return self.among.scopes[self.name]

    @property
    def measure(self) -> str:
        """The one that is timed."""
        return cast(str, self.asked.measure)

    @property
    def runs(self) -> TunedRuns:
        return self.among.runs_of(self.name)

    @property
    def is_finished(self) -> bool:
        return self.name in self.among.finished

    def ended_now(self) -> PendingTuning:
        """Return a copy that tunes nothing more."""
        finished = dict.fromkeys(self.among.asked, INTERRUPTED) | self.among.finished
        return self._replace(among=replace(self.among, finished=finished))

    @property
    def has_given_rate(self) -> bool:
        return "gamma" in self.asked.hyper

    def experiment_like(self, other: Experiment) -> Experiment | None:
        """Return the experiment that repeats the tuned runs on the other's network; None if they have not arrived."""
        has_answer = bool(self.runs.hyper) if self.scope.last_value else math.isfinite(self.runs.steps)
        return self.best_experiment(other) if has_answer else None

    def best_experiment(self, other: Experiment) -> Experiment:
        """Return the same, also for runs that have only come nearest to the target."""
        asked, runs, setup = self.asked, self.runs, self.scope.first_step
        changes: dict = {"until": None, **runs.run}
        if self.scope.last_value:  # nothing is timed, so the runs record the user's own measures
            first = cast(Experiment, setup.experiment)
            changes["measure"] = first.measure if "measure" in first.question.given else None
        else:
            changes["arrival"] = "first"
        rate = {"gamma": self.scope.rate_at(runs.hyper["gamma"])} if runs.hyper else {}
        tuned = replace(asked, hyper={**runs.hyper, **rate, **asked.hyper}, network=other.network, **changes)
        return as_it_ran(tuned, setup).as_chosen(*{*runs.run, *runs.hyper} - set(asked.hyper))


def _tune(question: tuple[Experiment, Scope]) -> TunedRuns:
    """Another process needs a function, and ``tune_experiment`` may still be a placeholder."""
    return tune_experiment(*question)

"""The short answer of ``simulate --guarantee``: the verdict, the times to a target, a step's price, and the theorem."""

from __future__ import annotations

import logging
import math
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import cached_property

from verify_rates._guarantees.curves import Guarantee
from verify_rates._guarantees.verdict import describe_task, name_runs
from verify_rates._pricing.number_formats import format_number, format_percent
from verify_rates._pricing.run_seconds import RunClock
from verify_rates._runs import repeated
from verify_rates._support.screen import Table, in_columns, paragraphs
from verify_rates.errors import UsageError
from verify_rates.solvers._engine.history import accurate_from
from verify_rates.theory._symbolic.vectors.hints import in_shell

# A simulated time is exact up to so many rounds.  A longer one is too long by at most the share COARSE.
EXACT_ROUNDS, COARSE = 2000, 0.05
ERRORS = {"distance": "squared distance", "function_gap": "function gap", "grad_norm": "squared gradient"}


@dataclass(frozen=True)
class CheckedRun:
    """Runs with their bound.  The target is this ``share`` of the initial error."""

    answer: Guarantee
    clock: RunClock | None
    share: float

    @property
    def measure(self) -> str:
        return self.answer.measure or next(iter(self.answer.history.values))

    @property
    def target(self) -> float:
        return self.share * float(self.answer.history.values[self.measure][:, 0].mean())

    @cached_property
    def steps(self) -> dict[str, float]:
        """The steps from which the runs' mean and the bound stay at the target; inf if they do not."""
        answer = self.answer
        proved = math.inf
        if answer.rate and self.target > 0:
            proved = answer.rate.rounds_to(self.target, answer.start) * answer.rate.steps_per_round
        return {"simulated": self._count_simulated_steps(), "proved": proved}

    def _count_simulated_steps(self) -> float:
        """Where the records lie too far apart, the first part of the runs is repeated with denser ones."""
        answer, history = self.answer, self.answer.history
        steps, runs = (answer.steps, answer.runs) if answer.measure else (history.steps, history.values[self.measure])
        setup, period = history.setup, answer.rate.steps_per_round if answer.rate else 1
        # A running mean has dense records at the start, and a user's own measure is not known by its name.
        can_repeat = setup and self.measure in setup.standard and not answer.running_mean
        while (record := accurate_from(runs.mean(axis=0), self.target)) < len(steps):
            reached = int(steps[record])
            allowed = period if reached <= EXACT_ROUNDS * period else COARSE * reached
            if not (setup and can_repeat and record) or reached - steps[record - 1] <= allowed:
                return reached
            every = period * math.ceil(reached / period / EXACT_ROUNDS)
            denser = repeated(setup, steps=reached, measure=self.measure, every=every)
            steps, runs = denser.steps, denser.values[self.measure]
        return math.inf

    def seconds(self, kind: str) -> float | None:
        if self.clock is None or (kind == "proved" and self.clock.is_asynchronous):
            return None
        return self.clock.seconds_after(self.steps[kind])

    @property
    def goal(self) -> str:
        error = ERRORS.get(self.measure, self.measure)
        mean = ", in the mean over the steps" if self.answer.running_mean else ""
        return f"To {format_percent(self.share)} of the initial {error}{mean}"

    def time(self, kind: str) -> str:
        """Write the "simulated" or the "proved" time."""
        steps = self.steps[kind]
        if math.isinf(steps):
            return f"over {self.answer.history.steps[-1]:,} steps" if kind == "simulated" else "no time"
        counted = f"{steps:,} {'step' if steps == 1 else 'steps'}"
        seconds = self.seconds(kind)
        return counted if seconds is None else f"{format_number(seconds)} s ({counted})"

    @property
    def times(self) -> str:
        return f"{self.goal}: {self.time('simulated')} simulated, {self.time('proved')} proved."

    @property
    def longest(self) -> float:
        """The most steps that are timed."""
        return max(self.answer.history.steps[-1], *filter(math.isfinite, [0, *self.steps.values()]))

    def to_dict(self) -> dict[str, object]:
        data = {"verdict": self.answer._verdict.sentence, "target": self.target, "steps_to_target": self.steps}
        if self.clock:
            data["seconds_to_target"] = {kind: self.seconds(kind) for kind in self.steps}
        return data


def times_to_target(answer: Guarantee, target: float, network: Mapping[str, object] | None) -> dict[str, float | None]:
    """Do the work of ``Guarantee.time_to``."""
    if not (isinstance(target, float) and 0 < target < 1):
        raise UsageError(f"the target is a fraction of the first error, between 0 and 1, not {target!r}.")
    if not isinstance(network, Mapping | None):
        raise UsageError(f"network is a dict of latency, bandwidth, compute and size, not a {type(network).__name__}.")
    setup = answer.history.setup
    run = CheckedRun(answer, RunClock(setup, network) if setup and network is not None else None, target)
    times: dict[str, float | None] = {f"{kind}_steps": steps for kind, steps in run.steps.items()}
    for sentence in run.clock.describe_network(run.longest) if run.clock else ():
        if sentence.startswith("Warning"):
            logging.getLogger("verify_rates").warning("%s", sentence)
    return times | {f"{kind}_seconds": run.seconds(kind) for kind in run.steps}


def opening(run: CheckedRun) -> list[str]:
    """Return the lines that answer the question."""
    lines = [run.answer._verdict.sentence, run.times]
    if run.clock:
        lines += [run.clock.describe_step(), *run.clock.describe_network(run.longest)]
    return lines


def describe_run(run: CheckedRun, choices: list[str]) -> str:
    """Return the answer for one setting.  ``choices`` says what was chosen for the user."""
    answer = run.answer
    before = in_columns(in_shell("\n".join([*opening(run), describe_task([answer.history]), *choices])))
    facts = [f"{name}: {text}" for name, text in answer.facts()]
    if answer.rate is None:
        reason = f"why: {answer.why}"
        return paragraphs([before], [*facts, reason, *answer.notes, answer.history.summary])
    after = in_columns(in_shell("\n".join([*facts, *answer.notes])))
    return paragraphs([before], [answer.rate._short(), after])


def describe_runs(runs: Mapping[str, CheckedRun], choices: list[str], varied: Collection[str]) -> str:
    """Return the answer for several settings, by their names.  Their theorems are left to the details."""
    under = sum(run.answer._verdict.is_under for run in runs.values())
    count = "each of" if under == len(runs) else f"{under} of"
    subject = name_runs(*(run.answer.history.values[run.measure] for run in runs.values()))
    lines = [f"In {count} {len(runs)} settings, {subject} stays under a proved bound."]
    for goal in dict.fromkeys(run.goal for run in runs.values()):
        lines += [f"{goal}:", str(_table({name: run for name, run in runs.items() if run.goal == goal}))]

    remarks = [describe_task([run.answer.history for run in runs.values()]), *choices]
    for name, run in runs.items():
        verdict = run.answer._verdict
        own = [*([] if verdict.is_under else [run.answer.why or verdict.sentence]), *run.answer.notes]
        remarks += [f"{name}: {remark}" for remark in own]
    on_network = {
        name: list(run.clock.describe_network(run.longest, varied)) for name, run in runs.items() if run.clock
    }
    for name, sentences in on_network.items():
        remarks += [
            one if all(one in other for other in on_network.values()) else f"{name}: {one}" for one in sentences
        ]
    remarks.append("The learning rates are not tuned by runs, so this is no ranking; `compare` gives one.")
    return paragraphs(lines, dict.fromkeys(remarks))


def _table(runs: Mapping[str, CheckedRun]) -> Table:
    header = ["  setting", "simulated", "proved"]
    if any(run.clock for run in runs.values()):
        header.append("step = compute + latency + bandwidth")
    rows = []
    for name, run in runs.items():
        rows.append([f"  {name}", run.time("simulated"), run.time("proved")])
        if run.clock:
            parts = run.clock.parts.values()
            rows[-1].append(f"{format_number(sum(parts))} s = {' + '.join(map(format_number, parts))}")
    return Table(header, rows)

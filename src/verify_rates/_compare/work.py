"""The studies of a comparison are kept, and shared out among the cores."""

from __future__ import annotations

import math
import os
import re
import statistics
import time
import timeit
from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from typing import NamedTuple, cast

import numpy as np

from verify_rates._compare.ahead import compiling, proving
from verify_rates._compare.answer.comparison import as_data, study_from
from verify_rates._compare.answer.result import Study
from verify_rates._compare.question.entries import Entry
from verify_rates._compare.question.plan import Plan
from verify_rates._compare.question.task import Task
from verify_rates._compare.runs.subject import Subject
from verify_rates._compare.words import short
from verify_rates._support.later import later
from verify_rates._support.progress import is_wanted, shown
from verify_rates._work.kept import Kept
from verify_rates._work.shared import shared_out, tell
from verify_rates._work.stamps import names_in, stamp_of, stamp_of_step
from verify_rates._work.time_left import Log, followed
from verify_rates.theory._inputs.bends import BentBandwidth

with later():
    from verify_rates._compare.study import Studying

WORTH_A_WARNING = 60  # seconds
BUDGETS = 25  # the runs that tune and measure one choice take about so many times the steps of the budget
CHOICES = 5  # about so many further ones are tried for one setting on one network
LONG = 10  # seconds of work after which each result is shown as soon as it is ready
ADVICE_OF_NUMPY = re.compile(r"; (use )?engine='numpy'.*")  # at the end of a refusal to compile


class _Studied(NamedTuple):
    studies: list[Study]
    why_uncompiled: str


def subject_of(entry: Entry, task: Task, plan: Plan) -> Subject:
    """The method on the task, with a place for its finished work."""
    named = _named_parts(entry, plan)
    hidden = ["problem"] * (task.fingerprint is None) + [what for what in named if not isinstance(named[what], str)]
    if hidden:
        tell(f"the runs of {entry.label} are not kept, since a change of its {hidden[0]} could not be seen")
        return Subject.of(entry, task, plan)
    stamp = stamp_of(entry.method, names_in(*named.values())) + stamp_of_step(entry.method, entry.variants[0])
    return Subject.of(entry, task, plan, Kept(stamp))


def _named_parts(entry: Entry, plan: Plan) -> dict[str, object]:
    return {"compressor": entry.compressor or entry.method.compressor, "graph": plan.runs_of(entry).get("topology", "")}


def studies_of(subjects: Sequence[Subject], jobs: int, scheduler: str | None) -> list[list[Study]]:
    """For each subject, one study for each axis.  The longest work begins first."""
    done = {number: studies for number, subject in enumerate(subjects) if (studies := kept_studies(subject))}
    left = sorted(set(range(len(subjects))) - done.keys(), key=lambda number: (-_weight(subjects[number]), number))
    began = time.monotonic()
    has_told_of_numpy = False
    for place, (studies, why_uncompiled) in _studied([subjects[number] for number in left], jobs, scheduler):
        subject = subjects[left[place]]
        done[left[place]] = studies
        if key := _key(subject):
            subject.kept.keep(key, as_data(studies))
        if why_uncompiled and not has_told_of_numpy:
            tell(f"{subject.entry.label} runs on NumPy, which is slower than Numba. Not supported: {why_uncompiled}")
            has_told_of_numpy = True
        if len(done) < len(subjects) and time.monotonic() - began > LONG:
            _report(studies)
    return [done[number] for number in range(len(subjects))]


def _studied(subjects: Sequence[Subject], jobs: int, scheduler: str | None) -> Iterator[tuple[int, _Studied]]:
    """The place of each subject with its studies, as they finish."""
    ahead = [] if scheduler else proving(subjects, spare_cores=jobs - len(subjects))
    processes = min(jobs, len(ahead) + len(subjects))
    if processes > 1 and not scheduler:
        ahead = [*compiling(subjects[0]), *ahead]
    logs = [Log(_weight(subject), _stages(subject)) for subject in subjects]
    pieces: list[Callable[[], _Studied | None]] = [*ahead]
    for subject, log in zip(subjects, logs, strict=True):
        would_nest_processes = processes > 1 and _is_model(subject)
        cores = 1 if scheduler or would_nest_processes else max(1, jobs // len(subjects))
        pieces.append(partial(_study, replace(subject, plan=replace(subject.plan, cores=cores)), log))
    names = {name for one in subjects for name in names_in(*_named_parts(one.entry, one.plan).values())}
    files = sorted(filter(os.path.isfile, names))
    with shown("compare"), followed(logs) if len(pieces) > 1 else nullcontext():
        for number, studied in shared_out(_done, pieces, processes, scheduler, files, names):
            if (place := number - len(ahead)) >= 0:
                logs[place].is_finished = True
                yield place, studied


def _done(piece: Callable[[], _Studied | None]) -> _Studied:
    """The answer None would stand for a killed process."""
    return piece() or _Studied([], "")


def announce(subjects: Sequence[Subject], jobs: int) -> None:
    """Say about how long the tuning of a training will take, from the time of a few gradients."""
    if not is_wanted():
        return
    seconds = [_seconds_of_tuning(subject) for subject in subjects]
    total = max(*seconds, sum(seconds) / jobs)
    if total > WORTH_A_WARNING:
        low, high = (max(1, round(total * factor / 60)) for factor in (1 / 2, 2))
        tell(
            f"this may take {low} to {high} minutes, unless its runs are kept; fixed H, delta and accumulate are faster"
        )


def _seconds_of_tuning(subject: Subject) -> float:
    problem, plan = subject.task.problem, subject.plan
    generators = np.random.default_rng(0).spawn(problem.n)
    step = min(timeit.repeat(lambda: problem.grads(subject.task.start, generators), number=1, repeat=3))
    tuned = sum(setting.is_tuned for setting in subject.lattice(plan.links[0]).settings)
    choices = 1 + CHOICES * tuned**2 * math.sqrt(len(plan.links))
    batches = statistics.harmonic_mean(plan.batches)
    return step * batches * (plan.budget or 0) * BUDGETS * choices


def _study(subject: Subject, log: Log) -> _Studied:
    studies = Studying(subject, log.begin).results()
    if _is_model(subject) or not subject.runner.uncompiled:
        return _Studied(studies, "")
    return _Studied(studies, ADVICE_OF_NUMPY.sub("", subject.runner.uncompiled[0]).rstrip("."))


def _is_model(subject: Subject) -> bool:
    """A model of PyTorch is never compiled, and its seeds run in processes."""
    return getattr(subject.task.problem, "runs_on_arrays", False)


def _stages(subject: Subject) -> int:
    """The prediction, the runs on each network, and perhaps the worst case and the verdict."""
    plan = subject.plan
    has_bound = plan.worst_case and not subject.task.is_training
    return 1 + len(set(plan.links)) + 2 * has_bound


def _weight(subject: Subject) -> float:
    """Each tuned setting about doubles the work."""
    is_sparse = bool(subject.messages and subject.messages.is_tuned)
    return 2.0 ** (is_sparse + sum(setting.is_tuned for setting in subject.entry.settings))


def _report(studies: Sequence[Study]) -> None:
    if is_wanted() and studies[0].is_measured:
        times = [point.tuned for study in studies for point in study.points if math.isfinite(point.tuned)]
        span = " to ".join(dict.fromkeys(short(pick(times)) for pick in (min, max))) if times else ""
        tell(f"{studies[0].title} on {studies[0].problem} {f'needs {span} s' if span else 'has not arrived'}")


def _key(subject: Subject) -> list[object] | None:
    """None if the question has a part that its text does not show: a claim, or a measured link."""
    entry, task, plan = subject.entry, subject.task, subject.plan
    is_plain = all(type(value) in (str, int, float, type(None)) for value in plan.network.values())
    if entry.claims or not is_plain or any(isinstance(link.bandwidth, BentBandwidth) for link in plan.links):
        return None
    of_entry = [entry.title, entry.fixed, entry.ties, dict(entry.lists)]
    of_task = [task.name, task.in_words, task.target, task.loss]
    return subject.runner.key("study", task, of_entry, of_task, repr(replace(plan, cores=1)))


def kept_studies(subject: Subject) -> list[Study]:
    key = _key(subject)
    return [study_from(data) for data in cast(list[dict[str, object]], (key and subject.kept.find(key)) or [])]

"""DeCo-SGD and its two static rivals on a recorded trace.  All three take the steps of ``dd_ef_sgd``.

A *subject* is one method on one task, and a *choice* gives values to its tuned settings.

- ``Ruled`` has the delay and the share that DeCo's rule picks for the means of the trace.
- ``Controlled`` picks them anew during a run.  Each start in the trace has its own *course* of choices, and seed number
  j runs on that of start number j.  Its steps are those after which the mean error of these runs is accurate.
- ``InHindsight`` tunes them by runs on the whole trace, on a finer grid than usual.

The step size and the batch of all three are tuned by the same search.  The rule depends on the link, so the first two
are subjects of one link.
"""

from __future__ import annotations

import bisect
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from functools import cache, cached_property, partial
from typing import TypeVar

import numpy as np

from verify_rates._compare.question.axes import Link
from verify_rates._compare.question.control import Control
from verify_rates._compare.question.entries import DELAY
from verify_rates._compare.question.recording import Recording
from verify_rates._compare.question.settings import BATCHES, COUNTS, SHARE, Choice, Setting, Settings, batches_of
from verify_rates._compare.question.task import Task
from verify_rates._compare.runs.costs import Bits
from verify_rates._compare.runs.lattice import Known, Lattice, Steps
from verify_rates._compare.runs.runner import Record, Run, Runner
from verify_rates._compare.runs.subject import Subject
from verify_rates._compare.runs.trace_costs import TraceCosts
from verify_rates.solvers._engine import arrays
from verify_rates.solvers._engine.by_tensor import world_for
from verify_rates.solvers._engine.choice import Float32
from verify_rates.solvers._engine.curves import Stop
from verify_rates.solvers._engine.preparation import make_plan
from verify_rates.solvers.oracle import Compressor
from verify_rates.theory._choose.closed_loop import Course, Rule

SHARES_AN_OCTAVE = 16  # among which the rule chooses, down to the least share that tuning has
SHORT_DELAY = 32  # steps
BETWEEN = 1.5  # the finer grid has this multiple of each power of 2
ROUNDING = 1e-9  # relative, of the bits that fit into a step

Kind = TypeVar("Kind", bound=Subject)


def as_kind(kind: type[Kind], subject: Subject) -> Kind:
    """The same question, as a subject of another class."""
    return kind(*_parts(subject))


def _parts(subject: object) -> tuple:
    return tuple(getattr(subject, one.name) for one in fields(Subject))


class Ruled(Subject):
    """Only its batch is left to tune.  A larger one makes a step longer, so the rule chooses for each batch."""

    def __reduce__(self) -> tuple[type[Subject], tuple[object, ...]]:
        return type(self), _parts(self)

    @property
    def mean_link(self) -> Link:
        (link,) = self.plan.links
        return link

    @property
    def control(self) -> Control:
        assert self.entry.control is not None
        return self.entry.control

    @property
    def recording(self) -> Recording:
        assert self.plan.recording is not None
        return self.plan.recording

    @cached_property
    def plain(self) -> Subject:
        """The same steps with any fixed delay and share."""
        return as_kind(Subject, self)

    def lattice(self, link: Link) -> Lattice:
        """The delay and the share have one value each, which ``complete`` replaces."""
        lattice = self.plain.lattice(link).fixing({SHARE: 1.0, DELAY: 0})
        return replace(lattice, costs=self.costs)

    @cached_property
    def mildest(self) -> Choice:
        """With the least batch whose delay is short.  A long one would leave all batches without a prediction."""
        lattice = self.lattice(self.mean_link)
        choices = [lattice.mildest | {BATCHES: count} for count in lattice.values.get(BATCHES, ())]
        return next((one for one in choices if self.complete(one)[DELAY] <= SHORT_DELAY), lattice.mildest)

    def complete(self, choice: Settings) -> dict[str, float]:
        tau, delta = self.rule(batches_of(choice)).choice(self.mean_link.bandwidth, self.mean_link.latency)
        return {**super().complete(choice), SHARE: delta, DELAY: tau}

    @cached_property
    def rule(self) -> Callable[[int], Rule]:
        """For a gradient of so many batches.  A step lasts as long as the slowest worker computes and compresses."""

        @cache
        def rule(batches: int) -> Rule:
            costs = self._plain_costs.question(self.mean_link, Choice({SHARE: 1.0, DELAY: 0, BATCHES: batches})).costs
            seconds = max(costs.compute) + costs.encode
            return Rule(seconds, self._share_within, self._ladder[0], self.control.objective, COUNTS[-1])

        return rule

    @cached_property
    def bits(self) -> Callable[[float], float]:
        """What an average puts on the link at a share, with the indices and the download."""

        @cache
        def bits(share: float) -> float:
            question = self._plain_costs.question(self.mean_link, Choice({SHARE: share, DELAY: 0}))
            return float(sum(question.costs.bits(task.load) for task in question.tasks if task.load))

        return bits

    @property
    def _plain_costs(self) -> TraceCosts:
        assert isinstance(self.plain.costs, TraceCosts)
        return self.plain.costs

    @cached_property
    def _ladder(self) -> list[float]:
        """The shares in rising order.  The last is 1."""
        assert self.messages is not None
        count = SHARES_AN_OCTAVE * (len(COUNTS) - 1)
        wanted = [2 ** (-place / SHARES_AN_OCTAVE) for place in range(count + 1)]
        return self.messages.shares(self.task.problem.d, wanted)[::-1]

    def _share_within(self, bits: float) -> float:
        """A whole vector has no indices, so it may fit where a large share does not."""
        room = bits * (1 + ROUNDING)
        if self.bits(1.0) <= room:
            return 1.0
        fitting = bisect.bisect_right(self._ladder, room, hi=len(self._ladder) - 1, key=self.bits)
        return self._ladder[fitting - 1] if fitting else 0.0


class Controlled(Ruled):
    """``complete`` has the rule's choice for the means.  It only tells the search where to begin."""

    @cached_property
    def courses(self) -> Callable[[int], list[Course]]:
        """One for each start, for a gradient of so many batches."""

        @cache
        def courses(batches: int) -> list[Course]:
            rule, trace = self.rule(batches), self.recording.on(self.mean_link)
            return [
                Course(rule.policy(self.control.every), trace, rule.compute, self.bits, start)
                for start in self.recording.starts
            ]

        return courses

    def chosen(self, batches: int, steps: int) -> tuple[np.ndarray, np.ndarray]:
        """The delays and the shares of the first steps, each as (starts, steps)."""
        courses = self.courses(batches)
        for course in courses:
            course.follow(steps)
        return np.array([one.tau[:steps] for one in courses]), np.array([one.delta[:steps] for one in courses])

    @cached_property
    def runner(self) -> Runner:
        usual = self.plain.runner
        parts = {one.name: getattr(usual, one.name) for one in fields(usual)}
        return _ControlledRunner(**parts | {"cores": 1}, subject=self)

    @cached_property
    def costs(self) -> TraceCosts:
        return _ControlledCosts(self)


class _ControlledCosts(TraceCosts):
    def __init__(self, subject: Controlled) -> None:
        super().__init__(subject.method_as_run, subject._network, subject.complete, 1, subject.recording)
        self._subject = subject

    def _followed(self, choice: Choice, steps: float) -> int:
        """A course goes on where it has stopped."""
        return min(max(math.ceil(steps), 1), self.most_followed(choice))

    def _from_each_start(self, link: Link, choice: Choice, steps: int) -> Iterator[np.ndarray]:
        for course in self._subject.courses(batches_of(choice)):
            course.follow(steps)
            yield np.append(0.0, course.done[:steps])

    def bits(self, choice: Choice, steps: np.ndarray) -> Bits:
        """The mean over the starts."""
        _, shares = self._subject.chosen(batches_of(choice), int(steps.max()))
        values, places = np.unique(shares, return_inverse=True)
        each = np.array([self._subject.plain.costs.bits_per_step(Choice({SHARE: one, DELAY: 0})) for one in values])
        by_step = sum(each[row] for row in places.reshape(shares.shape)) / len(shares)
        return Bits(*np.vstack([np.zeros(2), by_step]).cumsum(axis=0)[steps.astype(int)].T)


@dataclass(frozen=True)
class _ControlledRunner(Runner):
    """It runs on NumPy, since compiled code keeps its compressor."""

    subject: Controlled = field(kw_only=True)

    def is_random(self, task: Task, settings: Settings) -> bool:
        """The start is drawn, if nothing else is."""
        return True

    def _key_of_run(self, task: Task, run: Run) -> list[object]:
        subject = self.subject
        network = [repr(subject.recording), list(subject.mean_link), repr(subject.plan.network)]
        return [*super()._key_of_run(task, run), list(subject.control), *network]

    def _of_trials(self, task: Task, run: Run, trials: Sequence[int]) -> Record:
        """The engine takes the delay of each message.  The compressor is replaced before every step."""
        batches = batches_of(run.settings)
        every_course = self.subject.courses(batches)
        courses = [every_course[trial % len(every_course)] for trial in trials]
        delays = [course.delays(run.steps) for course in courses]
        problem = task.problem_at(batches)
        compressor_at = cache(lambda share: self.compressor(task, {SHARE: share}))
        plan = make_plan(
            self.method,
            problem,
            {"gamma": run.gammas, DELAY: int(np.max(delays))},
            run.steps,
            compressor=compressor_at(1.0),
            x0=task.start if task.is_nudged else None,
            measures=[self.measure],
            every=run.every,
            sampled=self.subject.plan.sampled,
            until=run.until,
        )
        xp = Float32(np) if getattr(problem, "usual_dtype", "") == "float32" else np
        runs = [
            arrays.Run(replace(plan, delays=own), (run.seed, trial), xp, world_for)
            for trial, own in zip(trials, delays, strict=True)
        ]
        last = run.steps
        for last in [run.steps] if run.until is None else Stop(plan).pauses(runs):
            for one, course in zip(runs, courses, strict=True):
                one.pause_at(last, partial(_compress_as_chosen, one, course, compressor_at))
        steps = plan.records[plan.records <= last]
        return Record(steps, np.array([one.out.values[: len(steps), 0] for one in runs]), False)


def _compress_as_chosen(
    run: arrays.Run, course: Course, compressor_at: Callable[[float], Compressor | None], step: int
) -> None:
    if step < run.plan.steps:
        run.world.compressor = compressor_at(course.delta[step])


class InHindsight(Subject):
    """The rule is not bound to powers of 2, so its rival gets values between them too."""

    def __reduce__(self) -> tuple[type[Subject], tuple[object, ...]]:
        return type(self), _parts(self)

    def lattice(self, link: Link) -> Lattice:
        usual = super().lattice(link)
        return _Finer(tuple(map(self._finer, usual.settings)), usual.costs, link, usual=usual.values)

    def _finer(self, setting: Setting) -> Setting:
        assert self.messages is not None
        if setting.name == DELAY:
            delays = [int(BETWEEN * tau) for tau in setting.values[:-1]]
            return setting._replace(values=tuple(sorted({*setting.values, *delays})))
        if setting.name == SHARE:
            between = self.messages.shares(self.task.problem.d, [BETWEEN * one for one in setting.values[1:]])
            return setting._replace(values=tuple(sorted({*setting.values, *between}, reverse=True)))
        return setting


@dataclass(frozen=True)
class _Finer(Lattice):
    """A search descends on the ``usual`` values first, since a short stride may gain too little to be taken."""

    usual: Mapping[str, Sequence[float]] = field(default_factory=dict)

    def descend(self, steps_of: Steps, known: Known, starts: Iterable[Choice] = ()) -> Choice:
        starts = list(starts)
        settings = [one._replace(values=self._usual_values(one)) for one in self.settings]
        coarse = Lattice(tuple(settings), self.costs, self.link, self.reach).descend(steps_of, known, starts)
        return Lattice(self.settings, self.costs, self.link).descend(steps_of, known, [coarse, *starts])

    def _usual_values(self, setting: Setting) -> tuple[float, ...]:
        return tuple(value for value in setting.values if value in self.usual[setting.name]) or setting.values

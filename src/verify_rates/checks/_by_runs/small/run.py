"""The left side of a claim after a run on small problems."""

import functools
import math
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import NamedTuple, cast, get_type_hints

import numpy as np
from numpy import ndarray

from verify_rates.checks._base.mean_of_rounds import MEAN_OF_ROUNDS, stride_of
from verify_rates.checks._base.pieces.problem import Small
from verify_rates.checks._base.pieces.world import Number, Sampling, SideBySide
from verify_rates.checks._base.records import Measure
from verify_rates.checks._by_runs.parabolas import needs_start
from verify_rates.checks._by_runs.plane.premises import OF_ONE_VECTOR
from verify_rates.checks._by_runs.small.rounding import Watched
from verify_rates.solvers._engine.arrays import ArrayState
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory.claims import Claim, letters_in

Schedule = Callable[[int], Number]

RESTING_STEPS, AT_REST = 32, 1e-13  # a state has come to rest if it changes by less than this share in twice so many
NEGLIGIBLE = 1e-20  # a share of the largest number that a measure has used; rounding leaves about 1e-32 of a square
CANCELLED = 1e-11  # the same for a measure whose summands may cancel


class Measured(NamedTuple):
    """What a run has given, with a column for each problem.

    Attributes
    ----------
    values : one row, or one for each step if the best step counts.  They are NaN if the run left its radius.
    roundings : the most that rounding has added to them; in a second row, if the measure's summands may cancel.
    paths, single_calls : as the world counts them.
    """

    values: ndarray
    V0: ndarray
    roundings: ndarray
    drew: bool
    paths: int
    single_calls: int

    def rounding(self, is_signed: bool) -> ndarray:
        return self.roundings[int(is_signed)]


@dataclass(frozen=True)
class Job:
    """``letters`` has N, the hyper-parameters and what a measure reads: one number, or one for each problem."""

    claim: Claim
    problem: Small
    letters: Mapping[str, Number]
    schedules: Mapping[str, Schedule]
    sampling: Sampling

    @functools.cached_property
    def method(self) -> Method:
        return get_method(self.claim.method)

    def take(self, chosen: ndarray) -> Job:
        """Some of its problems.  The letters of a single one are plain numbers."""

        def of_chosen(number: Number) -> Number:
            if not isinstance(number, ndarray):
                return number
            return number[chosen] if len(chosen) > 1 else number[chosen].item()

        def at_step(schedule: Schedule, t: int) -> Number:
            return of_chosen(schedule(t))

        letters = {name: of_chosen(number) for name, number in self.letters.items()}
        schedules = {name: functools.partial(at_step, schedule) for name, schedule in self.schedules.items()}
        return replace(self, problem=self.problem.take(chosen), letters=letters, schedules=schedules)

    def side_by_side(self, rng: np.random.Generator, cleans: bool) -> Measured:
        with np.errstate(all="ignore"):
            return _Run(self, rng, cleans).measured()

    def comes_to_rest(self) -> bool:
        """Whether a single run repeats itself from its last step on, as far as doubles can tell."""
        with np.errstate(all="ignore"):
            return _Run(self, np.random.default_rng(0), cleans=False).repeats()

    def one_by_one(self, rng: np.random.Generator, cleans: bool) -> Measured:
        """The step sees the shapes of any other run, so it may do anything with its arrays."""
        runs = [self.take(np.array([k])).side_by_side(rng, cleans) for k in range(self.problem.count)]
        values = np.full((max(len(run.values) for run in runs), len(runs)), math.inf)
        for k, run in enumerate(runs):
            values[: len(run.values), k] = run.values[:, 0]
        _, starts, roundings, drew, paths, calls = zip(*runs, strict=True)
        return Measured(values, np.concatenate(starts), np.hstack(roundings), any(drew), sum(paths), sum(calls))


class _Run:
    def __init__(self, job: Job, rng: np.random.Generator, cleans: bool) -> None:
        self.job = job
        claim, problem = job.claim, job.problem
        world = SideBySide if claim.measure in OF_ONE_VECTOR else Watched
        self.world = world(problem, rng, claim.setting.terms[0].name, job.sampling, cleans)
        self.letters = {name: self._wide(number) for name, number in job.letters.items()}
        self.world.delta = cast(float, self.letters.get("delta", math.nan)) if claim.setting.compressor else 1.0
        self.ends = np.broadcast_to(job.letters["N"], problem.count).astype(int)
        self.last_read: tuple[ArrayState, NamedTuple]
        self.hints = get_type_hints(job.method.hyper)
        constant = (name for name in job.method.hyper._fields if name not in job.schedules)
        self.constant = {name: self._typed(name, self.letters[name]) for name in constant}

    def _wide(self, number: Number) -> Number:
        return self.world.wide(number) if isinstance(number, ndarray) else number

    def _typed(self, name: str, number: Number) -> Number:
        if self.hints[name] is int:
            return int(np.max(number))
        return number if isinstance(number, ndarray) else float(number)

    def _hyper(self, t: int) -> NamedTuple:
        now = {name: self._typed(name, self._wide(schedule(t))) for name, schedule in self.job.schedules.items()}
        return self.job.method.hyper(**self.constant, **now)

    def _states(self) -> Iterator[tuple[ArrayState, NamedTuple]]:
        """The state after 0 to N steps.  The last one is measured with the hyper-parameters of the last step."""
        method, world, h = self.job.method, self.world, self._hyper(0)
        sizes = (world.problem.n, world.problem.d, int(getattr(h, "tau", 0)))
        s = method.initial(world, self.job.problem.x0.ravel(), lambda kind: np.zeros(kind.shape(*sizes)))
        for t in range(self.ends.max()):
            world.t = t
            h = self._hyper(t) if self.job.schedules else h
            yield s, h
            s = world.step(method, s, h)
        yield s, h

    def _reader(self, measure: str | Measure) -> Callable[[ArrayState, NamedTuple], ndarray]:
        function = functools.partial(get_measure(measure), **{name: self.letters[name] for name in letters_in(measure)})
        world, count = self.world, self.job.problem.count
        if isinstance(world, Watched):
            world.begin(is_new=True)

        def read(s: ArrayState, h: NamedTuple) -> ndarray:
            self.last_read = s, h
            if isinstance(world, Watched):
                world.begin()
            world.exact = True
            numbers = np.asarray(function(s, world, h), float)
            world.exact = False
            return numbers[:count] if count > 1 and numbers.ndim else numbers.reshape(count)

        return read

    def measured(self) -> Measured:
        claim, problem, world = self.job.claim, self.job.problem, self.world
        V0 = np.full(problem.count, math.nan)
        if needs_start(claim):
            V0 = self._reader(claim.initial)(*next(self._states()))
        read = self._reader(claim.measure)
        start = next(self._states())
        read(*start)  # rounding leaves a share of the start, even if a step has all but cancelled it
        values = self._taken(read)
        stays = world.reach.reshape(problem.d, -1).max(axis=0) <= problem.radius
        values = np.where(stays, values, math.nan)
        calls = world.single_calls
        return Measured(values, V0, self._roundings(read, start), world.drew, world.paths, calls)

    def _roundings(
        self, read: Callable[[ArrayState, NamedTuple], ndarray], start: tuple[ArrayState, NamedTuple]
    ) -> ndarray:
        """A square changes by twice the share of its root."""
        problem, world = self.job.problem, self.world
        shares = np.array([[NEGLIGIBLE], [CANCELLED]]) + 2 * problem.blur
        if not isinstance(world, Watched):
            return shares * np.broadcast_to(world.largest, world.problem.d)[: problem.count]
        off = world.off_by(self.job.method, self.last_read[0], self.ends)
        readings = [functools.partial(read, *state) for state in (start, self.last_read)]
        return np.array([np.fmax(*(world.rounding(one, share, off) for one in readings)) for share in shares])

    def _taken(self, read: Callable[[ArrayState, NamedTuple], ndarray]) -> ndarray:
        take, ends = self.job.claim.take, self.ends
        if take == "best":
            along = np.array([read(s, h) for s, h in self._states()])
            return np.where(np.arange(len(along))[:, None] <= ends, along, math.inf)
        if take in ("mean", MEAN_OF_ROUNDS):
            stride = self._stride()
            along = np.array([read(s, h) for t, (s, h) in enumerate(self._states()) if t % stride == 0])
            counts = -(-ends // stride)
            return (np.cumsum(along, axis=0)[counts - 1, np.arange(len(ends))] / counts)[None]
        values, last_steps = np.empty(len(ends)), set(ends.tolist())
        totals: list[Number] = [0.0] * len(self.job.method.kinds)
        for t, (s, h) in enumerate(self._states()):
            if t in last_steps:
                state = s if take == "last" else s._make(total / t for total in totals)
                np.copyto(values, read(state, h), where=ends == t)
            if take == "average_iterate":
                totals = [total + field for total, field in zip(totals, s, strict=True)]
        return values[None]

    def repeats(self) -> bool:
        method, h = self.job.method, self._hyper(0)
        clock = clock_of(method.program, h)
        if self.job.schedules or not clock.complete or clock.drifts or clock.turns or self.job.problem.ages.any():
            return False
        later = 2 * clock.period * math.ceil(RESTING_STEPS / clock.period)
        steps, self.ends = int(self.ends[0]), self.ends + later
        first, last = (s for t, (s, _) in enumerate(self._states()) if t in (steps, steps + later))
        is_same = (np.allclose(a, b, rtol=AT_REST, atol=0) for a, b in zip(first, last, strict=True))
        return all(is_same) and not self.world.drew

    def _stride(self) -> int:
        first = {name: np.ravel(number)[0].item() for name, number in self._hyper(0)._asdict().items()}
        return stride_of(
            self.job.claim.take, self.job.method, first | {"H": None} if "H" in self.job.schedules else first
        )

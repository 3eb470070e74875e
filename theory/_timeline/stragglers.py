"""Simulate workers whose compute times vary from step to step.

The total time is a maximum of sums of times, so it is convex in them.
By Jensen's inequality, varying times are slower on average.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, found, nearest, whole
from verify_rates.solvers._sampling import sample_size
from verify_rates.solvers._specs import split_spec
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._measurements.profiles import Profile
from verify_rates.theory._notation import units
from verify_rates.theory._notation.result_base import Told
from verify_rates.theory._timeline.question import Costs, TimeQuestion, asked, takes
from verify_rates.theory._timeline.tasks import simulate
from verify_rates.theory._timeline.tasks.periods import constants, period_steps
from verify_rates.theory._timeline.tasks.simulate import Cost

with later():
    from scipy.stats import t

BLOCK = 256  # draws made at once
MOST_DRAWS = 20_000_000  # gradients of all workers in all runs: some minutes
USUAL_DRAWS = 40_000  # of a sample of unequal workers: under a second
SEEDS = 8

Draw = Callable[[np.random.Generator, int], np.ndarray]


@dataclass(frozen=True)
class Durations:
    """Independent compute times of one worker.

    Attributes
    ----------
    mean : seconds.
    draw : maps a generator and a count to that many times.
    told : the distribution in words.
    heavy : whether the variance is infinite, so that a mean over runs has no standard error.
    per_round : one draw holds for all batches of a round, so that they do not average out.
    """

    mean: float
    draw: Draw
    told: str
    heavy: bool = False
    per_round: bool = False


def _exponential(mean: Any, least: Any = 0.0) -> Durations:
    low, middle = units.seconds(least, "the least time"), units.seconds(mean, "a mean time")
    if middle < low:
        raise UsageError(f"the mean time {middle:g} s lies below the least time {low:g} s.")
    told = f"{low:g} s and an exponential time of mean {middle - low:g} s"
    return Durations(middle, lambda rng, size: low + rng.exponential(middle - low, size), told)


def _lognormal(mean: Any, spread: Any) -> Durations:
    middle, sigma = units.seconds(mean, "a mean time"), _positive(spread, "spread")
    draw: Draw = lambda rng, size: middle * np.exp(sigma * rng.standard_normal(size) - sigma**2 / 2)  # noqa: E731
    return Durations(
        middle, draw, f"log-normal of mean {middle:g} s, whose logarithm has the standard deviation {sigma:g}"
    )


def _uniform(low: Any, high: Any) -> Durations:
    a, b = units.seconds(low, "the least time"), units.seconds(high, "the largest time")
    if b < a:
        raise UsageError(f"the largest time {b:g} s lies below the least time {a:g} s.")
    return Durations((a + b) / 2, lambda rng, size: rng.uniform(a, b, size), f"uniform from {a:g} to {b:g} s")


def _pareto(least: Any, tail: Any) -> Durations:
    low, alpha = units.seconds(least, "the least time"), _positive(tail, "tail")
    if alpha <= 1:
        raise UsageError(f"tail must exceed 1 (at most 1, the mean time is infinite), not {tail!r}.")
    told = f"Pareto from {low:g} s on, longer than x s with probability ({low:g}/x)^{alpha:g}"
    draw: Draw = lambda rng, size: low * (1 + rng.pareto(alpha, size))  # noqa: E731
    return Durations(low * alpha / (alpha - 1), draw, told, heavy=alpha <= 2)


def _positive(text: Any, name: str) -> float:
    try:
        value = float(text)
    except TypeError, ValueError:
        value = math.nan
    if not (math.isfinite(value) and value >= 0):
        raise UsageError(f"{name} must be a finite number of at least 0, not {text!r}.")
    return value


KINDS: dict[str, tuple[Callable[..., Durations], tuple[str, ...], tuple[str, ...]]] = {  # needed and further parameters
    "exponential": (_exponential, ("mean",), ("least",)),
    "lognormal": (_lognormal, ("mean", "spread"), ()),
    "uniform": (_uniform, ("low", "high"), ()),
    "pareto": (_pareto, ("least", "tail"), ()),
    "shifted_exponential": (_exponential, ("mean", "least"), ()),
}
ALSO = {"sigma": "spread", "shift": "least"}  # other names of parameters


def varies(compute: Any) -> bool:
    """Whether a compute time is a distribution: a text with parentheses, or a list that holds one.

    >>> varies("exponential(mean=50ms)"), varies("50ms"), varies(["50ms", "uniform(low=1ms, high=2ms)"])
    (True, False, True)
    """
    several = compute if isinstance(compute, (list, tuple)) else [compute]
    return any(isinstance(c, str) and "(" in c for c in several)


def durations(spec: Any) -> Durations:
    """A distribution of compute times, from a text or from a list of measured seconds to resample.

    Texts: ``exponential(mean=50ms, least=40ms)``, ``shifted_exponential(mean=50ms, shift=40ms)`` (the same),
    ``lognormal(mean=50ms, sigma=0.3)`` (``sigma`` or ``spread``: the standard deviation of the logarithm),
    ``uniform(low=40ms, high=60ms)``, ``pareto(least=40ms, tail=2.5)``, and a plain time such as ``50ms``.  ``mean`` is
    that of the whole time.  With ``per=round``, a worker keeps one draw for all batches of a round.
    The texts are parsed, never evaluated.

    >>> durations("exponential(mean=50ms, least=40ms)").told
    '0.04 s and an exponential time of mean 0.01 s'
    >>> durations([0.1, 0.3]).mean
    0.2
    """
    if np.ndim(spec) == 0 and not (isinstance(spec, str) and ("(" in spec or spec in KINDS)):
        fixed = units.seconds(spec, "a compute time")
        return Durations(fixed, lambda rng, size: np.full(size, fixed), f"{fixed:g} s")
    if not isinstance(spec, str):
        values = np.array([units.seconds(v, "a compute time") for v in spec])
        if not len(values):
            raise UsageError("an empirical distribution needs at least one compute time.")
        return Durations(
            float(values.mean()), lambda rng, size: rng.choice(values, size), f"one of {len(values)} measured times"
        )
    name, given, named = split_spec(spec, "distribution")
    if name not in KINDS:
        raise nearest(name, KINDS, "distribution")
    make, needed, more = KINDS[name]
    per = found(named.pop("per", "batch"), ("batch", "round"), "value of per")
    other = {ALSO[key]: value for key, value in named.items() if ALSO.get(key) in needed + more}
    if set(other) & set(named):
        raise UsageError(f"{spec!r} gives {', '.join(sorted(set(other) & set(named)))} under two names; give it once.")
    named = {key: value for key, value in named.items() if ALSO.get(key) not in other} | other
    for key in named:
        if key not in needed + more:
            raise nearest(key, needed + more, f"parameter of {name}")
    if given or not set(needed) <= set(named):
        raise UsageError(f"write {name}({', '.join(f'{k}=..' for k in needed)}), not {spec!r}.")
    made = make(**named)
    return replace(made, per_round=True, told=f"{made.told}, drawn once a round") if per == "round" else made


def draw_samples(rng: np.random.Generator, n: int, size: int, rounds: int) -> np.ndarray:
    """Return the workers of each round, as (rounds, size).  One shuffle of all n serves as many rounds as it can."""
    if size == n:
        return np.tile(np.arange(n), (rounds, 1))
    served = n // size
    shuffles = rng.permuted(np.tile(np.arange(n), (math.ceil(rounds / served), 1)), axis=1)
    return shuffles[:, : served * size].reshape(-1, size)[:rounds]


@dataclass(frozen=True)
class Stragglers(Told):
    """Pace of a method whose workers' compute times vary.

    Attributes
    ----------
    seconds_per_step, standard_error : mean over the seeds, from the middle of the run to its end.
    interval : at 95 %, by Student's distribution over the runs; None if the variance is infinite.
    at_mean : steady seconds per step if every gradient took its worker's mean.
    slowdown : their ratio.
    told : the distribution of each worker.
    """

    method: str
    workers: int
    steps: int
    seeds: int
    seconds_per_step: float
    standard_error: float
    at_mean: float
    slowdown: float
    told: tuple[str, ...]
    interval: tuple[float, float] | None = None
    seed: int = 0
    formula: None = None
    formula_reason: str = (
        "compute times vary: the time of a step is random, so no cycle sets the pace and there is no formula"
    )

    def __str__(self) -> str:
        pace = f"{self.seconds_per_step:.6g} s per step, {self.slowdown:.4g} times that of the mean times"
        runs = f"standard error {self.standard_error:.2g}, {self.seeds} runs of {self.steps} steps"
        kinds = "; ".join(dict.fromkeys(self.told))
        ends = "none: a time without variance has no standard error"
        if self.interval:
            ends = f"{self.interval[0]:.6g} to {self.interval[1]:.6g} s"
        head = f"{self.method}: {pace}\n{self.workers} workers with {kinds}\n{runs}"
        return f"{head}\n95 % interval: {ends}\nformula: {self.formula_reason}"


@dataclass
class _Drawn:
    """Costs that draw a new time for every gradient."""

    costs: Costs
    kinds: Sequence[Durations]
    rngs: Sequence[np.random.Generator]

    def __post_init__(self) -> None:
        self.left: list[list[float]] = [[] for _ in self.kinds]
        self.done: list[Any] = [0] * len(self.kinds)

    def __call__(self, word: str, stream: tuple[str, int], load: Any = None, copies: Any = 1) -> Cost:
        if load is not None or word == "compress":
            return self.costs(word, stream, load, copies)
        worker = stream[1]
        if not self.left[worker]:
            self.left[worker] = self.kinds[worker].draw(self.rngs[worker], BLOCK).tolist()
        self.done[worker] += copies
        if self.done[worker] < 1:  # all buckets of a gradient use the same draw
            return Cost(copies * self.left[worker][-1], 0.0)
        self.done[worker] = 0
        return Cost(copies * self.left[worker].pop(), 0.0)


@takes(asked, "exact", "apart")
def stragglers(
    method: str | Method,
    hyper: Any = None,
    *,
    compute: Any,
    n: int | None = None,
    steps: int = 400,
    seeds: int = SEEDS,
    seed: int = 0,
    **given: Any,
) -> Stragglers:
    """Time per step when every gradient of every worker takes an independent time.

    Guarantee: an estimate with its standard error over independent runs;
    the mean time is never less than at the mean times (tested).

    Parameters
    ----------
    method, hyper : a method or its name, and a dictionary of its hyper-parameters.
    compute : a distribution (:func:`durations`: text or a list of seconds) of all n workers; a :class:`Profile`, whose
        workers keep their own times; or a list of n distributions.
    n : number of workers, unless ``compute`` gives it.
    steps, seeds, seed : steps of a run, number of runs, and the seed of all.
    latency, bandwidth, size : in seconds, bit/s and bytes, or as texts such as "1ms" and "400MB".
    link, compressor, bytes_share, encode, topology, collective, buckets, backward, value_bits, sampled, shapes : as for
        :func:`verify_rates.timeline`.

    Returns
    -------
    A ``Stragglers`` with ``seconds_per_step``, its ``standard_error``, and the ``slowdown`` against workers that always
    take their mean time.

    Raises
    ------
    UsageError for bad input, Unsupported as in :func:`verify_rates.timeline`.

    Differs from a time line: the time of a step is random, so there is no cycle that sets the pace.

    Examples
    --------
    >>> import verify_rates as vr
    >>> made = vr.stragglers("gd", compute="exponential(mean=1s)", n=4, latency=0, bandwidth=8e9, size=1)
    >>> round(made.slowdown, 1)  # 1 + 1/2 + 1/3 + 1/4 for the slowest of four
    2.1
    """
    kinds = _kinds(compute, n)
    steps, seeds, seed = whole(steps, "steps", 2), whole(seeds, "seeds", 2), whole(seed, "seed", 0)
    if len(kinds) * steps * seeds > MOST_DRAWS:
        many = f"{len(kinds)} workers, {steps} steps and {seeds} seeds"
        raise UsageError(f"{many} are more than {MOST_DRAWS} gradients to simulate; take fewer.")
    q = asked(method, hyper, compute=[k.mean for k in kinds], apart=True, **given).with_fixed_group()
    if (given.get("sampled") or len(kinds)) < len(kinds) and not q.costs.links and "gossip" not in q.words:
        q = asked(method, hyper, compute=float(np.mean(q.costs.compute)), n=len(kinds), apart=True, **given)
        q = q.with_copies(given["sampled"])
    is_by_round = len(q.costs.compute) < len(kinds) or any(kind.per_round for kind in kinds)

    def pace(cost: Any, count: int) -> float:
        events = simulate.run(q.method, q.hyper, count, cost, q.workers)
        done = np.maximum.accumulate(_ends(events, count))
        return float(done[-1] - done[count // 2 - 1]) / (count - count // 2)

    runs = []
    for child in np.random.SeedSequence(seed).spawn(seeds):
        rngs = [np.random.default_rng(s) for s in child.spawn(len(kinds))]
        drawn = _Drawn(q.costs, kinds, rngs)
        if is_by_round:
            drawn.left = _times_by_round(q, kinds, steps, np.random.default_rng(child))
        runs.append(pace(drawn, steps))
    steady = simulate.seconds_per_round(q.method, q.hyper, q.costs, q.workers)
    at_mean = steady / period_steps(q.method, q.hyper)
    mean, error = float(np.mean(runs)), float(np.std(runs, ddof=1) / math.sqrt(seeds))
    told = tuple(k.told for k in kinds)
    slowdown = mean / at_mean if at_mean else 1.0
    interval = None if any(k.heavy for k in kinds) else _interval(mean, error, seeds)
    return Stragglers(q.method.name, len(kinds), steps, seeds, mean, error, at_mean, slowdown, told, interval, seed)


def among_drawn_workers(method: str | Method, hyper: Hyper, given: Mapping[str, Any]) -> Stragglers:
    """Time rounds that draw some of the workers, whose fixed times differ.  A rare slow one needs many rounds."""
    found, times = get_method(method), [f"{units.seconds(time, 'compute')!r}s" for time in given["compute"]]
    two_rounds = 2 * period_steps(found, constants(found, hyper))  # only the second half of a run is timed
    draws = min(USUAL_DRAWS // sample_size(given["sampled"], len(times)), MOST_DRAWS // len(times))
    steps = two_rounds * max(1, draws // (SEEDS * two_rounds))
    return stragglers(method, hyper, **{**given, "compute": times}, steps=steps)


def _times_by_round(
    q: TimeQuestion, kinds: Sequence[Durations], steps: int, rng: np.random.Generator
) -> list[list[float]]:
    """Return the times of all gradients at each place of the sample."""
    rounds = math.ceil(steps / period_steps(q.method, q.hyper))
    times = []
    for place, workers in enumerate(draw_samples(rng, len(kinds), len(q.costs.compute), rounds).T):
        count = math.ceil(sum(task.copies for task in q.tasks if task.word == "grad" and task.stream[1] == place))
        draws = (kinds[i].draw(rng, 1 if kinds[i].per_round else count) for i in workers)
        times.append(np.concatenate([np.broadcast_to(one, count) for one in draws]).tolist())
    return times


def _interval(mean: float, error: float, runs: int) -> tuple[float, float]:
    wide = float(t.ppf(0.975, runs - 1)) * error
    return mean - wide, mean + wide


def _ends(events: Sequence[Any], count: int) -> np.ndarray:
    """When the last task of every step was done."""
    ends = np.zeros(count)
    for e in events:
        ends[e.step] = max(ends[e.step], e.end)
    return ends


def _kinds(compute: Any, n: int | None) -> list[Durations]:
    """The distribution of every worker."""
    n = None if n is None else whole(n, "n")
    if isinstance(compute, Profile):
        workers: dict[str, list[float]] = {}
        for (worker, _), part in compute.durations.items():
            workers.setdefault(worker, []).extend(part)
        compute = list(workers.values()) if len(workers) > 1 else compute.values
    several = isinstance(compute, (list, tuple)) and bool(compute) and not isinstance(compute[0], (int, float))
    if not several and n is None:
        raise UsageError("one distribution for all workers needs their number n.")
    listed = list(compute) if several else [compute] * (n or 1)
    if n is not None and n != len(listed):
        raise UsageError(f"compute says {len(listed)} workers, but n = {n}.")
    return [durations(spec) for spec in listed] if several else [durations(compute)] * len(listed)

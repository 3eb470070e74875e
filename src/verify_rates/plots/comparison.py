"""The data of the figure "methods": several methods on one problem, each at its best step size."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple, NotRequired, Protocol, TypedDict, cast

import numpy as np

from verify_rates.arguments.values import PROBLEM, number
from verify_rates.errors import Unsupported, UsageError, found, whole
from verify_rates.plots.data import Frame
from verify_rates.problems import get_problem
from verify_rates.runs import problem_facts, rounds_repeat
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.compressors.base import FLOAT_BITS
from verify_rates.solvers.compressors.common import RandK, TopK
from verify_rates.solvers.engine.run import simulate
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.oracle import Compressor, Oracle
from verify_rates.solvers.own import is_own
from verify_rates.solvers.specs import split_spec
from verify_rates.theory.letters.units import DTYPES, bits_per_second, number_bytes, seconds, size_bytes, with_prefix
from verify_rates.theory.timeline.coins import expected_time
from verify_rates.theory.timeline.line import timeline
from verify_rates.theory.timeline.tasks.periods import constants, period_steps, words_used
from verify_rates.theory.timeline.traffic import traffic

# function gaps below this share of the first one are left out: rounding (1e-14 of f) would be 1e-4 of them and more
SHOWN = 1e-10
TARGET = 1e-4  # share of the first gap that a step size is tuned for
LAST_SHARE = 0.25  # of the rounds, over which the final gap is averaged
OVERSHOOT = 1.01  # a gap above this multiple of the starting gap has risen visibly
FURTHER = 20  # doublings or halvings of the step size beyond the grid, at most
MAX_CHOICES = 16  # combinations of further parameters that are tried for one method
COUNTED = {
    "up": "a worker's own messages",
    "down": "what a worker receives",
    "both": "what a worker sends and gets",
}
HARDLY_LESS = 0.8  # of a cost without compression; above this share, compression has saved next to nothing
MAX_LABEL = 40  # characters of a label in the first line


class Entry(TypedDict):
    """A method to compare.  ``gamma`` fixes the step size, and ``choices`` lists values of parameters to tune."""

    label: str
    method: str
    hyper: NotRequired[dict[str, float]]
    compressor: NotRequired[str]
    topology: NotRequired[str]
    collective: NotRequired[str]
    gamma: NotRequired[str]
    choices: NotRequired[dict[str, list[float]]]


COMPARED: tuple[Entry, ...] = (
    {"label": "GD", "method": "gd"},
    {"label": "compressed GD, rand-k", "method": "cgd", "compressor": "randk(k=3, scaled=true)"},
    {"label": "EF, top-k", "method": "ef_sgd", "compressor": "topk(k=3)"},
    {"label": "EF21, top-k", "method": "ef21", "compressor": "topk(k=3)"},
    {"label": "DD-EF, top-k, staleness 2", "method": "dd_ef_sgd", "compressor": "topk(k=3)", "hyper": {"tau": 2}},
    {"label": "local SGD, H = 8", "method": "local_sgd", "hyper": {"H": 8}},
    {"label": "ACCO", "method": "acco"},
    {"label": "gossip on a ring", "method": "gossip_sgd", "topology": "ring"},
)


class Search(NamedTuple):
    """The search for one method's step size, in units of 1/L."""

    best: float
    low: float
    high: float
    at_edge: bool
    peak: float  # the largest median gap at the best step size, divided by the starting gap
    runs: int


class _Merit(NamedTuple):
    """Less is better.  All runs that end below the target have the same ``final_gap``, so their rounds decide."""

    final_gap: float
    rounds: int


class _Tuned(NamedTuple):
    """A method with all of its parameters chosen, and its gaps (seeds, rounds + 1)."""

    entry: Entry
    search: Search
    merit: _Merit
    gaps: np.ndarray


class _Pace(Protocol):
    @property
    def seconds_per_step(self) -> float: ...


class _Costs(NamedTuple):
    """Of one round."""

    bits: float
    seconds: float
    sent: float
    received: float


def data_methods(
    *,
    compared: Sequence[Entry] = COMPARED,
    rounds: int = 600,
    records: int = 5000,
    seeds: int = 5,
    data: str = "breast_cancer",
    grid: Sequence[float] = tuple((2.0 ** np.arange(-8.0, 6.0)).tolist()),
    problem: str | None = None,
    n: int | None = None,
    lam: float = 1e-2,
    compute: float | str = 1e-3,
    latency: float | str = 1e-3,
    bandwidth: float | str = 100e3,
    size: object = None,
    engine: str = "numba",
    overshoot: bool = True,
    target: float = TARGET,
    xscale: str | None = None,
    progress: Callable[[str], None] = lambda text: None,
    bits: str = "up",
) -> Frame:
    """Function gap against rounds, bits and seconds of several methods on real data, each at its own best step size.

    The best step size of ``grid`` (in units of 1/L) needs the fewest rounds until the median gap stays below ``target``
    times the starting gap.  If none gets there, the least mean gap over the last quarter of the rounds wins.
    The search goes on beyond the grid while its best step size lies at an end.
    ``overshoot=False`` rejects step sizes whose median gap rises above its start.

    Bits are those that a worker sends, indices included; with ``bits="down"`` or ``"both"``, those that it receives,
    or their sum.  Seconds are the steady state of the time line.  With
    ``size``, both are those of a model of this size that sends the same share of its entries.
    ``xscale`` is "linear" for a strongly convex problem, so that a linear rate is a straight line, and else "log".

    Columns
    -------
    rounds (M, R), gap, gap_low, gap_high (M, R): median and range of the seeds; bits, seconds (M, R); gamma,
    bits_per_round, seconds_per_round, rounds_to_target (M,).

    >>> frame = data_methods(compared=COMPARED[:1], rounds=20, records=2, seeds=1, grid=(0.5, 1.0), engine="numpy")
    >>> frame.columns["bits"].tolist()
    [[960.0, 19200.0]]
    """
    if not SHOWN <= target < 1:
        raise UsageError(f"the target is a share of the starting gap, from {SHOWN:g} to below 1, not {target:g}.")
    bits = found(bits, COUNTED, "direction of bits")
    network = {
        "compute": seconds(compute, "compute"),
        "latency": seconds(latency, "latency"),
        "bandwidth": bits_per_second(bandwidth),
    }
    if size is not None:
        network["size"] = size_bytes(size)
    spec: dict[str, object] = {"name": problem} if problem else {"name": "logistic", "data": data, "n": 10, "lam": lam}
    if n is not None:
        spec |= {"n": n}
    oracle = get_problem(**spec)
    if not math.isfinite(oracle.constants.f_star[0]):
        raise UsageError(f"figures draws the gap to f_star, which is not known for {oracle.name}; use compare.")
    usual_scale = "linear" if oracle.constants.mu > 0 else "log"
    xscale = found(xscale or usual_scale, ("linear", "log"), "scale")
    contest = _Contest(oracle, whole(rounds, "rounds"), seeds, grid, engine, overshoot, target, progress)
    for entry in compared:  # wrong input is refused before the runs
        _fixed_step(entry, oracle)
        _costs(oracle, next(_variants(entry)), network, size, bits)
    winners = [contest.tuned(entry) for entry in compared]
    costs = [_costs(oracle, winner.entry, network, size, bits) for winner in winners]
    shown = _shown_rounds(contest.rounds, records)
    curves = [contest.curve(winner, cost, shown) for winner, cost in zip(winners, costs, strict=True)]
    parameters = {
        "problem": spec,
        "L": _unit(oracle),
        "d": oracle.d,
        "total_rounds": rounds,
        "seeds": seeds,
        "grid": list(grid),
        "target": target,
        "target_gap": target * float(winners[0].gaps[0, 0]),
        "xscale": xscale,
        **network,
        "methods": [_described(winner) for winner in winners],
        "link": "fifo",
    }
    notes = [contest.headline(winners)]
    for winner, cost in zip(winners, costs, strict=True):
        if "compressor" in winner.entry:
            uncompressed = _costs(oracle, winner.entry | {"compressor": "identity"}, network, size)
            notes += _cancelled_gain(winner.entry, cost, uncompressed, oracle.n)
    notes += _setting(contest, network, bits)
    if bits != "up":
        parameters["bits"] = bits
    if any(winner.search.runs > 1 for winner in winners):
        notes.append("The picture smooths random runs over short stretches of each axis; the data have every point.")
    if not overshoot:
        parameters["overshoot"] = False
        notes.append("Step sizes at which the gap rises above its start are rejected.")
    if len(shown) < rounds:
        notes.append(f"The curves show {len(shown)} of the {rounds} rounds, so they may hide short spikes.")
    for winner, cost in zip(winners, costs, strict=True):
        notes += _choice(contest, winner, cost)
    columns = {name: np.array([curve[name] for curve in curves]) for name in curves[0]}
    return Frame("methods", parameters, columns, tuple(notes))


def _shown_rounds(rounds: int, records: int) -> np.ndarray:
    if rounds <= records:
        return np.arange(1, rounds + 1)
    return np.unique(np.geomspace(1, rounds, records).round().astype(int))


# --- what is compared -------------------------------------------------------------------------------------------------


def compared(spec: str, label: str | None = None) -> Entry:
    """A method to compare, from text: its name with hyper-parameters, compressor, topology and collective.

    A given gamma is not tuned.  Of values such as ``beta=0.5|0.9``, the best is taken.

    >>> entry = compared("dd_ef_sgd(tau=2, compressor=topk:3)")
    >>> entry["label"], entry["hyper"]
    ('dd_ef_sgd, tau = 2, topk:3', {'tau': 2.0})
    """
    name, unnamed, texts = split_spec(spec, "method")
    if unnamed:
        raise UsageError(f"{spec!r} takes key=value pairs, as in local_sgd(H=8).")
    entry = Entry(label=label or _label(name, texts), method=name, hyper={})
    for key, text in texts.items():
        if key in ("compressor", "topology", "collective", "gamma"):
            entry.update(cast(Entry, {key: text}))
        elif "|" in text:
            entry.setdefault("choices", {})[key] = [number(part, what=f"{key} of {name}") for part in text.split("|")]
        else:
            entry["hyper"][key] = number(text, what=f"{key} of {name}")
    if not entry.get("collective", "ring").isidentifier():  # the scaling to another size would miss links in a node
        raise UsageError(
            f"the collective of {name} takes no options here; write a name such as ring or ring_all_gather."
        )
    count = math.prod(map(len, entry.get("choices", {}).values()))
    if count > MAX_CHOICES:
        raise UsageError(f"{name} has {count} combinations of values; at most {MAX_CHOICES} are tried.")
    for variant in _variants(entry):
        get_method(name).hypers(gamma=1.0, **variant["hyper"])  # refuse a wrong name or value before the runs
    return entry


def _label(name: str, texts: Mapping[str, str]) -> str:
    parts = [name]
    for key, text in texts.items():
        if "|" not in text:
            parts.append(text if key in ("compressor", "topology", "collective") else f"{key} = {text}")
    return ", ".join(parts)


def _variants(entry: Entry) -> Iterator[Entry]:
    """The entry with every combination of its choices."""
    choices = entry.get("choices", {})
    for values in itertools.product(*choices.values()):
        variant = entry.copy()
        variant["hyper"] = entry.get("hyper", {}) | dict(zip(choices, values, strict=True))
        yield variant


def _fixed_step(entry: Entry, problem: Oracle) -> float | None:
    """The given step size, if there is one.  Its text may use the problem's constants."""
    if "gamma" not in entry:
        return None
    letters = {name: value for name, value in problem.constants._asdict().items() if name in PROBLEM}
    gamma = number(entry["gamma"], letters | {"n": problem.n} | entry.get("hyper", {}), f"gamma of {entry['method']}")
    if gamma <= 0:
        raise UsageError(f"gamma of {entry['method']} must be positive, not {gamma:g}.")
    return gamma


def _unit(problem: Oracle) -> float:
    """L, or 1 for a problem without a global smoothness constant."""
    L = problem.constants.L
    return L if L and math.isfinite(L) else 1.0


class _Parts(NamedTuple):
    """The objects that an entry names."""

    method: Method
    hyper: dict[str, float]
    compressor: Compressor | None
    topology: str | None
    words: frozenset[str]
    steps_per_round: float  # in expectation


def _parts(entry: Entry, problem: Oracle) -> _Parts:
    method = get_method(entry["method"])
    hyper = entry.get("hyper", {})
    h = method.hypers(gamma=1.0, **hyper)
    words = frozenset(words_used(method, h))
    for needing, key, example in (({"compress", "masked"}, "compressor", "topk:3"), ({"gossip"}, "topology", "ring")):
        if key not in entry and needing & words:
            raise UsageError(f"{method.name} needs a {key}; write for example '{method.name}({key}={example})'.")
    compressor = get_compressor(entry["compressor"], problem.d) if "compressor" in entry else None
    return _Parts(method, hyper, compressor, entry.get("topology"), words, float(method.rounds(h)))


def _tosses_coins(entry: Entry) -> bool:
    method = get_method(entry["method"])
    return not {"chance", "each", "sample"}.isdisjoint(words_used(method, method.hypers(gamma=1.0, **entry["hyper"])))


# --- costs ------------------------------------------------------------------------------------------------------------


def _costs(problem: Oracle, entry: Entry, network: Mapping[str, float], size: object, bits: str = "up") -> _Costs:
    """Bits of a worker in a round, and the seconds of a round."""
    method, hyper, compressor, topology, words, steps_per_round = _parts(entry, problem)
    width = number_bytes(size)
    entries = problem.d if size is None else math.ceil(network["size"] / width)
    d = entries
    if compressor is not None:
        compressor, d = _resized(compressor, problem.d, entries)
    sent = traffic(method, hyper, d=d, n=problem.n, dtype_bits=8 * width, compressor=compressor, topology=topology)
    counted = {"up": [sent.up_per_step], "down": [sent.down_per_step], "both": [sent.up_per_step, sent.down_per_step]}
    if None in counted[bits]:
        raise UsageError(
            f"the bits of {entry['compressor']} depend on the data; compare methods with compressors of fixed length."
        )
    pieces = entries / d
    dtype = next(name for name in DTYPES if DTYPES[name] == width)
    link = {
        **network,
        "size": f"{d}:{dtype}",
        "bandwidth": network["bandwidth"] / pieces,  # many pieces take as long as a slower link
        "collective": entry.get("collective"),
    }
    timed: Callable[..., _Pace] = expected_time if "chance" in words else timeline
    pace = timed(method, hyper, n=problem.n, compressor=compressor, topology=topology, **link).seconds_per_step
    of_a_round = {name: pieces * sum(filter(None, parts)) * steps_per_round for name, parts in counted.items()}
    return _Costs(of_a_round[bits], pace * steps_per_round, sent=of_a_round["up"], received=of_a_round["down"])


def _resized(compressor: Compressor, d: int, entries: int) -> tuple[Compressor, int]:
    """The compressor for a model with so many entries, and the length of the pieces that it compresses.

    Top-k and rand-k keep their share.  Block compressors and a user's own ones stay as they are,
    on pieces of the problem's length d.
    """
    if isinstance(compressor, (TopK, RandK)):
        return replace(compressor, k=-(-compressor.k * entries // d)), entries
    return compressor, d if is_own(compressor) or hasattr(compressor, "k") else entries


# --- tuning -----------------------------------------------------------------------------------------------------------


def best_of(grid: Sequence[float], merit: Callable[[float], tuple[float, int]]) -> tuple[float, bool]:
    """The value with the least merit, and whether it still lies at an end.

    The grid grows by factors of 2 while it does.

    >>> best_of([1.0, 2.0], lambda c: (abs(c - 16), 0))
    (16.0, False)
    """
    tried = {c: merit(c) for c in sorted(grid)}
    for _ in range(FURTHER):
        best = min(tried, key=tried.__getitem__)
        if math.isinf(tried[best][0]) or best == min(tried):
            further = min(tried) / 2
        elif best == max(tried):
            further = best * 2
        else:
            return best, False
        tried[further] = merit(further)
    return min(tried, key=tried.__getitem__), True


@dataclass
class _Contest:
    """What all compared methods share."""

    problem: Oracle
    rounds: int
    seeds: int
    grid: Sequence[float]
    engine: str
    overshoot: bool
    target: float
    progress: Callable[[str], None]
    has_run: bool = field(default=False, init=False)

    def tuned(self, entry: Entry) -> _Tuned:
        """The best of the entry's choices, each at its best step size."""
        best = min(map(self._with_best_step, _variants(entry)), key=lambda tuned: tuned.merit)
        if entry["label"].split(",")[0] == entry["method"]:  # a user's own label stays as it is
            best.entry["label"] += "".join(f", {k} = {best.entry['hyper'][k]:g}" for k in entry.get("choices", {}))
        return best

    def _with_best_step(self, entry: Entry) -> _Tuned:
        L = _unit(self.problem)
        fixed = _fixed_step(entry, self.problem)
        first, second = self._gaps(entry, fixed or min(self.grid) / L, seeds=2)
        seeds = 1 if np.array_equal(first, second) else self.seeds
        runs: dict[float, np.ndarray] = {}

        def merit(step: float) -> _Merit:
            if step not in runs:
                runs[step] = self._gaps(entry, step / L, seeds)
            return self._merit(np.median(runs[step], axis=0))

        best, at_edge = best_of(self.grid, merit) if fixed is None else (fixed * L, False)
        reached = merit(best)
        search = Search(best, min(runs), max(runs), at_edge, _peak(np.median(runs[best], axis=0)), seeds)
        return _Tuned(entry, search, reached, runs[best])

    def _merit(self, gap: np.ndarray) -> _Merit:
        """The gap of one round would be jitter, so the last rounds are averaged."""
        never = self.rounds + 1
        final_gap = float(np.mean(gap[-math.ceil(LAST_SHARE * self.rounds) :]))
        if not math.isfinite(final_gap) or (not self.overshoot and _peak(gap) > OVERSHOOT):
            return _Merit(math.inf, never)
        goal = self.target * float(gap[0])
        above = np.flatnonzero(gap > goal)
        return _Merit(max(final_gap, goal), int(above.max(initial=-1)) + 1)

    def _gaps(self, entry: Entry, gamma: float, seeds: int) -> np.ndarray:
        """(seeds, rounds + 1) the gap at the start and after every round."""
        method, hyper, compressor, topology, _, steps_per_round = _parts(entry, self.problem)
        ends = np.round(np.arange(self.rounds + 1) * steps_per_round).astype(int)  # coins make the length a fraction
        every = int(np.gcd.reduce(ends))
        compiles = self.engine == "numba" and not self.has_run
        self.progress(f"running {entry['label']} with gamma = {gamma:.3g}{'; the first run compiles' * compiles}")
        self.has_run = True

        def run(engine: str) -> np.ndarray:
            history = simulate(
                method,
                self.problem,
                {"gamma": gamma, **hyper},
                steps=int(ends[-1]),
                seeds=seeds,
                compressor=compressor,
                topology=topology,
                measures="function_gap",
                every=every,
                engine=engine,
            )
            gaps = history.values["function_gap"][:, ends // every]
            gaps[history.apart, 1:] = math.nan  # the mean of workers that drift apart may still converge
            return gaps

        try:
            return run(self.engine)
        except Unsupported:
            if self.engine != "numba":
                raise
            return run("numpy")  # it runs what Numba cannot compile

    def reaches(self, tuned: _Tuned) -> bool:
        """Whether the median gap stays below the target from some round on."""
        return tuned.merit.rounds <= self.rounds

    def curve(self, tuned: _Tuned, costs: _Costs, shown: np.ndarray) -> dict[str, np.ndarray | float]:
        """The columns of one method."""
        resolved = np.isfinite(tuned.gaps) & (tuned.gaps > SHOWN * tuned.gaps[:, :1])
        gaps = np.where(resolved, tuned.gaps, math.nan)[:, shown]
        return {
            "rounds": shown.astype(float),
            "gap": np.median(gaps, axis=0),
            "gap_low": gaps.min(axis=0),
            "gap_high": gaps.max(axis=0),
            "gamma": tuned.search.best / _unit(self.problem),
            "bits": shown * costs.bits,
            "seconds": shown * costs.seconds,
            "bits_per_round": costs.bits,
            "seconds_per_round": costs.seconds,
            "rounds_to_target": float(tuned.merit.rounds) if self.reaches(tuned) else math.nan,
        }

    def headline(self, winners: Sequence[_Tuned]) -> str:
        """Who needs the fewest rounds."""
        first = min(winners, key=lambda tuned: tuned.merit.rounds)
        if not self.reaches(first):
            return f"no method cuts the gap to {self.target:g} of its start in {self.rounds} rounds"
        return f"fewest rounds to the target: {first.merit.rounds}, by {first.entry['label'][:MAX_LABEL]}"


def _peak(gap: np.ndarray) -> float:
    """The largest gap, divided by the first."""
    return float(np.nanmax(gap)) / float(gap[0]) if gap[0] > 0 else 1.0


# --- in words ---------------------------------------------------------------------------------------------------------


def _described(tuned: _Tuned) -> dict[str, object]:
    marks = {"at_edge": tuned.search.at_edge, "expected": _tosses_coins(tuned.entry)}
    return {**tuned.entry, **{name: True for name, applies in marks.items() if applies}}


def _setting(contest: _Contest, network: Mapping[str, float], bits: str) -> list[str]:
    """What all curves share, as lines of text."""
    problem = contest.problem
    size = with_prefix(network.get("size", problem.d * FLOAT_BITS / 8), "B")
    scaled = " Costs are those of a model of this size; top-k and rand-k keep the share k/d of the runs."
    return [
        f"Problem: {problem.name}, {problem.n} workers, dimension d = {problem.d}.",
        *(f"  {name}: {text}" for name, text in problem_facts(problem).items()),
        f"Network: compute {network['compute']:g} s, latency {network['latency']:g} s, "
        f"bandwidth {with_prefix(network['bandwidth'], 'bit/s')}, size {size}.{scaled * ('size' in network)}",
        f"Bits count {COUNTED[bits]}, with indices. They leave out what a collective forwards.",
        "Seconds are those of 'timeline'. An average lasts as long as its download;",
        "  in a method, collective=ring or collective=ring_all_gather charges every transfer.",
        "Curves show f(x) - f* at the workers' mean model. "
        f"They begin after round 1, and end early below {SHOWN:g} of the starting gap.",
        f"The target is {contest.target:g} of the starting gap. "
        "gamma is tuned by factors of 2, for the fewest rounds until the gap stays below it,",
        f"  or else for the least mean gap in the last quarter of the {contest.rounds} rounds.",
        "It fits this problem only, and may be far above a step size with a guarantee.",
    ]


def _cancelled_gain(entry: Entry, costs: _Costs, uncompressed: _Costs, n: int) -> Iterator[str]:
    """A warning if compression shortens a worker's upload, but neither its download nor the round."""
    sends_less = costs.sent < HARDLY_LESS * uncompressed.sent
    receives_as_much = costs.received >= HARDLY_LESS * uncompressed.received > 0
    takes_as_long = costs.seconds >= HARDLY_LESS * uncompressed.seconds
    if not (sends_less and receives_as_much and takes_as_long):
        return
    sent, dense, received = (with_prefix(bits, "bit") for bits in (costs.sent, uncompressed.sent, costs.received))
    is_dense = costs.received >= uncompressed.received
    yield (
        f"warning: the download cancels {'' if is_dense else 'most of '}the gain of compression for {entry['label']}. "
        f"A round takes {costs.seconds:.4g} s, and {uncompressed.seconds:.4g} s without compression."
    )
    download = "the dense average" if is_dense else f"the messages of the other {n - 1} workers"
    yield (
        f"  A worker sends {sent} in place of {dense}, but it receives {download} ({received}). "
        "Compress more, or let the server compress too, as saef does."
    )


def _choice(contest: _Contest, tuned: _Tuned, costs: _Costs) -> Iterator[str]:
    """The step size of one method, how it was chosen, and its costs."""
    entry, search = tuned.entry, tuned.search
    problem = contest.problem
    parts = _parts(entry, problem)
    h = parts.method.hypers(gamma=1.0, **parts.hyper)
    details = [f"{name}={value:g}" for name, value in h._asdict().items() if name != "gamma"]
    details += [f"the best of {len(values)} values of {name}" for name, values in entry.get("choices", {}).items()]
    if isinstance(parts.compressor, (TopK, RandK)):
        details.append(f"{parts.compressor} keeps {parts.compressor.k / problem.d:.1%}")
    elif parts.compressor is not None:
        details.append(str(parts.compressor))
    if search.runs > 1:
        details.append(f"median and range of {search.runs} runs")
    in_brackets = f" ({', '.join(details)})" if details else ""
    outcome = f"needs {tuned.merit.rounds} rounds" if contest.reaches(tuned) else "misses the target"
    yield (
        f"{entry['label']}: {_step_size(tuned, problem)}{in_brackets}. It {outcome}. "
        f"A round sends {with_prefix(costs.bits, 'bit')} and takes {costs.seconds:.4g} s."
    )
    if search.at_edge:
        yield "  warning: the search ended without finding a best value."
    if search.peak > OVERSHOOT:
        advice = "" if "gamma" in entry else " overshoot=False rejects such step sizes."
        yield f"  warning: the gap rises to {search.peak:.3g} times its start.{advice}"
    steady = constants(parts.method, h)
    period = period_steps(parts.method, steady)
    if not rounds_repeat(parts.method, h, steady, period, period):
        yield (
            "  warning: its first round differs from later ones, as in a warm-up. "
            "Bits and seconds count all rounds as late ones."
        )
    if _tosses_coins(entry):
        yield (
            f"  {entry['label']} tosses coins, so its costs are expectations. "
            "An average is timed as if all workers send."
        )


def _step_size(tuned: _Tuned, problem: Oracle) -> str:
    search = tuned.search
    L = _unit(problem)
    unit = "/L" if L == problem.constants.L else ""
    gamma = f"gamma = {search.best / L:.6g}" + (f" = {search.best:g}{unit}" if unit else "")
    if "gamma" in tuned.entry:
        return f"{gamma}, as given"
    place = "at an edge of" if search.at_edge else "inside"
    return f"{gamma}, {place} the searched range {search.low:.3g}{unit} to {search.high:g}{unit}"

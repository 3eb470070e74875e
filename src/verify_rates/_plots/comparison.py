"""The data of the figure "methods": several methods on one problem, tuned and timed as in ``compare``."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import NamedTuple, NotRequired, TypedDict, cast

import numpy as np

from verify_rates._arguments.values import PROBLEM, number
from verify_rates._experiment.caveats import find_in_data
from verify_rates._plots.data import Frame
from verify_rates._pricing.axes import Axis
from verify_rates._pricing.messages import Messages
from verify_rates._pricing.settings import BATCHES, DELTA, Choice, batches_of, hyper_parameters
from verify_rates._pricing.values import MAX_STEPS, as_numbers
from verify_rates._pricing.workload import format_model_size
from verify_rates._runs import problem_facts
from verify_rates._tuning.caches import make_entrant
from verify_rates._tuning.question import entries
from verify_rates._tuning.question.error_measures import MEASURES
from verify_rates._tuning.question.plan import Plan, read_batch_counts
from verify_rates._tuning.question.task import VISIBLE_RISE, Task, is_strongly_convex
from verify_rates._tuning.runs.entrant import Entrant
from verify_rates._tuning.runs.remarks import describe_runs, find_caveats
from verify_rates._tuning.runs.runner import FRESH_SEED_OFFSET, Run
from verify_rates._tuning.runs.seed_counts import MOST_SEEDS
from verify_rates._tuning.runs.tuner import Tuner
from verify_rates._tuning.runs.value_tuner import ValueTuner
from verify_rates.errors import UsageError, found, whole
from verify_rates.problems import get_problem
from verify_rates.solvers._hyper.learning_rate import with_gamma
from verify_rates.solvers._losses import require_error
from verify_rates.solvers._specs import split_spec
from verify_rates.solvers.compressors.base import FLOAT_BITS
from verify_rates.solvers.method import Method, _BuiltIn, _NameOf, get_method
from verify_rates.solvers.oracle import Oracle
from verify_rates.theory._notation.units import (
    FLOAT_BYTES,
    bits_per_second,
    seconds,
    size_bytes,
    with_prefix,
)
from verify_rates.theory._time_complexity.communication_rounds import RoundCount, count_rounds

# function gaps below this share of the first one are left out: rounding (1e-14 of f) would be 1e-4 of them and more
SHOWN = 1e-10
TARGET = 1e-4  # share of the first gap that a step size is tuned for
COUNTED = {
    "up": "a worker's own messages",
    "down": "what a worker receives",
    "both": "what a worker sends and gets",
}
HARDLY_LESS = 0.8  # of a cost without compression; above this share, compression has saved next to nothing
_ERRORS = ("function_gap", "distance", "grad_norm")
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
    {"label": "GD", "method": _BuiltIn("gd")},
    {"label": "compressed GD, rand-k", "method": _BuiltIn("cgd"), "compressor": "randk(k=3, scaled=true)"},
    {"label": "EF, top-k", "method": _BuiltIn("ef_sgd"), "compressor": "topk(k=3)"},
    {"label": "EF21, top-k", "method": _BuiltIn("ef21"), "compressor": "topk(k=3)"},
    {
        "label": "DD-EF, top-k, staleness 2",
        "method": _BuiltIn("dd_ef_sgd"),
        "compressor": "topk(k=3)",
        "hyper": {"tau": 2},
    },
    {"label": "local SGD, H = 8", "method": _BuiltIn("local_sgd"), "hyper": {"H": 8}},
    {"label": "ACCO", "method": _BuiltIn("acco")},
    {"label": "gossip on a ring", "method": _BuiltIn("gossip_sgd"), "topology": "ring"},
)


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
    seeds: int | None = None,
    data: str = "breast_cancer",
    grid: Sequence[float] = (),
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
    accumulate: int | str | Sequence[int] | None = None,
    measure: str = "function_gap",
) -> Frame:
    """Function gap against rounds, bits and seconds of several methods on real data, each at its own best step size.

    Each method is tuned as in ``compare``, for the fewest seconds until its mean gap is ``target`` times the first one.
    If no run gets there within ``rounds``, the one that comes nearest wins.  The search for a step size begins in the
    middle of ``grid``, in units of 1/L, if that is given.  ``overshoot=False`` rejects step sizes whose gap rises above
    its start.  ``measure`` may put "distance" or "grad_norm" in the place of the gap.  The curves have 8 ``seeds``;
    unless their number is given, more of them measure a noisy time.

    Bits are those that a worker sends, indices included; with ``bits="down"`` or ``"both"``, those that it receives,
    or their sum.  Seconds are those of the time line.  With
    ``size``, both are those of a model of this size that sends the same share of its entries.
    ``xscale`` is "linear" for a strongly convex problem, so that a linear rate is a straight line, and else "log".

    Columns
    -------
    rounds (M, R), gap, gap_low, gap_high (M, R): mean and range of the seeds; bits, seconds (M, R); gamma,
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
    require_error(measure, "figures")
    task = Task(oracle, is_strongly_convex(oracle), target, error=found(measure, _ERRORS, "measure of a figure"))
    plan = Plan(
        axes=(Axis("latency", [network["latency"]], {"bandwidth": network["bandwidth"]}),),
        network={
            "compute": network["compute"],
            "size": format_model_size(oracle.d, FLOAT_BYTES) if size is None else size,
        },
        runs={"engine": engine},
        seeds=Plan.seeds if seeds is None else whole(seeds, "seeds"),
        most_seeds=MOST_SEEDS if seeds is None else 0,
        batches=read_batch_counts(1 if accumulate is None and not network["compute"] else accumulate),
        most_rounds=whole(rounds, "rounds"),
        overshoot=overshoot,
    )
    subjects = [_subject(entry, task, plan) for entry in compared]  # wrong input is refused before the runs
    winners = []
    for entry, subject in zip(compared, subjects, strict=True):
        progress(f"running {entry['label']}")
        winners.append(_tuned(entry, subject, grid, rounds))
    shown = _shown_rounds(rounds, records)
    curves = [winner.columns(shown, bits) for winner in winners]
    parameters = {
        "problem": spec,
        "L": _unit(oracle),
        "d": oracle.d,
        "total_rounds": rounds,
        "seeds": plan.seeds,
        "grid": list(grid),
        "target": target,
        "target_gap": target * float(winners[0].gaps[0, 0]),
        "xscale": xscale,
        **network,
        "methods": [winner.described for winner in winners],
        "link": "fifo",
    }
    notes = [_headline(winners), *(line for winner in winners for line in _cancelled_gain(winner))]
    notes += [f"{caveat.text}." for caveat in find_in_data(oracle)]
    notes += _setting(task, rounds, network, bits)
    if task.error != _ERRORS[0]:
        parameters["error"] = MEASURES[task.error].description
    if bits != "up":
        parameters["bits"] = bits
    if any(len(winner.gaps) > 1 for winner in winners):
        notes.append("The picture smooths random runs over short stretches of each axis; the data have every point.")
    if not overshoot:
        parameters["overshoot"] = False
        notes.append("Learning rates at which the gap rises above its start are rejected.")
    if len(shown) < rounds:
        notes.append(f"The curves show {len(shown)} of the {rounds} rounds, so they may hide short spikes.")
    for winner in winners:
        notes += _choice(winner, bits)
    columns = {name: np.array([curve[name] for curve in curves]) for name in curves[0]}
    return Frame("methods", parameters, columns, tuple(notes))


def _shown_rounds(rounds: int, records: int) -> np.ndarray:
    if rounds <= records:
        return np.arange(1, rounds + 1)
    return np.unique(np.geomspace(1, rounds, records).round().astype(int))


# --- what is compared -------------------------------------------------------------------------------------------------


def compared(spec: str | Method, label: str | None = None) -> Entry:
    """A method to compare, from text: its name with hyper-parameters, compressor, topology and collective.

    A given gamma is not tuned.  Of values such as ``beta=[0.5, 0.9]``, the best is taken.

    >>> entry = compared("dd_ef_sgd(tau=2, compressor=topk:3)")
    >>> entry["label"], entry["hyper"]
    ('dd_ef_sgd, tau = 2, topk:3', {'tau': 2.0})
    """
    if not isinstance(spec, str):
        method = get_method(spec)
        return Entry(label=label or method.name, method=_NameOf(method), hyper={})
    name, unnamed, texts = split_spec(spec, "method")
    if unnamed:
        raise UsageError(f"{spec!r} takes key=value pairs, as in local_sgd(H=8).")
    entry = Entry(label=label or _label(name, texts), method=name, hyper={})
    for key, text in with_gamma(name, texts).items():
        if key in ("compressor", "topology", "collective", "gamma"):
            entry.update(cast(Entry, {key: text}))
        elif _is_list(text):
            entry.setdefault("choices", {})[key] = list(as_numbers(text, f"{key} of {name}"))
        else:
            entry["hyper"][key] = number(text, what=f"{key} of {name}")
    if not entry.get("collective", "ring").isidentifier():  # the scaling to another size would miss links in a node
        raise UsageError(
            f"the collective of {name} takes no options here; write a name such as ring or ring_all_gather."
        )
    _checked(entry)  # refuse a wrong name or value before the runs
    return entry


def _is_list(text: str) -> bool:
    return "|" in text or text.startswith("[")


def _label(name: str, texts: Mapping[str, str]) -> str:
    parts = [name]
    for key, text in texts.items():
        if not _is_list(text):
            parts.append(text if key in ("compressor", "topology", "collective") else f"{key} = {text}")
    return ", ".join(parts)


def _checked(entry: Entry) -> entries.Entry:
    method = get_method(entry["method"])
    given: dict[str, entries.Given] = {**entry.get("hyper", {}), **entry.get("choices", {})}
    return replace(entries.read_with_any_names(method, given), compressor=entry.get("compressor"))


def _subject(entry: Entry, task: Task, plan: Plan) -> Entrant:
    network = {**plan.network, "collective": entry.get("collective")}
    runs = {**plan.runs, "topology": entry.get("topology", "ring")}
    if "gamma" not in entry:  # a given step size belongs to the given batch
        task = task.with_full_pass(plan.batches)
    subject = make_entrant(_checked(entry), task, replace(plan, network=network, runs=runs))
    _first_step(entry, subject, [1.0], subject.mildest)
    return _with_limit_in_periods(subject)


def _with_limit_in_periods(subject: Entrant) -> Entrant:
    """The tuner cuts its runs after a number of periods, and a period may have more or fewer rounds than one."""
    rounds, choice = subject.plan.most_rounds, subject.mildest
    (steps,) = _count_rounds(subject, choice).steps_for(np.array([rounds]))
    periods = steps / subject.runner.steps_per_round(subject.complete(choice))
    if math.isnan(periods) or subject.entry.tosses_coins or periods == rounds:
        return subject
    return replace(subject, plan=replace(subject.plan, most_rounds=math.ceil(periods)))


def _count_rounds(subject: Entrant, choice: Choice) -> RoundCount:
    method = subject.entry.method
    return count_rounds(method, method.hypers(gamma=1.0, **hyper_parameters(subject.complete(choice))), MAX_STEPS)


def _first_step(entry: Entry, subject: Entrant, grid: Sequence[float], choice: Choice) -> float:
    """The given step size, whose text may use the problem's constants; or else the middle of the grid."""
    problem = subject.task.problem
    if "gamma" not in entry:
        return sorted(grid)[len(grid) // 2] / _unit(problem)
    letters = {name: value for name, value in problem.constants._asdict().items() if name in PROBLEM}
    letters |= {"n": problem.n, **entry.get("hyper", {}), **hyper_parameters(subject.complete(choice))}
    gamma = number(entry["gamma"], letters, f"gamma of {entry['method']}")
    if gamma <= 0:
        raise UsageError(f"gamma of {entry['method']} must be positive, not {gamma:g}.")
    return gamma


def _unit(problem: Oracle) -> float:
    """L, or 1 for a problem without a global smoothness constant."""
    L = problem.constants.L
    return L if L and math.isfinite(L) else 1.0


# --- the runs ---------------------------------------------------------------------------------------------------------


def _tuned(entry: Entry, subject: Entrant, grid: Sequence[float], rounds: int) -> _Tuned:
    first = partial(_first_step, entry, subject, grid) if len(grid) or "gamma" in entry else None
    measured = ValueTuner(subject, Tuner(subject, first=first, is_final="gamma" in entry))
    lattice = subject.search_space(subject.plan.links[0])
    if "gamma" in entry:  # it was chosen for the values that stand beside it
        usual = {BATCHES: subject.plan.batches[0], **subject.entry.method.hyper._field_defaults, **subject.entry.fixed}
        lattice = lattice.restrict({name: value for name, value in usual.items() if name not in subject.entry.lists})
    measured.tune(lattice)
    choice, found = measured.best_on(lattice)
    tuned = {setting.label: choice[setting.name] for setting in lattice.settings if setting.is_tuned}
    if "gamma" not in entry:
        tuned |= subject.open_values_at(choice)
    return _Tuned(entry, subject, choice, tuned, found.gamma, found.convergence.steps, rounds)


@dataclass(frozen=True)
class _Tuned:
    """A method with all of its parameters chosen.  ``tuned`` has those that a search chose, by their letters."""

    entry: Entry
    subject: Entrant
    choice: Choice
    tuned: Mapping[str, float]
    gamma: float
    steps: float
    most_rounds: int  # that the figure shows

    @property
    def label(self) -> str:
        """A user's own label stays as it is."""
        label = self.entry["label"]
        if label.split(",")[0] != self.entry["method"]:
            return label
        return label + "".join(f", {name} = {value:.5g}" for name, value in self.tuned.items())

    @property
    def hyper(self) -> dict[str, float]:
        return hyper_parameters(self.subject.complete(self.choice))

    @property
    def described(self) -> dict[str, object]:
        marks = {"expected": self.subject.entry.tosses_coins, "tuned": dict(self.tuned)}
        return {**self.entry, "label": self.label, "hyper": self.hyper, **{k: v for k, v in marks.items() if v}}

    @cached_property
    def round_count(self) -> RoundCount:
        return _count_rounds(self.subject, self.choice)

    @cached_property
    def round_ends(self) -> np.ndarray:
        """The steps after 0, 1, 2, ... rounds.  Coins make them fractions, and a round that never comes has NaN."""
        return self.round_count.steps_for(np.arange(self.most_rounds + 1))

    @property
    def rounds(self) -> float:
        """To the target; NaN if the figure ends before."""
        if not self.steps <= np.nanmax(self.round_ends):
            return math.nan
        return float(np.searchsorted(self.round_ends, self.steps))

    @cached_property
    def gaps(self) -> np.ndarray:
        """(seeds, rounds + 1) of the first seeds that have measured it, at the start and after every round."""
        subject, runner = self.subject, self.subject.runner
        settings = Choice(subject.complete(self.choice))
        ends = np.round(np.nan_to_num(self.round_ends)).astype(int)
        every = int(np.gcd.reduce(ends))
        seeds = runner.count_seeds(subject.task, settings, 1, fresh=True)
        record = runner.record(
            subject.task, Run(settings, self.gamma, int(ends.max()), every, seeds, FRESH_SEED_OFFSET)
        )
        gaps = record.values[:, ends // every]
        gaps[:, np.isnan(self.round_ends)] = math.nan
        if record.drifts:  # the mean of workers that drift apart may still converge
            gaps[:, 1:] = math.nan
        return gaps

    def costs(self, bits: str = "up") -> _Costs:
        """Of a late round."""
        costs, steps = self.subject.costs, self.round_count.late_steps_per_round
        sent, received = (steps * one for one in costs.bits_per_step(self.choice))
        seconds = steps * costs.seconds_per_step(self.subject.plan.links[0], self.choice)
        return _Costs(sent * (bits != "down") + received * (bits != "up"), seconds, sent, received)

    def columns(self, shown: np.ndarray, bits: str) -> dict[str, np.ndarray | float]:
        costs, link = self.subject.costs, self.subject.plan.links[0]
        resolved = np.isfinite(self.gaps) & (self.gaps > SHOWN * self.gaps[:, :1])
        gaps = np.where(resolved, self.gaps, math.nan)[:, shown]
        steps = np.fmax.accumulate(self.round_ends)[shown]
        sent, received = costs.bits(self.choice, steps)
        return {
            "rounds": shown.astype(float),
            "gap": gaps.mean(axis=0).clip(gaps.min(axis=0), gaps.max(axis=0)),
            "gap_low": gaps.min(axis=0),
            "gap_high": gaps.max(axis=0),
            "gamma": self.gamma,
            "bits": sent * (bits != "down") + received * (bits != "up"),
            "seconds": np.array([costs.seconds(link, self.choice, count) for count in steps]),
            "bits_per_round": self.costs(bits).bits,
            "seconds_per_round": self.costs().seconds,
            "rounds_to_target": self.rounds,
        }


def _peak(gap: np.ndarray) -> float:
    """The largest gap, divided by the first."""
    return float(np.nanmax(gap)) / float(gap[0]) if gap[0] > 0 else 1.0


# --- in words ---------------------------------------------------------------------------------------------------------


def _headline(winners: Sequence[_Tuned]) -> str:
    """Who needs the fewest rounds."""
    if arrived := [winner for winner in winners if math.isfinite(winner.rounds)]:
        first = min(arrived, key=lambda winner: winner.rounds)
        return f"fewest rounds to the target: {first.rounds:.0f}, by {first.label[:MAX_LABEL]}"
    task = winners[0].subject.task
    error = MEASURES[task.error].description
    return f"no method cuts the {error} to {task.target:g} of its start in {winners[0].most_rounds} rounds"


def _setting(task: Task, rounds: int, network: Mapping[str, float], bits: str) -> list[str]:
    """What all curves share, as lines of text."""
    problem, error = task.problem, MEASURES[task.error].description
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
        f"Curves show the {error} at the workers' mean model. "
        f"They begin after round 1, and end early below {SHOWN:g} of the starting {error}.",
        f"The target is {task.target:g} of the starting {error}. Each method is tuned for the fewest seconds to it,",
        f"  or else for the least {error} after {rounds} rounds.",
        "Its learning rate fits this problem only, and may be far above one with a guarantee.",
    ]


def _cancelled_gain(tuned: _Tuned) -> Iterator[str]:
    """A warning if compression shortens a worker's upload, but neither its download nor the round."""
    subject, n = tuned.subject, tuned.subject.task.problem.n
    if subject.messages is None:
        return
    whole_vectors = replace(subject, messages=Messages.of("identity", subject.task.problem.d))
    costs, uncompressed = tuned.costs(), replace(tuned, subject=whole_vectors).costs()
    sends_less = costs.sent < HARDLY_LESS * uncompressed.sent
    receives_as_much = costs.received >= HARDLY_LESS * uncompressed.received > 0
    takes_as_long = costs.seconds >= HARDLY_LESS * uncompressed.seconds
    if not (sends_less and receives_as_much and takes_as_long):
        return
    sent, dense, received = (with_prefix(bits, "bit") for bits in (costs.sent, uncompressed.sent, costs.received))
    is_dense = costs.received >= uncompressed.received
    yield (
        f"warning: the download cancels {'' if is_dense else 'most of '}the gain of compression for {tuned.label}. "
        f"A round takes {costs.seconds:.4g} s, and {uncompressed.seconds:.4g} s without compression."
    )
    download = "the dense average" if is_dense else f"the messages of the other {n - 1} workers"
    yield (
        f"  A worker sends {sent} in place of {dense}, but it receives {download} ({received}). "
        "Compress more, or let the server compress too, as saef does."
    )


def _choice(tuned: _Tuned, bits: str) -> Iterator[str]:
    """The parameters of one method, how they were chosen, and its costs."""
    subject, costs = tuned.subject, tuned.costs(bits)
    hyper = subject.entry.method.hypers(gamma=1.0, **tuned.hyper)._asdict()
    details = [f"{name}={value:g}" for name, value in hyper.items() if name != "gamma"]
    if batches_of(tuned.choice) > 1:
        details.append(f"gradient accumulation B={batches_of(tuned.choice)}")
    if tuned.tuned:
        details.append(f"with the best {' and '.join(tuned.tuned)}")
    if compressor := subject.runner.compressor(subject.task, tuned.choice):
        details.append(f"{compressor} keeps {tuned.choice[DELTA]:.1%}" if DELTA in tuned.choice else str(compressor))
    if len(tuned.gaps) > 1:
        details.append(f"mean and range of {len(tuned.gaps)} runs")
    in_brackets = f" ({', '.join(details)})" if details else ""
    outcome = f"needs {tuned.rounds:.0f} rounds" if math.isfinite(tuned.rounds) else "misses the target"
    yield (
        f"{tuned.label}: {_step_size(tuned)}{in_brackets}. It {outcome}. "
        f"A round sends {with_prefix(costs.bits, 'bit')} and takes {costs.seconds:.4g} s."
    )
    if (peak := _peak(tuned.gaps.mean(axis=0))) > 1 + VISIBLE_RISE:
        advice = "" if "gamma" in tuned.entry else " overshoot=False rejects such learning rates."
        yield f"  warning: the {MEASURES[subject.task.error].description} rises to {peak:.3g} times its start.{advice}"
    yield from (f"  {caveat.text}." for caveat in find_caveats(subject, [tuned.choice]))
    yield from (f"  {remark}." for remark in describe_runs(subject, [tuned.choice]))
    if subject.entry.tosses_coins:
        yield f"  {tuned.label} tosses coins, so its costs are expectations. Averages are timed as if all workers send."


def _step_size(tuned: _Tuned) -> str:
    problem = tuned.subject.task.problem
    in_units = f" = {tuned.gamma * _unit(problem):.4g}/L" if _unit(problem) == problem.constants.L else ""
    return f"gamma = {tuned.gamma:.6g}{in_units}, {'as given' if 'gamma' in tuned.entry else 'tuned'}"

"""``vr.compare``."""

from __future__ import annotations

import inspect
import itertools
import os
from collections.abc import Iterable
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

from verify_rates import sweeps
from verify_rates._compare import question
from verify_rates._compare.bounds import messages_of, subject_of
from verify_rates._compare.comparison import Comparison
from verify_rates._compare.gap import with_gap
from verify_rates._compare.kept import Kept
from verify_rates._compare.own_task import fitted
from verify_rates._compare.plan import Plan, Subject
from verify_rates._compare.question import Amount, Axis, Entry, MethodSpec, Range
from verify_rates._compare.result import Study
from verify_rates._compare.study import Studying
from verify_rates._compare.testbeds import Testbed, described
from verify_rates._compare.words import value_in_words
from verify_rates.arguments import userfile
from verify_rates.checks.processes import DIFFERS, KILLED, side_by_side
from verify_rates.checks.reports.notes import counted
from verify_rates.checks.reports.store import self_contained
from verify_rates.errors import UsageError, found, whole
from verify_rates.problems import get_problem
from verify_rates.solvers.engine.choice import ENGINES
from verify_rates.solvers.method import get_method
from verify_rates.solvers.method import methods as known_methods
from verify_rates.solvers.oracle import Compressor, Oracle
from verify_rates.support._progress import doing, shown
from verify_rates.theory.claims import Claim
from verify_rates.theory.inputs.bends import at_own_size
from verify_rates.theory.letters import units

MOST_SEEDS = 1000
SEARCH_SECONDS = 60  # for the theorems of one method, about convex and about nonconvex functions


@shown("compare")
def compare(
    methods: MethodSpec | Iterable[MethodSpec] = (),
    *,
    latency: Range | None = None,
    bandwidth: Range | None = None,
    delta: Range | None = None,
    compressor: str | Compressor | None = None,
    compute: Amount = "10ms",
    size: Amount = "50MB",
    collective: str | None = None,
    encode: Amount = 0.0,
    link: str = "fifo",
    workers: int | None = None,
    topology: str = "ring",
    sampled: int | None = None,
    problem: str | Oracle | Iterable[str | Oracle] | None = None,
    data: str | Path | None = None,
    target: float | None = None,
    claim: str | Claim | Iterable[str | Claim] | None = None,
    worst_case: bool = True,
    rates: bool = False,
    formula_seconds: float | None = None,
    seeds: int = 8,
    seed: int = 0,
    engine: str = "numba",
    jobs: int = 1,
    scheduler: str | None = None,
) -> Comparison:
    """The seconds that methods need to an accuracy, over a range of networks; with a verdict on their bounds.

    Each method gets three answers on each network, and each answer chooses its own step size, local steps H, delay tau
    and share delta.  The *measured* time is that of tuned runs.  The *predicted* time is that of the exact expected
    error on the problem's quadratic model.  The *worst case* is a band, from what an explicit function forces up to
    what is proved.  Steps are measured, and their seconds are modelled.

    The verdict is "disagrees" if a concrete run lies above a bound; "consistent" is no proof.
    Finished runs are kept, so a stopped call goes on.

    Parameters
    ----------
    methods : names or methods.  ``"slowmo(beta=0.5)"`` or ``(my_method, {"beta": 0.5})`` fixes hyper-parameters, and
        ``"ef_sgd(compressor=scaled_sign)"`` the compressor.
    latency, bandwidth : a value with its unit, a list, or a range ``LOW:HIGH:COUNT`` with equal ratios.  By default the
        latency goes from 1 ms to 10 s at 10 Gbit/s, and the bandwidth from 100 Mbit/s to 100 Gbit/s at 10 ms.
    delta : the share of the entries that a sparsifier keeps, or a range of it.  By default it is tuned.
    compressor : for every method that compresses, such as "scaled_sign", "rounded:8" or "low_rank:2".  By default each
        has its own, or else top-k.
    compute, size, collective, encode, link : as for :func:`verify_rates.timeline`.  The size is that of the model
        whose messages are timed, not that of the problem.
    workers : by default 4.
    topology, sampled : the graph of methods that gossip; the workers that every step draws.
    problem, data : one problem or several, and their data.  By default the logistic and the sigmoid loss on the digits.
    target : the accuracy, as a share of the first error.  That is the squared distance with strong convexity
        (by default 0.01), and else the squared gradient (0.001 for the sigmoid loss, and 0.05 for other problems).
    claim : claims, or their ids, that take the place of the theorems.
    worst_case : False leaves out the bounds and their verdict, which saves time.
    rates : also ask ``rate`` at the theorem's choice on every network.  Where it is sharper, the band ends there.
    formula_seconds : CPU seconds for the search of each theorem that is not stored; 0 skips the search.
        By default it is 60 with one problem, and 30 with several.
    seeds, seed : the number of fresh runs that measure a time, and the number that they share.
    engine, jobs, scheduler : as for :func:`verify_rates.sweep`.  A process takes one method on one problem at a time.

    Returns
    -------
    A comparison.  It prints as a summary with tables, and has ``plot``, ``to_frame``, ``latex`` and ``verdict``.

    Raises
    ------
    UsageError for bad input.  Unsupported for a claim that cannot be read as a bound for every number of steps.

    Examples
    --------
    >>> import verify_rates as vr
    >>> problem = "quadratic(d=4, mu=0.5)"
    >>> result = vr.compare(["gd", "ef_sgd"], problem=problem, latency="100ms", delta=0.5, seeds=3, worst_case=False)
    >>> result.to_frame()["method"].tolist()
    ['gd', 'ef_sgd']
    """
    claimed = question.claims_of(claim)
    entries = question.entries_of(methods, claimed, compressor)
    axes = question.axes_of(latency, bandwidth, delta)
    if not worst_case and (claimed or rates):
        raise UsageError("claims and rates are part of the worst case; ask for it, or leave them out.")
    beds = question.beds_of(problem, data, None if workers is None else whole(workers, "workers"), target, claimed)
    if whole(seeds, "seeds", 3) > MOST_SEEDS:
        raise UsageError(f"seeds must be at most {MOST_SEEDS}, not {seeds}.")
    runs = {"engine": found(engine, [*ENGINES, "auto"], "engine"), "topology": _as_text(topology)}
    plan = Plan(
        axes=tuple(_with_whole_entries(axis, entries, beds) for axis in axes),
        network={"compute": compute, "size": size, "collective": collective, "encode": encode, "link": link},
        runs=runs | ({} if sampled is None else {"sampled": sampled}),
        seeds=seeds,
        seed=whole(seed, "seed", 0),
        worst_case=bool(worst_case),
        rates=bool(rates),
        formula_seconds=SEARCH_SECONDS / min(len(beds), 2) if formula_seconds is None else formula_seconds,
    )
    if units.seconds(compute, "compute") == 0:
        raise UsageError("compute must be above 0, or more steps would cost nothing.")
    beds = [fitted(bed, entries, plan) for bed in beds]
    tasks = [_task(entry, bed, plan) for bed, entry in itertools.product(beds, entries)]
    found_by_task = _studies(tasks, whole(jobs, "jobs"), scheduler)
    subjects = [cache(partial(_subject, task)) for task in tasks]
    network = _network_in_words(plan, entries, beds)
    result = None
    for place, axis in reversed(list(enumerate(plan.axes))):
        studies = [with_gap(each[place], subject) for each, subject in zip(found_by_task, subjects, strict=True)]
        result = Comparison(axis.name, axis.values, network, studies, result, dict(axis.fixed))
    assert result is not None
    return result


def _as_text(given: object) -> object:
    """A path as a text, so that the file's content counts for kept runs."""
    return os.fspath(given) if isinstance(given, os.PathLike) else given


def _with_whole_entries(axis: Axis, entries: list[Entry], beds: list[Testbed]) -> Axis:
    """A compressor keeps a whole number of entries."""
    shares = axis.values if axis.name == "delta" else [axis.fixed.get("delta")]
    if shares[0] is None:
        return axis
    messages = [one for entry in entries if (one := messages_of(entry, beds[0], None))]
    if not messages:
        raise UsageError("delta has no effect, since none of the methods compresses; add one, such as ef_sgd.")
    if not any(one.is_tuned for one in messages):
        raise UsageError(f"delta has no effect on {messages[0].words}; leave it out, or name topk or randk without k.")
    smallest = min((bed.problem for bed in beds), key=lambda problem: problem.d)
    if round(shares[0] * smallest.d) < 1:
        raise UsageError(f"{smallest.name} has {smallest.d} entries, so delta must be at least 1/{smallest.d}.")
    if axis.name != "delta":
        return axis
    return replace(axis, values=sorted({round(share * smallest.d) / smallest.d for share in axis.values}))


def _network_in_words(plan: Plan, entries: list[Entry], beds: list[Testbed]) -> str:
    network, topology = plan.network, plan.runs["topology"]
    graph = f"the graph {topology}" if isinstance(topology, str) else "the given graph"
    parts = [" or ".join(counted(n, "worker") for n in sorted({bed.problem.n for bed in beds}))]
    parts += [f"gossip on {graph}"] if any("gossip" in entry.words for entry in entries) else []
    parts += [f"{plan.runs['sampled']} of them sampled"] if "sampled" in plan.runs else []
    parts.append(f"{value_in_words('latency', units.seconds(network['compute'], 'compute'))} a gradient")
    parts.append(f"{units.with_prefix(units.size_bytes(network['size'], 'size'), 'B')} a vector")
    parts += [f"averages by {network['collective']}"] if network["collective"] else []
    link = plan.axes[0].links[0]
    parts += (
        ["transfers timed by the measured rows"]
        if at_own_size(link.latency, link.bandwidth, transfer_bytes=lambda: 1.0)
        else []
    )
    return ", ".join(parts)


# --- processes, and kept runs -----------------------------------------------------------------------------------------


class _Task(NamedTuple):
    """One study.  ``files`` are the user's; ``stamp`` is empty if some function has no file."""

    entry: Entry
    bed: Testbed
    plan: Plan
    files: tuple[str, ...]
    names: frozenset[str]
    stamp: str
    kept: Kept


def _task(entry: Entry, bed: Testbed, plan: Plan) -> _Task:
    options = described(bed.problem)
    named = [*(options or {}).values(), *plan.runs.values(), entry.compressor or entry.method.compressor]
    names = sweeps._names(*map(_as_text, named))
    is_portable = all(userfile.loaded(inspect.getfile(f)) for f in sweeps._own_functions(entry.method, names))
    is_portable &= isinstance(entry.compressor, str | None)
    if not (is_portable and options and known_methods().get(entry.method.name) is entry.method):
        return _Task(entry, bed, plan, (), names, "", Kept())
    paths = (str(module.__file__) for module in userfile.loaded_modules())
    files = tuple(path for path in paths if os.path.isfile(path))
    stamp = sweeps._stamp(entry.method, names, files)
    is_named = isinstance(plan.runs_of(entry).get("topology", ""), str)  # a key cannot hold the content of an object
    return _Task(entry, bed, plan, files, names, stamp, Kept(stamp if is_named and self_contained(files) else ""))


def _studies(tasks: list[_Task], jobs: int, scheduler: str | None) -> list[list[Study]]:
    is_portable = all(task.stamp for task in tasks)
    if scheduler and not is_portable:
        raise UsageError("a cluster needs your functions in a file; load it with --from.")
    if not scheduler and (jobs == 1 or not is_portable):
        return [_study(task) for task in tasks]
    files = {file for task in tasks for file in (*task.files, *filter(os.path.isfile, task.names))}
    numbered = [(number, _by_names(task)) for number, task in enumerate(tasks)]
    done = {item[0]: result for item, result in side_by_side(_elsewhere, numbered, jobs, scheduler, sorted(files))}
    if None in done.values():
        raise UsageError(f"a comparison has failed: {KILLED}.")
    return [done[number] for number in range(len(tasks))]  # type: ignore[misc]


def _study(task: _Task) -> list[Study]:
    """One for each axis."""
    doing(f"{task.entry.label}: its theorem")
    subject, origin = subject_of(task.entry, task.bed, task.plan, task.kept)
    return Studying(subject).results(origin)


def _subject(task: _Task) -> Subject:
    return subject_of(task.entry, task.bed, task.plan, task.kept)[0]


def _by_names(task: _Task) -> _Task:
    """Another process finds the method and the problem by their names."""
    entry = replace(task.entry, method=task.entry.method.name)  # type: ignore[arg-type]
    bed = replace(task.bed, problem=described(task.bed.problem))  # type: ignore[arg-type]
    return task._replace(entry=entry, bed=bed, plan=replace(task.plan))  # the copy has no rounds, which hold steps


def _elsewhere(item: tuple[int, _Task]) -> list[Study]:
    task = item[1]
    userfile.load_all(task.files)
    entry = replace(task.entry, method=get_method(task.entry.method))
    if sweeps._stamp(entry.method, task.names, task.files) != task.stamp:
        raise UsageError(DIFFERS)
    bed = replace(task.bed, problem=get_problem(**task.bed.problem))  # type: ignore[arg-type]
    return _study(task._replace(entry=entry, bed=bed))

"""``vr.guarantee``: the proved rate at the constants of a run, beside what the run measured.

``guarantee`` finds the class of problems that the run lies in.  ``_rate`` proves a bound on the expected error for that
class, in terms of the *start*: ``D = ||x_0 - x*||^2``, or ``F0 = f(x_0) - inf f`` without convexity.  ``_beside_runs``
evaluates it at the ends of rounds, and repeats the runs with their seeds if a record is missing.  On request, the bound
of a claim (a published theorem) and exact worst cases are added.  If an assumption fails, the answer says which.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, NamedTuple, Unpack

import numpy as np

from verify_rates._guarantees.assumptions import ClassOfRun, Unmet, _compressors_of, class_of
from verify_rates._guarantees.claim_bounds import MEASURES, claimed_bounds, require_comparable
from verify_rates._runs import repeated
from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import plain
from verify_rates.checks._base.accuracy import accuracy_on
from verify_rates.errors import Unsupported, UsageError, found, whole
from verify_rates.solvers._engine.history import History, Setup
from verify_rates.solvers._engine.preparation import MAX_RECORDS
from verify_rates.solvers._worker_weights import require_equal_workers
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.rate import rate
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._notation.result_base import Told
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory.claims import Claim, claims

if TYPE_CHECKING:
    from matplotlib.figure import Figure

with later():
    from verify_rates.theory._worst_case.solve import worst_case

MIN_POINTS = 20  # a history with fewer records at the ends of rounds is run again
RESOLUTION = 100  # a bound is compared with runs down to this multiple of their accuracy
MAX_SHOWN_STEPS = 200  # of a worst case; the limit with noise is lower, and ``worst_case`` names it


class WorstCasePoint(NamedTuple):
    """The two ends of the worst case over the run's class after so many steps."""

    steps: int
    lower: float
    upper: float


@dataclass(frozen=True, repr=False)
class Guarantee(Told):
    """Runs, and the bound on their expectation.

    Attributes
    ----------
    history : the runs.  They were repeated with the same seeds if a record was missing.
    why : why there is no guarantee; empty if there is one.
    rate : the proved inequality for the class of the run.
    start : its D or F0.
    measure, running_mean : what is bounded, and whether it is averaged over all earlier steps.
    steps : (K,) ends of rounds.
    runs : (seeds, K) the bounded quantity.
    bound : (K,) inf where the rate says nothing, or where it is below what rounding lets a run show.
    claim, claimed : the id of a claim, and its bound (K,); inf where it says nothing.
    notes : what was asked for and is missing.
    """

    history: History
    why: str = ""
    rate: Rate | None = None
    start: float = math.nan
    measure: str = ""
    running_mean: bool = False
    steps: np.ndarray = field(default_factory=lambda: np.zeros(0, int))
    runs: np.ndarray = field(default_factory=lambda: np.zeros((0, 0)))
    bound: np.ndarray = field(default_factory=lambda: np.zeros(0))
    claim: str = ""
    claimed: np.ndarray | None = None
    worst_cases: tuple[WorstCasePoint, ...] = ()
    notes: tuple[str, ...] = ()

    @property
    def ok(self) -> bool:
        """Whether the run has a guarantee."""
        return self.rate is not None

    @property
    def mean(self) -> np.ndarray:
        """(K,) the mean over the seeds.  It estimates what the rate bounds; a single run may lie above the bound."""
        return self.runs.mean(axis=0)

    def plot(
        self, path: str | None = None, *, x: str = "steps", network: object = None, **style: Unpack[views._Style]
    ) -> Figure:
        """The runs under the bound; ``x`` and ``network`` are those of :meth:`History.plot`."""
        return views.figure(self, path, x=x, network=network, style=style)

    def facts(self) -> Iterator[tuple[str, str]]:
        """The start, and the last values."""
        if self.rate is None:
            return
        yield "start", f"{self.start:g}  (the D or F0 of this run)"
        for k in np.flatnonzero(np.isfinite(self.bound))[-1:]:
            runs = f"the mean of {len(self.runs)} runs" if len(self.runs) > 1 else "the run"
            yield f"step {self.steps[k]}", f"the bound is {self.bound[k]:.4g}, and {runs} is {self.mean[k]:.4g}"
        if self.claimed is not None:
            k = np.flatnonzero(np.isfinite(self.claimed))[-1]
            yield self.claim, f"claims {self.claimed[k]:.4g} at step {self.steps[k]}"
        for point in self.worst_cases:
            yield f"worst case at step {point.steps}", f"{point.lower:.6g} to {point.upper:.6g}"

    def __str__(self) -> str:
        if self.rate is None:
            return f"no guarantee for this run\n  {self.why}"
        return "\n".join([str(self.rate), *(f"  {note}" for note in self.notes)])

    __repr__ = __str__

    def to_dict(self) -> dict[str, object]:
        """Plain data, without the single runs."""
        if self.rate is None:
            return {"ok": False, "why": self.why}
        names = ("ok", "start", "measure", "running_mean", "steps", "mean", "bound", "claim", "claimed", "notes")
        worst_cases = [point._asdict() for point in self.worst_cases]
        return plain({name: getattr(self, name) for name in names} | {"worst_cases": worst_cases}) | {
            "rate": self.rate.to_dict()
        }


def guarantee(history: History, *, claim: str | Claim | None = None, worst_cases: Sequence[int] = ()) -> Guarantee:
    """Prove a rate for the class that a run lies in, and set it beside the run.

    The class has the largest L and the least mu of the workers' functions, a bound on the noise at every x, the
    heterogeneity, the compressor's constant and the spectrum of the graph.  The bound is on the expectation.
    If an assumption fails, ``ok`` is False and ``why`` names it.

    Strongly convex problems get a bound on the recorded measure, or else on the distance.  Convex ones get a bound on
    the running mean of the gap, and the others on that of the squared gradient.

    Parameters
    ----------
    history : the result of :func:`verify_rates.simulate`.
    claim : a claim, or its id.  Its bound is evaluated too, and it chooses the measure.
    worst_cases : numbers of steps at which the exact worst case is found.  With noise, more than 8 can take minutes.

    Returns
    -------
    A ``Guarantee``.  At the ``steps``, it has the ``mean`` of the runs and the ``bound`` on their expectation.
    ``rate`` is the proved inequality, and ``plot()`` draws both.

    Examples
    --------
    >>> import verify_rates as vr
    >>> run = vr.simulate("gd", "quadratic(sigma2=0.1)", {"gamma": 0.5}, steps=40, seeds=20, measures="distance")
    >>> proved = vr.guarantee(run)
    >>> round(proved.rate.factor, 4), bool((proved.mean <= proved.bound).all())
    (0.9025, True)
    """
    setup = getattr(history, "setup", None)
    if setup is None:
        raise UsageError("a guarantee needs a history that vr.simulate has made in this process.")
    setup = setup.as_it_ran()
    if isinstance(claim, str):
        catalogue = claims()
        claim = catalogue[found(claim, catalogue, "claim")]
    if claim is not None:
        require_comparable(claim, setup)
    horizons = _horizons(worst_cases, int(history.steps[-1]))
    try:
        require_equal_workers(setup.problem, "a proved bound")
        of_run = class_of(setup)
        proved = _rate(history, setup, of_run, claim)
        answer = _beside_runs(history, setup, proved, of_run.start + _norm_of_start(setup, proved))
    except (Unmet, Unsupported) as why:
        return Guarantee(history, why=str(why).rstrip("."))
    if _skips_start(proved) and (claim is not None or horizons):
        note = "this rate's mean leaves out the start, so claims and worst cases cannot stand beside it"
        return replace(answer, notes=(*answer.notes, note))
    if claim is not None:
        answer = _with_claim(answer, setup, claim)
    return _with_worst_cases(answer, setup, of_run, horizons)


def _horizons(worst_cases: Sequence[int], steps: int) -> list[int]:
    if isinstance(worst_cases, str) or not np.iterable(worst_cases):
        raise UsageError(f"worst_cases must list numbers of steps, such as [1, 2, 4], not {worst_cases!r}.")
    horizons = sorted({whole(N, "the steps of a worst case") for N in worst_cases})
    most = min(steps, MAX_SHOWN_STEPS)
    if horizons and horizons[-1] > most:
        raise UsageError(f"a worst case of this run can have at most {most} steps, not {horizons[-1]}.")
    return horizons


def _forms(history: History, of_run: ClassOfRun, claim: Claim | None) -> list[tuple[str, Take]]:
    """The measures to bound, the most wanted first."""
    if claim is not None:
        is_last = claim.take == "last" or (claim.take == "best" and of_run.strongly_convex)
        return [(str(claim.measure), Take.LAST if is_last else Take.MEAN_OF_STEPS)]
    if not of_run.strongly_convex:
        return [("function_gap" if of_run.convex else "grad_norm", Take.MEAN_OF_STEPS)]
    recorded = [name for name in history.values if name in MEASURES]
    return [(name, Take.LAST) for name in dict.fromkeys([*recorded[:1], "distance"])]


def _rate(history: History, setup: Setup, of_run: ClassOfRun, claim: Claim | None) -> Rate:
    rounds = max(1, int(history.rounds[-1]))
    reason = ""
    for measure, take in _forms(history, of_run, claim):
        try:
            goal = None if take is Take.LAST else rounds
            asked = partial(rate, setup.method, setup.hyper, measure=measure, take=take, rounds=goal)
            proved = asked(initial_value=of_run.start or 1.0, **of_run.arguments)
            if norm := _norm_of_start(setup, proved):
                proved = asked(initial_value=of_run.start + norm, **of_run.arguments)
        except (Unsupported, UsageError) as why:
            reason = str(why)
            continue
        if "D" in proved.statement and Key.COPIES not in proved.statement:
            raise Unmet("its rate counts from the method's fixed point, and nothing bounds the heterogeneity at x*")
        if proved.ok:
            return proved
        reason = f"{proved.status}: {proved.why}"
    raise Unmet(reason)


def _norm_of_start(setup: Setup, proved: Rate) -> float:
    """What copies of the model add to D or F0, if they start at 0."""
    if Key.COPIES not in proved.statement:
        return 0.0
    weight = 1.0 if Statement(proved.statement).has_minimiser else proved.statement["L"] / 2
    return weight * float(np.sum(setup.x0**2))


def _skips_start(proved: Rate) -> bool:
    """Whether a mean over N steps counts the states 1 to N, instead of 0 to N - 1."""
    return Key.MEAN_OVER in proved.statement


def _beside_runs(history: History, setup: Setup, proved: Rate, start: float) -> Guarantee:
    measure = proved.statement["measure"]
    running_mean = proved.statement["take"] != Take.LAST
    period = proved.steps_per_round
    last = int(history.steps[-1])
    if last < period * max(1, proved.first_round):
        raise Unmet(f"the rate begins at step {period * max(1, proved.first_round)}, and the run has only {last} steps")
    if running_mean:
        history = _with_records(history, setup, measure, every=1, needed=last + 1)
        steps = np.unique(np.geomspace(1, last // period, MAX_RECORDS).round().astype(int)) * period
        counted = history.values[measure][:, int(_skips_start(proved)) :]
        runs = np.cumsum(counted, axis=1)[:, steps - 1] / steps
    else:
        rounds = last // period
        every = period * math.ceil(rounds / MAX_RECORDS)
        history = _with_records(history, setup, measure, every, needed=min(rounds + 1, MIN_POINTS), period=period)
        ends = history.steps % period == 0
        steps = history.steps[ends]
        runs = history.values[measure][:, ends]
    bound = np.array([proved.bound(int(step) // period, start) for step in steps])
    unresolved = bound < _resolution(history, setup, measure)
    notes = tuple(_remarks(setup, bound, runs, unresolved, proved))
    bound[unresolved] = math.inf
    return Guarantee(history, "", proved, start, measure, running_mean, steps, runs, bound, notes=notes)


def _remarks(setup: Setup, bound: np.ndarray, runs: np.ndarray, unresolved: np.ndarray, proved: Rate) -> Iterator[str]:
    classes = [proved.statement.get(link) for link in ("compressor", "downlink")]
    links = zip(classes, _compressors_of(setup), strict=False)
    if any(kind and "omega" not in kind and getattr(compressor, "random", True) for kind, compressor in links):
        yield "the compressor is random, so its inequality and the bound hold in expectation over its draws"
    if getattr(setup.topology, "random", False):
        yield "the graphs are drawn at random, so the bound holds in expectation over them too"
    if bound.min() > runs[:, 0].mean():
        yield "the bound stays above the start of the run; a smaller step size or more steps may change that"
    if unresolved.any():
        yield "the curve of the bound ends where rounding hides the run"


def _with_records(history: History, setup: Setup, measure: str, every: int, needed: int, period: int = 1) -> History:
    """The history if it has enough records at multiples of the period; else the same runs with such records."""
    if measure in history.values and measure in setup.standard and np.sum(history.steps % period == 0) >= needed:
        return history
    return repeated(setup, steps=int(history.steps[-1]), measure=measure, every=every)


def _resolution(history: History, setup: Setup, measure: str) -> float:
    """The least value that the runs can measure."""
    coarser = float(np.finfo(history.settings.get("dtype", "float64")).eps / np.finfo(float).eps)
    accuracy = accuracy_on(setup.problem, measure, 0.0)
    if coarser == 1:
        return RESOLUTION * accuracy
    return accuracy * (coarser if measure == "function_gap" else coarser**2)


def _with_claim(answer: Guarantee, setup: Setup, claim: Claim) -> Guarantee:
    try:
        claimed = claimed_bounds(claim, setup, answer.steps)
    except Unmet as why:
        return replace(answer, notes=(*answer.notes, f"the claim {claim.id} does not apply: {why}"))
    name = claim.id + (" (known to be false)" if claim.expect == "fails" else "")
    notes = list(answer.notes)
    if claim.take == "best":
        notes.append(f"{claim.id} bounds the least expectation over the steps so far, so a later step may lie above it")
    if claim.unknown_constants:
        name += f" (with {' = '.join(claim.unknown_constants)} = 1)"
        notes.append(f"the constants of {claim.id} are unknown, so only the shape of its curve counts")
    return replace(answer, claim=name, claimed=claimed, notes=tuple(notes))


def _with_worst_cases(answer: Guarantee, setup: Setup, of_run: ClassOfRun, horizons: list[int]) -> Guarantee:
    after = partial(
        worst_case,
        setup.method,
        setup.hyper,
        measure=answer.measure,
        take="mean" if answer.running_mean else "last",
        initial="distance" if of_run.convex else "function_gap",
        initial_value=of_run.start,
        **of_run.arguments,
    )
    points = []
    notes = list(answer.notes)
    for steps in horizons:
        try:
            worst = after(steps=steps)
        except (Unsupported, UsageError) as why:
            notes.append(f"no worst case at step {steps}: {str(why).rstrip('.')}")
            continue
        if math.isfinite(worst.upper):
            points.append(WorstCasePoint(steps, worst.lower, worst.upper))
        else:
            notes.append(f"no worst case at step {steps}: {worst.status}")
    return replace(answer, worst_cases=tuple(points), notes=tuple(notes))

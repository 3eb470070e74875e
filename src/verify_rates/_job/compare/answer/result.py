"""What a comparison has found, as plain data.  Seconds are inf if the accuracy is never reached, and NaN if unknown.

A ``Study`` is one method on one problem, over a range of networks.  For each network it has a ``Point`` with the
seconds of tuned runs, those predicted on a quadratic model, and the worst case.  That lies between what an explicit
function forces and what a bound promises.  A ``Trace`` has the errors along the runs, and a ``Statement`` the bound as
text.

The names of the fields are the keys of stored comparisons, so they cannot change.
"""

import math
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple

import numpy as np

from verify_rates._job.experiment.caveats import Caveat
from verify_rates._job.experiment.explained_times import FORCED_BY_CLASS, OPEN_TO_PROOFS
from verify_rates._job.experiment.record import Experiment
from verify_rates._job.experiment.times import ERRORS
from verify_rates._job.race.record import AVERAGED_ITERATE, LAST_ITERATE, MEAN, is_miss
from verify_rates._job.tuning.question.error_measures import error_in_words
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._measurements import traces

TAKES = {
    "last": LAST_ITERATE,
    "best": "least value so far",
    "mean": MEAN,
    "mean_of_steps": MEAN,
    "average_iterate": AVERAGED_ITERATE,
}


@dataclass(frozen=True)
class Pending[Value]:
    """A value that is computed when it is first read.  Data and copies have ``unknown`` until then."""

    compute: Callable[[], Value]
    unknown: Value

    def __reduce__(self) -> tuple[Callable[[Value], Value], tuple[Value]]:
        return _itself, (self.unknown,)


def _itself[Value](value: Value) -> Value:
    return value


class Outcome(StrEnum):
    """The verdict on one bound."""

    CONTRADICTED = "contradicted"  # by a concrete run
    CONSISTENT = "consistent"
    INCONCLUSIVE = "inconclusive"  # a limit of the search has stopped a growing constant
    UNTESTED = "untested"


class Basis(StrEnum):
    """Where the bound of a method comes from."""

    THEOREM = "theorem"  # for all parameters, and proved
    CLAIM = "claim"  # from a paper or from the user
    ORDER = "order"  # a claim in O(...), with unknown constants
    RATE = "rate"  # for given parameter values
    RUNS = "runs"  # there is no bound


@dataclass(frozen=True)
class Point:
    """Seconds to the accuracy on one network.

    Attributes
    ----------
    value : of the latency, the bandwidth or delta.
    tuned, tuned_low, tuned_high : on the data, at the best settings and step size; with a 95 % interval over seeds.
    tuned_steps, tuned_seeds : the steps of that run, and the seeds that have measured them; 0 if that is not known.
    tuned_run : the length of these runs, the distance of their records, and their engine, as for ``simulate``.
    tuned_by_start : on a trace, the seconds from each of the starts that all methods share; ``tuned`` is their mean.
    tuned_batches, predicted_batches, batches : those that a gradient averages: in runs, on the model and in the bound.
    at_given_batch : the measured seconds of SGD without accumulation.
    unpaid, at_ends : in words, the ideas that tuning has turned off, and the values at an end of their range.
    ends : those last values by their names.
    turned_off, reduces_to : the values that turn them off, as "H = 1", and the simpler method that is left.
    predicted, predicted_settings, predicted_gamma : on the problem's quadratic model, at the model's best choice.
    at_prediction : on the data, at that choice.
    prediction_failed : those two differ by more than a factor of 1.5, or tuned runs are twice as fast.
    tunes_more : the runs have tuned values that the prediction has not.
    rule_settings : the choice of DeCo's rule for the timed model.  The runs round it to whole entries of the problem.
    forced : what an explicit function of the bound's class forces, at the best choice for it.
    settings, gamma : with which the bound needs the fewest seconds.
    pace : the seconds of one step at these settings.
    regime : what limits these seconds: compute, latency or bandwidth.
    bound, at_numbers : by the bound; and by a proof of ``rate`` for just these settings and this step size.
    hard, data : up to version 3.0, of runs at these values: on a hard function, and on the user's problem.
    """

    value: float
    tuned: float
    tuned_low: float
    tuned_high: float
    tuned_settings: dict[str, float]
    tuned_gamma: float
    settings: dict[str, float] = field(default_factory=dict)
    gamma: float = math.nan
    regime: str = ""
    bound: float = math.nan
    at_numbers: float = math.nan
    hard: float = math.nan
    data: float = math.nan
    pace: float = math.nan
    forced: float = math.nan
    predicted: float = math.nan
    predicted_settings: dict[str, float] = field(default_factory=dict)
    predicted_gamma: float = math.nan
    at_prediction: float = math.nan
    prediction_failed: bool = False
    tuned_steps: float = math.nan
    tuned_batches: int = 1
    predicted_batches: int = 1
    batches: int = 1
    at_given_batch: float = math.nan
    unpaid: str = ""
    at_ends: str = ""
    tuned_seeds: int = 0
    tuned_by_start: list[float] = field(default_factory=list)
    tuned_run: dict[str, object] = field(default_factory=dict)
    turned_off: str = ""
    reduces_to: str = ""
    tunes_more: bool = False
    rule_settings: dict[str, float] = field(default_factory=dict)
    ends: dict[str, float] = field(default_factory=dict)
    _experiment: Pending[Experiment | None] | None = field(default=None, compare=False, repr=False)

    @property
    def experiment(self) -> Experiment:
        """The experiment whose runs repeat ``tuned_steps`` and ``tuned``."""
        if self._experiment and (experiment := self._experiment.compute()):
            return experiment
        raise Unsupported("the experiment of a stored comparison, which lacks its problem; compare again")

    @property
    def upper_edge(self) -> float:
        """The seconds of the bound, or of a proof for just its values if that is sharper."""
        return self.at_numbers if self.at_numbers < self.bound else self.bound

    @property
    def is_mispredicted(self) -> bool:
        return is_miss(self.predicted, self.tuned)


@dataclass(frozen=True)
class Trace:
    """The tuned runs on one network, at their recorded steps.

    Attributes
    ----------
    target : the error that they were to reach.
    error, low, high : the mean over the seeds, and a range that holds it and the first few seeds.
    sent, received : the bits of one worker.
    """

    target: float
    steps: list[float]
    error: list[float]
    low: list[float]
    high: list[float]
    sent: list[float]
    received: list[float]
    seconds: list[float]


class Choices(NamedTuple):
    """What a rule has chosen in each step, from one ``start`` in a bandwidth ``trace``.

    ``seconds`` has the beginning of each step, and the end of the last one.
    """

    trace: traces.Trace
    start: float
    seconds: np.ndarray
    measured_bandwidth: Sequence[float]
    tau: Sequence[int]
    delta: Sequence[float]

    def bandwidth_at(self, seconds: np.ndarray) -> np.ndarray:
        return np.array([self.trace.bandwidth_at(self.start + time) for time in seconds], float)


@dataclass(frozen=True)
class Arrived:
    """The updates of an asynchronous method on one network, at its tuned values.

    Attributes
    ----------
    buffer : a round takes the first so many updates of the workers.
    tau, dropped : an update that is older than so many rounds is paid for and dropped; and the fraction of these.
    mean_age : in rounds, of the updates that are used.
    shares : each worker's share of these.
    buffer_of_shares, shift : up to version 3.0, the buffer that gives these shares, and the error at the minimiser of
        the objective with them as weights, over the first error.
    reweighted : the server divides each update by its worker's share.
    """

    workers: int
    buffer: int
    tau: int
    mean_age: float
    dropped: float
    shares: list[float]
    buffer_of_shares: int = 0
    shift: float = math.nan
    reweighted: bool = False


@dataclass(frozen=True)
class Tuning:
    """What the tuning of a method could choose.

    Attributes
    ----------
    settings : what was tuned beside the step size and the batch.
    batches : the numbers of batches that a gradient could average; none if its gradients are exact.
    """

    settings: list[str]
    batches: list[int]
    schedule: str
    has_momentum: bool


@dataclass(frozen=True)
class Goal:
    """The fields of a race's record on what is timed.  A level of the loss has no ``target``, but a ``phrase``."""

    measure: str
    take: str
    target: float
    phrase: str = ""

    @classmethod
    def of(cls, measure: str, take: str, target: float, loss: float | None = None) -> Goal:
        error = error_in_words(measure)
        measure = next((name for name in ERRORS if error_in_words(name) == error), error)
        if loss is None:
            return cls(measure, TAKES[take], target)
        return cls(measure, TAKES[take], math.nan, f"a {error} of {loss:.4g}")


@dataclass(frozen=True)
class Facts:
    """What the sentences on a study say, for the code that acts on it.

    Attributes
    ----------
    split : how the samples were dealt to the workers, as the problem's option ``shards`` names it.
    is_loss : the error is a loss, which need not fall to 0.
    is_reference : the method was added to those that the user has asked for.  Such methods come last.
    goal, bound_goals : that of the runs, and those of the bounds.  There are none before version 3.0.
    warnings : those of the study's remarks that reach the short answer, beside the caveats.
    """

    split: str
    is_loss: bool
    caveats: list[Caveat]
    is_reference: bool = False
    goal: Goal | None = None
    bound_goals: list[Goal] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class Gap:
    """The bound's seconds over those of the tuned runs at one point, as a product.

    Attributes
    ----------
    proof, easy_data : the proved time over the forced one, and that over the tuned one.
    short_step, at_numbers : before version 2.0, a tuned run on the hard function stood for the forced time.  The bound
        over it was split into ``proof`` and ``short_step``, and ``rate`` left ``at_numbers`` of the former.
    """

    value: float
    proof: float
    easy_data: float
    short_step: float = 1.0
    at_numbers: float = math.nan

    @classmethod
    def at(cls, point: Point) -> Gap | None:
        """Return None if one of the times is missing."""
        if not all(map(math.isfinite, (point.bound, point.forced, point.tuned))):
            return None
        return cls(point.value, proof=point.bound / point.forced, easy_data=point.forced / point.tuned)

    @property
    def factors(self) -> dict[str, float]:
        return {OPEN_TO_PROOFS: self.proof * self.short_step, FORCED_BY_CLASS: self.easy_data}

    @property
    def total(self) -> float:
        return self.proof * self.short_step * self.easy_data


@dataclass(frozen=True)
class Statement:
    """A bound for all parameters on a quantity.

    Attributes
    ----------
    compressor : "contractive", "unbiased", or empty if the method has none.
    region : the limit of the step size, and the other conditions.
    seconds : the order in seconds, with its regimes.  In LaTeX, ``remarks_latex`` has all but the order.
    """

    quantity: str
    compressor: str
    bound: str
    region: list[str]
    seconds: str
    bound_latex: str
    region_latex: list[str]
    seconds_latex: str
    remarks_latex: str

    @property
    def symbols(self) -> set[str]:
        """The names in the bound and in its conditions."""
        return set(re.findall(r"[A-Za-z]\w*", " ".join([self.bound, *self.region])))


@dataclass(frozen=True)
class Study:
    """One method on one problem.

    Attributes
    ----------
    method, title : as the user has written it, and with its usual name.
    accuracy, bound_accuracy : in words; that of the runs and the prediction, and that of the worst case.
    origin : the claim's id; or why there is no theorem for all parameters.
    compressor : in words; empty if the method has none.
    defaults : the hyper-parameters that nobody has chosen.
    fixed : in results of version 1.0, the hyper-parameters that the bound has imposed on the runs.
    functions : up to version 3.0, the class of the problem, if it is neither "strongly convex" nor "nonconvex".
    task : sentences on its data and its target.
    traces, arrivals : one for each point.  Only an asynchronous method has arrivals.
    is_measured : False if only the prediction was asked for.  Then nothing is known of tuned runs.
    line, predicted_line : before version 2.0, the proved and the predicted seconds between the points, for a figure.
    remarks : sentences on what is unusual about its task, or about the seconds of its steps.
    doubts : those among them for which its problem gets no winner; None if it was stored before version 1.6.
    facts : None if it was stored before version 1.8.
    shortfall : why runs have no time on some network.
    has_unchecked_rate : a rate among its bounds is not independently checked.
    unmet : conditions of the bound that the problem violates.
    least_promised : the best accuracy of a bound that misses the wanted one, as a fraction of the first error.
    outcome, finding, evidence : the verdict on the bound, its sentence, and its data with the witness.
    runs_tested, runs_on_data : up to version 3.0, the runs that have tested the bound; all, and those on the data.
    objections : what speaks against the bound.
    gap : why the bound lies above the runs, on the middle network.
    exponents : up to version 3.0, how the steps of the bound and of runs on a hard function grow with each quantity.
    """

    method: str
    problem: str
    convex: bool
    accuracy: str
    basis: Basis
    origin: str
    points: list[Point]
    statement: Statement | None = None
    fixed: dict[str, str] = field(default_factory=dict)
    line: list[tuple[float, float, str]] = field(default_factory=list)
    exponents: list[dict[str, object]] = field(default_factory=list)
    gap: Gap | None = None
    unmet: list[str] = field(default_factory=list)
    runs_tested: int = 0
    runs_on_data: int = 0
    objections: list[str] = field(default_factory=list)
    title: str = ""
    bound_accuracy: str = ""
    compressor: str = ""
    defaults: dict[str, float] = field(default_factory=dict)
    predicted_line: list[tuple[float, float]] = field(default_factory=list)
    why_no_prediction: str = ""
    why_not_forced: str = ""
    shortfall: str = ""
    has_unchecked_rate: bool = False
    least_promised: float = math.nan
    outcome: Outcome = Outcome.UNTESTED
    finding: str = ""
    evidence: dict[str, object] = field(default_factory=dict)
    remarks: list[str] = field(default_factory=list)
    functions: str = ""
    task: list[str] = field(default_factory=list)
    tuning: Tuning | None = None
    traces: list[Trace] = field(default_factory=list)
    is_measured: bool = True
    arrivals: list[Arrived] = field(default_factory=list)
    doubts: list[str] | None = field(default_factory=list)
    facts: Facts | None = None
    _courses: Sequence[Sequence[Choices]] = field(default=(), compare=False, repr=False)  # by point and start

    @property
    def experiment(self) -> Experiment:
        """The experiment of its only point."""
        if len(self.points) > 1:
            raise UsageError("each network or cell has its own experiment; pick one, as points[0].experiment.")
        return self.points[0].experiment

    @property
    def is_claim(self) -> bool:
        return self.basis in (Basis.CLAIM, Basis.ORDER)

    @property
    def assumes_mixing(self) -> bool:
        """Whether its theorem has the constant s of a mixing matrix.  No claim about gossip can be compared."""
        return self.statement is not None and not self.is_claim and "s" in self.statement.symbols

    @property
    def is_doubtful(self) -> bool:
        """Whether the search has left a doubt, or a claim was not tested at all."""
        return self.outcome is Outcome.INCONCLUSIVE or (self.is_claim and self.outcome is Outcome.UNTESTED)

    @property
    def is_tested(self) -> bool:
        """Whether a run could have spoken against the bound, and no doubt is left."""
        return self.outcome in (Outcome.CONSISTENT, Outcome.CONTRADICTED)

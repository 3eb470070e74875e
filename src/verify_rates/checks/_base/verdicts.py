"""Turn the evidence on a claim into a verdict.

A ``Check`` is one piece of evidence: an interval [lower, upper] for the observed value, beside the bound.  For an upper
bound, ``outcome`` says "refuted" if lower exceeds it.  It says "holds" if the interval is that of the whole class and
stays within the bound, and "consistent" if a mere run does not beat it.  A sample refutes only with an e-value of at
least 1/LEVEL.  ``judge`` combines the outcomes of all checks of a claim.
"""

import enum
import math
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field, fields, replace
from typing import Any, SupportsFloat, cast

from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import plain
from verify_rates._support.private_data import for_others, without_samples
from verify_rates._support.significant_digits import count_in_words, rounded
from verify_rates.checks._base.declaration_checks import BROKEN
from verify_rates.checks._base.records import Json, Values
from verify_rates.theory.claims import Claim, Point

with later():
    from verify_rates.checks._base.pieces.problem import Small
    from verify_rates.checks._base.plane_functions import Plane
    from verify_rates.checks._base.statistics import e_value
    from verify_rates.theory._quadratic.parabolas import Parabolas

SCHEMA_VERSION = 1
WORST_CASE = "worst case"
PART = "part of the worst case"
MOSTLY_UNTESTED = "most powers in an O(...) went untested"
DIVERGENCE = "the method diverges"  # how a remark on a counterexample begins that no constant repairs
TERM_BY_TERM = "terms"

# A worst case is solved to about 1e-8 relative; a bound is separated from it only beyond this share of the bound.
RTOL_SDP = 1e-6
# Runs and closed forms are double precision; rounding accumulates over at most 1e5 steps.
RTOL_RUN = 1e-9
# Sampling refutes only at this error probability per claim, twice, on fresh seeds.
LEVEL = 1e-6

_LIMITED_SIDES = {"<=": (True, False), ">=": (False, True), "==": (True, True)}  # above, below
_SEARCHES = {
    "constant": "search for a constant",
    TERM_BY_TERM: "search term by term",
}  # kinds that have no single point
# The fields of a check that JSON leaves out where they are empty.
_OPTIONAL = ("every_n", "conditional_on", "assumes", "tested", "cannot_refute", "failed_when_looser")
_OLD_DOUBTS = ("so a sample cannot refute the claim", "a sample cannot show that all runs stay")
_NOT_FINITE = {"inf": math.inf, "-inf": -math.inf, "nan": math.nan}  # JSON has them as texts


class Verdict(enum.Enum):
    """The verdict on a claim.  ``sentence`` explains it."""

    CERTIFIED = "certified"
    HOLDS = "holds"
    CONSISTENT = "consistent"
    REFUTED = "refuted"
    INCONCLUSIVE = "inconclusive"
    NOT_CHECKABLE = "not checkable"

    @property
    def sentence(self) -> str:
        return {
            Verdict.CERTIFIED: "an exact certificate proves it for the stated range, or at every checked parameter",
            Verdict.HOLDS: "the exact value stays within the bound at every checked parameter",
            Verdict.CONSISTENT: "no run and no search beat the bound",
            Verdict.REFUTED: "a concrete instance beats the bound",
            Verdict.INCONCLUSIVE: "the evidence does not separate the observed value from the bound",
            Verdict.NOT_CHECKABLE: "it states nothing that can be checked",
        }[self]


PASSES = (Verdict.CONSISTENT, Verdict.HOLDS, Verdict.CERTIFIED)  # the weakest first


class State(enum.StrEnum):
    """Whether a check is evidence.  The values are the texts with which a stored status begins."""

    OK = "ok"
    NOT_APPLICABLE = "not applicable"
    UNSUPPORTED = "not supported"
    BROKEN = BROKEN
    DISPUTED = "two readings disagree"
    FAULT = "a part of the search broke"
    CUT_SHORT = "the search was cut short at its limit of work"
    FAILED = "failed"

    def because(self, reason: object) -> Status:
        """The status of a check in this state.

        >>> Check("runs", {}, None, 0, 0, status=State.UNSUPPORTED.because("a sign")).reason
        'a sign'
        """
        return Status(f"{self}: {reason}", self)


class Status(str):
    """A sentence that carries its state, so that the two are always replaced together."""

    state: State

    def __new__(cls, text: str, state: State = State.FAILED) -> Status:
        status = super().__new__(cls, text)
        status.state = state
        return status


def failure(reason: str) -> Status:
    """The status of a check that failed for this reason, whatever its words.  A status keeps its own state."""
    return reason if isinstance(reason, Status) else Status(reason)


_STATES = {state.value: state for state in State}
VETOES = (State.BROKEN, State.DISPUTED, State.FAULT, State.CUT_SHORT)  # one such check keeps a claim from passing


@dataclass(frozen=True)
class Check:
    """One piece of evidence: an interval for the observed value beside the bound.

    Attributes
    ----------
    kind : worst case | moments | runs | search | identity | formula.
    parameters : where it was checked.
    bound : the claim's value there (None where the claim compares nothing).
    lower, upper : what the observed value certainly reaches, and never exceeds as far as this check knows
        (inf where the check has no upper end, as in simulations).
    status : ``state`` and ``reason`` in one text, as reports store them; only ``State.OK`` is evidence.
    proves : True where [lower, upper] encloses the exact value over the whole class at these parameters.
    rtol : the relative accuracy at which lower and upper are known.
    evidence_against : for samples, the e-value against "the mean stays within the bound" (None: deterministic).
    every_n : the bound is proved for every N that is a multiple of this number (0: for the point's own N).
    conditional_on : the user's operators on whose declared inequalities ``upper`` rests.
    assumes : what ``upper`` assumes of the step's calls, beyond the claim's setting.
    tested : for a search on parabolas, what its runs did and did not test; ``schema.json`` describes it.
    cannot_refute : its sample refutes no bound, for example because the measure may be negative.
    failed_when_looser : a run beat the bound under a looser reading of O(...) in the conditions.
    """

    kind: str
    parameters: Values
    bound: float | None
    lower: float
    upper: float
    relation: str = "<="
    status: str = State.OK
    proves: bool = False
    certified: bool = False
    rtol: float = RTOL_RUN
    evidence_against: float | None = None
    samples: list[float] = field(default_factory=list)
    solver: str = ""
    seeds: list[int] = field(default_factory=list)
    seconds: float = 0.0
    message: str = ""
    witness: Json | None = None
    every_n: int = 0
    conditional_on: list[str] = field(default_factory=list)
    tested: Json | None = None
    assumes: list[str] = field(default_factory=list)
    cannot_refute: bool = False
    failed_when_looser: bool = False

    def __post_init__(self) -> None:
        if not isinstance(self.status, Status):  # a bare state, or the text of an old file or of a user's own check
            state = _STATES.get(str(self.status).partition(": ")[0], State.FAILED)
            object.__setattr__(self, "status", Status(self.status, state))

    @property
    def state(self) -> State:
        """Whether the check is evidence."""
        return cast(Status, self.status).state

    @property
    def reason(self) -> str:
        """Why the check is in its state; empty if the status does not say."""
        return self.status.removeprefix(self.state).removeprefix(": ")

    @property
    def where(self) -> str:
        """The parameter point as text."""
        point = (self.witness or {}).get("point", self.parameters)
        of_the_run = ("method", "hyper", "steps", "letters") if "hyper" in point else ()
        letters = {name: value for name, value in point.items() if name not in of_the_run and value is not None}
        return shown(letters) or "its only point"

    def with_remark(self, remark: str) -> Check:
        return replace(self, message="; ".join(filter(None, (self.message, remark))))

    def as_certified(self, inflation: SupportsFloat) -> Check:
        """The check after a certificate has proved its bound, times ``1 + inflation``."""
        return replace(self, certified=True).with_remark(f"certified in fractions to a factor 1+{float(inflation):g}")

    def to_json(self) -> Json:
        data = asdict(self) | {"status": str(self.status), "state": self.state.name.lower()}
        return plain({name: value for name, value in data.items() if value or name not in _OPTIONAL})

    def to_dict(self) -> Json:
        """The same for others: it names given samples by their checksum."""
        return for_others(self.to_json())

    def __repr__(self) -> str:
        return f"Check({', '.join(f'{name}={value!r}' for name, value in self.to_dict().items())})"


def check_from(entry: Point) -> Check:
    """A check from its plain data; ValueError where it is one of another version."""
    data = {name: value if name == "witness" else restored(value) for name, value in entry.items() if name != "state"}
    if {*data, *_OPTIONAL} != {known.name for known in fields(Check)}:
        raise ValueError("a check of another version")
    if "state" not in entry:  # before version 1.6, only the sentences had these facts
        data["cannot_refute"] = any(phrase in str(data["message"]) for phrase in _OLD_DOUBTS)
    elif state := State.__members__.get(str(entry["state"]).upper()):
        data["status"] = Status(data["status"], state)
    else:
        raise ValueError("a check in an unknown state")
    return Check(**data)


def restored(value: object) -> Any:
    """Plain data with its infinite and undefined numbers."""
    if isinstance(value, str):
        return _NOT_FINITE.get(value, value)
    if isinstance(value, list):
        return [restored(item) for item in value]
    if isinstance(value, dict):
        return {name: restored(item) for name, item in value.items()}
    return value


def no_evidence(kind: str, claim: Claim, point: Point, status: str, message: object) -> Check:
    """The check of a point at which nothing was measured."""
    return Check(kind, dict(point), None, math.nan, math.nan, claim.relation, status, message=str(message))


def disputed(check: Check, reason: str) -> Check:
    """The check after another reading has contradicted it.  Nothing of it is evidence then."""
    return replace(check, status=State.DISPUTED.because(reason), certified=False, witness=None)


def kinds_in_words(checks: Iterable[Check]) -> str:
    """What the checks are, and at how many points.

    >>> kinds_in_words([Check(kind, {}, None, 0, 0) for kind in ("worst case", "worst case", "constant")])
    'worst case at 2 points, search for a constant'
    """
    counts = Counter(check.kind for check in checks)
    return ", ".join(
        _SEARCHES.get(kind) or f"{kind} at {count} point{'s' * (count > 1)}" for kind, count in counts.items()
    )


def shown(point: Mapping[str, object]) -> str:
    """A parameter point as text.

    >>> shown({"N": 2, "problem": {"name": "huber", "c": 0.5}})
    'N = 2, problem = (name = huber, c = 0.5)'
    """
    return ", ".join(f"{name} = {_shown_value(value)}" for name, value in point.items())


def _problem_in_words(problem: Point) -> str:
    """The functions of a search; empty for another problem."""
    if problem.get("name") == "small":
        return Small.from_dict(dict(problem)).in_words()
    if problem.get("name") == "plane":
        return Plane.from_dict(dict(problem)).in_words()
    return Parabolas.from_dict(problem).in_words() if problem.get("name") == "parabolas" else ""


def _shown_value(value: object) -> str:
    if isinstance(value, Mapping):
        return f"({_problem_in_words(value) or shown(without_samples(dict(value)))})"
    if type(value) is int:
        return count_in_words(value, separator="")
    return rounded(value, 6) if isinstance(value, float) else f"{value}"


def outcome(c: Check, factor: float = 1.0) -> Verdict:
    """Judge one check, with its bound multiplied by ``factor``.

    A check whose interval straddles the bound says nothing.
    """
    if c.state is not State.OK or math.isnan(c.lower) or math.isnan(c.upper):
        return Verdict.INCONCLUSIVE
    if c.bound is None:
        return Verdict.HOLDS if c.proves else Verdict.CONSISTENT
    if not math.isfinite(c.bound):
        return Verdict.CONSISTENT if c.bound > 0 and c.relation == "<=" else Verdict.INCONCLUSIVE
    bound = c.bound * factor
    slack = c.rtol * max(abs(bound), abs(c.bound))
    if c.lower > c.upper + slack:  # the ends contradict each other
        return Verdict.INCONCLUSIVE
    limits_above, limits_below = _LIMITED_SIDES[c.relation]
    beaten = (limits_above and c.lower > bound + slack) or (limits_below and c.upper < bound - slack)
    straddles = (limits_above and c.upper > bound + slack) or (limits_below and c.lower < bound - slack)
    if c.samples:
        return _of_sample(c, bound, beaten, scaled=factor != 1.0)
    if beaten:
        return Verdict.REFUTED
    if not c.proves:
        return Verdict.CONSISTENT
    if straddles:
        return Verdict.INCONCLUSIVE
    return Verdict.CERTIFIED if c.certified and factor >= 1 else Verdict.HOLDS


def _of_sample(check: Check, bound: float, beaten: bool, scaled: bool) -> Verdict:
    """A sample refutes only with an e-value of 1/LEVEL.  The stored e-value belongs to the unscaled bound."""
    if check.relation != "<=":  # only an upper bound on a mean can be tested on samples of unbounded size
        return Verdict.INCONCLUSIVE
    if not beaten:
        return Verdict.CONSISTENT
    evidence = check.evidence_against
    if evidence is None or scaled:
        evidence = e_value(check.samples, bound)
    # A bound that is attained lies below half of all samples, but betting against it loses money.  0 means no bet.
    if 0 < evidence < 1:
        return Verdict.CONSISTENT
    return Verdict.REFUTED if evidence >= 1 / LEVEL else Verdict.INCONCLUSIVE


def judge(claim: Claim, checks: list[Check], factor: float = 1.0) -> Verdict:
    """The verdict on a claim from its checks, its bound multiplied by ``factor``.

    One refutation refutes.  A wrong declaration of a user's object, or two readings that disagree, leave nothing better
    than inconclusive.  Where the exact value over the class is computed, every such check has to prove the bound; else
    all runs have to be consistent.  A check that says nothing never helps.
    """
    if claim.not_checkable:
        return Verdict.NOT_CHECKABLE
    counted = [check for check in checks if check.state is not State.NOT_APPLICABLE]
    if any(outcome(check, factor) is Verdict.REFUTED for check in counted):
        return Verdict.REFUTED
    if not counted or undecided(counted, factor):
        return Verdict.INCONCLUSIVE
    if any(check.kind == PART and check.bound is not None for check in checks):
        return Verdict.CONSISTENT  # a proof at one point does not cover another
    return min((outcome(check, factor) for check in _decisive(counted)), key=PASSES.index)


def undecided(checks: list[Check], factor: float = 1.0) -> list[Check]:
    """The checks that make a verdict inconclusive."""
    vetoes = [check for check in checks if check.state in VETOES]
    return vetoes or [check for check in _decisive(checks) if outcome(check, factor) is Verdict.INCONCLUSIVE]


def _decisive(checks: list[Check]) -> list[Check]:
    return [check for check in checks if check.proves or check.kind == WORST_CASE] or checks

"""A claim with its verdict and the evidence for it."""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import plain
from verify_rates._support.private_data import without_samples
from verify_rates._support.views import Typeset
from verify_rates.checks._attacks.points.record import Attack
from verify_rates.checks._base.records import Json
from verify_rates.checks._base.verdicts import PASSES, TERM_BY_TERM, Check, State, Verdict, outcome
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory.claims import Claim, claims

with later():
    from verify_rates.checks._attacks.orders import at_its_strictest
    from verify_rates.checks.reports._counterexamples.text_and_script import in_words, script_of
    from verify_rates.checks.reports.witness import Replay, replay, stored
    from verify_rates.proofs_check.lean import library


@dataclass(frozen=True)
class Result(Typeset):
    """A claim with its verdict and the evidence for it."""

    claim: Claim
    verdict: Verdict
    checks: list[Check]
    message: str
    seconds: float = 0.0
    cached: bool = False
    attack: Attack | None = None  # the search of the claim's whole domain, where one was asked for
    scope: str = ""  # of a proof that goes beyond the checked points, such as "for all parameters at H = 2, 4 and 8"
    certificates: Mapping[str, Json] = field(default_factory=dict, repr=False)  # of that proof, by their parts
    question: str = ""  # whether the source makes an assumption with which a refuted claim survives

    @property
    def tightness(self) -> float | None:
        """Worst observed value over the bound (None where nothing is compared, as in an identity)."""
        if self.claim.kind == "identity":
            return None
        ratios = [_ratio(check) for check in self.checks if check.state is State.OK]
        return max((ratio for ratio in ratios if ratio is not None), default=None)

    @property
    def tested(self) -> Json | None:
        """What a search on parabolas did and did not test, as ``schema.json`` describes it; None without a search."""
        return next((check.tested for check in self.checks if check.tested), None)

    @property
    def as_expected(self) -> bool:
        """Whether the verdict does not contradict what the claim expects."""
        if self.claim.expect == "holds":
            return self.verdict is not Verdict.REFUTED
        return self.verdict not in PASSES

    @property
    def proof(self) -> str:
        """A note where the library has a proof of this very claim for all parameters."""
        is_proved = self.claim.id in library.PROVED and claims().get(self.claim.id) == self.claim
        return library.NOTE if is_proved and self.witness is None else ""

    @property
    def horizon(self) -> str:
        """The end of the verdict's sentence, where every point of the grid is proved for every N."""
        periods = {check.every_n for check in self.checks[: len(self.claim.grid)]}
        if self.verdict is not Verdict.CERTIFIED or not periods or 0 in periods:
            return ""
        return ", for every N" if periods == {1} else ", for every N of whole rounds"

    @property
    def condition(self) -> str:
        """The end of a verdict that rests on what a user's operators declare."""
        operators = dict.fromkeys(name for check in self.checks for name in check.conditional_on)
        if not operators or self.verdict not in (Verdict.HOLDS, Verdict.CERTIFIED):
            return ""
        return f", if {' and '.join(operators)} {'is' if len(operators) == 1 else 'are'} as declared"

    @property
    def _proviso(self) -> str:
        """What the worst cases of a passing claim assume, and its setting does not say."""
        assumed = dict.fromkeys(text for check in self.checks for text in check.assumes)
        return (
            f"the worst cases assume that {', and that '.join(assumed)}" if assumed and self.verdict in PASSES else ""
        )

    @property
    def loose(self) -> str:
        """A warning if the claim calls its bound exact and a worst case stays below it."""
        check = next(filter(_has_room, self.checks), None) if self.claim.tight else None
        if check is None:
            return ""
        letters = {name: value for name, value in check.parameters.items() if isinstance(value, (int, float))}
        where = ", ".join(f"{name} = {value:.6g}" for name, value in letters.items())
        reached = check.upper if self.claim.relation == "<=" else check.lower
        return f"the bound is said to be exact, but it is {check.bound:.6g} where {reached:.6g} is reached ({where})"

    @property
    def refutation(self) -> Check | None:
        """The check that misses its bound by most.

        After an attack it is the attack's counterexample, which has round numbers.
        """
        if self.attack and self.attack.check and self.attack.check in self.checks:
            return self.attack.check
        return max((check for check in self.checks if outcome(check) is Verdict.REFUTED), key=_rank, default=None)

    @property
    def witness(self) -> Json | None:
        return self.refutation.witness if self.refutation else None

    def replay(self) -> Replay:
        """Run the witness of a refuted claim again.  Raises UsageError if there is none."""
        return replay(stored(self.claim.id, self._required_witness("replay"), with_data=True), self.claim)

    @property
    def counterexample(self) -> str:
        """The witness written out, as in a review; empty if there is none, or if it is no run of a step function."""
        try:
            return in_words(self._as_refuted, self.witness) if self.witness else ""
        except Unsupported, UsageError:
            return ""

    def script(self) -> str:
        """A Python program that runs the counterexample with NumPy alone.

        Raises UsageError if there is no witness, and Unsupported if it is no run, or too large for a script.
        """
        return script_of(self._as_refuted, self._required_witness("write a script for"))

    @property
    def _as_refuted(self) -> Claim:
        return at_its_strictest(self.claim) if self.claim.unknown_constants else self.claim

    def _required_witness(self, purpose: str) -> Json:
        if self.witness is None:
            raise UsageError(
                f"{self.claim.id} was not refuted, so it has no witness to {purpose}; "
                f"its verdict is: {self.verdict.value}."
            )
        return self.witness

    def to_json(self) -> Json:
        return without_samples(self._as_stored())

    def _as_stored(self) -> Json:
        """The same with the samples that a witness needs to be run again."""
        claim = self.claim
        return {
            "id": claim.id,
            "statement": claim.statement,
            "printed": claim.printed,
            "method": claim.method,
            "kind": claim.kind,
            "verdict": self.verdict.value,
            "expect": claim.expect,
            "as_expected": self.as_expected,
            "tight": claim.tight,
            "tightness": plain(self.tightness),
            "bound": claim.bound,
            "relation": claim.relation,
            "measure": claim.measure if isinstance(claim.measure, str) else claim.measure.__name__,
            "source": claim.source,
            "provenance": claim.provenance,
            "message": self.message,
            "proof": self.proof,
            "scope": self.scope,
            "question": self.question,
            "seconds": round(self.seconds, 3),
            "cached": self.cached,
            "checks": [check.to_json() for check in self.checks],
            "attack": self.attack and self.attack.to_json(),
        }

    to_dict = to_json


def _has_room(check: Check) -> bool:
    """Whether an exact worst case keeps its bound and does not reach it."""
    keeps = check.proves and outcome(check) is not Verdict.REFUTED
    return keeps and outcome(replace(check, relation="==")) is Verdict.REFUTED


def _rank(refutation: Check) -> tuple[bool, bool, float, float]:
    """A witness counts first, then a finite value, then the relative miss, then the absolute one."""
    bound = refutation.bound or 0.0
    measured = refutation.lower if refutation.lower > bound else refutation.upper
    miss = abs(measured - bound)
    smaller = min(abs(measured), abs(bound))
    relative_miss = float(f"{miss / smaller:.6g}") if smaller else math.inf  # so that rounding breaks no tie
    return bool(refutation.witness), math.isfinite(miss), relative_miss, miss


def _ratio(check: Check) -> float | None:
    if check.kind == TERM_BY_TERM:  # it has no single bound, and its lower end is the largest ratio
        return check.lower
    if check.bound is None or not math.isfinite(check.lower):
        return None
    if check.bound == 0:
        return 0.0 if check.lower <= 0 else math.inf
    if check.relation == "<=":
        return check.lower / check.bound
    return check.bound / check.lower if check.lower else math.inf

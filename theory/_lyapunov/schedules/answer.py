"""The answer of :func:`verify_rates.rate` for a step that changes with t."""

import bisect
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import shown
from verify_rates.errors import whole
from verify_rates.theory._lyapunov.rate_result import ROUNDING, SOURCES, Rate
from verify_rates.theory._lyapunov.rounds.combinations import RateKind
from verify_rates.theory._lyapunov.rounds.rounding import printed
from verify_rates.theory._lyapunov.schedules.steps import changes_with_time
from verify_rates.theory._symbolic.assumptions.numbers import as_text
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._symbolic.vectors.algebra import exact
from verify_rates.theory._symbolic.vectors.records import PlainData
from verify_rates.theory._typeset.text import Latex
from verify_rates.theory._typeset.theorems import require_bound

with later():
    from verify_rates.theory._lyapunov.schedules.page import Term, page_of
    from verify_rates.theory._lyapunov.schedules.search import ScheduleProof
    from verify_rates.theory._lyapunov.state_theorem.answer import RateFormula, decreasing_formula

MAX_ROUNDS = 2**62  # beyond them, a target counts as out of reach


@dataclass(frozen=True)
class ScheduledRate(Rate):
    """After k rounds a measure is at most ``constant D/(k + shift)^power + sum_j terms[j]/(k + shift)^j``.

    Attributes
    ----------
    factor : inf, since no power of a factor describes this bound.
    terms : what noise and heterogeneity add.  The first one is the floor, which is 0 for decreasing steps.
    term_parts : the same by their sources.
    induction : the numbers that were checked in fractions.
    """

    shift: float = 1.0
    power: int = 1
    terms: list[float] = field(default_factory=list)
    term_parts: dict[str, list[float]] = field(default_factory=dict)
    induction: ScheduleProof | None = field(default=None, repr=False, compare=False)

    def bound(self, k: int, D: float | None = None) -> float:
        share = 1 / (whole(k, "k", 0) + self.shift)
        start = self._start(D)
        if not self.ok:
            return math.inf
        return (start * share**self.power + sum(c * share**j for j, c in enumerate(self.terms))) * (1 + ROUNDING)

    def rounds_to(self, eps: float, D: float | None = None) -> float:
        target = float(exact(eps))
        rounds = bisect.bisect(range(MAX_ROUNDS), False, key=lambda k: self.bound(k, D) <= target)
        return rounds if rounds < MAX_ROUNDS else math.inf

    def _over(self, power: int) -> str:
        base = f"/(k + {self.shift:g})"
        return {0: "", 1: base}.get(power, f"{base}^{power}")

    def _sum(self, terms: Sequence[float]) -> list[str]:
        return [number + self._over(power) for number, _, power in _rounded(terms)]

    @property
    def inequality(self) -> str:
        start = f"{printed(self.constant)} D{self._over(self.power)}"
        return f"{self._quantity('k')} <= {' + '.join([start, *self._sum(self.terms)])}"

    def _lines(self) -> Iterator[str]:
        hyper = self.statement["hyper"].items()
        values = ", ".join(f"{name}={value if isinstance(value, str) else as_text(value)}" for name, value in hyper)
        yield self.statement["method"] + (f" with {values}" if values else "") + "; t counts steps, from 0 on"
        _, *others = Rate._lines(replace(self, statement=self.statement | {"hyper": {}}))
        yield from others

    def facts(self) -> Iterator[tuple[str, str]]:
        """The terms by their sources, and how the bound was verified."""
        if not self.ok:
            return
        for letter, terms in self.term_parts.items():
            yield f"from {SOURCES[letter]}", " + ".join(self._sum(terms))
        yield "verified", self.why

    def _page(self, proof: bool | None) -> Latex:
        require_bound(self.ok, self)
        assert self.induction is not None
        terms = [(printed(self.constant), "D", self.power), *_rounded(self.terms)]
        theorem, argument = page_of(Statement(self.statement), self.induction, terms)
        return Latex.of([theorem] if proof is False else [theorem, argument])

    @shown("formula")
    def formula(self, seconds: float | None = None) -> RateFormula:
        require_bound(self.ok, self)
        assert self.induction is not None
        round = self.induction.induction.round
        if list(round.schedules) != ["gamma"] or changes_with_time(round.question, {}):
            raise RateKind.LETTERS.refusal("a step that changes with t", "only gamma may follow a schedule")
        if not round.question.setting.mu:
            raise RateKind.LETTERS.refusal("a schedule without mu", "steps like 1/t need strong convexity")
        return replace(decreasing_formula(round.question, seconds), statement=Statement(self.statement))

    def to_dict(self) -> PlainData:
        """Plain data; infinities are None."""
        return {name: value for name, value in super().to_dict().items() if name != "induction"}


def _rounded(terms: Sequence[float]) -> list[Term]:
    """The floor comes last."""
    floor, *falling = [(printed(c), "", power) for power, c in enumerate(terms)]
    return [term for term in (*falling, floor) if float(term[0])]

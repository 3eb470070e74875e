"""The theorem of the lemmas: :func:`by_lemmas` finds a proof, and :func:`theorem_of_lemmas` words an accepted one."""

import itertools
import json
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import cached_property
from statistics import fmean
from typing import cast

from verify_rates.errors import Unsupported
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.lemmas.certificate_fields import bound_of, written
from verify_rates.theory._lyapunov.lemmas.data import Claimed, Lemmas, Statement
from verify_rates.theory._lyapunov.lemmas.draft import Draft, drafts
from verify_rates.theory._lyapunov.lemmas.letters import letters_of
from verify_rates.theory._lyapunov.lemmas.scalars import NoLemmas
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._lyapunov.state_theorem.agreement import require_agreement
from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound, in_order
from verify_rates.theory._lyapunov.state_theorem.checker_verdict import (
    FORMAT,
    LEMMAS,
    Data,
    Measure,
    Refused,
    checked_lemmas,
    raising_lines,
    seal,
)
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.formulas import Formulas
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.orders import Orders, Shortfall, is_sharper
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.statements import complements_of, without_roots
from verify_rates.theory._lyapunov.state_theorem.monomials import ONE, Monomial, factor
from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem, theorem_of
from verify_rates.theory._lyapunov.state_theorem.wording import Wording
from verify_rates.theory._symbolic.assumptions.table import GROWTHS
from verify_rates.theory._worst_case.question import WorstCaseQuestion

LINES_FOR_HALF = 2  # that a proof may be longer, if it halves the largest constant
WEIGHT_OF_LIMIT = 1.5  # with 1, SGD would give up half of its step 1/L for two thirds of its constants
MOST_LINES = 70  # of a second proof; a longer one is hardly read
LARGEST_DIVISOR = 10**4  # of its limits
MOST_DRAFTS = 10  # that are compared
FIRST_DRAFTS = 4  # the same for a first theorem, for which the user waits


def _root(power: int, limit: Monomial) -> Monomial:
    divisor = round(float(1 / limit.size) ** (1 / power))
    if divisor**power * limit.size != 1:
        raise Unsupported("a theorem is not printed with this limit; check-certificate states it")
    return Monomial((limit ** Fraction(1, power)).powers, Fraction(1, divisor))


def _bound(problem: Mapping[str, object], take: str, lemmas: Claimed) -> LetterBound:
    """The limits and the bound that the lemmas state."""
    read = Formulas(problem).monomials
    names = {"D": "F0" if problem["functions"] == "smooth" else "D"}

    def terms(multiples: Mapping[str, str]) -> list[Monomial]:
        own = (term * factor(names.get(name, name)) for name, formula in multiples.items() for term in read(formula))
        return in_order(term.rounded_up() for term in own)

    bound, progress = lemmas["bound"], None
    if take == "last":
        one, loss = read(bound["factor"])
        if one != ONE:
            raise Unsupported("a theorem is not printed with this factor; check-certificate states it")
        progress = Monomial(loss.powers, -loss.size)
    limits = [_root(power, limit) for power, formula in lemmas["limits"] for (limit,) in [read(formula)]]
    return LetterBound(limits, progress, int(take != "last"), terms(bound["start"]), terms(bound["floor"]))


def _orders(first: Wording, fields: Statement, other: LetterBound) -> Orders:
    """Compares bounds with ``other``.  The letters for which the first theorem has numbers count as constants."""
    formulas = Formulas(fields["problem"])
    known = {"H", *first.parameters, *(parameter.name for parameter in first.said.parameters)}
    shares, vanishing, fixed = [], [], []
    for letter in letters_of(fields):
        share, rest = (formulas.product(powers) for powers in letter._replace(tie="").factors)
        if letter.name in known:
            shares.append(share)
            vanishing.append(rest)
        else:
            fixed += [share, rest]
    return Orders(other, shares, vanishing, fixed)


def _fields(theorem: Wording) -> list[str]:
    """The name of each vector of the state.  In a theorem for every tau, a queue is one vector."""
    return list(dict.fromkeys(ScriptedRound(theorem.question).names))


@dataclass(frozen=True)
class TheoremOfLemmas(Theorem):
    """Its certificate also proves ``first``, if there is one.  ``subject`` has the fields that state its own method."""

    subject: Statement = field(default_factory=lambda: cast(Statement, {}), repr=False)
    first: Wording | None = field(default=None, repr=False)

    @property
    def lemmas(self) -> Lemmas:
        """The field that the checker has accepted."""
        assert self.certificate is not None
        return cast(Lemmas, dict(self.certificate[LEMMAS]))

    def raising_lines(self) -> set[tuple[int, int]]:
        """Those that raise a coefficient beside their move, by lemma and line from 1."""
        assert self.certificate is not None
        return raising_lines(self.certificate)

    @cached_property
    def proved_bound(self) -> LetterBound:
        return _bound(self.subject["problem"], self.said.take, self.lemmas)

    def _compared_with(self, other: LetterBound) -> Orders:
        assert self.first is not None
        fields: Statement = {**self.subject, "complements": complements_of(cast(Statement, self.certificate))}
        return _orders(self.first, fields, other)

    @cached_property
    def shortfall(self) -> Shortfall:
        """Where it is worse than the first theorem."""
        assert self.first is not None
        return self._compared_with(self.first.bound).shortfall(self.bound)

    @cached_property
    def has_better_order(self) -> bool:
        """Whether the first theorem's step size, progress or floor is worse by a power of a parameter.

        That must show in the complexity: a longer step gains nothing if a term of the start grows in its place.
        """
        assert self.first is not None
        orders, bound = self._compared_with(self.bound), self.first.bound
        return bool(orders.shortfall(replace(bound, start=[])).worse) and orders.is_slower(bound)

    @property
    def is_sharper(self) -> bool:
        """Whether it has the parameters of the first theorem, and is at least as good term by term."""
        assert self.first is not None
        return not self.freed and is_sharper(self.bound, self.first.bound)

    @property
    def freed(self) -> list[str]:
        """The letters for which the first theorem has numbers.  Only certificates of earlier releases have any."""
        return [name for name in self.parameters if self.first and name not in self.first.parameters]

    @property
    def covers_growth(self) -> bool:
        """Whether it covers every factor of growth where the first theorem has a number, and has no worse order."""
        frees_growth = any(str(self.problem.get(name)) in self.freed for name in GROWTHS)
        return frees_growth and not self.shortfall.worse

    @property
    def _assumes_more(self) -> bool:
        assert self.first is not None
        needs_everywhere = "zeta2_sup" in self.problem and not self.said.bounds_heterogeneity_at_start
        if needs_everywhere and self.first.said.bounds_heterogeneity_at_start:
            return True
        has_ranges = all(self.parameters.get(name) == interval for name, interval in self.first.parameters.items())
        return not has_ranges or not self.problem.keys() <= self.first.problem.keys()

    @property
    def replaces_first(self) -> bool:
        """Whether it is the better theorem: it gains an order or every constant, and loses no order.

        It may lose a factor such as 1 - delta, but only in a term that a shorter step removes.
        """
        if self.covers_growth:
            return True
        loses_convergence = any(one.monomial in self.bound.lasting for one in self.shortfall.at_ends)
        if self.shortfall.worse or loses_convergence or self._assumes_more:
            return False
        return self.is_sharper or self.has_better_order

    @property
    def sums_local_steps(self) -> bool:
        return False  # its formulas have H itself

    @cached_property
    def fields(self) -> Sequence[str]:
        """The name of each vector of the state."""
        return _fields(self)


def theorem_of_lemmas(first: Wording, lemmas: Mapping[str, object]) -> TheoremOfLemmas:
    """Refused unless the checker accepts these lemmas, for the method of the first theorem."""
    certificate = {**(first.certificate or {}), LEMMAS: lemmas}
    return _worded(certificate | {"sha256": seal(certificate)}, first.question.method, first.question.measure, first)


def _worded(
    certificate: Data, method: Method | None, measure: Measure | None, first: Wording | None = None
) -> TheoremOfLemmas:
    said, question, subject = checked_lemmas(certificate, method, measure)
    theorem = TheoremOfLemmas(said, question, certificate, cast(Statement, subject), first)
    require_agreement(theorem.statement_text, theorem)
    return theorem


def theorems_in(certificate: Data, measure: Measure | None = None, method: Method | None = None) -> list[Theorem]:
    """One theorem or two, the better one first.  Refused unless the checker accepts both."""
    if LEMMAS in certificate and "pieces" not in certificate:
        return [_worded(certificate, method, measure)]
    first = theorem_of(certificate, method, measure)
    if LEMMAS not in certificate:
        return [first]
    second = theorem_of_lemmas(first, certificate[LEMMAS])
    return [second, first] if second.replaces_first else [first, second]


def leading_theorem(certificate: Data, measure: Measure | None = None, method: Method | None = None) -> Theorem:
    """The better one, if the certificate proves two."""
    return theorems_in(certificate, measure, method)[0]


def as_printed(certificate: Data, measure: Measure | None = None) -> str | None:
    """The text of an accepted certificate's theorem.  None if it has no parameters, or a form that is not printed.

    If it proves two, and neither is better everywhere, an answer may have led with either.  So both are printed.
    """
    if "parameters" not in certificate:
        return None
    try:
        theorems = theorems_in(certificate, measure)
        are_rivals = any(isinstance(one, TheoremOfLemmas) and one.first and one.has_better_order for one in theorems)
        return "\nalso ".join(one.statement_text for one in (theorems if are_rivals else theorems[:1]))
    except Unsupported, Refused:
        return None


def _log_of_constants(bound: LetterBound) -> float:
    """Add up the mean logarithms of the constants in the start, in the floor and in 1/limit."""

    def mean_log(terms: Sequence[Monomial]) -> float:
        return fmean(math.log(term.size) for term in terms) if terms else 0.0

    return mean_log(bound.start) + mean_log(bound.floor) - WEIGHT_OF_LIMIT * mean_log(bound.limits)


def _is_readable(draft: Draft) -> bool:
    return draft.length <= MOST_LINES and max(draft.limits.divisors) <= LARGEST_DIVISOR


def _best_draft(fields: Statement, first: Wording | None = None) -> Draft:
    """Choose a proof by its orders, its length and its constants.  Then choose the weights of its lemmas."""
    orders = first and _orders(first, fields, first.bound)

    def bound_in(draft: Draft) -> LetterBound:
        return _bound(fields["problem"], fields["take"], bound_of(draft))

    def by_orders(draft: Draft) -> tuple[object, ...]:
        if not orders:
            return len(bound_in(draft).lasting), *draft.limits.strictness[:2]
        shortfall = orders.shortfall(bound_in(draft))
        strictness = draft.limits.strictness[0] if shortfall.limits else 0
        return len(shortfall.limits), strictness, shortfall.worse, len(shortfall.at_ends)

    def cost(draft: Draft) -> float:
        bound = bound_in(draft)
        constants = [1 / min(limit.size for limit in bound.limits), *(term.size for term in bound.floor)]
        return draft.length + LINES_FOR_HALF * math.log2(max(constants))

    short = list(itertools.islice(drafts(fields), MOST_DRAFTS if first else FIRST_DRAFTS))
    if first and not (short := [draft for draft in short if _is_readable(draft)]):
        raise NoLemmas(f"the lemmas need more than {MOST_LINES} lines, or a step size below 1/{LARGEST_DIVISOR}")
    best = min(short, key=lambda draft: (by_orders(draft), cost(draft)))
    return min([best, *best.reweighed()], key=lambda draft: (by_orders(draft), _log_of_constants(bound_in(draft))))


def by_lemmas_alone(fields: Statement, question: WorstCaseQuestion) -> TheoremOfLemmas:
    """The theorem for a statement without a bound.  NoLemmas without a proof, and Refused if it is not accepted."""
    certificate = json.loads(json.dumps({"format": FORMAT, **fields, LEMMAS: written(_best_draft(fields))}))
    del certificate["complements"]
    return _worded(certificate | {"sha256": seal(certificate)}, question.method, question.measure)


def by_lemmas(first: Wording) -> TheoremOfLemmas:
    """A second theorem with the letters of the first.  NoLemmas says why there is none."""
    if first.certificate is None:
        raise NoLemmas("the theorem is a conjecture")
    if first.said.decreasing:
        raise NoLemmas("the moves do not cover decreasing steps")
    names = _fields(first)
    if len(names) != len(first.certificate["start"]) or not first.question.method.kinds.keys() >= set(names):
        raise NoLemmas("the state has vectors without a name, such as the items of a queue of one fixed length")
    wider = without_roots(first)
    complements = complements_of(cast(Statement, first.certificate))
    draft = _best_draft(cast(Statement, first.certificate | wider | {"complements": complements}), first)
    try:
        return theorem_of_lemmas(first, json.loads(json.dumps(written(draft) | ({"wider": wider} if wider else {}))))
    except Refused as refusal:
        raise NoLemmas(f"the checker did not accept the lemmas that were found ({refusal})") from None

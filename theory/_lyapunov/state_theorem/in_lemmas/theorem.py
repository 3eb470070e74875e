"""The theorem of the lemmas: :func:`by_lemmas` finds a proof, and :func:`theorem_of_lemmas` words an accepted one."""

from __future__ import annotations

import itertools
import json
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from functools import cached_property
from typing import cast

from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.lemmas.data import Claimed, Lemmas, Statement
from verify_rates.theory._lyapunov.lemmas.draft import Draft, drafts
from verify_rates.theory._lyapunov.lemmas.letters import letters_of
from verify_rates.theory._lyapunov.lemmas.scalars import NoLemmas
from verify_rates.theory._lyapunov.lemmas.writing import bound_of, written
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._lyapunov.state_theorem.accepted import (
    LEMMAS,
    Refused,
    checked_lemmas,
    raising_lines,
    seal,
)
from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound, in_order
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.formulas import Formulas
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.orders import Orders, Shortfall
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.statements import Subject, complements_of, subjects
from verify_rates.theory._lyapunov.state_theorem.monomials import ONE, Monomial, factor
from verify_rates.theory._lyapunov.state_theorem.wording import Wording

LINES_FOR_HALF = 2  # that a proof may be longer, if it halves the largest constant
MOST_LINES = 70  # of a proof; a longer one is hardly read
MOST_DRAFTS = 10  # that are compared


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


def _orders(first: Wording, fields: Statement) -> Orders:
    """The letters for which the first theorem has numbers count as constants."""
    formulas = Formulas(fields["problem"])
    known = {"H", *first.parameters, *(parameter.name for parameter in first.said.parameters)}
    shares, vanishing, fixed = [], [], []
    for letter in letters_of(fields):
        share, rest = (formulas.product(powers) for powers in letter.factors)
        if letter.name in known:
            shares.append(share)
            vanishing.append(rest)
        else:
            fixed += [share, rest]
    return Orders(first.bound, shares, vanishing, fixed)


def _fields(theorem: Wording) -> list[str]:
    """The name of each vector of the state.  In a theorem for every tau, a queue is one vector."""
    return list(dict.fromkeys(ScriptedRound(theorem.question).names))


@dataclass(frozen=True)
class TheoremOfLemmas(Wording):
    """Its certificate has both theorems.  ``subject`` has the fields that state its own method."""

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

    @cached_property
    def shortfall(self) -> Shortfall:
        """Where it is worse than the first theorem."""
        assert self.first is not None
        assert self.certificate is not None
        fields: Statement = {**self.subject, "complements": complements_of(cast(Statement, self.certificate))}
        return _orders(self.first, fields).shortfall(self.bound)

    @property
    def freed(self) -> list[str]:
        """The letters for which the first theorem has numbers."""
        assert self.first is not None
        return [name for name in self.parameters if name not in self.first.parameters]

    @cached_property
    def fields(self) -> Sequence[str]:
        """The name of each vector of the state."""
        return _fields(self)


def theorem_of_lemmas(first: Wording, lemmas: Mapping[str, object]) -> TheoremOfLemmas:
    """Refused unless the checker accepts these lemmas, for the method of the first theorem."""
    certificate = {**(first.certificate or {}), LEMMAS: lemmas}
    certificate["sha256"] = seal(certificate)
    said, question, subject = checked_lemmas(certificate, first.question.method, first.question.measure)
    return TheoremOfLemmas(said, question, certificate, cast(Statement, subject), first)


def _ranked(first: Wording, subject: Subject) -> list[Draft]:
    """The proofs by their orders, and then by their lengths and constants."""
    orders = _orders(first, subject.fields)

    def rank(draft: Draft) -> tuple[object, ...]:
        bound = _bound(subject.fields["problem"], subject.fields["take"], bound_of(draft))
        shortfall = orders.shortfall(bound)
        strictness = draft.limits.strictness[0] if shortfall.limits else 0
        constants = [1 / min(limit.size for limit in bound.limits), *(term.size for term in bound.floor)]
        cost = draft.length + LINES_FOR_HALF * math.log2(max(constants))
        return len(shortfall.limits), strictness, shortfall.worse, shortfall.lacking, cost

    short = [draft for draft in itertools.islice(drafts(subject.fields), MOST_DRAFTS) if draft.length <= MOST_LINES]
    if not short:
        raise NoLemmas(f"the lemmas need more than {MOST_LINES} lines")
    return sorted(short, key=rank)


def by_lemmas(first: Wording) -> TheoremOfLemmas:
    """The widest theorem for which lemmas are found and accepted.  NoLemmas says why there is none."""
    if first.certificate is None:
        raise NoLemmas("the theorem is a conjecture")
    if first.said.decreasing:
        raise NoLemmas("the moves do not cover decreasing steps")
    names = _fields(first)
    if len(names) != len(first.certificate["start"]) or not first.question.method.kinds.keys() >= set(names):
        raise NoLemmas("the state has vectors without a name, such as the items of a queue of one fixed length")
    why = ""
    for subject in subjects(first):
        try:
            lemmas = written(_ranked(first, subject)[0]) | ({"wider": subject.wider} if subject.wider else {})
            return theorem_of_lemmas(first, json.loads(json.dumps(lemmas)))
        except (NoLemmas, Unsupported) as failure:
            why = str(failure)
        except Refused as refusal:
            why = f"the checker did not accept the lemmas that were found ({refusal})"
    raise NoLemmas(why)

"""A theorem in brief: where it holds, its bound term by term, its complexity, and all its assumptions."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from verify_rates._support.screen import COLUMNS, paragraphs, wrapped
from verify_rates.theory._lyapunov.state_theorem.monomials import Monomial
from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem
from verify_rates.theory._notation.result_base import assumed
from verify_rates.theory._symbolic.assumptions.sentences import listed

SOURCES = {  # of a term of the floor, by its constant
    "sigma2": "noise",
    "zeta2_sup": "heterogeneity",
    "zeta2_star": "heterogeneity",
    "G2": "size of the gradients",
    "Delta2": "compression",
}


def state_briefly(theorem: Theorem, caveats: Sequence[str]) -> str:
    subject, *assumptions = theorem.assumptions
    conditions = listed([*_fixed_constants(theorem), *theorem.region])
    head = [wrapped(f"{theorem.standing.capitalize()} for {subject}, for {conditions}:", later="  ")]
    remarks = [wrapped(sentence, later="  ") for sentence in (*_complexities(theorem), *caveats)]
    decreasing = [wrapped(line, "  ", "    ") for line in theorem.with_decreasing_steps]
    return paragraphs(head, [*_by_terms(theorem), *decreasing], remarks, assumed(assumptions))


def _fixed_constants(theorem: Theorem) -> Iterator[str]:
    """Those of the compressor that have stayed numbers."""
    for name in ("delta", "omega"):
        value = str(theorem.problem.get(name))
        if value.replace("/", "").isdigit():
            yield f"{name} = {value}"


def _by_terms(theorem: Theorem) -> Iterator[str]:
    left, _, _ = theorem.inequality.partition(" <= ")
    terms, floor = theorem.bound.terms(), theorem.bound.floor
    labels = ["start"] * (len(terms) - len(floor)) + list(map(_source, floor))
    signs = ["    <= ", *["     + "] * (len(terms) - 1)]
    width = max(map(len, terms))
    yield f"  {left}"
    for sign, term, label in zip(signs, terms, labels, strict=True):
        labelled = f"{sign}{term:<{width}}   {label}".rstrip()
        yield labelled if len(labelled) <= COLUMNS else wrapped(term, sign)


def _source(term: Monomial) -> str:
    return " and ".join(dict.fromkeys(source for name, source in SOURCES.items() if term.power(name)))


def _complexities(theorem: Theorem) -> Iterator[str]:
    for sentence in filter(None, (_at_best_step(theorem), theorem.with_tuned_share)):
        yield f"{sentence[0].upper()}{sentence[1:]}."


def _at_best_step(theorem: Theorem) -> str:
    """A long sum is told by the terms that grow fastest as eps shrinks."""
    bound, whole = theorem.bound, theorem.complexity_of(theorem.bound)
    if len(whole) < COLUMNS or bound.progress or bound.lasting:
        return whole
    steepest = min(term.power("eps") for term in bound.rounds)
    leading = [term.text(False) for term in bound.rounds if term.power("eps") == steepest]
    if len(leading) == len(bound.rounds):
        return whole
    return f"with the best gamma, O({' + '.join(leading)} + lower powers of 1/eps) {theorem.unit} reach eps"

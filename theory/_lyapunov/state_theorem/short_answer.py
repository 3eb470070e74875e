"""A theorem in brief: where it holds, its bound term by term, its complexity, and all its assumptions."""

from collections.abc import Iterator, Sequence

from verify_rates._support.screen import COLUMNS, paragraphs, wrapped
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.alternative import own_assumptions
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


def state_briefly(theorem: Theorem, caveats: Sequence[str], second: str = "") -> str:
    """``second`` is the text of another theorem, which stands before the assumptions."""
    head = [_head(theorem.standing.capitalize(), theorem)]
    remarks = [wrapped(sentence, later="  ") for sentence in (*_complexities(theorem), *caveats)]
    decreasing = [wrapped(line, "  ", "    ") for line in theorem.with_decreasing_steps]
    return paragraphs(head, [*_by_terms(theorem), *decreasing], remarks, [second], assumed(theorem.assumptions[1:]))


def state_second(other: Theorem, stated: Theorem) -> str:
    """Another theorem, with only those assumptions in which it differs from the stated one."""
    own = own_assumptions(other, stated)
    changes = [wrapped(f"For this bound, {'; '.join(own)}.", later="  ")] if own else []
    return paragraphs([_head("Also proved", other)], _by_terms(other), changes)


def _head(standing: str, theorem: Theorem) -> str:
    conditions = listed([*theorem.given_constants, *theorem.conditions()])
    return wrapped(f"{standing} for {theorem.assumptions[0]}, for {conditions}:", later="  ")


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
    for sentence in filter(None, (theorem.complexity_of(theorem.bound), theorem.with_tuned_share)):
        yield f"{sentence[0].upper()}{sentence[1:]}."

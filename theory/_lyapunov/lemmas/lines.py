"""The records of a proof in lines: terms, moves, lines and lemmas."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from verify_rates.theory._lyapunov.lemmas.scalars import ONE, Number, Scalar, scalar
from verify_rates.theory._lyapunov.lemmas.vectors import NOTHING, Vec

SQUARE, PRODUCT, VALUE, PAST = "square", "product", "value", "past"


class Term(NamedTuple):
    """|v|^2, <v, other>, f(v) - inf f, or the weighted past of |v|^2.  The kind of a constant is its name."""

    kind: str
    v: Vec = NOTHING
    other: Vec = NOTHING

    @property
    def is_constant(self) -> bool:
        return self.kind not in (SQUARE, PRODUCT, VALUE, PAST)


Sum = dict[Term, Scalar]


class Use(NamedTuple):
    """A multiple of one of the checker's facts."""

    fact: str
    arguments: tuple[object, ...]
    weight: Scalar = ONE


class Move(NamedTuple):
    """What takes the place of a term with the coefficient 1."""

    name: str
    result: Sequence[tuple[Number, Term]]
    uses: list[Use]


class Line(NamedTuple):
    """A term may occur several times.  With ``is_spelled_out``, a square is not written by its name."""

    move: str
    uses: list[Use]
    terms: list[tuple[Scalar, Term]]
    is_spelled_out: bool = False


class Lemma(NamedTuple):
    """``own`` is the term that it bounds: after the round, or for a ``bound`` in this round."""

    own: Term
    lines: list[Line]
    is_bound: bool = False

    @property
    def end(self) -> Sum:
        return collected(self.lines[-1].terms) if self.lines else {self.own: ONE}

    @property
    def net(self) -> Sum:
        """What it adds to a sum of lemmas: its last line, less its own term."""
        return collected([*((c, term) for term, c in self.end.items()), (-ONE, self.own)])


def square(v: Vec) -> Term:
    """|v|^2."""
    return Term(SQUARE, v)


def collected(terms: Iterable[tuple[Number, Term]]) -> Sum:
    """Each term once, and none that is 0."""
    total: Sum = {}
    for c, term in terms:
        total[term] = total[term] + c if term in total else scalar(c)
    return {term: c for term, c in total.items() if c and (term.v or term.is_constant)}

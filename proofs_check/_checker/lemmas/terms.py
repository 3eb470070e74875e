"""The vectors and the terms of a proof in lines, as the certificate writes them and as its page prints them.

A vector is a list of [coefficient, item].  An item is one of

    ["field", k]   ["drawn", "0.2"]   ["virtual"]   ["local point"]   ["start"]   ["minimiser"]
    ["group", v]   ["mean", v]   ["deviation", v]   ["gradient", v]   ["next", v]   ["map", name, v]

A sum is a list of [coefficient, term].  Every term is an expectation.  Squares and products are also averaged over the
workers and over the local steps.

    ["square", v]   ["product", u, v]   ["constant", "sigma2"]
    ["value", y]    f(y) - inf f, at a point that the workers share
    ["past", v]     sum_{l=1..tau} (1 - 1/(2 tau))^(l-1) |v of l rounds before|^2
    ["named", k]   ["function", k]      the k-th term that has a name; V for k = 0, and Y for k = 1
    ["next", term]   ["first", term]    after the round; in the first round

All terms but products are never negative.  ``is_at_least_zero`` compares term by term, and uses no inequality.
"""

from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.scalars import Scalar, is_shown
from verify_rates.proofs_check._checker.algebra.vectors import DEVIATION, MEAN
from verify_rates.proofs_check._checker.lemmas.step import ONE, Key, Step, Vector, added, on_side, ratio
from verify_rates.proofs_check._checker.steps.problem import ERRORS
from verify_rates.proofs_check.checker import Refused, _index, _list, _need

SQUARE, PRODUCT, VALUE, PAST, NEXT_PAST = "square", "product", "value", "past", "next past"
QUADRATIC = (SQUARE, PAST, NEXT_PAST)
NOTHING: Vector = {}
MAX_DEPTH = 24
MAX_TERMS = 400  # of a sum that is compared


class Term(NamedTuple):
    """The kind of a constant is its name."""

    kind: str
    v: Vector = NOTHING
    other: Vector = NOTHING


Sum = list[tuple[Scalar, Term]]


def times(factor: Scalar | int, total: Sum) -> Sum:
    """A multiple of a sum."""
    return [(factor * c, term) for c, term in total]


def square(c: Scalar | int, v: Vector) -> Sum:
    """c |v|^2."""
    return [(ONE * c, Term(SQUARE, v))] if v else []


def product(c: Scalar | int, u: Vector, v: Vector) -> Sum:
    """c <u, v>."""
    return [(ONE * c, Term(PRODUCT, u, v))]


class Reader:
    """Reads vectors and sums.  A name may use only those that were defined before it."""

    def __init__(self, step: Step) -> None:
        self.step = step
        self.number = step.letters.of
        self.virtual: Vector | None = None
        self.named: list[Sum] = []
        self.functions: list[Sum] = []

    def vector(self, data: object, depth: int = 0) -> Vector:
        """The vector that a list of items stands for."""
        _need(depth < MAX_DEPTH, "a vector has too many brackets")
        pairs = (_list(pair, "a vector", 2) for pair in _list(data, "a vector"))
        return added(*((self.number(c), self._item(item, depth + 1)) for c, item in pairs))

    def _item(self, item: object, depth: int) -> Vector:
        step = self.step
        match item:
            case ["field", k]:
                return step.state[_index(k, len(step.state), "a field")]
            case ["drawn", str(name)] if name in step.drawn:
                return step.drawn[name]
            case ["virtual"] if self.virtual is not None:
                return self.virtual
            case ["local point"] if step.local_point is not None:
                return step.local_point
            case ["start"]:
                return step.first_point
            case ["minimiser"] if step.problem.convex:
                return step.minimiser
            case ["group", v]:
                return self.vector(v, depth)
            case ["mean" | "deviation" as side, v]:
                return on_side(self.vector(v, depth), MEAN if side == "mean" else DEVIATION)
            case ["gradient", v]:
                return step.gradient(self.vector(v, depth))
            case ["next", v]:
                return step.after(self.vector(v, depth))
            case ["map", str(name), v]:
                return step.mapped(name, self.vector(v, depth))
        raise Refused(f"a vector cannot hold {str(item)[:40]}")

    def value(self, c: Scalar | int, y: Vector) -> Sum:
        """c (f(y) - inf f)."""
        _need(not on_side(y, DEVIATION), "f is asked at a point that the workers share")
        return [(ONE * c, Term(VALUE, y))] if y != self.step.minimiser else []

    def constant(self, c: Scalar | int, name: object) -> Sum:
        """c times sigma2, or another source of error.  Refused unless that is assumed."""
        _need(name in ERRORS, "a constant is a source of error")
        return [(ONE * c, Term(str(name)))] if self.step.problem.constant(str(name)) else []

    def sum(self, data: object) -> Sum:
        """The sum that a list of terms stands for."""
        pairs = (_list(pair, "a sum", 2) for pair in _list(data, "a sum"))
        return [one for c, term in pairs for one in times(self.number(c), self.term(term))]

    def term(self, data: object, may_move: bool = True) -> Sum:
        """One term.  A name, or a term after a coin, may stand for several."""
        match data:
            case ["square", v]:
                return square(1, self.vector(v))
            case ["product", u, v]:
                return product(1, self.vector(u), self.vector(v))
            case ["constant", name]:
                return self.constant(1, name)
            case ["value", y]:
                return self.value(1, self.vector(y))
            case ["past", v] if self.step.items:
                return [(ONE, Term(PAST, self.vector(v)))]
            case ["named", k]:
                return self.named[_index(k, len(self.named), "a name")]
            case ["function", k]:
                return self.functions[_index(k, len(self.functions), "a function")]
            case ["next", term] if may_move:
                return self.after(self.term(term, may_move=False))
            case ["first", term] if may_move:
                return self.first(self.term(term, may_move=False))
        raise Refused(f"a sum cannot hold {str(data)[:40]}")

    def _at(self, state: Sequence[Vector], total: Sum) -> Iterator[tuple[Scalar, Term]]:
        for c, (kind, v, _) in total:
            _need(kind in (SQUARE, VALUE, PAST), "a term is no function of the state")
            if kind != PAST:
                yield from (square if kind == SQUARE else self.value)(c, self.step.at(state, v))

    def after(self, total: Sum) -> Sum:
        """A function of the state and of its past, after the round.  The coins are independent of the state."""
        of_state = [(p * c, term) for p, state in self.step.outcomes for c, term in self._at(state, total)]
        return of_state + [(c, Term(NEXT_PAST, term.v)) for c, term in total if term.kind == PAST]

    def first(self, total: Sum) -> Sum:
        """The same in the first round, which has no past."""
        return list(self._at(self.step.first_state, total))

    def is_at_least_zero(self, total: Sum) -> bool:
        """Whether the products cancel, and no other term is left with a coefficient that may be negative.

        That is tested inside the region.  The sum is a quadratic form with continuous coefficients, so the faces
        follow.
        """
        _need(len(total) <= MAX_TERMS, "a sum has too many terms")
        with self.step.letters.box.inside():
            products = _expanded(one for one in total if one[1].kind == PRODUCT)
            others = _collected(one for one in total if one[1].kind != PRODUCT)
            return not any(products.values()) and all(is_shown(c) for c, _ in others)


def _expanded(products: Iterable[tuple[Scalar, Term]]) -> dict[frozenset[Key], Scalar]:
    """Means and deviations are orthogonal."""
    form: dict[frozenset[Key], Scalar] = {}
    for c, (_, u, v) in products:
        for first, a in u.items():
            for second, b in on_side(v, first.side).items():
                pair = frozenset((first, second))
                form[pair] = form.get(pair, Fraction(0)) + c * a * b
    return form


def _collected(total: Iterable[tuple[Scalar, Term]]) -> Sum:
    """Equal terms are joined, and so are |v|^2 and |a v|^2."""
    collected: Sum = []
    for c, term in total:
        for k, (before, known) in enumerate(collected):
            if known.kind != term.kind:
                continue
            a = ratio(term.v, known.v) if term.kind in QUADRATIC else ONE if term.v == known.v else None
            if a is not None:
                collected[k] = before + c * a * a, known
                break
        else:
            collected.append((c, term))
    return collected

"""Vectors and quadratic forms whose coefficients are rational functions."""

import enum
from typing import NamedTuple

from verify_rates.theory._closed_forms.field import MAX_TERMS, Combination, Quotient, total


class Part(enum.IntEnum):
    """A mean and a deviation are orthogonal.  A function value is no vector."""

    MEAN = 0
    DEVIATION = 1
    VALUE = 2


class Source(enum.IntEnum):
    """Where a vector comes from."""

    FIELD = 0
    GRADIENT = 1
    MESSAGE = 2
    MIXTURE = 3


class Atom(NamedTuple):
    """A part of a field, of an item of a queue, or of the answer to a call."""

    part: Part
    source: Source
    name: str = ""
    number: int = 0

    @property
    def is_model(self) -> bool:
        return self.source is Source.FIELD and self.name == "x"


Vector = Combination[Atom]
Form = Combination[tuple[Atom, Atom]]  # a function value stands on the diagonal


class Square(NamedTuple):
    """``weight * mean_i ||vector_i||^2``."""

    weight: Quotient
    vector: Vector

    @property
    def form(self) -> Form:
        return inner(self.vector, self.vector) * self.weight


def part_of(v: Vector, part: Part) -> Vector:
    """The mean or the deviation."""
    return Combination({atom: c for atom, c in v.items() if atom.part is part})


def inner(u: Vector, v: Vector) -> Form:
    """The product of two vectors, averaged over the workers."""
    return total(
        Combination({(min(a, b), max(a, b)): c * d for b, d in v.items() if a.part is b.part}) for a, c in u.items()
    )


def row_of(form: Form, atom: Atom) -> Vector:
    """One row of the symmetric matrix of a form."""
    return Combination({b if a == atom else a: c if a == b else c / 2 for (a, b), c in form.items() if atom in (a, b)})


def squares_of(form: Form) -> list[Square] | None:
    """Squares that add up to the form, or None.  Their weights may have any sign.  The model is completed last."""
    squares = []
    while form and form.size < MAX_TERMS:
        diagonal = [(a.is_model, c.size, a) for (a, b), c in form.items() if a == b and a.part is not Part.VALUE]
        if not diagonal:
            return None
        *_, pivot = min(diagonal)
        weight = form[pivot, pivot]
        squares.append(Square(weight, row_of(form, pivot) / weight))
        form = form - squares[-1].form
    return None if form else squares

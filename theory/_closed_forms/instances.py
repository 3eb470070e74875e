"""The instances that propose a formula for a rate or a worst case.

Let each oracle multiply by a number at an end of its range, its *slope*: the gradient by mu/L or 1, the compressor by 1
± epsilon with epsilon^2 = 1 - delta, and gossip by ±s.  A round is then a linear map, and an eigenvalue r gives the
factor r^2.  For gradient descent at L = 1, r is 1 - gamma mu or 1 - gamma.  A complex eigenvalue has the squared
modulus rho.  The compressor may also turn its input.  For a worst case, the instance is a Huber function.

``modes_of`` lists these instances, for the workers' mean and for their deviations from it (the two *parts*).  Each is a
``Mode``, with the polynomial *relation* that r or rho satisfies.  ``motions`` gives their runs.  ``substitution_for``
solves a relation for some symbols (*letters*), so that a proof needs rational functions only.
"""

import itertools
import math
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from verify_rates.theory._closed_forms.field import (
    ONE,
    ZERO,
    Combination,
    Point,
    Quotient,
    combine,
    near,
    nullspace,
    total,
)
from verify_rates.theory._closed_forms.forms import Atom, Part, Source, Vector, part_of
from verify_rates.theory._closed_forms.symbolic_round import MINIMISER, MODEL, Fact, LetterRound

IMAGINARY_TOLERANCE = 1e-9
r, rho, t, w = map(Quotient.of, ("r", "rho", "t", "w"))
Slopes = Mapping[Source, Quotient]  # what each oracle multiplies by; a compressor without a slope turns its input


class Mode(NamedTuple):
    """An instance whose factor is a root of ``relation``: in r, and the factor is r^2, or else in rho.

    ``trace`` is twice the real part of its eigenvalue, if that is complex.
    """

    relation: Quotient
    part: Part
    slopes: Slopes
    trace: Quotient | None = None

    @property
    def letter(self) -> str:
        return "r" if self.relation.degree("r") else "rho"

    @property
    def factor(self) -> Quotient:
        return r * r if self.letter == "r" else rho

    def root(self, point: Point) -> float:
        """The largest root at a point.  A complex eigenvalue must exist there."""
        at_point = self.relation.numerator.subs({letter: c for letter, c in point.items()})
        coefficients = np.zeros(self.relation.degree(self.letter) + 1)
        for powers, c in at_point.terms():
            coefficients[int(sum(powers))] = float(c)
        roots = [z.real for z in np.roots(coefficients[::-1]) if abs(z.imag) < IMAGINARY_TOLERANCE]
        if self.trace is not None:
            roots = [z for z in roots if self.trace.at({**point, "rho": near(z)}) ** 2 < 4 * z]
        return float(max([0.0, *roots]))

    def value(self, point: Point) -> float:
        """The factor at a point."""
        return self.root(point) ** (2 if self.letter == "r" else 1)


def _determinant(rows: Sequence[Vector], atoms: list[Atom]) -> Quotient:
    if not atoms:
        return ONE
    minors = (
        rows[0][atom] * (-1) ** k * _determinant(rows[1:], atoms[:k] + atoms[k + 1 :])
        for k, atom in enumerate(atoms)
        if rows[0][atom]
    )
    return sum(minors, ZERO)


def motions(
    letter_round: LetterRound, part: Part, slopes: Slopes, turn: Sequence[Sequence[Quotient]]
) -> list[list[Vector]]:
    """All runs on a quadratic whose state a round multiplies by the small matrix ``turn``; a vector for each row."""

    def copy(v: Vector, row: int) -> Combination[tuple[int, Atom]]:
        return Combination({(row, atom): c for atom, c in v.items()})

    known = letter_round.on_quadratic(part, slopes)
    rows = range(len(turn))
    laws = [
        total(copy(known[atom], j) * turn[i][j] for j in rows) - copy(combine(letter_round.moved[atom], known), i)
        for atom in letter_round.kept
        for i in rows
        if atom.part is part
    ]
    solutions = nullspace(laws, sorted({(i, atom) for v in known.values() for atom in v for i in rows})).values()
    return [[Combination.of({atom: copy(v, i).dot(u) for atom, v in known.items()}) for i in rows] for u in solutions]


def huber(letter_round: LetterRound) -> tuple[Vector, Quotient]:
    """The run from x = 1 on the Huber function with the worst slope, and its last gap."""
    run = Combination({MODEL: ONE} | {answer.atom: w for answer in letter_round.world.answers})
    gap = w * letter_round.moved[MODEL].dot(run) - w * w / 2
    worst = gap.slope("w").root("w")
    return Combination({atom: c.put("w", worst) for atom, c in run.items()}), gap.put("w", worst)


def huber_margins(letter_round: LetterRound) -> list[Quotient]:
    """How far each point of that run lies beyond the parabola.  Where one is negative, the run is no real one."""
    run, _ = huber(letter_round)
    points = (point for number, point in letter_round.world.points.items() if number != MINIMISER)
    return [part_of(point.x - point.g, Part.MEAN).dot(run) for point in points]


def _ends(letter_round: LetterRound) -> dict[Source, tuple[Quotient | None, ...]]:
    constants = letter_round.constants
    sources = {answer.atom.source for answer in letter_round.world.answers}
    ends: dict[Source, tuple[Quotient | None, ...]] = {Source.GRADIENT: (constants["mu"], ONE)}
    if Source.MESSAGE in sources:
        ends[Source.MESSAGE] = (1 + constants["epsilon"], 1 - constants["epsilon"], None)
    if Source.MIXTURE in sources:
        ends[Source.MIXTURE] = (constants["s"], -constants["s"])
    return ends


def _linear_modes(letter_round: LetterRound, part: Part, slopes: Slopes) -> Iterator[Mode]:
    """From the factors of the characteristic polynomial."""
    known = letter_round.on_quadratic(part, slopes)
    state = [atom for atom in letter_round.kept if atom.part is part]
    rows = [combine(letter_round.moved[atom], known) - known[atom] * r for atom in state]
    for polynomial, _ in _determinant(rows, state).factored().powers:
        if polynomial.degree("r"):
            yield from (Mode(polynomial.put("r", eigenvalue), part, slopes) for eigenvalue in (r, -r))
        if polynomial.degree("r") == 2:
            lead = polynomial.slope("r").slope("r") / 2
            relation = Quotient((rho - polynomial.put("r", 0) / lead).numerator)
            yield Mode(relation, part, slopes, -polynomial.slope("r").put("r", 0) / lead)


def _turning_modes(letter_round: LetterRound, part: Part, slopes: Slopes) -> Iterator[Mode]:
    """The compressor turns its input as far as it may.  The worst angle is a double root."""
    if Fact("C", (1,)) in letter_round.world.facts:
        return
    runs = motions(letter_round, part, slopes, [[ZERO, -rho], [ONE, t]])
    if len(runs) != 2:
        return
    a, b = runs[0]
    products = (
        c * (a[i] * a[j] + t * (a[i] * b[j] + b[i] * a[j]) / 2 + rho * b[i] * b[j])
        for (i, j), c in letter_round.world.facts[Fact("C", (0,))].items()
    )
    for slack, power in sum(products, ZERO).factored().powers:
        if power > 0 and slack.degree("t") == 2:
            trace = slack.slope("t").root("t")
            relations = (p for p, k in slack.put("t", trace).factored().powers if k > 0 and p.degree("rho"))
            yield from (Mode(relation, part, slopes, trace) for relation in relations)


def modes_of(letter_round: LetterRound) -> list[Mode]:
    """All instances."""
    if letter_round.problem.is_worst_case:
        return [Mode(Quotient((rho - huber(letter_round)[1]).numerator), Part.MEAN, {})]
    ends = _ends(letter_round)
    modes: list[Mode] = []
    for part, chosen in itertools.product(letter_round.world.parts, itertools.product(*ends.values())):
        slopes = {source: slope for source, slope in zip(ends, chosen, strict=True) if slope is not None}
        modes += (_linear_modes if len(slopes) == len(ends) else _turning_modes)(letter_round, part, slopes)
    return modes


class Substitution(NamedTuple):
    """Rational functions for some letters that make a relation true.  ``radicand`` is the square of a new letter w."""

    solved: dict[str, Quotient]
    radicand: Quotient | None = None

    def put(self, function: Quotient) -> Quotient:
        for letter, value in self.solved.items():
            function = function.put(letter, value)
        return function


def substitution_for(mode: Mode, letters: Sequence[str], point: Point) -> Substitution | None:
    """Solve the relation for a letter.  If it is quadratic, another letter makes the discriminant a square."""
    relation = mode.relation
    order = [mode.letter, *letters]
    for letter in order:
        if relation.degree(letter) == 1:
            return Substitution({letter: relation.root(letter)})
    for letter in (letter for letter in order if relation.degree(letter) == 2):
        slope = relation.slope(letter)
        bend = slope.slope(letter)
        discriminant = slope**2 - 2 * relation * bend
        constant, powers = discriminant.factored()
        square = math.prod((p ** (k // 2) for p, k in powers), start=Quotient.of(math.isqrt(abs(int(constant.p)))))
        outers = [square, *(square * p for p, k in powers if k % 2)]
        for outer, other in itertools.product(outers, (other for other in order if other != letter)):
            law = Quotient((discriminant / outer**2 - w * w).numerator)
            if law.degree(other) == 1:
                branch = 1 if (slope / outer).at(point) > 0 else -1
                value = Quotient.of(letter) - (slope - outer * w * branch) / bend
                solved = {letter: value.put(other, law.root(other)), other: law.root(other)}
                return Substitution(solved, discriminant / outer**2)
    return None

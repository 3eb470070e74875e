"""The proof of a formula, by complementary slackness.

A proof writes ``factor * V - V+`` as weighted inequalities (*facts*) plus a *remainder* that is a sum of squares.  Here
the coefficients of the Lyapunov function V and the weights are rational functions of the parameters.  One instance, the
*mode*, attains the factor, so the remainder must vanish on its runs.  That is linear in V and in the weights.

``theorem_for`` solves the mode's equation for some parameters, and ``_Search.proof`` drops every unknown that it can.
The solutions that remain form a ``Family``.  ``_narrowed`` adds linear equations, such as "this weight is 0", until one
solution is left up to its scale.  Small numerical programs make sure that each choice keeps a proof possible at sample
points.  Nothing here is trusted: ``Theorem.holds`` checks the result exactly.
"""

import math
from collections.abc import Iterator, Sequence
from fractions import Fraction
from functools import partial
from typing import NamedTuple

from verify_rates.theory._closed_forms.field import (
    MAX_TERMS,
    ONE,
    SPARE_LETTERS,
    ZERO,
    Combination,
    Point,
    Quotient,
    combine,
    near,
    nullspace,
)
from verify_rates.theory._closed_forms.forms import Part, Vector, row_of
from verify_rates.theory._closed_forms.instances import Mode, Substitution, huber, motions, r, substitution_for
from verify_rates.theory._closed_forms.search import Equation, PointProgram, pruned, values_cancel, vanishing
from verify_rates.theory._closed_forms.signs import Box
from verify_rates.theory._closed_forms.symbolic_round import MINIMISER, Fact, LetterRound, Problem
from verify_rates.theory._closed_forms.theorem import LetterProof, Theorem

MAX_FREE = 8  # a family of solutions with more free coefficients is given up
MAX_POINTS = 12  # at which a proof is kept possible
Basis = dict[int, Combination[int]]


class Family(NamedTuple):
    """The solutions of some equations, and the programs of the points at which one of them is a proof."""

    programs: list[PointProgram]
    equations: list[Equation]
    basis: Basis


def _size(basis: Basis) -> int:
    return sum(solution.size for solution in basis.values())


def _solvable(
    programs: Sequence[PointProgram], support: Sequence[int], equations: Sequence[Equation], least: int
) -> list[PointProgram]:
    """The programs that have a solution.  There are none if they are fewer than ``least``, or lack the first."""
    kept: list[PointProgram] = []
    for k, program in enumerate(programs):
        if len(kept) + len(programs) - k < least or (k and not kept):
            return []
        if program.solve(support, equations) is not None:
            kept.append(program)
    return kept if len(kept) >= least else []


def _suffices(programs: Sequence[PointProgram], equations: Sequence[Equation], least: int, support: list[int]) -> bool:
    return bool(_solvable(programs, support, equations, least))


class _Search:
    """For one factor.  The first point is the user's, and every proof must hold there."""

    def __init__(self, letter_round: LetterRound, factor: Quotient, points: Sequence[Point]) -> None:
        self.round = letter_round
        self.factor = factor
        self.points = points
        self.remainders = letter_round.remainders(factor)

    def _zeros(self, basis: Basis) -> Iterator[list[Equation]]:
        """No such term, no such row of the remainder, or no such entry."""
        support = sorted({k for solution in basis.values() for k in solution})
        pairs = {pair for k in support for pair in self.remainders[k]}
        atoms = sorted({atom for pair in pairs for atom in pair if atom.part is not Part.VALUE})
        rows = {a: vanishing({k: row_of(self.remainders[k], a) for k in support}, atoms) for a in atoms}
        yield from ([Combination({k: ONE})] for k in reversed(support))
        yield from rows.values()
        yield from ([entry] for a in atoms for b, entry in zip(atoms, rows[a], strict=True) if a < b)

    def _ends_of_pivots(self, basis: Basis) -> Iterator[list[Equation]]:
        """A linear factor of a weight vanishes, or a quadratic one is at its top."""
        letters = dict(zip(basis, SPARE_LETTERS, strict=False))
        if len(letters) < len(basis):
            return
        general = combine({k: Quotient.of(letter) for k, letter in letters.items()}, basis)
        proof = LetterProof.of(self.round, self.factor, general)
        factors = {repr(p): p for weight in (proof.signed if proof else ()) for p, _ in weight.factored().powers}
        for factor in factors.values():
            for polynomial in (factor, *map(factor.slope, letters.values())):
                row = Combination.of({k: polynomial.slope(letter) for k, letter in letters.items()})
                if not any(c.degree(letter) > 0 for c in row.values() for letter in letters.values()):
                    yield [row]

    def _numbers(self, family: Family, support: Sequence[int]) -> Iterator[list[Equation]]:
        """A free coefficient gets the value that it has at the first point."""
        values = family.programs[0].solve(support, family.equations)
        first, *others = family.basis
        if values is None or not values[first]:
            return
        for digits in (1, 3):
            for k in others:
                share = Quotient.of(Fraction(f"{values[k] / values[first]:.{digits}g}"))
                yield [Combination.of({k: ONE, first: -share})]

    def _narrowed(self, family: Family, support: Sequence[int]) -> Family:
        """The shortest smaller family among those that keep the most points, and at least half of them."""

        def restricted(option: list[Equation]) -> tuple[list[Equation], Basis]:
            rows = [Combination.of({k: row.dot(solution) for k, solution in family.basis.items()}) for row in option]
            shares = nullspace(rows, list(family.basis))
            return family.equations + option, {k: combine(share, family.basis) for k, share in shares.items()}

        half = len(family.programs) // 2
        options = [*self._zeros(family.basis), *self._ends_of_pivots(family.basis)]
        likely = (o for o in options if len(o) < 2 or _solvable(family.programs, support, family.equations + o, half))
        candidates = sorted(map(restricted, likely), key=lambda candidate: _size(candidate[1]))
        best = Family([], [], {})
        tried = set()
        for equations, basis in [*candidates, *map(restricted, self._numbers(family, support))]:
            mark = repr([(k, sorted(solution.items())) for k, solution in basis.items()])
            if 0 < len(basis) < len(family.basis) and mark not in tried:
                tried.add(mark)
                kept = _solvable(family.programs, support, equations, max(len(best.programs) + 1, half))
                best = Family(kept, equations, basis) if kept else best
        return best

    def _settled(
        self, programs: list[PointProgram], support: list[int], equations: list[Equation]
    ) -> LetterProof | None:
        family = Family(_solvable(programs, support, equations, 1), equations, nullspace(equations, support))
        while family.programs and 1 < len(family.basis) <= MAX_FREE and _size(family.basis) < MAX_TERMS:
            family = self._narrowed(family, support)
        return LetterProof.of(self.round, self.factor, *family.basis.values()) if len(family.basis) == 1 else None

    def _cost(self, proof: LetterProof) -> float:
        return sum(weight.size for weight in proof.signed) / sum(map(proof.holds_at, self.points)) ** 2

    def proof(self, runs: Sequence[Vector]) -> LetterProof | None:
        """A sparse proof whose remainder vanishes on the runs.  It holds at all points, a half, a quarter or one."""
        equations = values_cancel(self.remainders)
        for run in runs:
            images = {k: combine(run, {a: row_of(form, a) for a in run}) for k, form in self.remainders.items()}
            equations += vanishing(images, sorted({atom for image in images.values() for atom in image}))
        programs = [PointProgram(self.round, point, self.factor) for point in self.points[:MAX_POINTS]]
        programs = _solvable(programs, list(self.remainders), equations, 1)
        unknowns = self.round.unknowns
        sector = [k for k, unknown in enumerate(unknowns) if unknown.fact == Fact("M", (0, MINIMISER))]
        for least in dict.fromkeys(math.ceil(len(programs) / parts) for parts in (1, 2, 4, MAX_POINTS) if programs):
            fewest = pruned(unknowns, partial(_suffices, programs, equations, least))
            supports = {tuple(fewest), tuple(sorted({*fewest, *sector}))}  # a spare fact often gives shorter weights
            proofs = (self._settled(programs, list(support), equations) for support in sorted(supports))
            valid = [proof for proof in proofs if proof and proof.holds_at(self.points[0])]
            if valid:
                return min(valid, key=self._cost)
        return None


def _attaining_runs(letter_round: LetterRound, mode: Mode, modes: Sequence[Mode], law: Substitution) -> list[Vector]:
    """The runs of all modes that have the same factor everywhere."""
    if letter_round.problem.is_worst_case:
        return [huber(letter_round)[0]]
    runs = []
    for other in modes:
        if other.letter != mode.letter or law.put(other.relation):
            continue
        slopes = {source: law.put(slope) for source, slope in other.slopes.items()}
        turns = [[[law.put(r)]], [[-law.put(r)]]]
        if other.trace is not None:
            turns = [[[ZERO, -law.put(mode.factor)], [ONE, law.put(other.trace)]]]
        runs += [motion[0] for turn in turns for motion in motions(letter_round, other.part, slopes, turn)]
    return runs


def theorem_for(
    problem: Problem, box: Box, mode: Mode, modes: Sequence[Mode], points: Sequence[Point]
) -> Theorem | None:
    """A mode's factor, proved in a region with the first point and many others.  None if no proof is found."""
    lifted = [{**point, mode.letter: near(mode.root(point))} for point in points]
    law = substitution_for(mode, list(box), lifted[0])
    if law is None:
        return None
    box = {**box, mode.letter: (ZERO, ONE)}
    if law.radicand is not None:
        lifted = [point | {"w": near(math.sqrt(max(law.radicand.at(point), 0)))} for point in lifted]
        box["w"] = (ZERO, Quotient.of(1 + int(max(float(point["w"]) for point in lifted))))
    box = {letter: ends for letter, ends in box.items() if letter not in law.solved}
    letter_round = LetterRound(problem, law.put)
    runs = _attaining_runs(letter_round, mode, modes, law)
    proof = _Search(letter_round, law.put(mode.factor), lifted).proof(runs)
    return Theorem.of(proof, mode, law, box, lifted[0]) if proof else None

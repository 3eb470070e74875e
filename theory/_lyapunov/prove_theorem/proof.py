"""The proof of a rate for all parameters, as the search hands it over.  The independent checker decides.

On each chart (a part of the region, ``charts.py``) it has the weights of the Lyapunov function V and the multipliers of
the assumptions, as rational functions.  For each matrix it also has the changes of basis after which the Bernstein
coefficients are semidefinite.  These are hints, such as "divide column 2 by u".  The checker builds the matrices
itself, and only follows the hints.

``chart_proof`` makes the proof of one chart from the solver's coefficients.  ``joined`` unites the charts: each
constant of the bound gets its largest value, rounded up to two digits.  Charts that need 2.31 and 1.7 give 2.4.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from decimal import ROUND_CEILING, Context
from fractions import Fraction
from typing import NamedTuple, cast

from flint import fmpq

from verify_rates.theory._lyapunov.proof.rate_program import Proof
from verify_rates.theory._lyapunov.prove_theorem.ansatz import Ansatz
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart, Cut
from verify_rates.theory._lyapunov.prove_theorem.linear import Linear, Role, Unknown, add_product, as_laurent, as_linear
from verify_rates.theory._lyapunov.prove_theorem.pieces import Division, Exchange
from verify_rates.theory._lyapunov.prove_theorem.reading import Combination, Form
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents, Laurent, Scalar, fraction, from_laurent
from verify_rates.theory._lyapunov.prove_theorem.statement import RateStatement
from verify_rates.theory._lyapunov.rounds.scripted_round import Spans
from verify_rates.theory._symbolic.vectors.algebra import ZERO

CONSTANT_DIGITS = 2


class PieceEvidence(NamedTuple):
    """After these moves, and times a common monomial, all Bernstein coefficients of these degrees are semidefinite."""

    moves: list[Exchange | Division]
    common: Exponents
    degrees: Exponents


class Evidence(NamedTuple):
    """Why a matrix is semidefinite on a chart.

    Attributes
    ----------
    columns : the number and the side of each unknown vector.
    entries : the upper triangle of the matrix times ``scale``, which is positive inside the box.
    pieces : by their place among the Bernstein coefficients of these ``degrees`` in the plain variables.  The others
        are zero.
    """

    columns: Sequence[tuple[int, int]]
    scale: Scalar
    entries: dict[tuple[int, int], Laurent]
    degrees: Exponents
    pieces: dict[Exponents, PieceEvidence]


@dataclass(frozen=True)
class ChartProof:
    """The numbers of ``proof`` are functions of the chart's variables.  The last ``plain`` of these are expanded first.

    Attributes
    ----------
    matrices : by the number of the inequality and of its Gram block.  Matrices of multipliers count from -1 down.
    constants : the values of the statement's unknown ones that this chart needs.
    """

    chart: Chart
    form: Form
    plain: int
    proof: Proof
    matrices: dict[tuple[int, int], Evidence]
    constants: dict[str, Fraction]

    @property
    def cuts(self) -> tuple[Cut, ...]:
        """They lead from the whole box to the chart."""
        return self.chart.cuts

    @property
    def limit(self) -> Scalar:
        """Of the step size."""
        return self.chart.limit

    @property
    def spans(self) -> Spans:
        """The directions of the state's unknowns."""
        return self.chart.round.centred_spans


@dataclass(frozen=True)
class LetterProof:
    """A statement without unknown constants, and its proofs on charts that cover its region.

    Attributes
    ----------
    excluded : functions of the whole box's variables that the step compares with 0.  Nothing is proved where one is 0.
    """

    statement: RateStatement
    charts: list[ChartProof]
    excluded: list[Scalar]

    @property
    def variables(self) -> list[str]:
        """Their names."""
        return ["t", *(parameter.name for parameter in self.charts[0].chart.parameters)]

    @property
    def plain(self) -> int:
        """The number of variables, at the end, that are expanded first."""
        return self.charts[0].plain

    @property
    def with_unknowns(self) -> RateStatement:
        """The statement before its constants were found."""
        return self.charts[0].chart.statement

    @property
    def constants(self) -> dict[str, Fraction]:
        """The values that these have got."""
        return _largest(self.charts)

    @property
    def with_guesses(self) -> RateStatement:
        """The statement in which these are unknown again, with their values as guesses.  Those that are 0 stay so."""
        statement = self.with_unknowns.with_constants({name: c for name, c in self.constants.items() if not c})
        return replace(statement, constants={name: float(c) for name, c in self.constants.items() if c})


def _largest(charts: Sequence[ChartProof]) -> dict[str, Fraction]:
    """The constants that serve all charts, rounded up."""
    values = {name: max(one.constants[name] for one in charts) for name in charts[0].constants}
    rounding = Context(CONSTANT_DIGITS, ROUND_CEILING)
    return {name: Fraction(rounding.divide(c.numerator, c.denominator)) for name, c in values.items()}


def joined(charts: list[ChartProof], excluded: list[Scalar]) -> LetterProof:
    """The proof of the statement whose region these charts cover."""
    return LetterProof(charts[0].chart.statement.with_constants(_largest(charts)), charts, excluded)


def _matrices(ansatz: Ansatz, functions: Mapping[Unknown, Laurent]) -> dict[tuple[int, int], Evidence]:
    def value(linear: Linear) -> Laurent:
        total: Linear = {}
        for (unknown, exponents), c in linear.items():
            add_product(total, as_linear(functions.get(unknown, {})), {exponents: c})
        return as_laurent(total)

    pieces: dict[int, dict[Exponents, PieceEvidence]] = defaultdict(dict)
    for scaled in ansatz.matrices:
        piece = scaled.piece
        scalings = [Exchange(k, {k: {exponents: fmpq(1)}}) for k, exponents in scaled.of_columns.items()]
        pieces[piece.source][piece.index] = PieceEvidence([*piece.moves, *scalings], scaled.common, scaled.degrees)
    system = ansatz.family.system
    degrees = {piece.source: piece.degrees for piece in ansatz.family.pieces}
    matrices = {}
    for source, matrix in enumerate(system.matrices):
        if matrix.name:
            entries = {place: value(entry) for place, entry in matrix.entries.items()}
            own_degrees = degrees.get(source, (0,) * len(system.plain))
            matrices[matrix.name] = Evidence(matrix.columns, matrix.scale, entries, own_degrees, pieces[source])
    return matrices


def chart_proof(ansatz: Ansatz, numbers: Mapping[Unknown, fmpq]) -> ChartProof:
    """From the coefficients of the polynomials."""
    system = ansatz.family.system
    program = system.program
    functions = ansatz.functions(numbers)

    def value(combination: Combination) -> Fraction:
        terms = (scale * from_laurent(functions.get(unknown, {})) for unknown, scale in combination.items())
        return cast(Fraction, sum(terms, ZERO))

    weights = list(map(value, system.weights[:-1]))
    size = len(weights) // len(program.shape.factors)
    multipliers = []
    for inequality, combinations in zip(program.inequalities, system.multipliers, strict=True):
        pairs = zip(inequality.conditions, combinations, strict=True)
        multipliers.append({condition.name: value(own) for condition, own in pairs})
    proof = Proof(
        program, [weights[first : first + size] for first in range(0, len(weights), size)], multipliers, {}, {}
    )
    names = system.chart.statement.constants
    constants = {name: fraction(numbers.get(Unknown(Role.CONSTANT, (name,)), fmpq(0))) for name in names}
    return ChartProof(system.chart, system.form, len(system.plain), proof, _matrices(ansatz, functions), constants)

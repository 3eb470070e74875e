"""The proof of a rate for all parameters, as the search hands it to the independent checker.

On each chart (a part of the region, ``charts.py``) it has the weights of the Lyapunov function V and the multipliers of
the assumptions, as rational functions.  For each matrix it also has the changes of basis after which the Bernstein
coefficients are semidefinite.  The matrix is a convex combination of these coefficients at every point of the chart, so
it is semidefinite too.  The changes are hints, such as "divide column 2 by u".  The checker builds the matrices itself,
and only follows the hints.

The theorem must hold on all charts, so each constant of its bound gets the largest value that a chart needs, rounded up
to two digits.  Charts that need 2.31 and 1.7 give 2.4.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from decimal import ROUND_CEILING
from fractions import Fraction
from typing import NamedTuple, cast

from flint import fmpq

from verify_rates.theory._lyapunov.proof.rate_program import Proof
from verify_rates.theory._lyapunov.prove_theorem.ansatz import Ansatz
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart, Cut
from verify_rates.theory._lyapunov.prove_theorem.linear_forms import (
    LinearForm,
    Role,
    Unknown,
    add_product,
    as_form,
    as_laurent,
)
from verify_rates.theory._lyapunov.prove_theorem.matrices import Combination, ProofForm
from verify_rates.theory._lyapunov.prove_theorem.pieces import Division, Substitution
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents, Laurent, Scalar, from_laurent, to_fraction
from verify_rates.theory._lyapunov.prove_theorem.statement import RateStatement
from verify_rates.theory._lyapunov.rounds.scripted_round import Spans
from verify_rates.theory._symbolic.vectors.algebra import ZERO
from verify_rates.theory._typeset.numbers import rounded

CONSTANT_DIGITS = 2


class PieceEvidence(NamedTuple):
    """Why one Bernstein coefficient in mu and 1/n is semidefinite, for all values of the other variables.

    After the changes of basis, and times a common monomial, its Bernstein coefficients of these degrees all are.
    """

    basis_changes: list[Substitution | Division]
    common_factor: Exponents
    degrees: Exponents


class Evidence(NamedTuple):
    """Why a matrix is semidefinite on a chart.

    Attributes
    ----------
    columns : for each column, the number of its unknown vector, and whether it is a mean or a deviation from it.
    entries : the upper triangle of the matrix times ``scale``, which is positive inside the box.
    pieces : the evidence for each of its Bernstein coefficients of these ``degrees`` in mu and 1/n, unless that is 0.
    """

    columns: Sequence[tuple[int, int]]
    scale: Scalar
    entries: dict[tuple[int, int], Laurent]
    degrees: Exponents
    pieces: dict[Exponents, PieceEvidence]


@dataclass(frozen=True)
class ChartProof:
    """The proof on one chart.

    Attributes
    ----------
    form : which terms V was allowed to have.
    low_degree_count : so many variables at the end, mu and 1/n, are expanded in Bernstein coefficients first.
    proof : the weights and the multipliers, as functions of the chart's variables.
    matrices : by the number of the inequality and of its Gram block.  Matrices of multipliers count from -1 down.
    constants : the values of the bound's unknown constants that this chart needs.
    """

    chart: Chart
    form: ProofForm
    low_degree_count: int
    proof: Proof
    matrices: dict[tuple[int, int], Evidence]
    constants: dict[str, Fraction]

    @property
    def cuts(self) -> tuple[Cut, ...]:
        """The cuts that lead from the whole box to the chart."""
        return self.chart.cuts

    @property
    def limit(self) -> Scalar:
        """The largest step size on the chart."""
        return self.chart.limit

    @property
    def spans(self) -> Spans:
        """The directions in which the state may vary."""
        return self.chart.round.centred_spans


@dataclass(frozen=True)
class ParametricProof:
    """A statement without unknown constants, and its proofs on charts that cover its region.

    Attributes
    ----------
    excluded : functions of the whole box's variables that the step compares with 0.  Nothing is proved where one is 0.
    """

    statement: RateStatement
    charts: list[ChartProof]
    excluded: list[Scalar]

    @property
    def with_unknowns(self) -> RateStatement:
        """The statement as it was before its constants were found."""
        return self.charts[0].chart.statement

    @property
    def constants(self) -> dict[str, Fraction]:
        """The values that were found for them."""
        return _common_constants(self.charts)

    @property
    def with_guesses(self) -> RateStatement:
        """The statement whose constants are unknown again, with their values as guesses.  Those that are 0 stay so."""
        statement = self.with_unknowns.with_constants({name: c for name, c in self.constants.items() if not c})
        return replace(statement, constants={name: float(c) for name, c in self.constants.items() if c})


def _common_constants(charts: Sequence[ChartProof]) -> dict[str, Fraction]:
    """Return constants that are large enough for all charts, rounded up."""
    largest = {name: max(chart.constants[name] for chart in charts) for name in charts[0].constants}
    return {name: rounded(c, CONSTANT_DIGITS, ROUND_CEILING) for name, c in largest.items()}


def join_charts(charts: list[ChartProof], excluded: list[Scalar]) -> ParametricProof:
    """Return the proof of the statement whose region these charts cover."""
    return ParametricProof(charts[0].chart.statement.with_constants(_common_constants(charts)), charts, excluded)


def make_chart_proof(ansatz: Ansatz, numbers: Mapping[Unknown, fmpq]) -> ChartProof:
    """Return the proof in which the polynomials for the weights and the multipliers have these coefficients."""
    system = ansatz.sdp.system
    program = system.program
    functions = ansatz.functions(numbers)

    def evaluate(combination: Combination) -> Fraction:
        terms = (scale * from_laurent(functions.get(unknown, {})) for unknown, scale in combination.items())
        return cast(Fraction, sum(terms, ZERO))  # a Proof takes rational functions in place of its fractions

    all_weights = list(map(evaluate, system.weights[:-1]))  # the last is that of the bounded quantity, not of V
    size = len(all_weights) // len(program.shape.factors)
    weights_by_function = [all_weights[first : first + size] for first in range(0, len(all_weights), size)]
    multipliers = []
    for inequality, combinations in zip(program.inequalities, system.multipliers, strict=True):
        pairs = zip(inequality.conditions, combinations, strict=True)
        multipliers.append({condition.name: evaluate(combination) for condition, combination in pairs})
    proof = Proof(program, weights_by_function, multipliers, of_start={}, of_floor={})

    names = system.chart.statement.constants
    constants = {name: to_fraction(numbers.get(Unknown(Role.CONSTANT, (name,)), fmpq(0))) for name in names}
    evidence = _collect_evidence(ansatz, functions)
    return ChartProof(system.chart, system.form, len(system.low_degree), proof, evidence, constants)


def _collect_evidence(ansatz: Ansatz, functions: Mapping[Unknown, Laurent]) -> dict[tuple[int, int], Evidence]:
    """Return the evidence for each matrix, where the unknowns are these functions."""

    def evaluate(form: LinearForm) -> Laurent:
        total: LinearForm = {}
        for (unknown, exponents), c in form.items():
            add_product(total, as_form(functions.get(unknown, {})), {exponents: c})
        return as_laurent(total)

    pieces: dict[int, dict[Exponents, PieceEvidence]] = defaultdict(dict)
    for scaled in ansatz.matrices:
        piece = scaled.piece
        scalings = [Substitution(k, {k: {exponents: fmpq(1)}}) for k, exponents in scaled.column_factors.items()]
        changes = [*piece.basis_changes, *scalings]
        pieces[piece.matrix_number][piece.index] = PieceEvidence(changes, scaled.common_factor, scaled.degrees)

    system = ansatz.sdp.system
    degrees_by_matrix = {piece.matrix_number: piece.degrees for piece in ansatz.sdp.pieces}
    evidence = {}
    for number, matrix in enumerate(system.matrices):
        if matrix.name:  # those without a name are 1 x 1, and get no hints
            entries = {position: evaluate(entry) for position, entry in matrix.entries.items()}
            degrees = degrees_by_matrix.get(number, (0,) * len(system.low_degree))
            evidence[matrix.name] = Evidence(matrix.columns, matrix.scale, entries, degrees, pieces[number])
    return evidence

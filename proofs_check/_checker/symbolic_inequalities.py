"""The inequalities of a rate whose numbers are formulas.  Theorems and schedules share this.

The formulas are evaluated to functions on a box (``algebra/scalars.py``), and the scripts run on these as they do on
fractions.  What is left of an inequality is a matrix of functions for each block.  For example, a step of gradient
descent leaves  (gamma/L - gamma^2) |g|^2.  Such matrices are collected first, and then shown to be semidefinite on the
whole box (``algebra/matrices.py``).
"""

from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.formulas import Values, value_of
from verify_rates.proofs_check._checker.algebra.matrices import is_shown_semidefinite, matrix_of
from verify_rates.proofs_check._checker.algebra.region import Piece
from verify_rates.proofs_check._checker.algebra.vectors import Number
from verify_rates.proofs_check._checker.conditions.sums import Run
from verify_rates.proofs_check._checker.steps.operators import SQUARED_NOISE
from verify_rates.proofs_check._checker.steps.problem import ERRORS, Problem
from verify_rates.proofs_check._checker.steps.scripts import ALL_WORDS
from verify_rates.proofs_check.checker import _keys, _list, _need


def evaluated(data: object, values: Values) -> object:
    """Nested lists and fields, with the value of every formula."""
    if isinstance(data, dict):
        return {name: evaluated(part, values) for name, part in data.items()}
    if isinstance(data, list):
        return [evaluated(part, values) for part in data]
    return value_of(data, values) if isinstance(data, str) else data


def script_at(script: object, values: Values) -> dict[str, object]:
    """A script with the value of every formula."""
    data = _keys(script, ("calls", "vectors", "forms"), "a script")
    calls = [_call_at(call, values) for call in _list(data["calls"], "calls")]
    return {"calls": calls} | {name: evaluated(data[name], values) for name in ("vectors", "forms")}


def _call_at(call: object, values: Values) -> list[object]:
    """Its word, an operator's name and a relation are no formulas."""
    word, *details = _list(call, "a call")
    _need(word in (*ALL_WORDS, "value"), f"a call here must be one of {', '.join(ALL_WORDS)}")
    if word == "operate":
        argument, spec, *rest = details
        name, *numbers = _list(spec, "an operator")
        at_values = [name, *(evaluated(number, values) for number in numbers)]
        return [word, evaluated(argument, values), at_values, *(evaluated(detail, values) for detail in rest)]
    return [word, *(detail if detail in ("<=", "==") else evaluated(detail, values) for detail in details)]


def scripts_at(scripts: object, values: Values) -> list[dict[str, object]]:
    """A list of scripts, with the value of every formula."""
    return [script_at(script, values) for script in _list(scripts, "steps")]


class Remainder(NamedTuple):
    """What is left of one inequality.

    Attributes
    ----------
    forms : by their block; those of the matrices of multipliers count from -1 down.
    unknowns : the name of each.
    charged : the multiples of D and of the constants.
    """

    what: str
    forms: dict[int, dict]
    unknowns: Sequence[str]
    charged: dict[str, Fraction]

    def name_of(self, block: int, column: int | tuple[int, int]) -> str:
        """A column of a draw's block is an unknown and a side."""
        if isinstance(column, tuple):
            unknown, is_deviation = column
            return self.unknowns[unknown] + " deviation" * is_deviation
        return self.unknowns[column] if block >= 0 else f"row {column}"


class DeferredRun(Run):
    """The sum of one inequality.  It appends its remainder to a list, for ``check_remainders``."""

    def __init__(self, problem: Problem, values: Values, remainders: list[Remainder]) -> None:
        super().__init__(problem)
        self.variables = values
        self.remainders = remainders

    def _multiplier(self, written: object) -> Fraction:
        return super()._multiplier(evaluated(written, self.variables))

    def _blocks(self) -> Iterator[list[tuple[Number, dict]]]:
        """With parameters, means and deviations that have no column in common are shown without their weights."""
        for sides in super()._blocks():
            (_, of_means), (_, of_deviations) = sides
            are_apart = self.problem.in_letters and set(of_means.values()).isdisjoint(of_deviations.values())
            yield [(1, of_means), (1, of_deviations)] if are_apart else sides

    def settle(self, multipliers: object, what: str) -> tuple[Number, Number]:
        """Add the conditions, and keep the remainder.  With parameters, the charges stay there, letter by letter."""
        self.add_conditions(multipliers, what)
        self.remainders.append(Remainder(what, self.forms(), self.names, dict(self.charged)))
        if not self.problem.in_letters:
            return self.charges()
        for name in self.charged.keys() - {"D", self.problem.operators.letter, SQUARED_NOISE}:
            _need(name in ERRORS and name in self.problem.constants, f"the certificate has no {name}")
        return 0, 0


def check_remainders(remainders: Sequence[Remainder], bases: object, piece: Piece) -> None:
    """Refuse unless every form of every inequality is semidefinite on the whole piece."""
    rows = (_list(row, "a basis", 3) for row in _list(bases, "bases"))
    ways = {(inequality, block): way for inequality, block, way in rows}
    for number, remainder in enumerate(remainders):
        refusal = f"a Gram form of the inequality {remainder.what!r} is not shown to be positive semidefinite"
        for block, form in remainder.forms.items():
            columns, matrix = matrix_of(form)
            names = [remainder.name_of(block, column) for column in columns]
            _need(is_shown_semidefinite(matrix, ways.get((number, block)), piece, names), refusal)

"""The rate of steps that change with t.

The certificate is that of a rate at numbers.  Its steps, weights and multipliers are formulas in

    u0 = shift/(k + shift),

which lies in (0, 1] for every round k >= 0.  It states, for all those k,

    E measure(round k) <= constant*D/(k + shift)^power + sum_j terms[j]/(k + shift)^j.

Each function V_i has a level B_i = "of D" * D + "rest", and factors r_ij >= 0.  A prime marks round k + 1.  The checker
adds up these inequalities as ``rates.py`` does, and shows them for all u0 (``symbolic_inequalities.py``):

    above      the last V_i is at least the measure
    start      V_i <= B_i in round 0
    descent    E V_i' <= sum_j r_ij V_j + C,   and   sum_j r_ij B_j + C <= B_i'

By induction every E V_i stays below B_i.  The spans and the features are the same in all rounds.
For example, the step size 20/(t + 40) has the shift 40, and is u0/2.

``check_schedule`` builds a ``RateOfSchedule``, which makes the sums in ``_above``, ``_start`` and ``_descent``.
``_check_bound`` compares the last level with the stated bound, and ``check_remainders`` tests the matrices.
"""

from collections.abc import Sequence
from fractions import Fraction
from typing import cast

from verify_rates.proofs_check._checker.algebra.formulas import value_of
from verify_rates.proofs_check._checker.algebra.region import Piece
from verify_rates.proofs_check._checker.algebra.scalars import Box, Ends, Scalar, is_shown
from verify_rates.proofs_check._checker.algebra.vectors import Number
from verify_rates.proofs_check._checker.conditions.sums import Run
from verify_rates.proofs_check._checker.rates import Function, Rate
from verify_rates.proofs_check._checker.symbolic_inequalities import (
    DeferredRun,
    Remainder,
    check_remainders,
    evaluated,
    scripts_at,
)
from verify_rates.proofs_check.checker import _index, _keys, _list, _need, fraction

VARIABLE = "u0"
LEVELS = ("of D", "rest")
MAX_FUNCTIONS = 4
MAX_POWER = 8


class RateOfSchedule(Rate):
    """The inequalities of round k.  Their numbers are functions of u0."""

    def __init__(self, certificate: dict) -> None:
        self.shift = fraction(certificate["shift"], "the shift")
        _need(self.shift > 0, "the shift is positive")
        box = Box([Ends(zero=False, one=True)])
        self.now: Scalar = box.variables[0]
        self.piece = Piece(box, {VARIABLE: self.now}, {})
        self.remainders: list[Remainder] = []
        names = ("products", "values", "factors", *LEVELS)
        self.stated = [_keys(one, names, "a function") for one in _list(certificate["functions"], "functions")]
        _need(1 <= len(self.stated) <= MAX_FUNCTIONS, f"a proof has 1 to {MAX_FUNCTIONS} functions")
        steps = scripts_at(certificate["steps"], self.piece.variables)
        _need(
            certificate["take"] == "last" and certificate["lag"] == 0, "a schedule bounds the last state, with no lag"
        )
        super().__init__(certificate | {"steps": steps, "functions": []})
        _need(self.problem.convex, "this format needs one function with a minimiser")
        self._add_up(certificate["multipliers"])

    def _check_factors(self) -> None:
        """Each descent tests its own."""

    def _run(self) -> Run:
        return DeferredRun(self.problem, {}, self.remainders)

    def _functions_at(self, u: Scalar) -> list[Function]:
        weights = ({name: one[name] for name in ("products", "values")} | {"factor": None} for one in self.stated)
        return [self._function(evaluated(function, {VARIABLE: u})) for function in weights]

    def level(self, function: int, name: str, u: Scalar) -> Scalar:
        """One part of a function's level."""
        return value_of(self.stated[function][name], {VARIABLE: u})

    def _alone(self, function: int, weight: Number = 1) -> list[Number]:
        return [weight * (k == function) for k in range(len(self.stated))]

    def _rows(self, multipliers: object, u: Scalar) -> list[list[object]]:
        rows = (_list(row, "a multiplier") for row in _list(multipliers, "multipliers"))
        return [[*label, value_of(formula, {VARIABLE: u})] for *label, formula in rows]

    def _above(self, multipliers: object) -> None:
        """The measure is at most the last function, at any state and in every round."""
        run = self._run()
        places = self._any_state(run)
        self.functions = self._functions_at(self.now)
        self._add(run, places, self._alone(len(self.stated) - 1))
        self._measured(run, places, -1)
        _need(not any(run.settle(self._rows(multipliers, self.now), "above")), "'above' has no constant")

    def _start(self, function: int, multipliers: object) -> None:
        """V_i <= B_i at the first state, where u0 is 1."""
        first = Fraction(1)
        self.functions = self._functions_at(first)
        for name, charge in zip(LEVELS, self.at_start(function, self._rows(multipliers, first)), strict=True):
            _need(charge <= self.level(function, name, first), "a function starts above its level")

    def _descent(self, function: int, multipliers: object) -> None:
        """E V_i' <= sum_j r_ij V_j + C at any state, and sum_j r_ij B_j + C <= B_i'.  The r_ij are not negative."""
        listed = _list(self.stated[function]["factors"], "factors", len(self.stated))
        factors = [value_of(formula, self.piece.variables) for formula in listed]
        _need(all(map(is_shown, factors)), "a factor is not shown to be at least 0")
        after = self.now / (1 + self.now / self.shift)  # u0 in round k + 1
        run = self._run()
        places = self._any_state(run)
        self.functions = self._functions_at(self.now)
        self._add(run, places, cast("Sequence[Number]", factors))
        self.functions = self._functions_at(after)
        for probability, steps in self.outcomes:
            end = self._round(run, places, steps, probability)
            self._inside(end)
            self._add(run, end, self._alone(function, -probability))
        for name, charge in zip(LEVELS, run.settle(self._rows(multipliers, self.now), "descent"), strict=True):
            reached = sum((r * self.level(k, name, self.now) for k, r in enumerate(factors)), charge)
            _need(is_shown(self.level(function, name, after) - reached), "a round may lift a function above its level")

    def _add_up(self, multipliers: object) -> None:
        """Make the sums: above, the start of each function, and the descents."""
        data = _keys(multipliers, ("above", "start", "descent"), "multipliers")
        self._above(data["above"])
        for k, rows in enumerate(_list(data["start"], "start", len(self.stated))):
            self._start(k, rows)
        for k, rows in enumerate(_list(data["descent"], "descent", len(self.stated))):
            self._descent(k, rows)


def _check_bound(bound: dict, proof: RateOfSchedule) -> None:
    """Refuse unless the bound is at least the level of the last function.  Here 1/(k + shift) is u0/shift."""
    powers = [value_of(f"s^{j}", {"s": proof.now / proof.shift}) for j in range(MAX_POWER + 1)]
    terms = [fraction(c, "a term") for c in _list(bound["terms"], "terms")]
    _need(len(terms) <= len(powers), f"a power is at most {MAX_POWER}")
    of_D = fraction(bound["constant"], "the constant") * powers[_index(bound["power"], len(powers), "the power")]
    rest = sum((c * power for c, power in zip(terms, powers, strict=False)), Fraction(0))
    for name, claimed in zip(LEVELS, (of_D, rest), strict=True):
        _need(is_shown(claimed - proof.level(-1, name, proof.now)), "the multipliers prove a larger bound")


def check_schedule(certificate: dict) -> RateOfSchedule:
    """Refuse unless the induction proves the bound."""
    bound = _keys(certificate["bound"], ("constant", "power", "terms"), "bound")
    proof = RateOfSchedule(certificate)
    _check_bound(bound, proof)
    check_remainders(proof.remainders, certificate["bases"], proof.piece)
    return proof

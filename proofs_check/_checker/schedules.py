"""An independent checker of rates whose steps change with t: standard library and the other checkers, no solver.

The certificate is that of a rate at numbers.  Its steps, weights and multipliers are formulas in

    u0 = shift/(k + shift),

which lies in (0, 1] for every round k >= 0.  It states, for all those k,

    E measure(round k) <= constant*D/(k + shift)^power + sum_j terms[j]/(k + shift)^j.

Each function V_i has a level B_i = "of D" * D + "rest", and factors r_ij >= 0.  A prime marks round k + 1.  The checker
adds up these inequalities as rate_checker.py does, and shows them for all u0 as matrices.py does:

    above      the last V_i is at least the measure
    start      V_i <= B_i in round 0
    descent    E V_i' <= sum_j r_ij V_j + C,   and   sum_j r_ij B_j + C <= B_i'

By induction every E V_i stays below B_i.  The spans and the features are the same in all rounds.
"""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from typing import cast

from verify_rates.proofs_check._checker.algebra.formulas import value_of
from verify_rates.proofs_check._checker.algebra.region import Piece
from verify_rates.proofs_check._checker.algebra.scalars import Box, Ends, Scalar, is_shown
from verify_rates.proofs_check._checker.algebra.vectors import Number
from verify_rates.proofs_check._checker.rates import Function, Rate, _measure_in_words
from verify_rates.proofs_check._checker.steps.conditions import Run
from verify_rates.proofs_check._checker.steps.problem import _present
from verify_rates.proofs_check._checker.theorems import check_forms, evaluated, scripts_at
from verify_rates.proofs_check.checker import Expected, _index, _keys, _list, _need, _reading, _sealed, fraction

FORMAT = "verify-rates schedule 1"
FIELDS = "format about problem shift start spans steps measure features functions multipliers bases bound sha256"
VARIABLE = "u0"
LEVELS = ("of D", "rest")
MAX_FUNCTIONS = 4
MAX_POWER = 8


class _Run(Run):
    """The sum of one inequality.  It leaves its matrices with the proof."""

    def __init__(self, proof: _Proof) -> None:
        super().__init__(proof.problem)
        self.proof = proof

    def settle(self, multipliers: object, what: str) -> tuple[Number, Number]:
        self.add_conditions(multipliers, what)
        self.proof.forms.append((what, self.forms()))
        return self.charges()


class _Proof(Rate):
    """The inequalities of round k.  Their numbers are functions of u0."""

    def __init__(self, certificate: dict) -> None:
        self.shift = fraction(certificate["shift"], "the shift")
        _need(self.shift > 0, "the shift is positive")
        box = Box([Ends(zero=False, one=True)])
        self.now: Scalar = box.variables[0]
        self.piece = Piece(box, {VARIABLE: self.now}, {})
        self.forms: list[tuple[str, dict[int, dict]]] = []  # of each inequality: by block, and multipliers from -1 down
        names = ("products", "values", "factors", *LEVELS)
        self.stated = [_keys(one, names, "a function") for one in _list(certificate["functions"], "functions")]
        _need(1 <= len(self.stated) <= MAX_FUNCTIONS, f"a proof has 1 to {MAX_FUNCTIONS} functions")
        fixed = ("problem", "start", "spans", "measure", "features", *_present(certificate, ("coins",)))
        steps = scripts_at(certificate["steps"], self.piece.variables)
        read = {name: certificate[name] for name in fixed}
        super().__init__(read | {"steps": steps, "functions": [], "lag": 0, "take": "last"})

    def _check_shape(self) -> None:
        problem = self.problem
        _need(problem.convex and len(problem.classes) == 1, "this format needs one function with a minimiser")
        _need(not problem.consensus, "this format has no matrices that change")

    def _run(self) -> Run:
        return _Run(self)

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
        run = self._run()
        places = self._any_state(run)
        self.functions = self._functions_at(self.now)
        self._add(run, places, self._alone(len(self.stated) - 1))
        self._measured(run, places, -1)
        _need(not any(run.settle(self._rows(multipliers, self.now), "above")), "'above' has no constant")

    def _start(self, function: int, multipliers: object) -> None:
        first = Fraction(1)
        self.functions = self._functions_at(first)
        for name, charge in zip(LEVELS, self.at_start(function, self._rows(multipliers, first)), strict=True):
            _need(charge <= self.level(function, name, first), "a function starts above its level")

    def _descent(self, function: int, multipliers: object) -> None:
        listed = _list(self.stated[function]["factors"], "factors", len(self.stated))
        factors = [value_of(formula, self.piece.variables) for formula in listed]
        _need(all(map(is_shown, factors)), "a factor is not shown to be at least 0")
        after = self.now / (1 + self.now / self.shift)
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

    def add_up(self, multipliers: object) -> None:
        """Make the sums: above, the start of each function, and the descents."""
        data = _keys(multipliers, ("above", "start", "descent"), "multipliers")
        self._above(data["above"])
        for k, rows in enumerate(_list(data["start"], "start", len(self.stated))):
            self._start(k, rows)
        for k, rows in enumerate(_list(data["descent"], "descent", len(self.stated))):
            self._descent(k, rows)


def sums_of(certificate: dict) -> _Proof:
    """The inequalities as the checker reads them."""
    proof = _Proof(certificate)
    proof.add_up(certificate["multipliers"])
    return proof


def _check_bound(bound: dict, proof: _Proof) -> None:
    powers = [value_of(f"s^{j}", {"s": proof.now / proof.shift}) for j in range(MAX_POWER + 1)]
    terms = [fraction(c, "a term") for c in _list(bound["terms"], "terms")]
    _need(len(terms) <= len(powers), f"a power is at most {MAX_POWER}")
    of_D = fraction(bound["constant"], "the constant") * powers[_index(bound["power"], len(powers), "the power")]
    rest = sum((c * power for c, power in zip(terms, powers, strict=False)), Fraction(0))
    for name, claimed in zip(LEVELS, (of_D, rest), strict=True):
        _need(is_shown(claimed - proof.level(-1, name, proof.now)), "the multipliers prove a larger bound")


def _told(certificate: dict, proof: _Proof) -> str:
    about, bound = certificate["about"], certificate["bound"]

    def over(power: int) -> str:
        return f"/(k + {proof.shift})" * (power > 0) + f"^{power}" * (power > 1)

    terms = [f"({c}){over(j)}" for j, c in enumerate(bound["terms"]) if c != "0"]
    right = " + ".join([f"({bound['constant']}) D{over(bound['power'])}", *terms])
    rounds = "k steps" if proof.period == 1 else f"k rounds of {proof.period} steps"
    hyper = ", ".join(f"{name} = {value}" for name, value in about["hyper"].items())
    return (
        f"E {_measure_in_words(certificate)} <= {right} after {rounds}, for every k >= 0, of the method written in it, "
        f"called {about['method']}, with {hyper}; t counts steps from 0; D = |x_0 - x*|^2; for {proof.problem}"
    )


def check_schedule(certificate: dict, expected: Expected = None) -> str:
    """The proved sentence; Refused if the certificate does not prove it, or states something else than expected."""
    _sealed(certificate, [*FIELDS.split(), *_present(certificate, ("coins",))], FORMAT, "a certificate of a schedule")
    about = _keys(certificate["about"], ("method", "hyper", "measure"), "about")
    bound = _keys(certificate["bound"], ("constant", "power", "terms"), "bound")
    _need(isinstance(about["hyper"], dict), "it does not name its hyper-parameters")
    with _reading("the certificate"):
        proof = sums_of(certificate)
        _check_bound(bound, proof)
        check_forms(proof.forms, certificate["bases"], proof.piece)
        stated = {**about, **certificate["problem"], **bound, "shift": certificate["shift"]}
        for key, value in (expected or {}).items():
            own = str(stated.get(key, "nothing"))
            _need(own == str(value), f"it states {key} = {own}, not {value}")
        return _told(certificate, proof)

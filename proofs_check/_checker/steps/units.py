"""A proof for L = 1 is one for every L, if all formulas have the right units.

Multiply the functions by L and keep all lengths.  A quantity has the unit u if it then grows like L^u: a point has 0,
a gradient and a value have 1, and a step size has -1.  Compressors, matrices and samples keep the unit of their
argument, since each of their classes is the same at every scale.

So ``x - gamma*grad(x)`` scales if gamma has the unit -1, and ``x - grad(x)/10`` does not.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from verify_rates.proofs_check._checker.algebra import polynomials
from verify_rates.proofs_check._checker.algebra.formulas import value_of
from verify_rates.proofs_check._checker.algebra.scalars import OPEN, Box, Factors, Quotient, Scalar
from verify_rates.proofs_check._checker.algebra.vectors import Vector
from verify_rates.proofs_check._checker.steps.scripts import COMPRESSIONS, GRADIENTS, Script
from verify_rates.proofs_check.checker import Number, Refused, _need

POINT, GRADIENT, VALUE, STEP_SIZE = 0, 1, 1, -1
UNSCALED = "the step or the measure does not scale with L as the units say"


class _Anywhere(Box):
    """Its variables are the parameters and L.  Nothing is said about signs."""

    def shows(self, polynomial: polynomials.Polynomial, strictly: bool) -> bool:
        return True


class Units:
    """The units of formulas, and those of the places of a state."""

    def __init__(self, of_parameters: Mapping[str, int]) -> None:
        self.of_names = {**of_parameters, "L": 1}
        self.box = _Anywhere([OPEN] * len(self.of_names))
        self.values: dict[str, Scalar] = dict(zip(self.of_names, self.box.variables, strict=True))
        self.places: dict[int, int] = {}  # by register; one that is missing holds 0 in every run
        self.compressed: set[int | None] = set()  # the units of the compressors' arguments

    def of(self, value: Scalar | Number) -> int:
        """The unit of a function that is not 0."""
        if not isinstance(value, Quotient):
            return 0
        return self._of_terms(value.top) - self._of_factors(value.factors)

    def _of_factors(self, factors: Factors) -> int:
        return sum(power * self._of_terms(dict(factor)) for factor, power in factors.items())

    def _of_terms(self, polynomial: polynomials.Polynomial) -> int:
        all_powers = (polynomials.powers_of(key, self.box.count) for key in polynomial)
        units = {sum(a * b for a, b in zip(powers, self.of_names.values(), strict=True)) for powers in all_powers}
        _need(len(units) == 1, "a formula adds terms that scale differently with L")
        return units.pop()

    def require(self, formula: object, unit: int, what: str, names: Sequence[str] | None = None) -> None:
        """Refuse unless the formula has this unit.  It may be limited to some parameters."""
        value = value_of(formula, self.values if names is None else {k: self.values[k] for k in (*names, "L")})
        _need(not value or self.of(value) == unit, f"{what} does not have the unit L^{unit}")

    def follow(self, start: Sequence[int], steps: Sequence[Script]) -> None:
        """Find the units of the places, and see that every step keeps them."""
        self.places = {0: POINT} | {k: POINT for k, starts in enumerate(start, 1) if starts}
        known = 0
        while known < len(self.places):
            known = len(self.places)
            self.compressed = set()
            for step in steps:
                registers = self._registers(step, len(start))
                for k, v in enumerate(step.vectors, 1):
                    unit = self._of_vector(v, registers)
                    _need(unit is None or self.places.setdefault(k, unit) == unit, UNSCALED)

    def of_measure(self, measure: Script, places: int) -> int:
        """The unit of a measure."""
        registers = self._registers(measure, places)
        ((values, squares),) = measure.forms
        units = {self.of(c) + VALUE for c, _ in values if c}
        for c, v in squares:
            if c and (unit := self._of_vector(v, registers)) is not None:
                units.add(self.of(c) + 2 * unit)
        _need(len(units) == 1, UNSCALED)
        return units.pop()

    def of_errors(self) -> int:
        """The unit of Delta2."""
        unit, *others = self.compressed or {POINT}
        if unit is None or others:
            raise Refused(UNSCALED)
        return 2 * unit

    def _registers(self, script: Script, places: int) -> dict[int, int]:
        registers = dict(self.places)
        for k, call in enumerate(script.calls, 1 + places):
            unit = self._of_vector(call.argument, registers)
            if call.word in (*GRADIENTS, "prox", "value"):
                _need(unit in (None, POINT), UNSCALED)
                unit = POINT if call.word == "prox" else GRADIENT
            if call.word in COMPRESSIONS:
                self.compressed.add(unit)
            _need(self.of(call.step_size) == (STEP_SIZE if call.word == "prox" else 0), UNSCALED)
            if unit is not None:
                registers[k] = unit
        return registers

    def _of_vector(self, v: Vector, registers: Mapping[int, int]) -> int | None:
        units = {self.of(c) + registers[k] for side in v for k, c in side.items() if c and k in registers}
        _need(len(units) <= 1, UNSCALED)
        return min(units, default=None)

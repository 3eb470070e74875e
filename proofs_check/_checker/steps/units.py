"""A proof for L = 1 is one for every L, if all formulas have the right units.

Multiply the functions by L and keep all lengths.  A quantity has the unit u if it then grows like L^u: a point has 0,
a gradient and a value have 1, and a step size has -1.  Compressors, matrices and samples keep the unit of their
argument, since each of their classes is the same at every scale.

So ``x - gamma*grad(x)`` scales if gamma has the unit -1, and ``x - grad(x)/10`` does not.

A threshold or a step of a fixed length brings a second scale.  Multiply all lengths and gradients by a number, and the
values by its square, so that L stays.  A quantity has the degree e if it then grows like the power e of that number.
Degrees are checked as units are.  A certificate with

    "scale": {"name": "c", "degrees": {"gamma": 1}}

speaks of every c > 0, which grows like a gradient.  Its other parameters have these degrees, or 0.  So a proof for
L = c = 1 is one for every L and c.  ``builtin_operators.py`` says how the operators scale.

This is Lemma S of ``_checker/README.md``.  ``Units.of`` gives the unit of a formula.  ``follow`` finds those
of the vectors of the state and sees that each step keeps them, and ``of_measure`` gives that of the measure.
"""

import itertools
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra import polynomials
from verify_rates.proofs_check._checker.algebra.formulas import value_of
from verify_rates.proofs_check._checker.algebra.scalars import OPEN, Box, Factors, Quotient, Scalar
from verify_rates.proofs_check._checker.algebra.vectors import BOTH, Vector
from verify_rates.proofs_check._checker.steps.builtin_operators import Grows, growth_of
from verify_rates.proofs_check._checker.steps.scripts import COMPRESSIONS, GRADIENTS, Call, Script
from verify_rates.proofs_check._checker.steps.stated_conditions import STATING
from verify_rates.proofs_check.checker import Number, Refused, _need


class Rescaling(NamedTuple):
    """A way to scale a problem: the powers by which L and a point grow."""

    name: str
    L: int
    point: int

    @property
    def gradient(self) -> int:
        return self.L + self.point

    @property
    def value(self) -> int:
        return self.L + 2 * self.point


OF_FUNCTIONS, OF_LENGTHS = Rescaling("L", 1, 0), Rescaling("length", 0, 1)


class _Anywhere(Box):
    """Its variables are the parameters and L.  Nothing is said about signs."""

    def shows(self, polynomial: polynomials.Polynomial, strictly: bool) -> bool:
        return True


class Units:
    """The units of formulas, and those of the places of a state."""

    def __init__(self, of_parameters: Mapping[str, int], stretch: Rescaling = OF_FUNCTIONS) -> None:
        self.stretch = stretch
        self.unscaled = f"the step or the measure does not scale with {stretch.name} as the units say"
        self.of_names = {**of_parameters, "L": stretch.L}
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
        """The unit of a polynomial.  Refused unless all its terms have it."""
        units = set()
        for monomial in polynomial:
            powers = polynomials.powers_of(monomial, self.box.count)
            units.add(sum(power * unit for power, unit in zip(powers, self.of_names.values(), strict=True)))
        _need(len(units) == 1, f"a formula adds terms that scale differently with {self.stretch.name}")
        return units.pop()

    def require(self, formula: object, unit: int, what: str, names: Sequence[str] | None = None) -> None:
        """Refuse unless the formula has this unit.  It may be limited to some parameters."""
        value = value_of(formula, self.values if names is None else {k: self.values[k] for k in (*names, "L")})
        _need(not value or self.of(value) == unit, f"{what} does not have the unit {self.stretch.name}^{unit}")

    def follow(self, start: Sequence[int], steps: Sequence[Script]) -> None:
        """Find the units of the places, and see that every step keeps them."""
        self.places = {k: self.stretch.point for k, starts in enumerate([1, *start]) if starts}
        known = 0
        while known < len(self.places):
            known = len(self.places)
            self.compressed = set()
            for step in steps:
                registers = self._registers(step, len(start))
                for k, v in enumerate(step.vectors, 1):
                    unit = self._of_vector(v, registers)
                    _need(unit is None or self.places.setdefault(k, unit) == unit, self.unscaled)

    def of_measure(self, measure: Script, places: int) -> int:
        """The unit of a measure."""
        ((values, squares),) = measure.forms
        units = self._of_form([c for c, _ in values], squares, self._registers(measure, places))
        _need(len(units) == 1, self.unscaled)
        return units.pop()

    def of_errors(self) -> int:
        """The unit of Delta2."""
        unit, *others = self.compressed or {self.stretch.point}
        if unit is None or others:
            raise Refused(self.unscaled)
        return 2 * unit

    def _registers(self, script: Script, places: int) -> dict[int, int]:
        """The units of the places and of the results of the calls.  A register that is missing holds 0."""
        registers = dict(self.places)
        for k, call in enumerate(script.calls, 1 + places):
            if call.word == "free":
                registers[k] = self._of_free(k, script, registers)
            elif call.word in STATING:
                self._check_stated(call, registers)
            elif (unit := self._of_result(call, registers)) is not None:
                registers[k] = unit
        return registers

    def _of_result(self, call: Call, registers: Mapping[int, int]) -> int | None:
        """The unit of a call's result.  Refused if it asks a function elsewhere than at a point."""
        unit = self._of_vector(call.argument, registers)
        _need(self.of(call.step_size) == (-self.stretch.L if call.word == "prox" else 0), self.unscaled)
        if call.word in (*GRADIENTS, "prox", "value"):
            _need(unit in (None, self.stretch.point), self.unscaled)
            return self.stretch.point if call.word == "prox" else self.stretch.gradient
        if call.word in COMPRESSIONS:
            self.compressed.add(unit)
        if call.operation is None:
            return unit
        name, *numbers = call.operation.spec
        grows = growth_of(name)
        _need(not (call.operation.more or any(self.of(c) for c in numbers)), self.unscaled)  # type: ignore[arg-type]
        _need(grows is not Grows.UP_TO_1 or not unit, self.unscaled)
        return unit if grows is Grows.ALIKE else 0

    def _of_free(self, register: int, script: Script, registers: Mapping[int, int]) -> int:
        """The unit of a free vector: that of one to which it is added.  Any guess is sound, as all uses are checked."""
        for v in (*script.inputs, *script.vectors):
            for side in (side for side in v if side.get(register)):
                for unit in (self.of(c) + registers[k] for k, c in side.items() if c and k in registers):
                    return unit - self.of(side[register])
        return self.stretch.point

    def _check_stated(self, call: Call, registers: Mapping[int, int]) -> None:
        """Refuse unless all terms of a requirement have one unit, and its points and gradients have theirs."""
        points = [call.argument]
        if call.requirement:
            squares, values, _, bound = call.requirement
            units = self._of_form([c for c, _, _ in values], squares, registers)
            _need(len(units | {self.of(bound)} if bound else units) <= 1, self.unscaled)
            points = [x for _, _, x in values]
        _need(all(self._of_vector(x, registers) in (None, self.stretch.point) for x in points), self.unscaled)
        _need(self._of_vector(call.gradient, registers) in (None, self.stretch.gradient), self.unscaled)

    def _of_form(
        self, of_values: Iterable[Number], squares: Iterable[tuple[Number, Vector]], registers: Mapping[int, int]
    ) -> set[int]:
        """The units of a form's terms.  Squares are multiplied out first, as two of them may stand for a product."""
        products: dict[tuple[int, int, int], Number] = defaultdict(int)
        for (c, v), side in itertools.product(squares, BOTH):
            for k, m in itertools.product(v[side].keys() & registers.keys(), repeat=2):
                products[side, k, m] += c * v[side][k] * v[side][m]
        units = {self.of(c) + registers[k] + registers[m] for (_, k, m), c in products.items() if c}
        return units | {self.of(c) + self.stretch.value for c in of_values if c}

    def _of_vector(self, v: Vector, registers: Mapping[int, int]) -> int | None:
        """The unit of a vector, or None if it is 0.  Refused unless all its terms have it."""
        units = {self.of(c) + registers[k] for side in v for k, c in side.items() if c and k in registers}
        _need(len(units) <= 1, self.unscaled)
        return min(units, default=None)

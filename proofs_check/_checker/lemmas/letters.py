"""The parameters of a proof in lines, as functions on one box.

L and gamma are any positive numbers: L = a/b and gamma = c/a, with a, b and c in (0, 1].  So no line rests on a scaling
argument, and none can use a limit on the step size without naming it.

A limit says  gamma^power <= formula.  To show  small <= large  under the limits, a certificate gives a root p and whole
exponents m_k.  It is then tested, for every gamma, that  large >= 0  and

    small^p <= large^p prod_k (gamma^power_k/formula_k)^m_k.
"""

import math
from collections.abc import Sequence
from fractions import Fraction

from verify_rates.proofs_check._checker.algebra.formulas import value_of
from verify_rates.proofs_check._checker.algebra.region import Parameter
from verify_rates.proofs_check._checker.algebra.scalars import Box, Ends, Scalar, is_shown
from verify_rates.proofs_check.checker import _index, _list, _need

STEP_SIZE = "gamma"
POSITIVE = Ends(zero=False, one=True)
MAX_EXPONENT = 48
MAX_LIMITS = 12


def power(value: Scalar, exponent: int) -> Scalar:
    """A whole power."""
    return math.prod([value] * exponent, start=Fraction(1))


def _ends(parameter: Parameter) -> Ends:
    """The variable is 1 at the lower limit if there is no upper one, or if the lower one is included."""
    if not parameter.highs:
        return POSITIVE
    (high,) = parameter.highs
    return Ends(high.is_included, True) if parameter.low.is_included else Ends(False, high.is_included)


class Letters:
    """``values`` has L, gamma and these parameters.  Each has at most one upper limit."""

    def __init__(self, parameters: Sequence[Parameter], limits: object) -> None:
        _need(all(len(one.highs) <= 1 for one in parameters), "lemmas take parameters with one upper limit")
        self.box = Box([POSITIVE] * 3 + [_ends(one) for one in parameters])
        a, b, c, *variables = self.box.variables
        self.values: dict[str, Scalar] = {"L": a / b}
        for parameter, variable in zip(parameters, variables, strict=True):
            self.values[parameter.name] = self._in_range(parameter, variable)

        rows = [_list(row, "a limit", 2) for row in _list(limits, "limits")]
        _need(len(rows) <= MAX_LIMITS, f"a step size has at most {MAX_LIMITS} limits")
        self.limits = [(_index(exponent, MAX_EXPONENT, "a power"), str(formula)) for exponent, formula in rows]
        highs = [self.of(formula) for _, formula in self.limits]
        are_positive = all(is_shown(high, strictly=True) for high in highs)
        _need(are_positive and all(exponent for exponent, _ in self.limits), "a limit and its power are positive")
        gamma = self.values[STEP_SIZE] = c / a
        self._shares = [power(gamma, exponent) / high for (exponent, _), high in zip(self.limits, highs, strict=True)]

    def _in_range(self, parameter: Parameter, variable: Scalar) -> Scalar:
        low = self.of(parameter.low.formula)
        if not parameter.highs:
            return low + (1 / variable - 1) * self.of(f"L^{parameter.unit}")
        high = self.of(parameter.highs[0].formula)
        return high - variable * (high - low) if parameter.low.is_included else low + variable * (high - low)

    def of(self, formula: object) -> Scalar:
        """The value of a formula."""
        return value_of(formula, self.values)

    def require_below(self, small: Scalar, large: Scalar, way: object) -> None:
        """Refuse unless small <= large under the limits.  ``way`` has the root, and then an exponent for each limit."""
        root, *exponents = (_index(k, MAX_EXPONENT, "a power") for k in _list(way, "a way", 1 + len(self._shares)))
        above = power(large, root)
        for share, exponent in zip(self._shares, exponents, strict=True):
            above *= power(share, exponent)
        is_below = root and is_shown(large) and is_shown(above - power(small, root))
        _need(is_below, "the limits on the step size are not shown to make a coefficient that small")

"""Test whether one formula is O(another), as when a corollary puts a step size into its theorem's bound.

Each choice in ``over`` moves like a power of one number s.  At an astronomic s, constants no longer matter, and
left/right shows its own power of s.  For example, tau/T against sqrt(tau)/T grows like s^0.5 along tau = s.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from functools import partial
from random import Random
from types import SimpleNamespace

import numpy as np
from mpmath import MPContext, mpf

from verify_rates.checks._theorem_functions.execution.cases import COUNT
from verify_rates.checks._theorem_functions.execution.digits import Namespace, replacing
from verify_rates.checks._theorem_functions.execution.functions import Skip
from verify_rates.checks._theorem_functions.search.findings import FEWEST_CASES, Finding, Growth
from verify_rates.checks._theorem_functions.search.runner import Runner

DIRECTIONS = 600
POWERS = (0, 0, 0, 1, 1, 2, 3, 4, 6, 9, 14)
NEAR, FAR = 12, 100  # the digits of s: to screen a direction, and to confirm it
LEAST_GAIN = 1.3  # of left/right when s is squared; the root of a logarithm gains 1.41
LEAST_POWER, MOST_POWER = 0.015, 100  # of s; beyond these the growth is that of a logarithm or an exponential
LARGEST_ROUNDED = 1e15  # rounding changes no order beyond it, and mpmath is slow with huge whole exponents


mp = MPContext()  # our own, so that its precision and its floor division affect nobody else


def _round(rule: Callable[[mpf], mpf]) -> Callable[[mpf], mpf]:
    return lambda x: rule(x) if x < LARGEST_ROUNDED else x


_LIBRARY = {name: getattr(mp, name) for name in ("sqrt", "cbrt", "exp", "log", "log10", "log1p", "e", "pi", "inf")}
_LIBRARY |= {"ceil": _round(mp.ceil), "floor": _round(mp.floor), "log2": lambda x: mp.log(x, 2)}
_LIBRARY |= {"minimum": min, "maximum": max, "power": pow, "pow": pow}
mp.mpf.__floordiv__ = lambda a, b: _LIBRARY["floor"](a / b)


def _list_stand_ins(space: Namespace) -> Namespace:
    """Put mpmath in place of math and NumPy.  A function that calls ``range`` runs a method, and is no formula."""
    originals = {id(getattr(module, name, mp)): new for module in (math, np) for name, new in _LIBRARY.items()}
    originals |= {id(module): SimpleNamespace(**_LIBRARY) for module in (math, np)}
    libraries = {name: originals[id(thing)] for name, thing in space.items() if id(thing) in originals}
    return {"range": None, "float": mp.mpf, "int": _LIBRARY["floor"], **libraries}


class _FormulaLet:
    """The words of ``let`` that a formula needs, at s = 10^digits.  Any other word raises AttributeError."""

    def __init__(self, fixed: Mapping[str, float], powers: dict[str, int], digits: float) -> None:
        self._fixed, self._powers, self._digits = fixed, powers, digits
        self.values: dict[str, mpf] = {}
        self.ratios: dict[str, mpf] = {}

    def real(self, name: str, **limits: mpf) -> mpf:
        low = max([limits[key] for key in ("above", "at_least") if key in limits], default=0)
        high = min(limits.get("below", mp.inf), limits.get("at_most", mp.inf))
        digits = self._powers.get(name, 0) * self._digits
        mp.prec += int(7 * abs(digits))  # twice its bits, so that 1 - 1/x^2 still differs from 1
        odds = mp.exp(digits * math.log(10))
        if high < mp.inf:
            value = (low + high * odds) / (1 + odds)
        else:
            value = low + (abs(low) * max(1, odds) or odds)
        self.values[name] = mp.mpf(self._fixed.get(name, value))
        self.assume(low <= self._fixed.get(name, low) <= high)
        return self.values[name]

    def integer(self, name: str, at_least: mpf = 1, at_most: mpf = mp.inf) -> mpf:
        value = self.real(name, at_least=_LIBRARY["ceil"](at_least), at_most=_LIBRARY["floor"](at_most))
        self.values[name] = _round(mp.nint)(value)
        return self.values[name]

    def assume(self, condition: bool) -> None:
        if not np.all(condition):
            raise Skip

    def order(self, name: str, left: mpf, right: mpf | list[mpf], *, over: object) -> None:
        total = sum(right) if isinstance(right, (list, tuple)) else right
        if total > 0 and left > 0:
            self.ratios[name] = max(self.ratios.get(name, 0), mp.mpf(left) / total)

    def claim(self, name: str, left: mpf, right: mpf | list[mpf]) -> None:
        """Leave explicit bounds to the other searches."""

    equal = claim


def compare_formulas(runner: Runner, finding: Finding) -> None:
    """Settle an order if its function only computes with integers and reals.  Otherwise leave it as it is."""
    name, rng, cases = finding.statement.name, Random(0), 0
    signs = [(1,) if runner.choices[one].range == COUNT else (1, -1) for one in finding.parameters]
    draws = [tuple(rng.choice(POWERS) * rng.choice(ways) for ways in signs) for _ in range(DIRECTIONS)]
    axes = [tuple(way * (j == k) for j in range(len(signs))) for k, ways in enumerate(signs) for way in ways]
    directions = sorted({*axes, *draws}, key=lambda powers: (sum(map(abs, powers)), powers))
    try:
        for powers in directions:
            evaluate = partial(_evaluate, runner, dict(zip(finding.parameters, powers, strict=True)))
            if gain := _measure_gain(evaluate(NEAR), evaluate(2 * NEAR), name):
                cases += 1
            if gain > LEAST_GAIN and (growth := _confirm_growth(evaluate, name)):
                finding.growth, finding.is_formula = growth, True
                return
    except Exception:  # it needs more than formulas; the other searches report a mistake in it
        return
    finding.is_formula = cases > min(FEWEST_CASES, len(directions) / 2)
    finding.cases += cases


def _evaluate(runner: Runner, powers: dict[str, int], digits: float) -> _FormulaLet:
    let = _FormulaLet(runner.theorem.fixed, powers, digits)
    try:
        with mp.workdps(30), replacing(runner.namespaces, _list_stand_ins):
            runner.theorem(let)
    except (Skip, ZeroDivisionError):
        let.ratios.clear()
    return let


def _measure_gain(near: _FormulaLet, far: _FormulaLet, name: str) -> mpf:
    return far.ratios.get(name, 0) / near.ratios.get(name, mp.inf)


def _confirm_growth(evaluate: Callable[[float], _FormulaLet], name: str) -> Growth | None:
    """Return the family with its powers, and a few members that doubles can hold."""
    near, far = evaluate(FAR), evaluate(2 * FAR)
    if (gain := _measure_gain(near, far, name)) < LEAST_GAIN:
        return None
    excess = float(mp.log10(gain) / FAR)
    speed = "logarithmically" if excess < LEAST_POWER else f"like s^{excess:.2g}".removesuffix("^1")
    speed = "faster than any power of s" if excess > MOST_POWER else speed
    powers = {one: float(mp.log10(abs(far.values[one] / value)) / FAR) for one, value in near.values.items() if value}
    moves = [f"{one} ~ s^{power:.3g}".removesuffix("^1") for one, power in powers.items() if abs(power) > LEAST_POWER]
    law = f"left/right grows {speed} along {', '.join(moves) or 'a family that comes within 1/s of a limit'}"

    stride = min(3, 60 / max(1, *map(abs, powers.values())))
    members = [let for k in range(1, 5) if name in (let := evaluate(k * stride)).ratios] or [near]
    values: list[dict[str, object]] = [{one: float(value) for one, value in let.values.items()} for let in members]
    return Growth(values, [float(min(let.ratios[name], 1e100)) for let in members], is_exact=True, law=law)

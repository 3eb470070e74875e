"""The text of a rate, read as a reader of the answer would.  Nothing here sees the package."""

import re
from fractions import Fraction
from functools import cached_property

import numpy as np
import sympy as sp
from sympy.parsing.sympy_parser import auto_number, auto_symbol, convert_xor, implicit_multiplication, parse_expr

NUMBER = r"(-?[\d.]+(?:e-?\d+)?(?:/\d+)?)"


def length(v):
    """Of vectors whose first axis holds their two entries."""
    return np.hypot(v[0], v[1])


# By how they are printed, from the difference z to x*, the gap, the gradient g, and the number in the place of #.
MEASURES = {
    "||x - x*||^2": lambda z, gap, g, c: length(z) ** 2,
    "f(x) - f*": lambda z, gap, g, c: gap,
    "||grad f(x)||^2": lambda z, gap, g, c: length(g) ** 2,
    "||grad f(x)||_1": lambda z, gap, g, c: abs(g).sum(0),
    "||grad f(x)||": lambda z, gap, g, c: length(g),
    "||grad f(x)||_nuclear": lambda z, gap, g, c: length(g),  # of a matrix with one row
    "min(||grad f(x)||^2, # ||grad f(x)||)": lambda z, gap, g, c: length(g) * np.minimum(length(g), c),
    "sum_l min(d_l f(x)^2, # |d_l f(x)|)": lambda z, gap, g, c: (abs(g) * np.minimum(abs(g), c)).sum(0),
}


def _function(formula, *letters):
    rules = (auto_symbol, auto_number, convert_xor, implicit_multiplication)
    symbols = {letter: sp.Symbol(letter) for letter in letters}
    return sp.lambdify(list(symbols.values()), parse_expr(formula, symbols, rules), "numpy")


class Printed:
    """The inequality in the first line, and the assumptions below it."""

    def __init__(self, text):
        self.text = text
        self._numbers = {}
        mean_over, quantity, self._right = re.match(r"(?:mean_\{(.*?)\} )?E?(.*) <= (.*)", text).groups()
        self.mean_over = mean_over or ""
        quantity = re.sub(r"x_\w", "x", quantity).strip("[]")
        threshold = re.search(rf"\^2, {NUMBER} ", quantity)
        self._threshold = float(threshold[1]) if threshold else None
        self._measure = MEASURES[quantity.replace(f", {threshold[1]} ", ", # ") if threshold else quantity]

    def says(self, phrase):
        return phrase in self.text

    def number(self, pattern):
        """The number that stands in the place of #.  None if the text lacks the pattern."""
        if pattern not in self._numbers:
            match = re.search(pattern.replace("#", NUMBER), self.text)
            self._numbers[pattern] = float(Fraction(match[1])) if match else None
        return self._numbers[pattern]

    def measure(self, z, gap, g):
        return self._measure(z, gap, g, self._threshold)

    @cached_property
    def bound(self):
        """A function of k and of the start, which is printed as D or F0."""
        return _function(self._right.replace("F0", "D"), "k", "D")

    def start(self, x, z, gap):
        """D or F0, for the first model x."""
        size = gap if self.says("F0 = f(x_0) - inf f") else length(z) ** 2
        if self.says("+ L/2 ||x_0||^2"):
            return size + self.number("L = #") / 2 * length(x) ** 2
        return size + length(x) ** 2 if self.says("+ ||x_0||^2") else size

    @cached_property
    def hyper(self):
        """Each hyper-parameter as a function of the step t."""
        pairs = re.findall(r"(\w+)=([^,;]+)", self.text.splitlines()[1])
        return {name: _function(formula, "t") for name, formula in pairs}

    @property
    def fields_at_x0(self):
        listed = re.search(r"start with (.*) at one point", self.text)
        return re.split(", | and ", listed[1]) if listed else ["x"]

    @property
    def steps_per_round(self):
        return int(self.number("counts rounds of #") or 1)

    @property
    def first_round(self):
        return int(self.number("from # on; x"))

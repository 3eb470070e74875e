"""Formulas as a certificate writes them: whole numbers, names, brackets, + - * / and ^ with a whole exponent.

A text such as "gamma/(mu*n)" is parsed, and never run as code.  Its names stand for fractions or functions.
"""

import re
from collections.abc import Mapping
from fractions import Fraction

from verify_rates.proofs_check._checker.algebra.scalars import Scalar
from verify_rates.proofs_check.checker import Refused, _need

NAME = r"[A-Za-z][A-Za-z0-9_]{0,39}"
TOKEN = re.compile(rf"[0-9]{{1,1000}}(?![0-9])|{NAME}|[-+*/^()]")
MAX_POWER = 64
MAX_DEPTH = 30  # of brackets
MAX_BITS = 20_000  # of a fraction

Values = Mapping[str, Scalar]


def value_of(text: object, values: Values) -> Scalar:
    """The value of a formula.

    >>> value_of("(1 - a)^-2 / 3", {"a": Fraction(1, 2)})
    Fraction(4, 3)
    """
    if not isinstance(text, str) or TOKEN.sub("", text).strip(" "):
        raise Refused(f"a formula has whole numbers, names, brackets and + - * / ^, unlike {str(text)[:40]!r}")
    reader = _Reader(text, values)
    value = reader.sum(0)
    reader.expect("")
    return value


def names_in(text: str) -> set[str]:
    """The names of a formula."""
    return set(re.findall(NAME, text))


def bracketed(formula: object) -> str:
    """A formula as a factor: in brackets, unless it is one name or one whole number."""
    return str(formula) if re.fullmatch(rf"{NAME}|[0-9]+", str(formula)) else f"({formula})"


def _short(value: Scalar) -> Scalar:
    if isinstance(value, Fraction):
        _need(value.numerator.bit_length() + value.denominator.bit_length() <= MAX_BITS, "its numbers are too long")
    return value


def _inverse(value: Scalar) -> Scalar:
    _need(value, "a formula divides by 0")
    return 1 / value


class _Reader:
    def __init__(self, text: str, values: Values) -> None:
        self.text = text
        self.values = values
        self.tokens = ["", *reversed(TOKEN.findall(text))]  # the next one is the last

    def takes(self, token: str) -> bool:
        return self.tokens[-1] == token and bool(self.tokens.pop())

    def expect(self, token: str) -> None:
        _need(self.tokens.pop() == token, f"the formula {self.text[:40]!r} is malformed")

    def sum(self, depth: int) -> Scalar:
        _need(depth <= MAX_DEPTH, "a formula has too many brackets")
        total = -self.product(depth) if self.takes("-") else self.product(depth)
        while self.tokens[-1] in ("+", "-"):
            total = _short(total + self.product(depth) if self.tokens.pop() == "+" else total - self.product(depth))
        return total

    def product(self, depth: int) -> Scalar:
        total = self.power(depth)
        while self.tokens[-1] in ("*", "/"):
            total = _short(total * (self.power(depth) if self.tokens.pop() == "*" else _inverse(self.power(depth))))
        return total

    def power(self, depth: int) -> Scalar:
        base = self.operand(depth)
        if not self.takes("^"):
            return base
        if self.takes("-"):
            base = _inverse(base)
        exponent = self.tokens.pop()
        _need(exponent.isdecimal() and int(exponent) <= MAX_POWER, f"an exponent is a whole number up to {MAX_POWER}")
        total: Scalar = Fraction(1)
        for _ in range(int(exponent)):
            total = _short(total * base)
        return total

    def operand(self, depth: int) -> Scalar:
        token = self.tokens.pop()
        if token.isdecimal():
            return Fraction(int(token))
        if token == "(":
            value = self.sum(depth + 1)
            self.expect(")")
            return value
        _need(token[:1].isalpha(), f"the formula {self.text[:40]!r} is malformed")
        _need(token in self.values, f"the formula {self.text[:40]!r} cannot use {token}")
        return self.values[token]

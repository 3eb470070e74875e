"""The parameters of a certificate as shares, and coefficients as its formulas.

With beta in [0, 1), the share is u = 1 - beta.  So the text "gamma*beta/(1 - beta)" is read as gamma/u - gamma, and is
written back with the vanishing factor beta = 1 - u.
"""

import ast
import math
from collections import Counter
from collections.abc import Mapping, Sequence
from fractions import Fraction
from functools import reduce
from typing import NamedTuple

from verify_rates.theory._lyapunov.lemmas.data import Statement
from verify_rates.theory._lyapunov.lemmas.scalars import (
    COUNT,
    GAMMA,
    SHARES,
    L,
    NoLemmas,
    Product,
    Scalar,
    scalar,
    summands,
    variable,
    without_vanishing,
)
from verify_rates.theory._lyapunov.lemmas.vectors import Vec
from verify_rates.theory._symbolic.assumptions.letters import Range

OPERATIONS = {ast.Add: Scalar.__add__, ast.Sub: Scalar.__sub__, ast.Mult: Scalar.__mul__, ast.Div: Scalar.__truediv__}


class Letter(NamedTuple):
    """A parameter that grows like ``L^unit``.  With a ``tie`` such as "delta/8", it is its share times that."""

    name: str
    range: Range
    unit: int = 0
    tie: str = ""

    def value(self, u: Scalar) -> Scalar:
        """The parameter, where its share is u."""
        ways = {Range.SHARE: u, Range.COMPLEMENT: 1 - u, Range.ODDS: u**-1 - 1, Range.RECIPROCAL: u**-1}
        return ways[self.range] * L**self.unit

    @property
    def factors(self) -> tuple[dict[str, int], dict[str, int]]:
        """The powers of named factors in the share u, and in 1 - u."""
        scaled = self.name + ("/L" if self.unit > 0 else "*L") * abs(self.unit)
        own = {self.name: 1, "L": -self.unit}
        inverse = {self.name: -1, "L": self.unit}
        return {
            Range.SHARE: (own, {f"(1 - {scaled}/({self.tie}))" if self.tie else f"(1 - {scaled})": 1}),
            Range.COMPLEMENT: ({f"(1 - {scaled})": 1}, own),
            Range.ODDS: ({f"(1 + {scaled})": -1}, own | {f"(1 + {scaled})": -1}),
            Range.RECIPROCAL: (inverse, inverse | {f"({scaled} - 1)": 1}),
        }[self.range]


def letters_of(fields: Statement) -> list[Letter]:
    """All parameters but the step size.  H takes the place of the letter that bounds 1 - 1/H."""
    *others, _ = fields["parameters"]
    share_of_steps = fields["summed"][1] if "summed" in fields else None
    letters = []
    for parameter in (one for one in others if one["name"] != share_of_steps):
        name, (relation, low), highs = parameter["name"], parameter["low"], parameter["highs"]
        if not highs:
            kind = Range.ODDS if low == "0" else Range.RECIPROCAL
        elif relation == "<=" or (highs[0][0] == "<" and name in fields.get("complements", ())):
            kind = Range.COMPLEMENT
        else:
            kind = Range.SHARE
        tie = highs[0][1] if highs and not parameter["unit"] and highs[0][1] != "1" else ""
        letters.append(Letter(name, kind, parameter["unit"], tie))
    return letters + [Letter("H", Range.RECIPROCAL)] * ("summed" in fields)


class Letters:
    """Reads and writes the formulas of one statement."""

    def __init__(self, letters: Sequence[Letter]) -> None:
        if len(letters) > len(SHARES):
            raise NoLemmas(f"the theorem has more than {COUNT} parameters")
        self.letters = letters
        self.values = {one.name: one.value(variable(k)) for k, one in zip(SHARES, letters, strict=False)}
        self.values |= {"gamma": GAMMA, "L": L}
        self.ties = {k: self.read(one.tie) for k, one in zip(SHARES, letters, strict=False) if one.tie}
        self.values |= {one.name: self.values[one.name] * self.read(one.tie) for one in letters if one.tie}

    def without_small(self, v: Vec) -> Vec:
        """A vector without the terms that have a tied weight as a factor."""
        return Vec((key, reduce(lambda c, k: c.part(k, 0), self.ties, c)) for key, c in v.entries.items())

    def in_weights(self, product: Product) -> Product:
        """The same product, where the powers are those of the tied weights, and not of their shares."""
        ties = (tie ** -product.powers[k] for k, tie in self.ties.items())
        ((powers, size),) = math.prod(ties, start=Scalar({product.powers: product.size})).terms.items()
        return Product(size, powers, product.vanishing)

    def read(self, formula: str) -> Scalar:
        """The value of a formula that the checker has accepted.  It is parsed, and never run."""
        return _value(ast.parse(formula.replace("^", "**"), mode="eval").body, self.values)

    def factors(self, product: Product) -> dict[str, int]:
        """The named factors of a product, with their powers."""
        powers = Counter({"gamma": product.powers[0], "L": product.powers[1]})
        for k, letter in zip(SHARES, self.letters, strict=False):
            for own, power in zip(letter.factors, (product.powers[k], product.vanishing[k]), strict=True):
                powers.update({name: power * e for name, e in own.items()})
        return {name: power for name, power in powers.items() if power}

    def _product(self, product: Product, more: Sequence[str] = ()) -> str:
        product = self.in_weights(product)
        factors = self.factors(product)

        def side(number: int, sign: int) -> list[str]:
            own = [(name, sign * power) for name, power in factors.items() if sign * power > 0]
            return [str(number)] * (number != 1) + [name + f"^{power}" * (power > 1) for name, power in own]

        top, bottom = side(abs(product.size.numerator), 1), side(product.size.denominator, -1)
        return "-" * (product.size < 0) + ("*".join([*top, *more]) or "1") + "".join(f"/{one}" for one in bottom)

    def sum(self, products: Sequence[Product]) -> str:
        """The formula of a sum of products."""
        return " + ".join(map(self._product, products)).replace("+ -", "- ") or "0"

    def formula(self, c: Scalar) -> str:
        """The formula of a coefficient.  In a pure number, common vanishing factors stand in front."""
        rest, vanishing = without_vanishing(c)
        if len(summands(c)) > 1 and any(vanishing) and c == c.for_short_steps:
            return self._product(Product(Fraction(1), (0,) * COUNT, vanishing), [f"({self.sum(summands(rest))})"])
        return self.sum(summands(c))


def _value(node: ast.expr, names: Mapping[str, Scalar]) -> Scalar:
    match node:
        case ast.Constant(int(number)):
            return scalar(number)
        case ast.Name(name) if name in names:
            return names[name]
        case ast.UnaryOp(ast.USub(), operand):
            return -_value(operand, names)
        case ast.BinOp(base, ast.Pow(), exponent):
            return _value(base, names) ** int(ast.literal_eval(exponent))
        case ast.BinOp(left, operation, right) if type(operation) in OPERATIONS:
            return OPERATIONS[type(operation)](_value(left, names), _value(right, names))
    raise NoLemmas("a formula has a letter that is no parameter")

"""The formulas of lemmas as monomials, and in LaTeX.  The page shows what was checked.

A bracket such as (1 - delta) is a factor of a monomial, and is multiplied out only where a part of it cancels.
The share of a sample of m workers is written as m/n.
"""

import ast
import math
import re
from collections.abc import Iterable, Mapping
from fractions import Fraction
from itertools import permutations
from typing import NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.state_theorem.monomials import ONE, Monomial, factor
from verify_rates.theory._typeset.sums import total

SHORT_SUM = r"1 [-+] [A-Za-z]\w*([*/]L)?|[A-Za-z]\w* - 1"
MINUS = Monomial(size=Fraction(-1))


class Summand(NamedTuple):
    """A monomial, times sums in brackets."""

    monomial: Monomial
    brackets: tuple[str, ...] = ()

    def times(self, other: Monomial) -> Summand:
        return self._replace(monomial=self.monomial * other)

    def latex(self) -> str:
        front = self.monomial.latex().replace(r"\frac", r"\tfrac")
        front = {"1": "", "-1": "-"}.get(front, front) if self.brackets else front
        return front + "".join(rf"\bigl({text}\bigr)" for text in self.brackets)


def reduced(summands: Iterable[Summand]) -> list[Summand]:
    """Add up the summands that differ only in their numbers: ``gamma - gamma/2`` becomes ``gamma/2``."""
    sums: dict[object, Summand] = {}
    for monomial, brackets in summands:
        key = frozenset(monomial.powers.items()), brackets
        earlier = sums[key].monomial.size if key in sums else 0
        sums[key] = Summand(Monomial(monomial.powers, earlier + monomial.size), brackets)
    return [one for one in sums.values() if one.monomial.size]


def without_cancelling(summands: list[Summand]) -> list[Summand]:
    """``2 t - t (1 - u)`` becomes ``t + t u``.  Any sum of another form stays as it is."""
    if len(summands) != 2 or any(one.brackets for one in summands):
        return summands
    for plain, other in permutations(one.monomial for one in summands):
        ratio = other / plain
        match list(ratio.powers.items()):
            case [(name, 1)] if -1 <= ratio.size < 0 and re.fullmatch(r"1 - \w+", name):
                rest = plain * Monomial(size=1 + ratio.size)
                product = plain * Monomial({name.removeprefix("1 - "): 1}, -ratio.size)
                return [Summand(term) for term in (rest, product) if term.size]
    return summands


class Formulas:
    """``problem`` is that of the certificate."""

    def __init__(self, problem: Mapping[str, object]) -> None:
        size = problem.get("sampled")
        share = str(problem["n"]).removeprefix(f"{size}/")
        self._shares = {share: str(size)} if size and share.isidentifier() and share != problem["n"] else {}

    def summands(self, formula: str) -> list[Summand]:
        """The terms of its outermost sum."""
        return self._sum(ast.parse(formula.replace("^", "**"), mode="eval").body)

    def monomials(self, formula: str) -> list[Monomial]:
        """The same, for a sum of monomials."""
        summands = self.summands(formula)
        if any(one.brackets for one in summands):
            raise Unsupported(f"a theorem is not printed with the formula {formula}")
        return [one.monomial for one in summands]

    def product(self, powers: Mapping[str, int]) -> Monomial:
        """That of some formulas to these powers."""
        factors = (self.monomials(f"1*{formula}")[0] ** power for formula, power in powers.items())
        return math.prod(factors, start=ONE)

    def latex(self, formula: str) -> str:
        """The whole formula."""
        return total(one.latex() for one in self.summands(formula))

    def _sum(self, node: ast.expr) -> list[Summand]:
        match node:
            case ast.BinOp(left, ast.Add(), right):
                return [*self._sum(left), self._product(right)]
            case ast.BinOp(left, ast.Sub(), right):
                return [*self._sum(left), self._product(right).times(MINUS)]
        return [self._product(node)]

    def _product(self, node: ast.expr) -> Summand:
        match node:
            case ast.Constant(int(number)):
                return Summand(Monomial(size=Fraction(number)))
            case ast.Name(name):
                return Summand(factor(self._shares[name]) / factor("n") if name in self._shares else factor(name))
            case ast.UnaryOp(ast.USub(), operand):
                return self._product(operand).times(MINUS)
            case ast.BinOp(left, ast.Mult(), right):
                first, second = self._product(left), self._product(right)
                return Summand(first.monomial * second.monomial, first.brackets + second.brackets)
            case ast.BinOp(left, ast.Div(), right) if not (divisor := self._product(right)).brackets:
                return self._product(left).times(ONE / divisor.monomial)
            case ast.BinOp(left, ast.Pow(), ast.Constant(int(power))):
                base = self._product(left)
                return Summand(
                    Monomial((base.monomial**power).powers, base.monomial.size**power), base.brackets * power
                )
            case ast.BinOp(_, ast.Add() | ast.Sub(), _):
                return self._bracket(node)
        raise Unsupported(f"a proof is not printed with the formula {ast.unparse(node)}")

    def _bracket(self, node: ast.expr) -> Summand:
        text = ast.unparse(node).replace(" / ", "/").replace(" * ", "*")
        if not re.fullmatch(SHORT_SUM, text):
            return Summand(ONE, (total(one.latex() for one in self._sum(node)),))
        words = (f"{self._shares[word]}/n" if word in self._shares else word for word in text.split(" "))
        return Summand(factor(" ".join(words)))

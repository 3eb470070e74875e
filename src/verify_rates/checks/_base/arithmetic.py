"""Texts in floats: fast, and in any names, such as the arguments of a check.  No verdict rests on these values."""

import ast
import itertools
import math
import operator
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import cache, partial
from typing import TypeGuard

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError

with later():
    from verify_rates.theory._notation.numbers import number

ROUNDING = 2e-15  # relative, forgiven where a condition allows equality
NO_VALUE = (ArithmeticError, ValueError, UsageError)  # what a formula raises outside of its domain

Formula = Callable[[Mapping[str, float]], float]


class NoLetter(KeyError):
    """A formula reads a letter that has no value at this point.  Any other KeyError in a search is a fault."""

    def __str__(self) -> str:
        return f"its problems give {self.args[0]} no value"


def letter_at[Value](at: Mapping[str, Value], name: str) -> Value:
    if at.get(name) is None:
        raise NoLetter(name)
    return at[name]


def is_number(value: object) -> TypeGuard[float]:
    return isinstance(value, (int, float)) and not isinstance(value, bool)


def _equal(a: float, b: float) -> bool:
    return math.isclose(a, b, rel_tol=ROUNDING)


_FUNCTIONS: dict[str, Callable[..., float]] = {
    "Max": lambda *values: max(values),
    "Min": lambda *values: min(values),
    "Abs": abs,
    "sqrt": math.sqrt,
    "log": math.log,
    "exp": math.exp,
    "floor": lambda x: math.floor(float(f"{x:.14g}")),
    "ceiling": lambda x: math.ceil(float(f"{x:.14g}")),
}
_OPERATORS: dict[type, Callable[..., float]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.truediv,
    ast.FloorDiv: lambda a, b: _FUNCTIONS["floor"](a / b),
    ast.Mod: operator.mod,
    ast.Pow: math.pow,
    ast.USub: operator.neg,
    ast.UAdd: operator.pos,
    ast.Lt: operator.lt,
    ast.Gt: operator.gt,
    ast.NotEq: operator.ne,
    ast.Eq: _equal,
    ast.LtE: lambda a, b: a <= b or _equal(a, b),
    ast.GtE: lambda a, b: a >= b or _equal(a, b),
}
_NODES = (*_OPERATORS, ast.BinOp, ast.UnaryOp, ast.Compare, ast.BoolOp, ast.And, ast.Call, ast.Name, ast.Load)


@cache
def tree(text: str) -> ast.expr:
    """The text as a tree of arithmetic and comparisons; UsageError for anything else."""
    try:
        root = ast.parse(re.sub(r"\b(min|max) *\(", lambda call: call[0].title(), text.strip()), mode="eval").body
    except SyntaxError, ValueError, RecursionError, MemoryError:
        root = None
    if root is not None and all(map(_is_allowed, ast.walk(root))):
        return root
    raise UsageError(f"cannot read {text[:80]!r}; write numbers, names, + - * / % **, and comparisons joined by 'and'.")


def _is_allowed(node: ast.AST) -> bool:
    return is_number(node.value) if isinstance(node, ast.Constant) else isinstance(node, _NODES)


@cache
def names_in(text: str) -> frozenset[str]:
    """The letters of a text."""
    nodes = list(ast.walk(tree(text)))
    called = [node.func for node in nodes if isinstance(node, ast.Call)]
    return frozenset(node.id for node in nodes if isinstance(node, ast.Name) and node not in called) - {"pi"}


def hides_a_constant(text: str) -> bool:
    """Whether a text has ``O(...)``."""
    return bool(re.search(r"\bO\s*\(", text))


def comparisons(conditions: Iterable[str]) -> list[str]:
    """The single comparisons of the conditions.

    >>> comparisons(["0 < k <= d and d % n==0"])
    ['0 < k', 'k <= d', 'd % n == 0']
    """
    singles = []
    for text in conditions:
        root = tree(text)
        for chain in root.values if isinstance(root, ast.BoolOp) else [root]:
            if not isinstance(chain, ast.Compare):
                raise UsageError(f"{text!r} is not a condition; write a comparison, such as 'k <= d'.")
            sides = itertools.pairwise([chain.left, *chain.comparators])
            for relation, (left, right) in zip(chain.ops, sides, strict=True):
                singles.append(ast.unparse(ast.Compare(left, [relation], [right])))
    return singles


def value(node: ast.expr, at: Mapping[str, float]) -> float:
    """The value of a tree."""
    return _compiled(node)(at)


@cache
def formula(text: str) -> Formula:
    """A text as a function of its letters.

    >>> formula("Max(1, gamma)/N")({"gamma": 3, "N": 2})
    1.5
    """
    return _compiled(tree(text))


def truth_of(condition: str, at: Mapping[str, float]) -> bool | None:
    """Whether the condition holds; None if it has no value, as where it reads a further letter."""
    try:
        return bool(formula(condition)(at))
    except (NoLetter, *NO_VALUE):
        return None


def with_known_definitions(definitions: Mapping[str, str], at: Mapping[str, float]) -> dict[str, float]:
    """Add the values of the definitions, as far as they have one."""
    values = dict(at)
    for name, text in definitions.items():
        with suppress(NoLetter, *NO_VALUE):
            values[name] = formula(text)(values)
    return values


@cache
def _compiled(node: ast.expr) -> Formula:
    match node:
        case ast.Constant(int(constant) | float(constant)):
            return lambda at: constant
        case ast.Name("pi"):
            return lambda at: math.pi
        case ast.Name(name):
            return lambda at: _single(letter_at(at, name))
        case ast.UnaryOp(sign, a):
            unary = _OPERATORS[type(sign)]
            operand = _compiled(a)
            return lambda at: unary(operand(at))
        case ast.BinOp(a, sign, b) | ast.Compare(a, [sign], [b]):
            binary = _OPERATORS[type(sign)]
            left, right = _compiled(a), _compiled(b)
            return lambda at: binary(left(at), right(at))
        case ast.Call(ast.Name(name), operands):
            function = _FUNCTIONS.get(name, partial(_by_sympy, name))
            arguments = [_compiled(operand) for operand in operands]
            return lambda at: function(*(argument(at) for argument in arguments))
    raise UsageError(f"{ast.unparse(node)} has no value.")


def _single(value: float) -> float:
    try:
        return float(value)
    except TypeError:
        raise UsageError("a formula reads a schedule where it needs one number.") from None


@cache
def _by_sympy(function: str, *arguments: float) -> float:
    return number(f"{function}({', '.join(f'{argument:.14g}' for argument in arguments)})")

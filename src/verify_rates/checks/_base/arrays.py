"""Formulas whose letters may be arrays, in floats."""

import ast
import functools
import operator
from collections.abc import Callable, Mapping

import numpy as np
from numpy.typing import ArrayLike

from verify_rates.checks._base.arithmetic import formula, letter_at, names_in, tree

Arrays = Mapping[str, ArrayLike]

_OPERATORS: dict[type, Callable[..., ArrayLike]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: np.divide,
    ast.Mod: np.mod,
    ast.Pow: np.float_power,
    ast.USub: operator.neg,
    ast.Lt: operator.lt,
    ast.LtE: operator.le,
    ast.Gt: operator.gt,
    ast.GtE: operator.ge,
}
_FUNCTIONS: dict[str, Callable[..., ArrayLike]] = {
    "Max": lambda *values: functools.reduce(np.maximum, values),
    "Min": lambda *values: functools.reduce(np.minimum, values),
    "sqrt": np.sqrt,
    "log": np.log,
    "exp": np.exp,
    "Abs": np.abs,
}


@functools.cache
def on_arrays(text: str) -> Callable[[Arrays], ArrayLike]:
    """A text as a function of letters that may be arrays.

    >>> on_arrays("Max(2, N)/floor(N + 0.5)")({"N": np.array([1.0, 4.0])}).tolist()
    [2.0, 1.0]
    """
    return _compiled(tree(text))


def _compiled(node: ast.expr) -> Callable[[Arrays], ArrayLike]:
    match node:
        case ast.Constant(int(constant) | float(constant)):
            return lambda at: constant
        case ast.Name(name) if name != "pi":
            return lambda at: letter_at(at, name)
        case ast.UnaryOp(sign, a) if type(sign) in _OPERATORS:
            return _applied(_OPERATORS[type(sign)], [a])
        case ast.BinOp(ast.BinOp(ast.Constant(1), ast.Sub(), share), ast.Pow(), exponent):
            return _applied(_power_of_rest, [share, exponent])
        case ast.BinOp(a, sign, b) | ast.Compare(a, [sign], [b]) if type(sign) in _OPERATORS:
            return _applied(_OPERATORS[type(sign)], [a, b])
        case ast.Call(ast.Name(name), operands) if name in _FUNCTIONS:
            return _applied(_FUNCTIONS[name], operands)
    text = ast.unparse(node)
    names = sorted(names_in(text))
    one_by_one = np.vectorize(lambda *values: formula(text)(dict(zip(names, values, strict=True))), otypes=[float])
    return lambda at: one_by_one(*(letter_at(at, name) for name in names))


def _applied(function: Callable[..., ArrayLike], operands: list[ast.expr]) -> Callable[[Arrays], ArrayLike]:
    arguments = [_compiled(operand) for operand in operands]
    return lambda at: function(*[argument(at) for argument in arguments])


def _power_of_rest(share: ArrayLike, exponent: ArrayLike) -> ArrayLike:
    """``(1 - share)**exponent``, also for a share that a double cannot take from 1."""
    small = np.clip(share, -0.5, 0.5)
    near_one = np.exp(np.multiply(exponent, np.log1p(-small)))
    return np.where(np.abs(share) < 1e-6, near_one, np.float_power(np.subtract(1, share), exponent))


def is_quick_on_arrays(text: str) -> bool:
    """Whether none of its functions takes the entries of an array one by one."""
    return all(ast.unparse(node.func) in _FUNCTIONS for node in ast.walk(tree(text)) if isinstance(node, ast.Call))

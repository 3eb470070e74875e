"""The letters of the field as SymPy symbols, and a parser of bounds and conditions that never runs text as code.

Text goes through an ``ast`` whitelist: numbers, the letters of :data:`LETTERS`, ``+ - * / // **``, parentheses and the
functions of :data:`FUNCTIONS`.  Numbers come out of :func:`number` (a float) and :func:`exact` (a Fraction).
"""

import ast
import math
import warnings
from collections.abc import Callable, Collection
from typing import Any

import mpmath
import sympy as sp

from verify_rates.errors import UsageError, nearest
from verify_rates.theory._notation.evaluation import _value
from verify_rates.theory._notation.functions import _ARGUMENTS, FUNCTIONS, _short
from verify_rates.theory._notation.table import SYMBOLS

MAX_CHARS = 2000  # the longest bound of any paper of the catalogue has under 300
MAX_DEPTH = 80  # nesting of one expression
MAX_EXPONENT = 1000  # of a power of numbers; symbolic exponents are evaluated in floating point and need no limit
MAX_BITS = 12_000  # of a number in text: below the 4300 digits that Python prints
MAX_TERMS = 20  # arguments of Max and Min, which SymPy compares pairwise
OVER_WORKERS = ("mean", "sum", "Max", "Min")  # with one argument, in a claim as it was typed
DIGITS = 40  # first working precision of `number`; doubled until two precisions agree


def _symbol(name: str) -> sp.Symbol:
    if name not in SYMBOLS:
        raise nearest(name, list(SYMBOLS) + list(FUNCTIONS), "name")
    return SYMBOLS[name]


_RELATIONS: dict[type, Callable[..., Any]] = {
    ast.LtE: sp.Le,
    ast.Lt: sp.Lt,
    ast.Eq: sp.Eq,
    ast.GtE: sp.Ge,
    ast.Gt: sp.Gt,
}


def parse(text: str) -> sp.Expr:
    """A bound written as text, as a SymPy expression in the standard letters.

    Parameters
    ----------
    text : at most 2000 ASCII characters; decimals are read exactly (``0.1`` is 1/10).

    Raises
    ------
    UsageError : anything but numbers, letters, ``+ - * / **``, parentheses and known functions; numbers too large.

    >>> parse("L/(4*N*L*gamma + 2)")
    L/(4*L*N*gamma + 2)
    >>> parse("gama*L")
    Traceback (most recent call last):
    ...
    verify_rates.errors.UsageError: unknown name 'gama'; did you mean 'gamma' or 'sigma' or 'sigma2'?
    """
    return _convert(_tree(text), text, 0)


def parse_condition(text: str) -> Any:
    """A condition written as text, comparisons joined by ``and``, as a SymPy relation.

    >>> parse_condition("0 < gamma <= 1/L")
    gamma <= 1/L
    """
    return _condition(_tree(text), text)


def _condition(node: ast.expr, text: str) -> sp.Basic:
    parts = node.values if isinstance(node, ast.BoolOp) and isinstance(node.op, ast.And) else [node]
    return sp.And(*(_comparison(part, text) for part in parts))


class _Own(ast.Name):
    """A letter of a paper or of a method, which means nothing here."""


class _OverWorkers(ast.Call):
    """A mean, a sum, a maximum or a minimum over the workers."""


def _over_workers(node: ast.Call, text: str, depth: int) -> sp.Expr:
    return sp.Function(f"{ast.unparse(node.func).lower()}_i")(_convert(node.args[0], text, depth))


def _as_typed(text: str, own: Collection[str]) -> sp.Basic:
    """A formula or a condition that may have these letters too.  It serves only to be typeset."""
    root = _tree(text)
    for node in ast.walk(root):
        if isinstance(node, ast.Name) and node.id in own:
            node.__class__ = _Own
        elif isinstance(node, ast.Call) and len(node.args) == 1 and ast.unparse(node.func) in OVER_WORKERS:
            node.__class__ = _OverWorkers
    return _condition(root, text) if isinstance(root, (ast.Compare, ast.BoolOp)) else _convert(root, text, 0)


def _require_text(text: object) -> str:
    if not isinstance(text, str):
        raise UsageError(f"an expression must be text, not {type(text).__name__}.")
    return text


def _tree(text: str) -> ast.expr:
    text = _require_text(text).strip()
    if not text:
        raise UsageError("an expression is empty; write for example L/(2*N).")
    if len(text) > MAX_CHARS:
        raise UsageError(f"an expression has {len(text)} characters; at most {MAX_CHARS} are allowed.")
    if not (text.isascii() and text.isprintable()) or "#" in text:
        raise UsageError(f"{_short(text)} has characters that are not allowed; use plain ASCII on one line.")
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # the tokenizer warns about text that is refused below
            return ast.parse(text, mode="eval").body
    except SyntaxError, ValueError, RecursionError, MemoryError:
        raise UsageError(f"{_short(text)} is not an expression; write it as in L/(2*N) with ** for powers.") from None


def _refused(what: str, text: str) -> UsageError:
    return UsageError(
        f"{what} is not allowed in {_short(text)}; use numbers, symbols, + - * / **, parentheses and functions."
    )


def _comparison(node: ast.expr, text: str) -> Any:
    if not isinstance(node, ast.Compare):
        raise UsageError(f"{_short(text)} is not a condition; compare with <=, <, ==, >= or > and join with 'and'.")
    sides = [_convert(side, text, 1) for side in (node.left, *node.comparators)]
    for op in node.ops:
        if type(op) not in _RELATIONS:
            raise UsageError(f"a condition in {_short(text)} compares in an unknown way; use <=, <, ==, >= or >.")
    return sp.And(
        *(_RELATIONS[type(op)](left, right) for op, left, right in zip(node.ops, sides, sides[1:], strict=False))
    )


def _convert(node: ast.expr, text: str, depth: int) -> sp.Expr:
    if depth > MAX_DEPTH:
        raise UsageError(f"{_short(text)} is nested more than {MAX_DEPTH} deep.")
    rule = _RULES.get(type(node))
    if rule is None:
        raise _refused(_NAMES.get(type(node), "this construct"), text)
    return _sane(rule(node, text, depth + 1), text)


def _sane(made: sp.Expr, text: str) -> sp.Expr:
    if made.has(sp.zoo, sp.nan, sp.oo, -sp.oo):
        raise UsageError(f"{_short(text)} divides by zero or is infinite.")
    if made.has(sp.I):
        raise UsageError(f"{_short(text)} takes the root or logarithm of a negative number.")
    if any(_bits(r) > MAX_BITS for r in made.atoms(sp.Rational)):
        raise UsageError(f"{_short(text)} has a number that is too large.")
    if not made.free_symbols and not made.is_Rational and not math.isfinite(_size(made)):
        raise UsageError(f"{_short(text)} has a number that is too large.")
    return made


def _bits(r: sp.Rational) -> int:
    return max(int(r.p).bit_length(), int(r.q).bit_length())


def _size(made: sp.Expr) -> float:
    with mpmath.workdps(DIGITS):
        return float(abs(_value(made, {})))


def _constant(node: ast.Constant, text: str, depth: int) -> sp.Expr:
    if not isinstance(node.value, (int, float)) or isinstance(node.value, bool):
        raise _refused("text, a truth value or an imaginary number", text)
    written = (ast.get_source_segment(text.strip(), node) or "").replace("_", "")
    if isinstance(node.value, int):
        return sp.Integer(node.value)
    if not math.isfinite(node.value) or (node.value == 0 and written.lower().split("e")[0].strip("0.")):
        raise UsageError(f"the number {written[:30]} in {_short(text)} is too large or too small.")
    return sp.Rational(written)


def _name(node: ast.Name, text: str, depth: int) -> sp.Expr:
    if node.id == "pi":
        return sp.pi
    if node.id in FUNCTIONS:
        raise UsageError(f"{node.id} in {_short(text)} is a function; write {node.id}(...).")
    return _symbol(node.id)


def _unary(node: ast.UnaryOp, text: str, depth: int) -> sp.Expr:
    if not isinstance(node.op, (ast.USub, ast.UAdd)):
        raise _refused("'not' or '~'", text)
    inner = _convert(node.operand, text, depth)
    return -inner if isinstance(node.op, ast.USub) else inner


def _power(base: sp.Expr, exponent: sp.Expr, text: str) -> sp.Expr:
    """The power, unless SymPy would work out a huge number (also through ``exp(c*log(2))`` or ``(L*9**999)**999``)."""
    if exponent.is_Number or exponent.has(sp.log):
        largest = max((abs(r) for r in exponent.atoms(sp.Rational)), default=0)
        bits = max(map(_bits, base.atoms(sp.Rational)), default=1)
        if largest > MAX_EXPONENT or bits * largest > MAX_BITS:
            raise UsageError(f"an exponent in {_short(text)} is too large; at most {MAX_EXPONENT} is allowed.")
    return base**exponent


def _binary(node: ast.BinOp, text: str, depth: int) -> sp.Expr:
    left, right = _convert(node.left, text, depth), _convert(node.right, text, depth)
    if isinstance(node.op, ast.Pow):
        return _power(left, right, text)
    if isinstance(node.op, ast.Add):
        return left + right
    if isinstance(node.op, ast.Sub):
        return left - right
    if isinstance(node.op, ast.Mult):
        return left * right
    if isinstance(node.op, ast.Div):
        return left / right
    if isinstance(node.op, ast.FloorDiv):
        return sp.floor(left / right)
    raise _refused("an operator other than + - * / // **", text)


def _call(node: ast.Call, text: str, depth: int) -> sp.Expr:
    if not isinstance(node.func, ast.Name):
        raise _refused("a call of something that is not a known function", text)
    name = {"min": "Min", "max": "Max"}.get(node.func.id, node.func.id)
    if name == "O" and len(node.args) == 1 and not node.keywords:  # an order hides a constant
        return SYMBOLS["C"] * _convert(node.args[0], text, depth)
    if name not in FUNCTIONS:
        raise nearest(name, FUNCTIONS, "function")
    if node.keywords or any(isinstance(a, ast.Starred) for a in node.args):
        raise _refused("a keyword or starred argument", text)
    wanted = _ARGUMENTS.get(name, 1)
    if not node.args or (wanted is not None and len(node.args) != wanted):
        raise UsageError(f"{name} in {_short(text)} takes {wanted or 'one or more'} argument(s), not {len(node.args)}.")
    args = [_convert(a, text, depth) for a in node.args]
    if name == "Rational" and not (args[0].is_Integer and args[1].is_Integer and args[1] != 0):
        raise UsageError(f"Rational in {_short(text)} takes two integers, the second not 0.")
    if len(args) > MAX_TERMS:
        raise UsageError(f"{name} in {_short(text)} has {len(args)} arguments; at most {MAX_TERMS} are allowed.")
    return _power(sp.E, args[0], text) if name == "exp" else FUNCTIONS[name](*args)


_RULES: dict[type, Callable[[Any, str, int], sp.Expr]] = {
    ast.Constant: _constant,
    ast.Name: _name,
    _Own: lambda node, text, depth: sp.Symbol(node.id),
    ast.UnaryOp: _unary,
    ast.BinOp: _binary,
    ast.Call: _call,
    _OverWorkers: _over_workers,
}
_NAMES = {
    ast.Attribute: "an attribute",
    ast.Subscript: "an index",
    ast.Lambda: "a lambda",
    ast.JoinedStr: "an f-string",
    ast.Compare: "a comparison",
    ast.BoolOp: "'and' or 'or'",
    ast.IfExp: "a conditional",
    ast.NamedExpr: "an assignment",
    ast.ListComp: "a comprehension",
    ast.GeneratorExp: "a comprehension",
    ast.List: "a list",
    ast.Tuple: "a comma",
    ast.Dict: "a dictionary",
    ast.Set: "a set",
}


def letters(names: str) -> tuple[sp.Symbol, ...]:
    """The symbols of these names, separated by blanks.

    >>> L, gamma = letters("L gamma")
    >>> (L * gamma).is_positive
    True
    """
    return tuple(_symbol(name) for name in names.split())

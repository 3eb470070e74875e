"""An order of steps to an accuracy, as an order of the error after N steps.

A sum is at most a multiple of its largest term.  So ``N >= C*(T_1(eps) + ... + T_k(eps))`` holds, up to the value of C,
for the sum of the accuracies at which each term equals N/C:

    a/eps**p                  (a/N)**(1/p)
    a/eps**p * log(b/eps)     (a*log(N + size)/N)**(1/p)
    a*log(b/eps)              b*size**2*exp(-N/(C*a))
    a                         no accuracy, but the condition N >= O(a)

``size`` is large if any constant is far from 1: papers leave the constants out of their logarithms.
All this needs one unknown constant before the whole count; ``require_one_order`` refuses any other use of it.
"""

import ast
from typing import NamedTuple

import sympy as sp

from verify_rates.errors import UsageError
from verify_rates.theory._notation.claim_parser import parse
from verify_rates.theory._notation.meanings import LETTERS
from verify_rates.theory._notation.paper_notation import NAME

EPS = sp.Symbol("accuracy", positive=True)
STEPS = sp.Symbol("N", positive=True)
WITHOUT_NOISE = {name for name in LETTERS if not name.startswith(("sigma", "zeta", "G2", "Delta2"))}
CONSTANTS = ("C", "C1", "C2", "C3", "C4")


class Inverse(NamedTuple):
    """Papers leave out terms that vanish first as the accuracy falls.

    A count ``is_complete`` if it has several powers of the accuracy, and keeps the term that needs no noise.
    """

    bound: str
    when: list[str]
    is_complete: bool


class _Term(NamedTuple):
    """``factor/eps**power`` times the logarithm of ``argument`` to the power ``logs``."""

    factor: sp.Expr
    power: sp.Rational
    logs: sp.Rational
    argument: sp.Expr


def require_one_order(count: str) -> None:
    """UsageError unless the unknown constants of a count, in which each order is written ``O``, only scale it."""
    try:
        root = ast.parse(count.strip(), mode="eval").body
    except SyntaxError, ValueError, RecursionError, MemoryError:
        raise UsageError(f"cannot read the count {count[:60]!r} as a formula.") from None
    if any(map(_has_a_constant, filter(None, map(_beyond_a_factor, ast.walk(root))))):
        raise UsageError(
            "an unknown constant in steps must be a factor; write a number for one in an exponent or a difference."
        )
    if not _is_an_order(root):
        raise UsageError(
            "steps has explicit terms beside an unknown constant; put all terms into O(...), or give every constant."
        )


def _has_a_constant(node: ast.AST) -> bool:
    return any(isinstance(part, ast.Name) and part.id in ("O", *CONSTANTS) for part in ast.walk(node))


def _beyond_a_factor(node: ast.AST) -> ast.AST | None:
    """The part of an operation in which a constant would change the order."""
    match node:
        case ast.BinOp(_, ast.Pow(), exponent):
            return node if any(isinstance(part, ast.Name) for part in ast.walk(exponent)) else None
        case ast.BinOp(_, ast.Sub(), _) | ast.Call(ast.Name("exp")):
            return node
    return None


def _is_an_order(node: ast.expr) -> bool:
    """Whether every term has an unknown factor."""
    match node:
        case ast.Name(name) | ast.Call(ast.Name("O" as name)):
            return name in ("O", *CONSTANTS)
        case ast.BinOp(left, ast.Add(), right):
            return _is_an_order(left) and _is_an_order(right)
        case ast.BinOp(left, ast.Mult() | ast.Div(), right):
            return _is_an_order(left) or _is_an_order(right)
        case ast.BinOp(base, ast.Pow(), _):
            return _is_an_order(base)
        case ast.Call(ast.Name("Max" | "Min" | "max" | "min" | "sqrt" | "ceiling" | "ceil" | "floor"), arguments):
            return all(map(_is_an_order, arguments))
    return False


def require_whole_logarithms(count: str) -> None:
    """UsageError for a factor that grows more slowly than log(1/eps), since a constant would make up for it in runs."""
    for part in sp.preorder_traversal(_positive(count)):
        is_slower = isinstance(part, sp.log) or (isinstance(part, sp.Pow) and not (part.exp - 1).is_nonnegative)
        if is_slower and _has_a_logarithm(part.args[0]):
            raise UsageError(
                "no run can tell a root, an inverse or a logarithm of log(1/eps) from a constant; "
                "write log(1/eps) or Õ(...) in steps to check a weaker claim."
            )


def _has_a_logarithm(expr: sp.Expr) -> bool:
    return any(logarithm.has(EPS) for logarithm in expr.atoms(sp.log))


def is_a_multiple_of_steps(counted: str) -> bool:
    return not (_positive(counted) / STEPS).has(STEPS)


def as_bound(count: str, target: str, counted: str, size: str, hides_logs: bool) -> Inverse | None:
    """None if a term of the count has another form.  The error is at most ``target``, a formula in the accuracy.

    >>> as_bound("L*F0/accuracy**2 + sigma2/accuracy**4 + tau", "accuracy**2", "N", "2", False)[:2]
    ('O(F0*L/N + sqrt(sigma2/N))', ['N >= O(tau)'])
    """
    terms = _terms_of(_positive(count))
    factor, power = _positive(target).as_coeff_exponent(EPS)
    if not terms or factor.has(EPS) or _positive(counted).has(EPS) or not (power.is_Rational and power > 0):
        return None
    errors, when = [], []
    for term in terms:
        if term.power or term.logs or hides_logs:
            errors.append(_error(term, counted, size, hides_logs, power))
        else:
            when.append(f"{counted} >= O({term.factor})")
    if not errors or None in errors:
        return None
    total = " + ".join(filter(None, errors))
    bound = f"O({total})" if factor == 1 else f"O({_in_a_product(factor)}*({total}))"
    has_lower_terms = len({term.power for term in terms}) > 1 or not terms[0].power
    return Inverse(bound, when, has_lower_terms and any(map(_is_of_the_start, terms)))


def _is_of_the_start(term: _Term) -> bool:
    """A letter that is not standard may be a paper's own measure of the noise."""
    names = {letter.name for letter in term.factor.free_symbols}
    return bool(term.power or term.logs or "mu" in names or "kappa" in names) and names <= WITHOUT_NOISE


def _positive(text: str) -> sp.Expr:
    """The formula without its unknown constants, and with a sum for a maximum that depends on the accuracy."""
    expr = parse(text)
    letters = {one: 1 if one.name in CONSTANTS else sp.Symbol(one.name, positive=True) for one in expr.free_symbols}
    expr = sp.sympify(expr.xreplace(letters))
    expr = expr.replace(lambda part: isinstance(part, sp.Max) and part.has(EPS), lambda part: sp.Add(*part.args))
    return expr.replace(lambda part: isinstance(part, sp.ceiling) and part.has(EPS), lambda part: part.args[0])


def _summands(expr: sp.Expr) -> list[sp.Expr]:
    """Only the sums that contain the accuracy are multiplied out."""
    if isinstance(expr, sp.Add) and expr.has(EPS):
        return [summand for part in expr.args for summand in _summands(part)]
    products = [sp.S.One]
    for part in expr.args if isinstance(expr, sp.Mul) else ():
        products = [one * other for one in products for other in _summands(part)]
    return products if isinstance(expr, sp.Mul) else [expr]


def _terms_of(count: sp.Expr) -> list[_Term] | None:
    """The lowest power first."""
    terms = []
    for summand in _summands(count):
        factor, rest = summand.as_independent(EPS, as_Add=False)
        power, logs, argument = sp.S.Zero, sp.S.Zero, sp.S.One
        for part in sp.Mul.make_args(rest) if rest != 1 else ():
            base, exponent = part.as_base_exp()
            if not exponent.is_Rational:
                return None
            if base == EPS:
                power -= exponent
            elif isinstance(base, sp.log) and exponent > 0 and not _has_a_logarithm(base.args[0]):
                logs, argument = logs + exponent, base.args[0]
            else:
                return None
        if power < 0 or factor.could_extract_minus_sign():
            return None
        terms.append(_Term(factor, power, logs, argument))
    return sorted(terms, key=lambda term: (term.power, str(term.factor)))


def _error(term: _Term, counted: str, size: str, hides_logs: bool, of_target: sp.Rational) -> str | None:
    """The target at the accuracy that this term allows."""
    factor = term.factor * sp.Symbol("logs") ** int(hides_logs)
    if term.power:
        logs = f"*log(N + {size})" + f"**({term.logs})" * (term.logs != 1) if term.logs else ""
        return _to_the_power(f"{_with_steps(factor / STEPS, counted)}{logs}", of_target / term.power)
    start, power = term.argument.as_coeff_exponent(EPS)
    if term.logs not in (0, 1) or (term.logs and (start.has(EPS) or not (power.is_Rational and power < 0))):
        return None
    scale = "" if start == 1 else f"{_to_the_power(_in_a_product(start), -of_target / power)}*"
    return f"{scale}({size})**2*exp(-{_with_steps(STEPS / (sp.Symbol('C') * factor), counted)})"


def _with_steps(expr: sp.Expr, counted: str) -> str:
    """``counted`` is one letter, or stands in brackets."""
    return NAME.sub(lambda name: counted if name[0] == "N" else name[0], str(expr))


def _in_a_product(expr: sp.Expr) -> str:
    return f"({expr})" if isinstance(expr, sp.Add) else str(expr)


def _to_the_power(text: str, power: sp.Rational) -> str:
    return {1: text, sp.S.Half: f"sqrt({text})"}.get(power, f"({text})**({power})")

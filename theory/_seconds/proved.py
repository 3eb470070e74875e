"""A theorem for all parameters as a law."""

from __future__ import annotations

from collections.abc import Iterator

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.theory._seconds.law import Law, renamed
from verify_rates.theory.lyapunov._prove_theorem.statement import STEP_SIZE, symbol
from verify_rates.theory.lyapunov._state_theorem.theorem import Theorem


def law_of_theorem(theorem: Theorem) -> Law:
    """Its region, and the constants that it has at numbers, become the conditions."""
    if theorem.is_weighted:
        raise Unsupported("a theorem in seconds whose local steps have weights")
    if theorem.said.scale:
        raise Unsupported("a theorem in seconds whose step clips, normalises or takes signs")
    hyper = {name: value for name, value in theorem.hyper.items() if value != symbol(name) and name != STEP_SIZE}
    if any(value.has(symbol(STEP_SIZE)) for value in hyper.values()):
        raise Unsupported("a theorem in seconds for a method with another step size than gamma")
    return Law(
        theorem.method,
        theorem.expression,
        theorem.limit,
        measure=theorem.measure,
        take=str(theorem.take),
        hyper=hyper,
        standing=str(theorem.standing),
        has_constants=theorem.certificate is not None,
        conditions=(*_ranges(theorem), *_fixed_constants(theorem)),
        unbiased="omega" in theorem.problem,
        theorem=theorem,
    )


def _plain(expression: sp.Expr) -> sp.Basic:
    return renamed(expression, {}, others=sp.Symbol)


def _ranges(theorem: Theorem) -> Iterator[sp.Rel]:
    for name, interval in theorem.parameters.items():
        yield (sp.Le if interval.has_low else sp.Lt)(_plain(interval.low.expression), sp.Symbol(name))
        if interval.high is not None:
            yield (sp.Le if interval.has_high else sp.Lt)(sp.Symbol(name), _plain(interval.high.expression))


def _fixed_constants(theorem: Theorem) -> Iterator[sp.Rel]:
    for name, value in theorem.problem.items():
        if name == "mu" and theorem.problem["functions"] == "smooth":  # this class has no such constant
            continue
        if isinstance(value, sp.Expr) and sp.cancel(value - symbol(name)) != 0:
            yield sp.Eq(sp.Symbol(name), _plain(value))
        elif name == "mixing" and isinstance(value, tuple | list) and not sp.Tuple(*value).free_symbols:
            yield sp.Le(sp.Symbol("s"), min(-value[0], value[1]))

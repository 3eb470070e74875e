"""How the rounds that a statement promises depend on its numbers.  That tells which constants are worth most.

Nonconvex SGD has the bound ``C0 D/(gamma k) + C1 gamma sigma2`` for ``gamma <= limit``.  It needs ``C0/limit + C0 C1``
rounds, up to factors without such numbers.  In the geometric mean of these terms, C0 has the power 1 and C1 has 1/2.

In general the bound starts with ``C0 D``, where D is the initial error.  A term ``C gamma^p`` of its floor asks for a
step of the order ``C^(-1/p)``, and so adds ``C0 C^(1/p)`` rounds.  In a linear rate C0 stands inside a logarithm, which
counts as a small power.  ``terms_of_rounds`` lists the powers in each term, and ``worth`` averages them.
``ansatz.py`` uses these averages as the weights of the constants that it minimises.
"""

from __future__ import annotations

from collections.abc import Iterable

import sympy as sp

from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, RateStatement, substituted, symbol
from verify_rates.theory._symbolic.scripts.random_round import Letter

LIMIT, PROGRESS = "the limit", "the progress"  # their constants
IN_LOGARITHM = 0.2  # log(C/eps) grows like this power of C, near eps = 0.01
Powers = dict[str, float]


def _multiple(constant: str, terms: Iterable[sp.Expr]) -> sp.Expr:
    total = substituted(sp.Add(*terms), {name: symbol(name) for name in (constant, STEP_SIZE)})
    return total.diff(symbol(constant))


def of_first_term(statement: RateStatement) -> list[str]:
    """The unknown constants in the multiple of D."""
    return [name for name in statement.constants if _multiple(name, [statement.start.get(Letter.D, sp.S.Zero)])]


def terms_of_rounds(statement: RateStatement) -> list[Powers]:
    """The powers of the unknown constants in each.  What no step size lessens is a term of its own."""
    is_linear = statement.take is Take.LAST
    of_start = IN_LOGARITHM if is_linear else 1.0
    first = of_first_term(statement)
    need = dict.fromkeys(first, of_start) | ({PROGRESS: -1.0} if is_linear else {})
    terms = [need | {LIMIT: -1.0}]
    for name in (name for name in statement.constants if name not in first):
        in_floor = _multiple(name, statement.floor.values())
        power = float(in_floor.as_coeff_exponent(symbol(STEP_SIZE))[1])
        if not in_floor:
            terms.append({name: of_start})
        else:
            terms.append(need | {name: 1 / power} if power > 0 else {name: 1.0, LIMIT: power})
    return terms


def worth(statement: RateStatement) -> Powers:
    """The power of each unknown constant in the geometric mean of the terms."""
    terms = terms_of_rounds(statement)
    return {name: sum(term.get(name, 0) for term in terms) / len(terms) for name in statement.constants}

"""How the iteration complexity depends on the constants of a bound.  That tells which constants are worth lowering.

Nonconvex SGD has the bound ``C0 D/(gamma k) + C1 gamma sigma2`` for ``gamma <= limit``.  It needs ``C0/limit + C0 C1``
rounds, up to factors without such constants.  In the geometric mean of these terms, C0 has the power 1 and C1 has 1/2.
``ansatz.py`` uses these powers as the weights of the constants that it minimises.

In general a bound has a *start* that falls with k, such as ``C0 D`` for the initial error D, and a *floor* that does
not.  A term ``C gamma^p`` of the floor asks for a step of the order ``C^(-1/p)``, and so adds ``C0 C^(1/p)`` rounds.
In a linear rate C0 stands inside a logarithm, which counts as a small power.
"""

from collections.abc import Iterable

import sympy as sp

from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, RateStatement, substituted, symbol
from verify_rates.theory._symbolic.scripts.random_round import Letter

# Keys for two further constants: c in ``gamma <= c delta``, and c in the factor ``1 - c gamma mu`` of a linear rate.
LIMIT, PROGRESS = "the limit", "the progress"
POWER_IN_LOGARITHM = 0.2  # log(C/eps) grows like this power of C, near eps = 0.01
Powers = dict[str, float]  # a product of constants, by their names


def _coefficient_of(constant: str, terms: Iterable[sp.Expr]) -> sp.Expr:
    """Return what multiplies an unknown constant in the sum of the terms."""
    # A caller's symbols may have the same names but other assumptions, and SymPy would tell them apart.
    total = substituted(sp.Add(*terms), {name: symbol(name) for name in (constant, STEP_SIZE)})
    return total.diff(symbol(constant))


def constants_of_initial_error(statement: RateStatement) -> list[str]:
    """Return the unknown constants in the coefficient of D."""
    coefficient = statement.start.get(Letter.D, sp.S.Zero)
    return [name for name in statement.constants if _coefficient_of(name, [coefficient])]


def complexity_terms(statement: RateStatement) -> list[Powers]:
    """Return the terms of the iteration complexity, each as the powers of the constants in it."""
    is_linear = statement.take is Take.LAST  # a bound on the last state is q^k start + floor
    start_power = POWER_IN_LOGARITHM if is_linear else 1.0
    initial = constants_of_initial_error(statement)
    rounds_times_step = dict.fromkeys(initial, start_power)
    if is_linear:
        rounds_times_step[PROGRESS] = -1.0

    terms = [rounds_times_step | {LIMIT: -1.0}]  # the rounds at the longest step
    for name in statement.constants:
        if name in initial:
            continue
        in_floor = _coefficient_of(name, statement.floor.values())
        step_power = float(in_floor.as_coeff_exponent(symbol(STEP_SIZE))[1])
        if not in_floor:  # it belongs to the start
            terms.append({name: start_power})
        elif step_power > 0:
            terms.append(rounds_times_step | {name: 1 / step_power})
        else:  # no shorter step lowers this part of the floor, so it counts by its own size
            terms.append({name: 1.0, LIMIT: step_power})
    return terms


def mean_powers(statement: RateStatement) -> Powers:
    """Return the power of each unknown constant in the geometric mean of the complexity's terms."""
    terms = complexity_terms(statement)
    return {name: sum(term.get(name, 0) for term in terms) / len(terms) for name in statement.constants}

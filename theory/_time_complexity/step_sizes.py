"""The longest step size that a claim's conditions allow."""

import sympy as sp

from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, symbol
from verify_rates.theory._time_complexity.law import ROUNDS, renamed

GAMMA = sp.Symbol(STEP_SIZE)


def longest_step(conditions: list[sp.Rel]) -> tuple[sp.Expr, list[sp.Rel]] | None:
    """A limit that no allowed step size exceeds, and the conditions that it does not settle.

    These are tested at each step size.  None if no limit is found, or if a condition rules out short steps.

    >>> L = sp.Symbol("L")
    >>> longest_step([L * GAMMA + 2 * L**2 * GAMMA**2 <= 1])
    (1/(2*L), [])
    >>> longest_step([L * GAMMA + 8 * L**3 * GAMMA**3 <= 1])
    (1/(2*L), [8*L**3*gamma**3 + L*gamma <= 1])
    """
    limits, unsettled = [], []
    for condition in conditions:
        if not _allows_short_steps(condition):
            return None
        exact = _solved(condition)
        if exact is None or condition.rel_op in ("<", ">"):
            unsettled.append(condition)
        limits.append(_limit_of_powers(condition) if exact is None else exact)
    found = [limit for limit in limits if limit is not None]
    return (sp.Min(*found), unsettled) if found else None


def _allows_short_steps(condition: sp.Rel) -> bool:
    if condition.rel_op in ("==", "!="):
        return False
    at_zero = renamed(condition.lts - condition.gts, {STEP_SIZE: sp.S.Zero})
    return not at_zero.is_positive


def _solved(condition: sp.Rel) -> sp.Basic | None:
    """The step size at which a condition ends, if its smaller side is a multiple of gamma, or a rising quadratic."""
    if condition.lts.has(GAMMA):
        limit = renamed(GAMMA * condition.gts / condition.lts, {})
        if STEP_SIZE not in map(str, limit.free_symbols):
            return limit
    excess = (condition.lts - condition.gts).as_poly(GAMMA)
    if excess is None or not 1 <= excess.degree() <= 2:
        return None
    constant, linear, square = (sp.factor(excess.nth(power)) for power in range(3))
    if not (is_never_negative(linear) and is_never_negative(square)):
        return None
    return _limit_of_quadratic(*(renamed(one, {}) for one in (square, linear, -constant)))


def _limit_of_quadratic(square: sp.Expr, linear: sp.Expr, most: sp.Expr) -> sp.Expr:
    """This form of the root also holds where ``square`` is 0."""
    return 2 * most / (linear + sp.sqrt(linear**2 + 4 * square * most))


def _limit_of_powers(condition: sp.Rel) -> sp.Expr | None:
    """In a sum of rising powers of gamma that must stay below a constant, each power alone must do so."""
    gamma = symbol(STEP_SIZE)
    terms = sp.collect(sp.expand(renamed(condition.lts - condition.gts, {})), gamma, evaluate=False)
    most = -terms.pop(sp.S.One, sp.S.Zero)
    inverses = []
    for power, coefficient in terms.items():
        base, exponent = power.as_base_exp()
        if base != gamma or not exponent.is_positive or coefficient.has(gamma) or not is_never_negative(coefficient):
            return None
        inverses.append(sp.factor(coefficient / most) ** (1 / exponent))
    return 1 / sp.Max(*inverses) if inverses and most != 0 and not most.has(gamma) else None


def is_never_negative(coefficient: sp.Expr) -> bool:
    """For counts of at least 1, shares of at most 1, and other letters of at least 0."""

    def in_its_range(name: str) -> sp.Expr:
        free = sp.Symbol(name, nonnegative=True)
        return 1 + free if name in ("H", "n", ROUNDS) else 1 / (1 + free) if name in ("delta", "p", "beta") else free

    return bool(sp.factor(renamed(coefficient, {}, others=in_its_range)).is_nonnegative)

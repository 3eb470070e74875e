"""A proof that a step size exists, from a proof for all step sizes.

Let the claim's order be a sum of terms ``d_j*start/N`` and ``T_i``, where each T_i is a multiple of
``(start/N)**(k/(k + 1))`` for some k > 0.  Then ``floor_i = T_i*(gamma*N*T_i/start)**k`` has neither N nor the start.
Suppose that for every ``gamma <= c/sum(d_j)`` the error is at most

    C*(start/(gamma*N) + sum(floor_i)).

Take for gamma the least of that limit, the claim's own limits and all ``start/(N*T_i)``.  Then ``floor_i <= T_i``, and
``start/(gamma*N)`` is at most a multiple of one of the claim's terms, provided that the claim's limits are at least a
multiple of some ``1/d_j``.  So the order holds.
"""

import re
from dataclasses import replace

import sympy as sp

from verify_rates.checks._attacks.quantifiers.choices import STEP_SIZE, upper_limits
from verify_rates.checks._base.arithmetic import comparisons, names_in
from verify_rates.checks._by_theorem.claim_as_rate import ERRORS
from verify_rates.checks._by_theorem.scope import Scope, Source, scope_of
from verify_rates.theory._notation.claim_parser import parse
from verify_rates.theory._notation.printed_theorem import LOGS
from verify_rates.theory.claims import Claim

N, GAMMA, C = (sp.Symbol(name, positive=True) for name in ("N", STEP_SIZE, "C"))
STARTS = ("F0", "R2", "V0")
AT_LEAST_1, AT_MOST_1 = ("n", "H", "sampled"), ("delta", "p")


def scope_when_tuned(claim: Claim, source: Source) -> Scope | None:
    """None unless the step size alone exists, and a proof for all step sizes gives the claim's order."""
    rate = rate_behind(claim)
    scope = rate and scope_of(rate, source)
    if not (rate and scope):
        return None
    parts = re.fullmatch(r"(.*?)(?:, where (.*) will do)?(, after whole rounds)?", scope.text)
    assert parts is not None
    tuning = f"by tuning gamma in the proved bound {rate.bound}, which holds with {parts[2]}"
    return scope._replace(text=f"{parts[1]}{parts[3] or ''}, {tuning}")


def rate_behind(claim: Claim) -> Claim | None:
    """The claim about all step sizes that implies this one.

    >>> count = Claim("a.1", "A.", "gd", measure="grad_norm", source="derived", exists={"gamma": "gamma <= 1/L"},
    ...               steps="O(L*F0/eps + L*sigma2*F0/(n*eps**2))")
    >>> rate_behind(count).bound, rate_behind(count).when
    ('O(F0/(N*gamma) + L*gamma*sigma2/n)', ('gamma <= O(1/L)',))
    """
    if list(claim.exists) != [STEP_SIZE] or claim.unknown_constants != ("C",) or claim._beyond_proofs:
        return None
    defined = claim.lets.keys() - {LOGS}
    others = [text for name, text in claim.lets.items() if name != LOGS and text != STEP_SIZE]
    if defined & {"N", *names_in(claim.bound)} or any(names_in(text) & {"N", STEP_SIZE} for text in others):
        return None
    order = _positive(claim.bound).xreplace({sp.Symbol(LOGS, positive=True): 1}) / C  # logs is at least 1
    starts = [letter for letter in order.free_symbols if letter.name in STARTS]
    if len(starts) != 1 or order.has(C, GAMMA, sp.log, sp.exp):
        return None
    parts = _limits_and_floors(order, starts[0])
    conditions = comparisons(claim.exists[STEP_SIZE])
    if any(names_in(text) & defined & {*AT_LEAST_1, *AT_MOST_1} for text in conditions):
        return None  # a defined letter need not lie in its usual range
    if parts is None or not all(_is_no_stricter(text, parts[0]) for text in conditions):
        return None
    limit = f"{STEP_SIZE} <= O({1 / sp.Add(*parts[0])})"
    when = tuple(text for text in claim.when if text not in claim.exists[STEP_SIZE])
    bound = f"O({starts[0] / (GAMMA * N) + sp.Add(*parts[1])})"
    lets = {name: text for name, text in claim.lets.items() if name != LOGS}
    return replace(claim, bound=bound, lets=lets, when=(*when, limit), exists={})


def _positive(text: str) -> sp.Expr:
    expr = parse(text)
    return expr.xreplace({letter: sp.Symbol(letter.name, positive=True) for letter in expr.free_symbols})


def _limits_and_floors(order: sp.Expr, start: sp.Symbol) -> tuple[list[sp.Expr], list[sp.Expr]] | None:
    """The d_j and the floors; None if a term has another form, or if there is no d_j."""
    slownesses, floors = [], []
    for term in sp.Add.make_args(sp.expand_mul(order, deep=False)):
        power = -sp.simplify(N * term.diff(N) / term)
        if not (power.is_Rational and 0 < power <= 1 and term.is_positive):
            return None
        factor = sp.simplify(term * (N / start) ** power)
        if factor.has(N, start):
            return None
        if power == 1:
            slownesses += sp.Add.make_args(sp.expand(factor))
        else:
            floors += sp.Add.make_args(sp.expand(factor ** (1 / (1 - power)) * GAMMA ** (power / (1 - power))))
    if not slownesses or not all(part.is_positive for part in (*slownesses, *floors)):
        return None
    return slownesses, [floor for floor in floors if _is_linear(floor)]  # fewer floors make a stronger statement


def _is_linear(floor: sp.Expr) -> bool:
    """In the noise and the heterogeneity.  The square of a sum of their roots has products too."""
    return [power for letter, power in floor.as_powers_dict().items() if str(letter) in ERRORS] == [1]


def _is_no_stricter(condition: str, slownesses: list[sp.Expr]) -> bool:
    """Whether the condition allows all step sizes up to a multiple of some 1/d_j."""
    if condition.replace(" ", "") in (f"0<{STEP_SIZE}", f"{STEP_SIZE}>0"):
        return True
    limits = [_positive(text).xreplace({C: 1}) for text in upper_limits(condition, STEP_SIZE)]
    parts = [part for limit in limits for part in _parts_of_minimum(limit)]
    return bool(parts) and all(any(_is_bounded(1 / (part * one)) for one in slownesses) for part in parts)


def _parts_of_minimum(limit: sp.Expr) -> tuple[sp.Expr, ...]:
    return limit.args if isinstance(limit, sp.Min) else (limit,)


def _is_bounded(ratio: sp.Expr) -> bool:
    """Whether it is a positive number times powers that are at most 1."""
    return ratio.is_positive and all(
        base.is_number or (str(base) in AT_LEAST_1 and power < 0) or (str(base) in AT_MOST_1 and power > 0)
        for base, power in sp.simplify(ratio).as_powers_dict().items()
    )

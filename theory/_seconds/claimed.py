"""The bound of a claim as a law: in rounds, with the limit of its step size and all its conditions."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace

import sympy as sp

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._seconds.law import ROUNDS, Law, renamed
from verify_rates.theory.claims import Claim
from verify_rates.theory.letters._own import asks_for_whole_rounds
from verify_rates.theory.letters.symbols import parse, parse_condition
from verify_rates.theory.lyapunov._prove_theorem.statement import STEP_SIZE
from verify_rates.theory.timeline.tasks.periods import constants, period_steps

STARTS = {"distance": "D", "function_gap": "F0"}
FREE = ("a", "b", "c", "u")  # the standard letters without a meaning
COUNTS = ("N", "T", "R", "t")  # of steps or rounds
MEASURES = ("distance", "function_gap", "grad_norm")
CLASSES = ("smooth", "smooth_strongly_convex")
GAMMA = sp.Symbol(STEP_SIZE)


def law_of_claim(claim: Claim, method: Method | None = None) -> Law:
    """Unknown constants are set to 1.  ``method`` replaces the claim's own.

    >>> from verify_rates.theory.claims import claims
    >>> law_of_claim(claims()["deco.7"]).limit
    1/(4*L*(tau + 1 + 1/delta))
    """
    _require_upper_bound(claim)
    method = method or get_method(getattr(claim.method, "given", claim.method))
    lets = _definitions(claim)
    hyper = {name: value for name, value in lets.items() if name in method.hyper._fields}
    texts = [text for text in claim.when if not asks_for_whole_rounds(text)]  # k counts whole rounds anyway
    relations = [_with(lets, one) for text in texts for one in sp.And.make_args(parse_condition(text))]
    limit, conditions = _limit(claim, [one for one in relations if one is not sp.true])
    bound = _with(lets, parse(claim.bound))
    if sp.Tuple(limit, *conditions, *hyper.values()).has(*sp.symbols(COUNTS)) or bound.has(sp.Symbol(ROUNDS)):
        raise Unsupported(
            f"the claim {claim.id} chooses its parameters by the number of steps, so no single bound covers all steps"
        )
    letters = _in_our_letters(claim, method, hyper)
    law = Law(
        method,
        _with(letters, bound),
        _with(letters, limit),
        measure=str(claim.measure),
        take="mean_of_steps" if claim.take == "mean" else claim.take,
        hyper=hyper,
        standing=f"claimed by {claim.id}",
        has_constants=not claim.unknown_constants,
        conditions=(*(_with(letters, one) for one in conditions), *_of_setting(claim)),
        unbiased=claim.setting.compressor == "unbiased",
        claim=claim,
    )
    return law if claim.setting.compressor or "delta" not in law.settings else _about_whole_vectors(law, claim)


def _about_whole_vectors(law: Law, claim: Claim) -> Law:
    """A claim without a compressor says nothing about compressed messages."""
    if {"delta", "omega"} & {
        str(letter) for text in (claim.bound, *claim.lets.values()) for letter in parse(text).free_symbols
    }:
        raise UsageError(f"the claim {claim.id} has no compressor; write compressor='contractive' in its Setting.")
    return replace(law, conditions=(*law.conditions, sp.Eq(sp.Symbol("delta"), 1)))


def _require_upper_bound(claim: Claim) -> None:
    if claim.check or claim.not_checkable or claim.relation == ">=" or claim.measure not in MEASURES:
        raise Unsupported(f"the claim {claim.id} gives no upper bound on the {' or '.join(MEASURES)} of a run")
    if claim.setting.functions not in CLASSES or claim.free:
        raise Unsupported(f"the claim {claim.id} is not about runs on one smooth function for each worker")


def _with(values: Mapping[str, sp.Expr], expression: sp.Basic) -> sp.Basic:
    """Nothing is assumed of the letters, so that a condition such as ``sigma2 == 0`` stays one."""
    return renamed(expression, values, others=sp.Symbol)


def _definitions(claim: Claim) -> dict[str, sp.Expr]:
    """The step size stays a letter.  If it is a multiple of a free one, as ``c/L``, that one is defined by it."""
    lets: dict[str, sp.Expr] = {}
    for name, text in claim.lets.items():
        value = _with(lets, parse(text))
        if name != STEP_SIZE:
            lets[name] = value
            continue
        free = [letter for letter in sp.symbols(FREE) if value.has(letter)]
        if len(free) != 1 or (value / free[0]).has(free[0]):
            raise Unsupported(
                f"the claim {claim.id} fixes its step size, but a time needs a bound for all step sizes up to a limit"
            )
        by_step = {free[0].name: GAMMA * free[0] / value}
        lets = {other: _with(by_step, earlier) for other, earlier in lets.items()} | by_step
    return lets


def _limit(claim: Claim, relations: list[sp.Rel]) -> tuple[sp.Expr, list[sp.Rel]]:
    """The longest step size, and the conditions that are not about it."""
    of_step = [one for one in relations if one.has(GAMMA)]
    limits = [_solved(one) if isinstance(one, sp.Le | sp.Ge) else None for one in of_step]
    if not limits or None in limits:
        raise Unsupported(
            f"a bound on the time needs conditions of the form gamma <= ..., and the claim {claim.id} has others"
        )
    return sp.Min(*limits), [one for one in relations if one not in of_step]


def _solved(condition: sp.Le | sp.Ge) -> sp.Basic | None:
    """The step size at which a condition ends, if its smaller side is a multiple of gamma, or a rising quadratic.

    >>> L = sp.Symbol("L")
    >>> _solved(L * GAMMA + 2 * L**2 * GAMMA**2 <= 1)
    1/(2*L)
    """
    limit = renamed(GAMMA * condition.gts / condition.lts, {})
    if STEP_SIZE not in map(str, limit.free_symbols):
        return limit
    excess = (condition.lts - condition.gts).as_poly(GAMMA)
    if excess is None or not 1 <= excess.degree() <= 2:
        return None
    constant, linear, square = (sp.factor(excess.nth(power)) for power in range(3))
    if not (_is_never_negative(linear) and _is_never_negative(square)):
        return None
    return _limit_of_quadratic(*(renamed(one, {}) for one in (square, linear, -constant)))


def _limit_of_quadratic(square: sp.Expr, linear: sp.Expr, most: sp.Expr) -> sp.Expr:
    """This form of the root also holds where ``square`` is 0."""
    return 2 * most / (linear + sp.sqrt(linear**2 + 4 * square * most))


def _is_never_negative(coefficient: sp.Expr) -> bool:
    """For counts of at least 1, shares of at most 1, and other letters of at least 0."""

    def in_its_range(name: str) -> sp.Expr:
        free = sp.Symbol(name, nonnegative=True)
        return 1 + free if name in ("H", "n") else 1 / (1 + free) if name in ("delta", "p") else free

    return bool(sp.factor(renamed(coefficient, {}, others=in_its_range)).is_nonnegative)


def _in_our_letters(claim: Claim, method: Method, hyper: Mapping[str, sp.Expr]) -> dict[str, sp.Expr]:
    numbers = {name: float(value) for name, value in hyper.items() if value.is_number}
    is_free = "H" in method.hyper._fields and "H" not in hyper
    period = sp.Symbol("H") if is_free else period_steps(method, constants(method, numbers))
    rounds = sp.Symbol(ROUNDS)
    letters = {"N": period * rounds, "T": period * rounds, "R": rounds, "R2": sp.Symbol("D")}
    letters |= {"sigma": sp.sqrt(sp.Symbol("sigma2")), "kappa": sp.Symbol("L") / sp.Symbol("mu")}
    if claim.initial in STARTS:
        letters["V0"] = sp.Symbol(STARTS[str(claim.initial)])
    return letters | dict.fromkeys(claim.unknown_constants, sp.S.One)


def _of_setting(claim: Claim) -> Iterator[sp.Rel]:
    setting = claim.setting
    if not setting.noise:
        yield sp.Eq(sp.Symbol("sigma2"), 0)
    if setting.shared_minimiser:
        yield sp.Eq(sp.Symbol("zeta2_star"), 0)
    if setting.n != "any":
        yield sp.Eq(sp.Symbol("n"), setting.n)

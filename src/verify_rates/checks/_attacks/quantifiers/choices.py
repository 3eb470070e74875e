"""Formulas for the values that a claim leaves to us, as in "there is a step size for which the bound holds".

A choice has a formula for each such value.  It turns the claim into an ordinary one, which runs can then test.

A longer step increases every error but that of the start.  So the best step size is about the shortest one that
brings the start below the bound B in N steps:

    start/(N*B)               for convex and nonconvex functions
    log(start/B)/(mu*N)       for strongly convex ones

Nothing here has to be trusted: a choice only has to meet the claim's conditions, which ``admissibility.py`` tests.
"""

import ast
import copy
import itertools
import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import get_type_hints

import sympy as sp

from verify_rates.checks._attacks.growth.formulas import compact, symbols_used_by
from verify_rates.checks._attacks.order_semantics import HARDNESS, exponents_in
from verify_rates.checks._attacks.points.summands import spelt_out, with_strict_conditions
from verify_rates.checks._attacks.upper_limits import as_upper_limit
from verify_rates.checks._base.arithmetic import comparisons, names_in, tree
from verify_rates.checks._base.ignored_symbols import letters_of
from verify_rates.solvers.method import get_method
from verify_rates.theory._notation.claim_parser import parse
from verify_rates.theory._notation.paper_notation import NAME, OwnLetters, quantifiers_in
from verify_rates.theory._notation.printed_theorem import in_order
from verify_rates.theory.claims import COMPRESSORS, Claim

STEP_SIZE = "gamma"
STARTS = ("R2", "F0", "G0")
HIDDEN_CONSTANT = 0.25  # the number that stands for the constant of O(...) in a limit
INSIDE = 0.999  # of a limit, so that a strict one is met
LEAST_BOUND = 1e-200  # a step size aims at no smaller error; rounding hides far larger ones
MOST_CHOICES = 400
COUNT_CONSTANTS = ("1", "10", "100", "10000")  # for the constant c_steps, which O(...) hides in a count of steps

Choice = dict[str, str]


def is_whole(claim: Claim, name: str) -> bool:
    return name in ("H", "B", "sampled") or get_type_hints(get_method(claim.method).hyper).get(name) in (int, bool)


def hardness(claim: Claim) -> list[str]:
    """Return a formula of at least 1, such as ``(1 + tau)``, for each parameter but n that makes the task harder."""
    used = {*letters_of(claim), *get_method(claim.method).hyper._fields, COMPRESSORS.get(claim.setting.compressor)}
    return [formula for name, (formula, _) in HARDNESS.items() if name in used and name != "n"]


def choices(claim: Claim) -> Iterator[Choice]:
    """Yield a formula for each value that exists, the likeliest combinations first."""
    options = [list(enumerate(dict.fromkeys(_propose_formulas(claim, name)))) for name in claim.exists]
    combinations = itertools.islice(itertools.product(*options), MOST_CHOICES**2)
    for combination in sorted(combinations, key=lambda ranked: sum(rank for rank, _ in ranked))[:MOST_CHOICES]:
        proposals = {name: text for name, (_, text) in zip(claim.exists, combination, strict=True)}
        lets = in_order({**claim.lets, **proposals})
        if lets is None:  # the definitions would read each other in a circle
            continue
        order = sorted((name for name in lets if name in proposals), key=lambda name: _rank(name, proposals))
        choice = {
            name: _clip_to_limits(claim, name, proposals[name], later=order[index + 1 :])
            for index, name in enumerate(order)
        }
        if in_order({**claim.lets, **choice}) is not None:
            yield choice


def with_choice(claim: Claim, choice: Choice) -> Claim:
    """Return the ordinary claim in which the values that exist are defined by this choice."""
    # A step size that is proportional to the start would vanish with it.  So R2 becomes an upper limit of at least 1.
    limited = {name for text in comparisons(claim.when) if len(names := names_in(text)) == 1 for name in names}
    read = symbols_used_by(claim, choice.values()).intersection(STARTS) - limited - claim.lets.keys()
    starts = {name: f"Max({name}, 1)" for name in sorted(read)}
    letters = copy.copy(claim.letters)
    if isinstance(letters, OwnLetters):
        letters.quantifiers = letters.quantifiers._replace(limits={})
    return replace(claim, exists={}, letters=letters, lets=in_order({**starts, **claim.lets, **choice}) or {})


def _rank(name: str, proposals: Choice) -> int:
    """Order the values for clipping.  The step size gives way to those that do not follow it, so it comes later."""
    if name == STEP_SIZE:
        return 1
    return 2 if STEP_SIZE in names_in(proposals[name]) else 0


def _propose_formulas(claim: Claim, name: str) -> Iterator[str]:
    """Yield formulas for one value, the likeliest first."""
    default = get_method(claim.method).hyper._field_defaults.get(name)
    # A product such as L*H*(1 + tau), whose inverse is a cautious step size.
    stiffness = "*".join(["L", *hardness(claim)])
    if name == "c_steps":
        # In a linear rate this constant stands in the exponent, so no factor before the error makes up for a small one.
        yield from COUNT_CONSTANTS[2:] if "log" in claim.lets["N"] else COUNT_CONSTANTS
    elif name in quantifiers_in(claim.letters).orders:
        # This is the constant of a definition such as gamma = Theta(1/sqrt(N)).
        yield from ("1", "0.1", f"0.1/({stiffness})", "10", f"0.001/({stiffness})", "100")
    elif name == STEP_SIZE:
        yield from _propose_step_sizes(claim, stiffness)
    elif is_whole(claim, name):
        yield from ("n",) if name == "sampled" else ("1", str(int(default or 2)), "ceiling(sqrt(N))")
    else:
        if default is not None:
            yield str(default)
        yield from ("1", "0.5", "0", "1/L", "0.1/L", "1/sqrt(N)", "1 - 1/sqrt(N)")
        if STEP_SIZE in (*claim.exists, *claim.lets):
            yield from ("L*gamma", "1 - L*gamma", "(L*gamma)**2", "1 - (L*gamma)**2")


def _propose_step_sizes(claim: Claim, stiffness: str) -> Iterator[str]:
    """Yield multiples of the shortest step size that reaches the bound, with and without a cap for stability."""
    named = symbols_used_by(claim, [claim.bound, *claim.when, claim.lets.get("N", "N")])
    # A bound that reads the step size cannot define it.
    if STEP_SIZE in symbols_used_by(claim, [claim.bound, claim.lets.get("N", "N")]):
        yield from ("1/L", f"1/(2*{stiffness})", f"1/(16*{stiffness})", f"1/({stiffness}*sqrt(N))")
        return

    # The bound B, with 1 for its unknown constants.
    without_factors = re.sub(r"\bC \* ", "", spelt_out(claim.bound))
    bound = compact(ast.unparse(tree(re.sub(r"\bC[1-4]?\b", "1", without_factors))))
    if _has_n_in_an_exponent(bound):
        # Otherwise the formula has no value once the bound underflows, and all longer runs are skipped unseen.
        bound = f"Max({bound}, {LEAST_BOUND})"
    elif not bound.isidentifier():
        bound = f"({bound})"

    is_strongly_convex = not named.isdisjoint({"mu", "kappa"}) and "mu == 0" not in comparisons(claim.when)
    size, error = _sizes_of_the_start(claim, named)
    shortest = f"log(2 + {error}/{bound})/(mu*N)" if is_strongly_convex else f"{size}/(N*{bound})"

    has_limit = any(as_upper_limit(text, STEP_SIZE) for text in _conditions_on(claim, STEP_SIZE))
    caps = [f"1/(2*{stiffness})", "1/(2*L)", f"1/(32*{stiffness})"]
    # An empty cap is none.  In a short run, log(...)/(mu*N) lies far above 1/L, so there the caps come first.
    caps.insert(0 if has_limit or not is_strongly_convex else len(caps), "")
    multiples = ["2*", "", "4*", "0.5*", "8*", "0.125*"]
    if claim.unknown_constants and not is_strongly_convex:
        multiples = ["", "0.125*", "2*"]
    others = [name for name in get_method(claim.method).hyper._fields if name != STEP_SIZE]
    others = [name for name in others if claim.lets.get(name) != STEP_SIZE]
    # The effective step may be gamma*H or gamma/(1 - beta).
    scales = ["", *(form.format(name) for name in others for form in ("/{}", "*(1 - {})", "*{}"))]
    for scale, cap, multiple in itertools.product(scales, caps, multiples):
        step = f"{multiple}{shortest}{scale}"
        yield f"Min({step}, {cap})" if cap else step


def _has_n_in_an_exponent(text: str) -> bool:
    return any("N" in names_in(exponent) for exponent in exponents_in(text))


def _sizes_of_the_start(claim: Claim, named: set[str]) -> tuple[str, str]:
    """Return the S of a rate S/(gamma*N), and about the error at the start.  A hidden start counts as 1."""
    start = next((name for name in ("V0", "R2", "F0") if name in named), "1")
    if claim.measure == "grad_norm":
        gap = "F0" if "F0" in named else "L*R2" if "R2" in named else start
        return gap, f"L*{gap}"
    return start, f"L*{start}" if claim.measure != "distance" and start == "R2" else start


def conditions_of_choices(claim: Claim) -> list[str]:
    """Return the conditions on the values that exist, with numbers for O(...)."""
    texts = tuple(text for texts in claim.exists.values() for text in texts)
    return comparisons(with_strict_conditions(replace(claim, when=texts), HIDDEN_CONSTANT).when)


def _conditions_on(claim: Claim, name: str) -> list[str]:
    """Return the conditions that name this value, with the definitions that read it written out."""
    conditions = conditions_of_choices(claim)
    for defined, text in reversed(list(claim.lets.items())):
        if name in symbols_used_by(claim, [text]) and defined != "N":
            conditions = [_substitute(condition, {defined: f"({text})"}) for condition in conditions]
    return [condition for condition in conditions if name in names_in(condition)]


def _substitute(text: str, meanings: Mapping[str, str]) -> str:
    return NAME.sub(lambda found: meanings.get(found[0], found[0]), text)


def _clip_to_limits(claim: Claim, name: str, proposal: str, later: list[str]) -> str:
    """Clip a formula to those of its limits that read none of the later values."""
    unread = {*later, *(("N", "t", "accuracy") if name in quantifiers_in(claim.letters).orders else ())}
    conditions = [text for text in _conditions_on(claim, name) if unread.isdisjoint(symbols_used_by(claim, [text]))]
    lows = [low for text in conditions if (low := _lower_limit(text, name))]
    highs = [high for text in conditions for high in upper_limits(text, name)]
    if is_whole(claim, name):
        lows, highs = [f"ceiling({low})" for low in lows], [f"floor({high})" for high in highs]
    else:
        lows, highs = [f"({low})/{INSIDE}" for low in lows], [f"{INSIDE}*({high})" for high in highs]
    text = f"Max({', '.join([proposal, *lows])})" if lows else proposal
    text = f"Min({', '.join([text, *highs])})" if highs else text
    return text if names_in(text) else f"{float(parse(text)):.6g}"


def _lower_limit(condition: str, name: str) -> str:
    """Solve a condition for ``name >= formula``.

    Return nothing unless the larger side is a positive multiple of it.
    """
    match tree(condition):
        case ast.Compare(low, [ast.Lt() | ast.LtE()], [own]) | ast.Compare(own, [ast.Gt() | ast.GtE()], [low]):
            text = compact(ast.unparse(low))
            if name in names_in(text) or text == "0":
                return ""
            if ast.unparse(own) == name:
                return text
            larger = parse(ast.unparse(own))
            positive = {symbol: sp.Symbol(symbol.name, positive=True) for symbol in larger.free_symbols}
            factor = larger.xreplace(positive) / sp.Symbol(name, positive=True)
            return f"({text})/({factor})" if factor.is_positive and name not in names_in(str(factor)) else ""
    return ""


def upper_limits(condition: str, name: str) -> list[str]:
    """Return formulas below all of which the condition holds.  Each of k summands may use 1/k of the room.

    >>> upper_limits("gamma <= 1/L", "gamma"), upper_limits("gamma*L + gamma**2*H <= 1", "gamma")
    (['1/L'], ['1/(2*L)', '(1/(2*H))**(1/2)'])
    """
    limit = as_upper_limit(condition, name)
    if limit is None or name in names_in(limit.room):
        return []
    if limit.used == name:
        return [limit.room]
    used = parse(limit.used)
    symbol = next(one for one in used.free_symbols if one.name == name)
    terms = [term.as_coeff_exponent(symbol) for term in sp.Add.make_args(sp.expand(used))]
    if any(factor.has(symbol) or not power.is_positive for factor, power in terms):
        return []
    limits = ((parse(limit.room) / (len(terms) * factor), power) for factor, power in terms)
    return [str(high) if power == 1 else f"({high})**({1 / power})" for high, power in limits]

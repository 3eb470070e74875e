"""Letters of a claim that a worst case ignores.  Its instance may violate them, and then it refutes nothing."""

import math
from collections.abc import Callable
from functools import lru_cache

from verify_rates.checks._base.ambiguous_symbols import _assumed_by_value
from verify_rates.theory._notation.claim_parser import parse, parse_condition
from verify_rates.theory.claims import COMPRESSORS, Claim, Point, letters_in

ROUNDED = 1e-15  # mu = L/kappa in doubles


def _never(values: Point, n: int | str) -> bool:
    return False


def _alone(values: Point, n: int | str) -> bool:
    return n == 1


def _covers_condition_number(values: Point, n: int | str) -> bool:
    return "mu" in values and values["kappa"] * values["mu"] * (1 + ROUNDED) >= values.get("L", math.inf)


# Letter -> whether every instance of the worst case keeps to it, at these values and with n workers.
LIMITS: dict[str, Callable[[Point, int | str], bool]] = {
    **dict.fromkeys(("zeta2", "zeta2_sup", "zeta2_affine"), _alone),  # one worker does not differ from itself
    "G2": lambda values, n: not values.get("sigma2"),  # the worst case bounds exact gradients, without their noise
    "E0": _never,
    "M": _never,
    "D": _never,
    "d": _never,  # an instance has the dimension that it needs
    "kappa": _covers_condition_number,
    "L_max": lambda values, n: values["L_max"] >= values.get("L", math.inf),
    "mu_min": lambda values, n: values["mu_min"] <= values.get("mu", 0.0),
}
# These describe the functions wherever they stand; the others are free names where the claim defines them.
ALWAYS = {"zeta2", "zeta2_sup", "zeta2_affine", "G2"}
# These describe the problem if the claim defines them as numbers.  A formula such as mu/L gives them another meaning.
AS_NUMBERS = {"kappa", "L_max", "mu_min", "d"}
OF_A_RATE = {"gamma", "L", "mu", "kappa"}  # a definition of rho without these describes the graph


def symbols_in(formula: str) -> set[str]:
    """The letters of a formula."""
    return {symbol.name for symbol in parse(formula).free_symbols}


def letters_of(claim: Claim) -> set[str]:
    """The letters in the claim's texts and measures, and those that it assumes by a value."""
    of_functions = {*letters_in(claim.measure), *letters_in(claim.initial), *claim.assume}
    of_functions.update(*(assumption.letters for assumption in claim.assume.values()))
    if claim.setting.dissimilarity:  # without a finite zeta2_sup, it would assume nothing
        of_functions.add("zeta2_sup")
    return {*claim.setting._growths, *_assumed_by_value(claim), *letters_in_texts(claim), *of_functions}


def letters_in_texts(claim: Claim) -> set[str]:
    """The letters in the claim's bound, definitions and conditions."""
    return set(_letters_in((claim.bound, *claim.lets.values()), tuple(claim.when)))


@lru_cache(maxsize=256)  # SymPy takes long to read a minimum
def _letters_in(formulas: tuple[str, ...], conditions: tuple[str, ...]) -> frozenset[str]:
    expressions = [*map(parse, formulas), *map(parse_condition, conditions)]
    return frozenset(symbol.name for expression in expressions for symbol in getattr(expression, "free_symbols", ()))


def free_names(claim: Claim) -> set[str]:
    """The letters that get their meaning from the claim's definitions, and so assume nothing about the problem."""
    reads = {name: symbols_in(text) for name, text in claim.lets.items()}
    free = {name for name, letters in reads.items() if letters or name not in AS_NUMBERS} - ALWAYS
    if OF_A_RATE.isdisjoint(reads.get("rho", ())):
        free.discard("rho")
    if {"kappa", "L"} <= reads.get("mu", set()) or {"kappa", "mu"} <= reads.get("L", set()):
        free.add("kappa")
    if "d" in reads and any("d" in reads.get(name, ()) for name in COMPRESSORS.values()):  # as in delta = k/d
        free.add("d")
    return free


def ignored(claim: Claim, values: Point, n: int | str) -> list[str]:
    """The letters whose limits an instance with n workers may violate at these values, sorted.

    >>> claim = Claim("a.1", "A bound.", "gd", measure="distance", bound="V0 + gamma**2*G2", source="derived")
    >>> ignored(claim, {"G2": 1.0, "L": 1.0, "sigma2": 1.0}, 1)
    ['G2']
    """
    no_limits = free_names(claim) | (claim.setting.letters - ALWAYS)
    limits = (letters_of(claim) & LIMITS.keys() & values.keys()) - no_limits
    return sorted(letter for letter in limits if not LIMITS[letter](values, n))

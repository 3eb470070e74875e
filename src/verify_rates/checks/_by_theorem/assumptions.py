"""Whether a claim's assumptions imply a theorem's.  What a claim does not name is not assumed."""

from collections.abc import Callable, Mapping
from typing import NamedTuple

import sympy as sp

from verify_rates.theory._symbolic.scripts.random_round import Letter
from verify_rates.theory.claims import Setting

ANY = "any"  # a size of any value, by which a theorem's bound grows
NONCONVEX = "smooth"


class Sizes(NamedTuple):
    """Of noise and heterogeneity: those that a claim bounds by a letter, and those that it makes 0."""

    bounded: frozenset[str]
    zero: frozenset[str]


class Claimed(NamedTuple):
    """What a claim assumes.  ``values`` are the constants of its problems, as formulas in its parameters."""

    setting: Setting
    values: Mapping[str, sp.Expr]
    sizes: Sizes


Rule = Callable[[Claimed, str, sp.Expr], bool]  # of the claim, the name of an assumption, and the theorem's value


def _has_class(claimed: Claimed, name: str, functions: sp.Expr) -> bool:
    """Convex smooth functions are smooth."""
    own = claimed.setting.functions
    is_of_each = claimed.setting.per_worker or claimed.setting.n == 1
    return is_of_each and (functions == own or (functions, own) == (NONCONVEX, "smooth_strongly_convex"))


def _has_value(claimed: Claimed, name: str, value: sp.Expr) -> bool:
    if name not in claimed.values:
        return False
    own = claimed.values[name]
    pairs = zip(own, value, strict=True) if isinstance(own, tuple) else [(own, value)]
    return all(sp.cancel(a - b) == 0 for a, b in pairs)


def _has_mu(claimed: Claimed, name: str, mu: sp.Expr) -> bool:
    return mu == 0 or _has_value(claimed, name, mu)


def _has_size(claimed: Claimed, name: str, size: sp.Expr) -> bool:
    """The gradients at x* always have some size."""
    bounded, zero = claimed.sizes
    if size == ANY:
        return name in {*bounded, *zero, Letter.ZETA2_STAR}
    return size == 0 and name in zero


def _has_age(claimed: Claimed, name: str, value: sp.Expr) -> bool:
    return _has_value(claimed, "tau", value)


def _has_one_matrix(claimed: Claimed, name: str, value: sp.Expr) -> bool:
    return claimed.setting.one_matrix


# By the rows of the table of assumptions.  A claim cannot state the other rows.
RULES: dict[str, Rule] = {
    "functions": _has_class,
    "mu": _has_mu,
    "one_matrix": _has_one_matrix,
    "stale": _has_age,
    **dict.fromkeys(("n", "pl", "delta", "omega", "sampled", "mixing", "tau"), _has_value),
    **dict.fromkeys(("noise_growth", "dissimilarity"), _has_value),
    **dict.fromkeys(("sigma2", "zeta2_star", "zeta2_sup", "G2", "Delta2"), _has_size),
}


def not_implied(claimed: Claimed, theorem: Mapping[str, sp.Expr]) -> list[str]:
    """The assumptions of a theorem that do not follow from the claim's.  One without a rule never does."""
    # A theorem that is silent on a growth assumes that there is none, unless it bounds no heterogeneity at all.
    silent = [name for name in claimed.setting._growths if name != "dissimilarity" or "zeta2_sup" in theorem]
    theorem = {**dict.fromkeys(silent, sp.S.Zero), **theorem}
    return [name for name, value in theorem.items() if name not in RULES or not RULES[name](claimed, name, value)]

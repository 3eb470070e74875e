"""The terms of a sum in a run: regularisers, sets, linear operators, and users' own."""

import math
from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError

with later():
    from scipy import optimize

INSIDE = 1e-11  # a point counts as in a set up to this relative distance; projections leave about 1e-16
SOLVED = 1e-11  # relative residual of an equation that is solved by iteration
# A member of a class also lies in these classes, with the same L and mu as far as they have them.
WIDER = {
    "quadratic": ("smooth_strongly_convex", "symmetric_operator"),
    "smooth_strongly_convex": (
        *("smooth", "strongly_convex", "cocoercive_monotone", "convex_quadratic_growth"),
        *("smooth_lojasiewicz", "smooth_quasi_strongly_convex"),
    ),
    "smooth": ("weakly_convex", "lipschitz_operator"),
    "strongly_convex": ("convex", "monotone"),
    "convex": ("strongly_convex",),
    "convex_lipschitz": ("convex",),
    "bounded_indicator": ("indicator",),
    "indicator": ("convex",),
    "cocoercive": ("cocoercive_monotone",),
    "cocoercive_monotone": ("cocoercive", "lipschitz_monotone"),
    "lipschitz_monotone": (
        "monotone",
        "lipschitz_operator",
        "secant_error_bound",
        "negatively_comonotone",
        "lipschitz_monotone_refined",
    ),
    "smooth_lojasiewicz": ("smooth", "smooth_lojasiewicz_cut", "smooth_lojasiewicz_refined"),
    "nonexpansive_residual": ("monotone",),
    "skew_operator": ("linear_operator", "lipschitz_monotone"),
    "symmetric_operator": ("linear_operator",),
    "linear_operator": ("lipschitz_operator",),
}
Map = Callable[..., Any]


@lru_cache
def classes_around(kind: str) -> frozenset[str]:
    """The class, and the classes that contain it."""
    found = [kind]
    for name in found:
        found += [wider for wider in WIDER.get(name, ()) if wider not in found]
    return frozenset(found)


@dataclass(frozen=True, eq=False)
class Term:
    """One function or operator on vectors of shape (d,).  It lies in the class ``kind`` with the constants L and mu."""

    name: str
    kind: str
    L: float = math.inf
    mu: float = 0.0
    value: Map | None = None  # None for an operator
    gradient: Map | None = None  # a subgradient, or a value of the operator
    prox: Map | None = None  # (v, gamma) -> the x with x + gamma g(x) = v
    lmo: Map | None = None  # g -> a point of the set with the least <g, x>
    d: int | None = None  # None: any dimension
    own: tuple[Map, ...] = ()  # the user's functions
    is_users_problem: bool = False

    def within(self, kind: str) -> bool:
        """Whether the term belongs to this class."""
        return kind in classes_around(self.kind)

    def grad(self, x: np.ndarray) -> np.ndarray:
        """A gradient at x; UsageError if the term has none."""
        if self.gradient is None:
            raise UsageError(f"the run needs a gradient of {self.name}; give gradient= in make_term.")
        return self.gradient(x)

    def resolvent(self, v: np.ndarray, gamma: float) -> np.ndarray:
        """The proximal step.  Without a formula it is solved from gradients."""
        if self.prox is not None:
            return self.prox(v, gamma)
        return root(lambda x: x + gamma * self.grad(x) - v, v, f"a proximal step of {self.name}")


def root(residual: Map, start: np.ndarray, what: str, length: float = 0.0) -> np.ndarray:
    """A zero of a smooth map; UsageError where none is found.
    ``length`` is that of a point whose rounding enters the map.
    """
    length = max(length, float(np.linalg.norm(start)))
    size, unit = np.linalg.norm(residual(start)) + length, max(length, 1.0)
    if not math.isfinite(size):  # the run has diverged
        return start * math.nan
    # The unknown is the move.  SciPy's differences are relative to each entry,
    # so they would vanish at an entry that is nearly 0.
    move = optimize.root(
        lambda move: residual(start + unit * move), 0 * start, tol=1e-15, options={"diag": np.ones(start.size)}
    ).x
    found = start + unit * move
    if not np.linalg.norm(residual(found)) <= SOLVED * size:
        raise UsageError(f"{what} was not solved; without a formula it needs smooth functions.")
    return found


def affine(kind: str, L: float, mu: float, A: np.ndarray, centre: np.ndarray) -> Term:
    """The operator ``A (x - centre)``."""

    @lru_cache(maxsize=4)
    def inverse(gamma: float) -> np.ndarray:
        return np.linalg.inv(np.eye(len(A)) + gamma * A)

    value = (lambda x: (x - centre) @ A @ (x - centre) / 2) if kind == "quadratic" else None
    return Term(
        kind, kind, L, mu, value, lambda x: A @ (x - centre), lambda v, gamma: centre + inverse(gamma) @ (v - centre)
    )


def indicator(project: Map) -> Map:
    """The function that is 0 on a set and infinite outside."""
    return lambda x: 0.0 if np.linalg.norm(project(x) - x) <= INSIDE * (1 + np.linalg.norm(x)) else math.inf


def _set(name: str, project: Map, diameter: float = math.inf, lmo: Map | None = None) -> Term:
    kind = "bounded_indicator" if lmo else "indicator"
    return Term(name, kind, diameter, 0.0, indicator(project), np.zeros_like, lambda v, gamma: project(v), lmo)


def _onto_simplex(v: np.ndarray, total: float) -> np.ndarray:
    levels = (np.cumsum(np.sort(v)[::-1]) - total) / np.arange(1, len(v) + 1)
    return np.maximum(v - levels.max(), 0.0)


def _direction(v: np.ndarray) -> np.ndarray:
    return v / (np.linalg.norm(v) or 1.0)


def l1(d: int, lam: float = 0.1, mu: float = 0.0) -> Term:
    """``lam ||x||_1 + mu/2 ||x||^2``: the penalty of the lasso, or of the elastic net."""
    return Term(
        "l1",
        "strongly_convex" if mu else "convex_lipschitz",
        math.inf if mu else lam * math.sqrt(d),
        mu,
        lambda x: lam * np.abs(x).sum() + mu / 2 * (x @ x),
        lambda x: lam * np.sign(x) + mu * x,
        lambda v, gamma: np.sign(v) * np.maximum(np.abs(v) - gamma * lam, 0.0) / (1 + gamma * mu),
    )


def l2(d: int, lam: float = 0.1) -> Term:
    """``lam ||x||``, not squared."""

    def shrink(v: np.ndarray, gamma: float) -> np.ndarray:
        return _direction(v) * max(float(np.linalg.norm(v)) - gamma * lam, 0.0)

    return Term(
        "l2", "convex_lipschitz", lam, 0.0, lambda x: lam * np.linalg.norm(x), lambda x: lam * _direction(x), shrink
    )


def nonnegative(d: int) -> Term:
    """The constraint ``x >= 0``."""
    return _set("nonnegative", lambda v: np.maximum(v, 0.0))


def box(d: int, low: float = -1.0, high: float = 1.0) -> Term:
    """The constraint ``low <= x <= high`` in every coordinate."""
    if low >= high:
        raise UsageError(f"a box needs low < high, not low = {low:g} and high = {high:g}.")
    return _set(
        "box", lambda v: np.clip(v, low, high), (high - low) * math.sqrt(d), lambda g: np.where(g > 0, low, high)
    )


def ball(d: int, radius: float = 1.0) -> Term:
    """The constraint ``||x|| <= radius``."""
    return _set(
        "ball",
        lambda v: v if v @ v <= radius**2 else radius * _direction(v),
        2 * radius,
        lambda g: -radius * _direction(g),
    )


def l1_ball(d: int, radius: float = 1.0) -> Term:
    """The constraint ``||x||_1 <= radius``."""

    def project(v: np.ndarray) -> np.ndarray:
        return v if np.abs(v).sum() <= radius else np.sign(v) * _onto_simplex(np.abs(v), radius)

    return _set("l1_ball", project, 2 * radius, lambda g: -radius * np.sign(g) * (np.arange(d) == np.abs(g).argmax()))


def simplex(d: int) -> Term:
    """The constraint that x is a probability vector."""
    return _set("simplex", lambda v: _onto_simplex(v, 1.0), math.sqrt(2), lambda g: 1.0 * (np.arange(d) == g.argmin()))


TERMS: dict[str, Any] = {
    make.__name__: make for make in (l1, l2, nonnegative, box, ball, l1_ball, simplex)
}  # make_term adds users' own

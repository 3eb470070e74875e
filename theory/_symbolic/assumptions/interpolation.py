"""The interpolation inequalities between a point i and every point j, in units in which L is 1.

A rule takes the points x and the gradients g, one row a point, and ``kappa = mu/L``.  It returns a list of
``(sign, [(u, v), ...])``, each of which stands for ``sign (f_j - f_i) + sum <u_j, v_j> <= 0``.
Below, ``dx = x_i - x_j`` and ``dg = g_i - g_j``.
"""

from collections.abc import Callable
from fractions import Fraction

from verify_rates._support.lazy_imports import later

with later():  # listing the classes must load no library
    import numpy as np

type Rows = np.ndarray  # (points, dimension) of doubles, fractions or python-flint's balls
Ratio = float | Fraction
type Inequalities = list[tuple[int, list[tuple[Rows, Rows]]]]
type Rule = Callable[[Rows, Rows, int, Ratio], Inequalities]


def smooth_strongly_convex(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``f_i >= f_j + <g_j, dx> + (||dg||^2 + kappa ||dx||^2 - 2 kappa <dg, dx>) / (2 (1 - kappa))``."""
    dx = x[i] - x
    dg = g[i] - g
    c = 1 / (2 * (1 - kappa))
    return [(1, [(c * dg, dg), (g + c * kappa * dx - 2 * c * kappa * dg, dx)])]


def smooth(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """The same with curvature between -1 and 1."""
    return smooth_strongly_convex(x, g, i, -1.0)


def subgradient(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``f_i >= f_j + <g_j, dx> + kappa/2 ||dx||^2``."""
    dx = x[i] - x
    return [(1, [(g + kappa / 2 * dx, dx)])]


def weakly_convex(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``f_i >= f_j + <g_j, dx> - ||dx||^2/2``."""
    return subgradient(x, g, i, -1.0)


def normal_cone(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``<g_j, x_i - x_j> <= 0``: g_j is in the normal cone of the set at x_j."""
    return [(0, [(g, x[i] - x)])]


def quadratic_growth(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``f* >= f_j + <g_j, x* - x_j> + ||g_j||^2/2``."""
    return [(1, [(g, x[i] - x), (g / 2, g)])]


def lojasiewicz(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``f_j - f* <= ||g_j||^2 / (2 kappa)``."""
    return [(1, [(-g / (2 * kappa), g)])] if kappa else []


def lojasiewicz_and_descent(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """The same, and ``f* <= f_j - ||g_j||^2/2``."""
    return [*lojasiewicz(x, g, i, kappa), (-1, [(g / 2, g)])]


def none(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """No inequality."""
    return []


def secant_and_error_bound(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``kappa ||x - x*||^2 <= <g, x - x*>`` and ``||g|| <= ||x - x*||``."""
    dx = x - x[i]
    return [(0, [(kappa * dx - g, dx)]), (0, [(g, g), (-dx, dx)])]


def monotone(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``<dg, dx> >= kappa ||dx||^2``."""
    dx = x[i] - x
    dg = g[i] - g
    return [(0, [(kappa * dx - dg, dx)])]


def cocoercive(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``<dg, dx> >= ||dg||^2``."""
    dx = x[i] - x
    dg = g[i] - g
    return [(0, [(dg, dg), (-dg, dx)])]


def comonotone(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``<dg, dx> >= -||dg||^2``."""
    dx = x[i] - x
    dg = g[i] - g
    return [(0, [(-dg, dg + dx)])]


def quasi_strongly_convex(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``f* >= f_j + <g_j, x* - x_j> + kappa/2 ||x* - x_j||^2``, and ``f* <= f_j - ||g_j||^2/2``: a step downhill."""
    return [*subgradient(x, g, i, kappa), (-1, [(g / 2, g)])]


def cocoercive_and_monotone(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """Both inequalities."""
    return cocoercive(x, g, i, kappa) + monotone(x, g, i, kappa)


def lipschitz(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``||dg|| <= ||dx||``."""
    dx = x[i] - x
    dg = g[i] - g
    return [(0, [(dg, dg), (-dx, dx)])]


def lipschitz_and_monotone(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """Both inequalities."""
    return lipschitz(x, g, i, kappa) + monotone(x, g, i, kappa)


def nonexpansive_residual(x: Rows, g: Rows, i: int, kappa: Ratio) -> Inequalities:
    """``||dx - dg|| <= (1 - kappa) ||dx||``."""
    dx = x[i] - x
    dg = g[i] - g
    return [(0, [(dg, dg), (-2 * dg, dx), ((2 - kappa) * kappa * dx, dx)])]

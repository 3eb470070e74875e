"""Computes the tables and the figure of outer settings in docs/findings/outer.md, in some minutes.

Every factor is checked in fractions.
"""

import math
import re
from collections.abc import Callable, Iterable, Iterator
from fractions import Fraction
from itertools import product
from pathlib import Path
from typing import Any

import numpy as np
from matplotlib.figure import Figure
from scipy.optimize import minimize

import verify_rates as vr
from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov.contraction import quick_rate

PAGE = Path(__file__).parents[1] / "docs" / "findings" / "outer.md"
Pair = tuple[float, float]  # outer learning rate and momentum
NAMED = [(0.7, 0.9), (1.0, 0.0), (0.7, 0.5)]
LONG_GRID = [(rate / 5, momentum / 10) for rate in range(1, 16) for momentum in range(10)]
NETWORK = "network(data=digits, n=4, hidden=8, batch=8)"
RUNS = {  # the problem, and the delay in rounds
    "logistic regression": ("logistic(data=breast_cancer, n=4, lam=0.001)", 0),
    "the same, batches of 8": ("logistic(data=breast_cancer, n=4, lam=0.001, batch=8)", 0),
    "small neural network, batches of 8": (NETWORK, 0),
    "the same, with one round of delay": (NETWORK, 1),
}


def hyper(pair: Any, H: int, tau: int = 0) -> dict[str, Any]:
    return {"gamma": 0.5, "H": H, "tau": tau, "alpha": float(pair[0]), "beta": float(pair[1]), "adam": 0}


def on_quadratics(pair: Pair, H: int, mu: float, tau: int, gamma: float = 0.5) -> float:
    """The factor on the flattest and the steepest parabola: a lower bound, and a cheap start for the search."""
    (alpha, beta), slopes = pair, [1 - (1 - gamma * curvature) ** H for curvature in (mu, 1)]
    polynomials = [
        np.polyadd([1, -1 - beta, beta, *[0] * tau], [alpha * s * (1 + beta), -alpha * s * beta]) for s in slopes
    ]
    return max(np.abs(np.roots(p)).max() for p in polynomials) ** 2


def best(value: Callable[[Any], float], start: Pair) -> Pair:
    """A local search, and then the best neighbour with two decimals."""
    simplex = np.array(start) + np.array([[0, 0], [-0.1 * start[0], 0], [0, -0.1 if start[1] > 0.1 else 0.1]])
    options = {"initial_simplex": simplex, "xatol": 0.005, "fatol": 1e-3, "maxfev": 60}
    found = minimize(value, start, method="Nelder-Mead", bounds=[(0.01, 8), (0, 0.99)], options=options).x
    return min(product(*([math.floor(100 * v) / 100, math.ceil(100 * v) / 100] for v in found)), key=value)


def factor(pair: Pair, H: int, mu: float, tau: int) -> str:
    if on_quadratics(pair, H, mu, tau) > 1:
        return "diverges"
    if not vr.contraction("diloco", hyper(pair, H, tau), mu=mu).contracts:
        return "no proof"
    return f"{float(Fraction(vr.certify_contraction('diloco', hyper(pair, H, tau), mu=mu, inflate=1e-5)['rate'])):.3f}"


def contraction_row(tau: int, mu: float, H: int) -> list[Any]:
    start = min(
        product(np.geomspace(0.05, 4, 40), np.arange(0, 0.96, 0.05)), key=lambda pair: on_quadratics(pair, H, mu, tau)
    )
    pair = best(lambda p: quick_rate(get_method("diloco"), hyper(p, H, tau), mu=mu), start)
    return [tau, mu, H, *(factor(p, H, mu, tau) for p in (*NAMED, pair)), "{:g}/{:g}".format(*pair)]


def long_row(travel: float, H: int) -> list[object]:
    """The best pair of the grid for gamma*H = travel.  Pairs are proved until parabolas rule out all others."""
    gamma = Fraction(travel) / H
    lower = {pair: on_quadratics(pair, H, 0.1, 0, float(gamma)) for pair in LONG_GRID}
    proved: dict[Pair, float] = {}
    for pair in sorted(lower, key=lower.__getitem__):
        if lower[pair] >= min(proved.values(), default=1):
            break
        proved[pair] = long_factor(pair, H, gamma)
    pair = min(proved, key=proved.__getitem__)
    usual = long_factor(NAMED[0], H, gamma)
    return [travel, H, f"{usual:.3f}", f"{proved[pair]:.3f}", "{:g}/{:g}".format(*pair)]


def long_factor(pair: Pair, H: int, gamma: Fraction) -> float:
    """The proved factor of a long round; inf if there is none."""
    return vr.contraction("diloco", hyper(pair, H) | {"gamma": gamma}, mu=0.1).upper


def heterogeneity_row(zeta2: float) -> list[Any]:
    asked = {"steps": 8, "mu": 0.1, "zeta2_star": zeta2, "measure": "distance"}

    def value(pair: Pair) -> float:
        return vr.worst_case("diloco", hyper(pair, 4), **asked).upper

    def certified(pair: Pair) -> str:
        vr.certify("diloco", hyper(pair, 4), bound=(bound := value(pair)), inflate=1e-5, **asked)
        return f"{bound:.3f}"

    pair = best(value, (1.2, 0.3))
    return [zeta2, *map(certified, (*NAMED, pair)), "{:g}/{:g}".format(*pair)]


def run_rows() -> Iterator[list[Any]]:
    for (name, (spec, tau)), H in product(RUNS.items(), (4, 32)):
        problem = vr.get_problem(spec)
        inner = {"gamma": 0.5 / problem.constants.L_max} if problem.constants.convex else {"gamma": 0.003, "adam": 1}
        asked = {
            "steps": 20 * H,
            "every": 20 * H,
            "seeds": 5,
            "x0": 0.1 * np.random.default_rng(0).standard_normal(problem.d),
        }
        left = {}
        for pair in product((0.4, 0.7, 1.0, 1.4, 2.0), (0.0, 0.3, 0.5, 0.7, 0.9)):
            gaps = (
                vr.simulate("diloco", problem, hyper(pair, H, tau) | inner, engine="numba", **asked)
                .values["function_gap"]
                .mean(axis=0)
            )
            left[pair] = np.nan_to_num(gaps[-1] / gaps[0], nan=math.inf)
        pair = min(left, key=left.__getitem__)
        yield [name, H, *(f"{left[p]:.1e}" for p in (*NAMED, pair)), "{:g}/{:g}".format(*pair)]


def figure() -> None:
    rates, momenta = np.linspace(0.1, 2.2, 15), np.linspace(0, 0.96, 13)
    values = [[min(2, quick_rate(get_method("diloco"), hyper((a, b), 4), mu=0.1)) for a in rates] for b in momenta]
    made = Figure(figsize=(5.5, 3.4), layout="constrained")
    axes = made.subplots()
    made.colorbar(
        axes.contourf(rates, momenta, values, np.linspace(0.3, 1, 8), cmap="YlGnBu_r"),
        label="contraction per round (white: above 1)",
    )
    for name, pair in zip(("usual", "plain averaging"), NAMED, strict=False):
        axes.plot(*pair, "ko", clip_on=False)
        axes.annotate(name, pair, xytext=(6, 2), textcoords="offset points")
    axes.set(xlabel="outer learning rate", ylabel="outer momentum", title="H = 4, mu/L = 0.1, no delay")
    made.savefig(PAGE.parents[1] / "figures" / "outer.png", dpi=110)


def write(first: str, rows: Iterable[list[Any]]) -> None:
    """Replace the rows of the table whose header begins with ``first``."""
    text = "".join(f"| {' | '.join(map(str, row))} |\n" for row in rows)
    PAGE.write_text(re.sub(rf"(?m)(^\| {first} .*\n.*\n)(\|.*\n)*", lambda found: found[1] + text, PAGE.read_text()))


if __name__ == "__main__":
    write("problem", run_rows())
    write("delay", (contraction_row(*at) for at in product((0, 1), (0.1, 0.01), (1, 2, 4, 8))))
    write("gamma times H", (long_row(*at) for at in product((1, 4), (100, 500))))
    write("zeta2", map(heterogeneity_row, (0, 0.1, 1)))
    figure()

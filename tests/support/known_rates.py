"""The rows of the table of known rates, as questions for the worst case."""

import csv
import json
import math
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

import sympy

from verify_rates.solvers.method import Method
from verify_rates.solvers.words import (
    PerWorker,
    Shared,
    SharedQueue,
    delay,
    gap,
    grad,
    implicit,
    inner,
    line_search,
    lmo,
    mean,
    optimum,
    prox,
    spread,
    sqnorm,
)
from verify_rates.theory._lyapunov.contraction import contraction
from verify_rates.theory._symbolic.interpreters.initial_conditions import Fall
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory._worst_case.solve import worst_case

TABLE = Path(__file__).parents[1] / "data" / "known_rates.csv"
RTOL = 1e-6  # tight rows
HALF_A_DIGIT = 5e-5  # the row that is given to four digits


def theta_ogm(N):
    values = [1.0]
    for i in range(N):
        values.append((1 + math.sqrt((8 if i == N - 1 else 4) * values[-1] ** 2 + 1)) / 2)
    return values


def lam_fista(k):
    values = [1.0]
    for _ in range(k):
        values.append((1 + math.sqrt(4 * values[-1] ** 2 + 1)) / 2)
    return values


def u_qg(N):
    values = [1.0]
    for _ in range(N):
        values.append(values[-1] / 2 + math.sqrt(values[-1] ** 2 / 4 + 2))
    return values


class One(NamedTuple):
    x: Shared


class Two(NamedTuple):
    x: Shared
    y: Shared


class Three(NamedTuple):
    x: Shared
    y: Shared
    z: Shared


class Step(NamedTuple):
    gamma: float


class Pair(NamedTuple):
    a: float
    b: float


class Triple(NamedTuple):
    gamma: float
    a: float
    b: float


def _made(step: Any, state: Any, hyper: Any, start: tuple[str, ...] = ("x",)) -> Method:
    return Method(step.__name__.strip("_"), step, state, hyper, start)


def _proximal_point(s, w, h, t):
    return Two(x=prox(w, s.x, h.gamma), y=s.x)


def _accelerated_proximal_point(s, w, h, t):
    x = prox(w, s.y, h.gamma)
    return Three(x=x, y=x + h.a * (x - s.x) - h.a * (s.x - s.z), z=s.y)


def _halpern(s, w, h, t):
    return Two(x=h.gamma * s.y + (1 - h.gamma) * (s.x - mean(w, grad(w, s.x))), y=s.y)


class Searching(NamedTuple):
    x: Shared
    d: SharedQueue


class Nothing(NamedTuple):
    pass


class Memory(NamedTuple):
    tau: int


class Inexact(NamedTuple):
    gamma: float
    sigma: float


class Drawn(NamedTuple):
    x: PerWorker  # what becomes of y when the worker's function is drawn
    y: Shared
    p: PerWorker  # every function's entry in the table
    q: PerWorker  # what a drawn entry becomes


def _line_search(s, w, h, t):
    return One(x=line_search(w, s.x, mean(w, grad(w, s.x))))


def _subspace_search(s, w, h, t):
    d, _ = delay(w, s.d, mean(w, grad(w, s.x)))
    x = line_search(w, s.x, d)
    d, _ = delay(w, d, x - s.x)
    return Searching(x=x, d=d)


def _proximal_gradient(s, w, h, t):
    return One(x=prox(w, s.x - h.gamma * mean(w, grad(w, s.x)), h.gamma, of="h"))


def _accelerated_proximal_gradient(s, w, h, t):
    x = prox(w, s.y - h.a * mean(w, grad(w, s.y)), h.a, of="h")
    return Two(x=x, y=x + h.b * (x - s.x))


def _inexact_proximal_point(s, w, h, t):
    return One(x=prox(w, s.x, h.gamma, error=h.sigma))


def _douglas_rachford(s, w, h, t):
    x = prox(w, s.x, h.gamma, of="f")
    y = prox(w, 2 * x - s.x, h.gamma, of="h")
    return Two(x=s.x + (y - x), y=y)


def _two_douglas_rachford(s, w, h, t):
    def moved(v):
        x = prox(w, v, h.gamma, of="h")
        return v + prox(w, 2 * x - v, h.gamma, of="f") - x

    return Two(x=moved(s.x), y=moved(s.y))


def _bregman_proximal_point(s, w, h, t):
    return One(x=implicit(w, grad(w, s.x, of="h"), 0, {"f": h.gamma, "h": 1}))


def _mirror_descent(s, w, h, t):
    """The kernel is (f + d)/L with convex f and d: it is convex, and so is L times it less f;
    gamma stands for gamma L.
    """
    return One(x=implicit(w, grad(w, s.x, of="d") + (1 - h.gamma) * grad(w, s.x, of="f"), 0, {"f": 1, "d": 1}))


def _nonconvex_mirror_descent(s, w, h, t):
    """f = (a - b)/2 and the kernel is (a + b)/(2 L) with convex a and b; gamma stands for gamma L."""
    v = (1 - h.gamma) * grad(w, s.x, of="a") + (1 + h.gamma) * grad(w, s.x, of="b")
    return Two(x=implicit(w, v, 0, {"a": 1, "b": 1}), y=s.x)


def _frank_wolfe(s, w, h, t):
    if t == 0:
        grad(w, s.x, of="h")  # the first point is in the set
    return One(x=(1 - h.gamma) * s.x + h.gamma * lmo(w, mean(w, grad(w, s.x)), "h"))


def _online(s, w, h, t):
    if t == 0:
        grad(w, s.x, of="h")
    return Three(x=prox(w, s.x - h.gamma * grad(w, s.x, of=f"f{t}"), h.gamma, of="h"), y=s.x, z=s.y)


def _saga(s, w, h, t):
    """The table holds points p_i; a drawn function's becomes y."""
    old = grad(w, s.p)
    return Drawn(
        x=spread(w, s.y) - h.gamma * (grad(w, s.y) - old + spread(w, mean(w, old))), y=s.y, p=s.p, q=spread(w, s.y)
    )


def _point_saga(s, w, h, t):
    """The table holds gradients at points p_i; a drawn function's becomes that at the proximal point."""
    old = grad(w, s.p)
    x = prox(w, spread(w, s.y) + h.gamma * (old - spread(w, mean(w, old))), h.gamma)
    return Drawn(x=x, y=s.y, p=s.p, q=x)


def bregman(w, x, y, of):
    """D(x; y) of the named function."""
    return gap(w, x, of=of) - gap(w, y, of=of) - inner(w, grad(w, y, of=of), x - y)


def at_y(s, w, h):
    return w.gap(s.y)


def last_move(s, w, h):
    return sqnorm(w, s.x - s.y)


def last_residual(s, w, h):
    return sqnorm(w, s.x - s.z)


Asked = Callable[[dict[str, float], int], Any]
MEASURES = {
    "f(xN)-f*": "function_gap",
    "||grad f(xN)||^2": "grad_norm",
    "||xN-x*||^2": "distance",
    "f(x1)-f*": "function_gap",
}
INITIALS = {"||x0-x*||^2<=1": "distance", "f(x0)-f*<=1": "function_gap", "||grad f(x0)||^2<=1": "grad_norm"}


def _gd(row):
    measure, initial = MEASURES[row["criterion"]], INITIALS[row["initial_condition"]]

    def ask(p, N):
        gamma = p.get("gamma", 2 / (p["L"] + p.get("mu", 0)))
        return worst_case(
            "gd", {"gamma": gamma}, steps=N, L=p["L"], mu=p.get("mu", 0), n=1, measure=measure, initial=initial
        )

    return ask


def _silver(p, N):
    rho = 1 + math.sqrt(2)
    steps = [(1 + rho ** ((i & -i).bit_length() - 2)) / p["L"] for i in range(1, N + 1)]
    return worst_case("gd", {"gamma": steps}, steps=N, L=p["L"], n=1)


def _pair(p, N):
    return worst_case(
        "gd_pair", {"gamma": p["gamma"]}, steps=N, mu=p["mu"], measure="pair_distance", initial="pair_distance", n=1
    )


def _nonconvex(p, N):
    return worst_case(
        "gd",
        {"gamma": p["gamma"]},
        steps=N,
        functions="smooth",
        measure="grad_norm",
        initial="gap_to_last",
        take="best",
        n=1,
    )


def _qg_decreasing(p, N):
    return worst_case(
        "gd",
        {"gamma": [1 / (p["L"] * u) for u in u_qg(N)[1:]]},
        steps=N,
        functions="convex_quadratic_growth",
        L=p["L"],
        n=1,
    )


def _qg_heavy_ball(p, N):
    hyper = {"gamma": [1 / (p["L"] * (t + 2)) for t in range(N)], "beta": [t / (t + 2) for t in range(N)]}
    return worst_case("heavy_ball", hyper, steps=N, functions="convex_quadratic_growth", L=p["L"], n=1)


def _ogm_row(p, N):
    th = theta_ogm(N)
    hyper = {
        "gamma": 1 / p["L"],
        "a": [(th[i] - 1) / th[i + 1] for i in range(N)],
        "b": [th[i] / th[i + 1] for i in range(N)],
    }
    return worst_case("ogm", hyper, steps=N, L=p["L"], n=1)


def _fgm(p, N):
    return worst_case(
        "nesterov", {"gamma": 1 / p["L"], "beta": [i / (i + 3) for i in range(N)]}, steps=N, L=p["L"], n=1
    )


def _fista(p, N):
    lam = lam_fista(N)
    return worst_case(
        "nesterov", {"gamma": 1 / p["L"], "beta": [(lam[i] - 1) / lam[i + 1] for i in range(N)]}, steps=N, L=p["L"], n=1
    )


def _inexact(p, N):
    gamma = 2 / ((1 + p["eps"]) * p["L"] + (1 - p["eps"]) * p["mu"])
    given = {"mu": p["mu"], "L": p["L"], "n": 1, "compressor": {"delta": 1 - p["eps"] ** 2}, "initial": "function_gap"}
    return worst_case("cgd", {"gamma": gamma}, steps=N, **given)


def _proximal(p, N):
    return worst_case(
        _made(_proximal_point, Two, Step, ("x", "y")), {"gamma": p["gamma"]}, steps=N, functions="convex", n=1
    )


def _proximal_operator(p, N):
    given = {"functions": "monotone", "n": 1, "measure": last_move}
    return worst_case(_made(_proximal_point, Two, Step, ("x", "y")), {"gamma": p["alpha"]}, steps=N, **given)


def _accelerated(p, N):
    given = {"functions": "monotone", "n": 1, "measure": last_residual}
    hyper = {"gamma": p["alpha"], "a": [t / (t + 2) for t in range(N)], "b": 0}
    return worst_case(_made(_accelerated_proximal_point, Three, Triple, ("x", "y", "z")), hyper, steps=N, **given)


def _halpern_row(p, N):
    hyper = {"gamma": [1 / (k + 2) for k in range(N)]}
    given = {"functions": "nonexpansive_residual", "n": 1, "measure": "grad_norm"}
    return worst_case(_made(_halpern, Two, Step, ("x", "y")), hyper, steps=N, **given)


def _contractive_halpern(p, N):
    phi = [sum(p["gamma"] ** (2 * i) for i in range(k + 1)) for k in range(N + 1)]
    hyper = {"gamma": [1 / phi[k] for k in range(1, N + 1)]}
    given = {"functions": "nonexpansive_residual", "mu": 1 - 1 / p["gamma"], "n": 1, "measure": "grad_norm"}
    return worst_case(_made(_halpern, Two, Step, ("x", "y")), hyper, steps=N, **given)


def _subgradient(p, N):
    gamma = 1 / (p["M"] * math.sqrt(N + 1))
    return worst_case("gd", {"gamma": gamma}, steps=N, functions="convex_lipschitz", L=p["M"], n=1, take="best")


def _rsi(p, N):
    return worst_case(
        "gd",
        {"gamma": p["gamma"]},
        steps=N,
        functions="secant_error_bound",
        L=p["L"],
        mu=p["mu"],
        n=1,
        measure="distance",
    )


def _lojasiewicz(p, N):
    given = {"functions": "smooth_lojasiewicz", "mu": p["mu"], "n": 1, "initial": "function_gap"}
    return worst_case("gd", {"gamma": p["gamma"]}, steps=N, **given)


def _robust_momentum(p, N):
    """The table's V is one of our class; ours is at least as good, and for lam = 0 (triple momentum) the same."""
    kappa = p["L"] / p["mu"]
    rho = p["lam"] * (1 - 1 / kappa) + (1 - p["lam"]) * (1 - 1 / math.sqrt(kappa))
    gamma = kappa * (1 - rho) ** 2 * (1 + rho) / p["L"]
    beta, eta = kappa * rho**3 / (kappa - 1), rho**3 / ((kappa - 1) * (1 - rho) ** 2 * (1 + rho))
    return contraction("triple_momentum", {"gamma": gamma, "beta": beta, "eta": eta}, mu=p["mu"], L=p["L"], n=1)


def _sgd(p, N):
    """One of n functions, drawn uniformly."""
    return worst_case("gd", {"gamma": p["gamma"]}, steps=N, mu=p["mu"], sampled=1, measure="distance")


def _gradient_flow(p, N):
    """At every x with f(x) - f* = 1 the derivative is at most -||g||^2."""
    given = {"functions": "strongly_convex", "mu": p["mu"], "n": 1, "initial": lambda s, w, h: 2 - w.gap(s.x)}
    return worst_case(
        "gd", {"gamma": 0}, steps=1, measure=lambda s, w, h: -1 * sqnorm(w, mean(w, grad(w, s.x))), **given
    )


def _unbiased(p, N):
    return worst_case(
        "cgd", {"gamma": p["gamma"]}, steps=N, mu=p["mu"], n=1, compressor={"omega": p["omega"]}, measure="distance"
    )


def _noisy(p, N):
    return worst_case("gd", {"gamma": p["gamma"]}, steps=N, mu=p["mu"], n=1, sigma2=p["sigma"] ** 2, measure="distance")


def _compressed(p, N):
    s = math.sqrt(p["eps"])
    gamma = p.get("gamma", 2 / ((1 - s) * p["mu"] + (1 + s) * p["L"]))
    return worst_case(
        "cgd", {"gamma": gamma}, steps=N, mu=p["mu"], n=1, compressor={"delta": 1 - p["eps"]}, initial="function_gap"
    )


def _feedback(name, lyapunov, zeta2):
    def ask(p, N):
        s = math.sqrt(p["eps"])
        gamma = 2 / (p["L"] + p["mu"]) * (1 - s) / (1 + s)
        given = {
            "n": int(p.get("n", 1)),
            "compressor": {"delta": 1 - p["eps"]},
            "initial": lyapunov,
            "measure": lyapunov,
            "start": "free",
        }
        return worst_case(name, {"gamma": gamma}, steps=N, mu=p["mu"], zeta2_star=zeta2, **given)

    return ask


def _on_quadratics(p, N):
    return worst_case("gd", {"gamma": p["gamma"]}, steps=N, functions="quadratic", L=p["L"], mu=p["mu"], n=1)


def _exact_line_search(p, N):
    return worst_case(_made(_line_search, One, Nothing), {}, steps=N, mu=p["mu"], L=p["L"], n=1, initial="function_gap")


def _subspace(functions):
    def ask(p, N):
        method = _made(_subspace_search, Searching, Memory)
        return worst_case(method, {"tau": 2 * N}, steps=N, functions=functions, L=p["L"], n=1)

    return ask


def _polyak(p, N):
    """The step in terms of values takes gamma where ||g||^2 = 2 L (2 - L gamma) (f - f*)."""

    def said(s, w, h):
        return sqnorm(w, mean(w, grad(w, s.x))) - 2 * p["L"] * (2 - p["L"] * p["gamma"]) * w.gap(s.x)

    initial = ["function_gap", (said, "==", 0)]
    return worst_case("gd", {"gamma": p["gamma"]}, steps=N, mu=p["mu"], L=p["L"], n=1, initial=initial)


def _composite(cls):
    def ask(p, N):
        functions = {"f": (cls, p["L"], p["mu"]), "h": "convex"}
        method = _made(_proximal_gradient, One, Step)
        return worst_case(method, {"gamma": p["gamma"]}, steps=N, functions=functions, n=1, measure="distance")

    return ask


def _smooth_and_convex(p):
    return {"f": ("smooth_strongly_convex", p["L"], p.get("mu", 0)), "h": "convex"}


def _composite_fista(p, N):
    lam = lam_fista(N)
    hyper = {"a": 1 / p["L"], "b": [(lam[i] - 1) / lam[i + 1] for i in range(N)]}
    method = _made(_accelerated_proximal_gradient, Two, Pair, ("x", "y"))
    return worst_case(method, hyper, steps=N, functions=_smooth_and_convex(p), n=1)


def _relatively_inexact(p, N):
    method = _made(_inexact_proximal_point, One, Inexact)
    return worst_case(method, {"gamma": p["gamma"], "sigma": p["sigma"]}, steps=N, functions="convex", n=1)


def _splitting_contraction(p, N):
    given = {
        "functions": _smooth_and_convex(p),
        "n": 1,
        "measure": "pair_distance",
        "initial": "pair_distance",
        "start": "free",
    }
    return worst_case(_made(_two_douglas_rachford, Two, Step, ("x", "y")), {"gamma": p["alpha"]}, steps=N, **given)


def first_proximal_point(s, w, h):
    return sqnorm(w, prox(w, s.x, h.gamma, of="f") - optimum(w))


def _splitting(p, N):
    """The sequence of the table (.25, .1273, ...) belongs to the distance of the first proximal point,
    as PEPit has it.
    """
    given = {"functions": _smooth_and_convex(p), "n": 1, "measure": at_y, "initial": first_proximal_point}
    return worst_case(_made(_douglas_rachford, Two, Step), {"gamma": 1 / p["L"]}, steps=N, **given)


def _bregman_point(p, N):
    given = {"functions": {"f": "convex", "h": "convex"}, "objective": ("f",), "n": 1}
    given["initial"] = lambda s, w, h: bregman(w, optimum(w), s.x, "h")
    return worst_case(_made(_bregman_proximal_point, One, Step), {"gamma": p["gamma"]}, steps=N, **given)


def relative(p):
    """gamma L, without the rounding of another unit."""
    return round(p["gamma"] * p["L"], 12)


def _no_lips(p, N):
    def from_kernel(s, w, h):
        return (bregman(w, optimum(w), s.x, "f") + bregman(w, optimum(w), s.x, "d")) / p["L"]

    given = {"functions": {"f": "convex", "d": "convex"}, "objective": ("f",), "n": 1, "initial": from_kernel}
    return worst_case(_made(_mirror_descent, One, Step), {"gamma": relative(p)}, steps=N, **given)


def _no_lips_nonconvex(ends):
    def ask(p, N):
        def kernel(s, w, h):
            x, y = ends(s)
            return (bregman(w, x, y, "a") + bregman(w, x, y, "b")) / (2 * p["L"])

        def value(s, w, h):
            return (gap(w, s.x, of="a") - gap(w, s.x, of="b")) / 2

        given = {
            "functions": {"a": "convex", "b": "convex"},
            "objective": (),
            "n": 1,
            "initial": Fall(value),
            "take": "best_after",
        }
        method = _made(_nonconvex_mirror_descent, Two, Step, ("x", "y"))
        return worst_case(method, {"gamma": relative(p)}, steps=N, measure=kernel, **given)

    return ask


def _conditional_gradient(p, N):
    given = {
        "functions": {"f": ("smooth_strongly_convex", p["L"]), "h": ("bounded_indicator", p["D"])},
        "n": 1,
        "initial": "none",
    }
    hyper = {"gamma": [2 / (t + 2) for t in range(N)]}
    return worst_case(
        _made(_frank_wolfe, One, Step), hyper, steps=N, measure=lambda s, w, h: gap(w, s.x, of="f"), **given
    )


def _online_descent(p, N):
    rounds = {f"f{t}": ("convex_lipschitz", p["M"]) for t in range(N)}
    given = {"functions": rounds | {"h": ("bounded_indicator", p["D"])}, "n": 1, "initial": "none"}
    gamma = p["D"] / (p["M"] * math.sqrt(N))

    def regret(s, w, h):
        return gap(w, s.z, of="f0") + gap(w, s.y, of="f1")

    return worst_case(_made(_online, Three, Step), {"gamma": gamma}, steps=N, measure=regret, **given)


def _variance_reduced(step, start, constants, table):
    """One draw of n: the mean over workers of what each would do;
    an entry of the table is kept with probability 1 - 1/n.
    """

    def ask(p, N):
        n = p["n"]
        gamma, c, unit = constants(p)

        def before(s, w, h):
            return c * sqnorm(w, s.y - optimum(w)) + unit * table(w, s.p)

        def after(s, w, h):
            return c * sqnorm(w, s.x - spread(w, optimum(w))) + unit * ((1 - 1 / n) * table(w, s.p) + table(w, s.q) / n)

        given = {"mu": p["mu"], "L": p["L"], "n": int(n), "zeta2_star": None, "start": "free"}
        return worst_case(
            _made(step, Drawn, Step, start), {"gamma": gamma}, steps=N, initial=before, measure=after, **given
        )

    return ask


def _saga_constants(p):
    gamma = 1 / (2 * (p["mu"] * p["n"] + p["L"]))
    return gamma, 1 / (2 * gamma * (1 - p["mu"] * gamma) * p["n"]), 1


def _point_saga_constants(p):
    n, L = p["n"], p["L"]
    return math.sqrt((n - 1) ** 2 + 4 * n * L / p["mu"]) / (2 * L * n) - (1 - 1 / n) / (2 * L), 1, 1 / (p["mu"] * L)


def _points(w, at):
    star = spread(w, optimum(w))
    return gap(w, at, of="f") - inner(w, grad(w, star), at - star)


def _gradients(w, at):
    return sqnorm(w, grad(w, at) - grad(w, spread(w, optimum(w))))


SAID: dict[str, Asked] = {
    "gradient descent on quadratics": _on_quadratics,
    "gradient descent, silver steps": _silver,
    "gradient descent, two trajectories": _pair,
    "gradient descent|L-smooth nonconvex": _nonconvex,
    "gradient descent, decreasing steps 1/(L u_t)": _qg_decreasing,
    "heavy-ball (averaging form)": _qg_heavy_ball,
    "optimized gradient method (OGM)": _ogm_row,
    "fast gradient, momentum i/(i+3)": _fgm,
    "fast gradient, FISTA coefficients": _fista,
    "robust momentum, one step of its Lyapunov function": _robust_momentum,
    "relatively inexact gradient, step 2/(L_eps+mu_eps)": _inexact,
    "proximal point|convex": _proximal,
    "subgradient method, gamma=1/(M sqrt(N+1))": _subgradient,
    "subgradient method|RSI(mu) and EB(L)": _rsi,
    "gradient descent|L-smooth, quadratic Lojasiewicz mu, nonconvex": _lojasiewicz,
    "proximal point|maximally monotone": _proximal_operator,
    "accelerated proximal point": _accelerated,
    "Halpern iteration": _halpern_row,
    "optimal contractive Halpern": _contractive_halpern,
    "SGD, interpolation regime, one step": _sgd,
    "gradient flow": _gradient_flow,
    "GD with unbiased omega-compressor, one step": _unbiased,
    "SGD, additive noise variance sigma^2, one step": _noisy,
    "compressed GD, ||C(g)-g||^2<=eps||g||^2": _compressed,
    "compressed GD, optimal step 2/((1-sqrt(eps))mu+(1+sqrt(eps))L)": _compressed,
    "EF (error feedback), eta=2/(L+mu)*(1-sqrt(eps))/(1+sqrt(eps))": _feedback("ef_sgd", "ef_lyapunov", 0.0),
    "EF, original form of the rate": _feedback("ef_sgd", "ef_lyapunov", 0.0),
    "EF21, eta=2/(L+mu)*(1-sqrt(eps))/(1+sqrt(eps))": _feedback("ef21", "ef21_lyapunov", None),
    "gradient descent, exact line search": _exact_line_search,
    "conjugate gradient (subspace search)": _subspace("convex_quadratic_growth"),
    "conjugate gradient / greedy first-order": _subspace("smooth_strongly_convex"),
    "Polyak step (value form), one step": _polyak,
    "proximal gradient": _composite("smooth_strongly_convex"),
    "proximal gradient on quadratics": _composite("quadratic"),
    "FISTA": _composite_fista,
    "relatively inexact proximal point": _relatively_inexact,
    "Douglas-Rachford contraction, theta=1": _splitting_contraction,
    "Douglas-Rachford (alpha=theta=L=1), function value": _splitting,
    "Bregman proximal point": _bregman_point,
    "NoLips / mirror descent": _no_lips,
    "NoLips nonconvex I": _no_lips_nonconvex(lambda s: (s.x, s.y)),
    "NoLips nonconvex II": _no_lips_nonconvex(lambda s: (s.y, s.x)),
    "Frank-Wolfe": _conditional_gradient,
    "online gradient descent, gamma=D/(M sqrt N)": _online_descent,
    "SAGA, one step of its Lyapunov function": _variance_reduced(_saga, ("y", "p"), _saga_constants, _points),
    "Point-SAGA, one step of its Lyapunov function": _variance_reduced(
        _point_saga, ("y", "p"), _point_saga_constants, _gradients
    ),
}
PLAIN = ("gradient descent", "gradient descent (long constant step)", "gradient descent, optimal step 2/(L+mu)")


def asked(row) -> Asked | None:
    """How a row is asked for, or None where the words cannot say it."""
    method, cls = row["method"], row["class"]
    if method in PLAIN and cls in ("L-smooth convex", "L-smooth mu-strongly convex"):
        return _gd(row)
    return SAID.get(f"{method}|{cls}") or SAID.get(method)


def _rows():
    with TABLE.open(newline="") as file:
        return list(enumerate(csv.DictReader(file), start=2))


ROWS = _rows()


def parameters(row):
    values = {k: float(sympy.sympify(v)) for k, v in (item.split("=") for item in row["params"].split(";") if item)}
    return values | {"N": int(row["N"])}


def formula(row, values):
    names = {k: sympy.nsimplify(v, rational=True) for k, v in values.items()}
    names |= {
        "theta_ogm": lambda n: theta_ogm(int(n))[-1],
        "lam_fista": lambda n: lam_fista(int(n))[-1],
        "u_qg": lambda n: u_qg(int(n))[-1],
    }
    return float(sympy.sympify(row["rate_formula_sympy"], locals=names))


REPLAYED = 1e-6  # of the lower end; a replay checks every assumption to REPLAY_RTOL on the way


def recorded(row, monkeypatch):
    """What is found for a row, and the method, hyper-parameters and problem that were asked about."""
    seen = []

    def recording(ask):
        return lambda method, hyper, **problem: seen.append((method, hyper, problem)) or ask(method, hyper, **problem)

    monkeypatch.setitem(globals(), "worst_case", recording(worst_case_of))
    monkeypatch.setitem(globals(), "contraction", recording(contraction_of))
    values = parameters(row)
    return asked(row)(values, values["N"]), seen[0]


def assert_replays(found, method):
    """The method's own step function reaches the lower end on the recorded functions, proximal steps,
    searches and compressed vectors.
    """
    again = Instance.from_dict(json.loads(found.instance.to_json()))
    shown = replace(again, measure=found.instance.measure, initial=found.instance.initial)
    reached = shown.replay(method)
    assert abs(reached - found.lower) <= REPLAYED * abs(found.lower)
    return reached


worst_case_of, contraction_of = worst_case, contraction

"""Random questions for the worst case, drawn by seed, and their values by another road."""

import random
from fractions import Fraction
from typing import NamedTuple

import verify_rates as vr
from verify_rates.proofs_check._writers.flat_directions import flat_cancelled
from verify_rates.proofs_check._writers.multipliers import _inequalities, _without_idle_answers
from verify_rates.proofs_check._writers.rational_multipliers import Rows
from verify_rates.proofs_check._writers.trace import trace
from verify_rates.proofs_check.checker import Statement, Sum
from verify_rates.theory._sdp.precise import chain_solver as precise
from verify_rates.theory._symbolic.assumptions.classes import get_class


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=State, hyper=Hyper)
def resolvent_steps(s, w, h, t):
    """The proximal point method."""
    return State(vr.prox(w, s.x, h.gamma))


SMOOTH = [
    "gd",
    "heavy_ball",
    "nesterov",
    "cgd",
    "ef_sgd",
    "ef21",
    "dd_ef_sgd",
    "local_sgd",
    "gossip_sgd",
    "nids",
    "gradient_tracking",
]
EXPLICIT = [
    "smooth",
    "quadratic",
    "convex_lipschitz",
    "convex_quadratic_growth",
    "secant_error_bound",
    "cocoercive",
    "lipschitz_monotone",
]
IMPLICIT = ["convex", "strongly_convex", "monotone"]


def drawn(seed, scaled=True):
    """``(method, hyper, problem, unit of the value)``; curvature and radius range over twelve orders."""
    rng = random.Random(seed)
    L, R = (Fraction(10) ** (scaled * rng.randint(-6, 6)) for _ in range(2))
    hyper = {"gamma": Fraction(rng.choice([1, 10, 30, 50, 100, 150, 200, 300, rng.randint(1, 200)]), 100) / L}
    mu = L * rng.choice([0, Fraction(1, 10**5), Fraction(1, 10), Fraction(1, 2), Fraction(rng.randint(1, 95), 100)])
    problem = {
        "steps": rng.randint(1, 4),
        "initial_value": R**2,
        "measure": rng.choice(["distance", "function_gap", "grad_norm"]),
    }
    units = {"distance": R**2, "function_gap": L * R**2, "grad_norm": (L * R) ** 2}
    if rng.random() < 0.35:
        cls = get_class(rng.choice(EXPLICIT + IMPLICIT))
        problem |= {"functions": cls.name, "n": 1} | ({"mu": mu} if cls.takes_mu else {})
        problem |= {"L": L * R if cls.lipschitz else L} if cls.takes_L else {}
        problem |= {} if cls.values else {"measure": "distance"}
        problem |= (
            {}
            if cls.minimiser
            else {"initial": "function_gap", "initial_value": L * R**2, "measure": "grad_norm", "take": "best"}
        )
        return resolvent_steps if cls.name in IMPLICIT else "gd", hyper, problem, units[problem["measure"]]
    name, share = rng.choice(SMOOTH), Fraction(rng.randint(1, 99), 100)
    problem |= {"L": L, "mu": mu, "take": rng.choice(["last", "last", "mean", "best_after", "average_iterate"])}
    hyper |= {
        "heavy_ball": {"beta": share},
        "nesterov": {"beta": share},
        "dd_ef_sgd": {"tau": 1},
        "local_sgd": {"H": 2},
    }.get(name, {})
    if name in SMOOTH[3:]:
        problem |= {"steps": min(problem["steps"], 3), "zeta2_star": rng.choice([0, (L * R) ** 2 / 10])}
        problem |= (
            {"compressor": {"delta": share}}
            if name in SMOOTH[3:7]
            else {"mixing": share}
            if name != "local_sgd"
            else {}
        )
    return name, hyper, problem, units[problem["measure"]]


def reference(seed):
    """The value in its unit to 14 digits, from the checker's inequalities and the solver that
    computes in 320 bits throughout.
    """
    method, hyper, problem, _ = drawn(seed, scaled=False)
    stated, units = trace(method, hyper, **problem)
    statement = Statement(stated)
    goal = Sum(statement.sizes, statement.values)
    goal.form(-1, statement.measure)
    goal, rows, units = flat_cancelled(goal, _without_idle_answers(statement, goal, _inequalities(statement)), units)
    if statement.infimum is not None:  # only differences of values count: the infimum may be 0
        for total in (goal, *rows.values()):
            total.values[stated["infimum"]] = Fraction(0)
    made = Rows(rows, [goal], units)
    found = precise.solve([made.part([-v for v in made.row(goal)])], 1e-14, bits=320)
    assert found.ok
    return found.dual

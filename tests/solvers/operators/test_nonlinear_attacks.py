"""Try to beat bounds with runs that share no code with the package.

An instance is a function of one number, whose curvature jumps between -1 and 1.  Its noise has two values, and their
skew may follow the momentum.  In d dimensions, all entries are equal.  A search proposes an instance, and fresh runs
measure it, at every number of steps.
"""

from typing import NamedTuple

import bounded_steps as steps
import numpy as np
import pytest

import verify_rates as vr

KNOTS = 8
TRAITS = 7  # of an instance, beside its curvatures
SEARCH_ROUNDS, SEARCHED, ELITE = 6, 64, 8
REPEATS = 48  # of the best instance
ERRORS = 4  # standard errors by which a run may lie above a bound


class Case(NamedTuple):
    method: object
    hyper: dict
    problem: dict
    rule: object  # it makes the next direction from the workers' gradients, its memory and t
    size: object = abs  # the measure of one entry
    share: float = 0.0  # of the floor, that the search reaches at least


def momentum(memory, g, beta):
    memory["m"] = beta * memory.get("m", 0) + (1 - beta) * g
    return memory["m"]


def adam(theta, corrected):
    def rule(g, memory, t):
        g = g.mean(axis=1, keepdims=True)
        m = momentum(memory, g, 0.9)
        v = memory["v"] = theta * memory.get("v", 0) + (1 - theta) * g * g
        a, b = (1 - 0.9 ** (t + 1), 1 - theta ** (t + 1)) if corrected else (1, 1)
        return m / a / (np.sqrt(v / b) + 1e-8)

    return rule


def signum(beta):
    return lambda g, memory, t: np.sign(momentum(memory, g.mean(axis=1, keepdims=True), beta))


def vote(g, memory, t):
    return np.sign(np.sign(g).sum(axis=1, keepdims=True))


def robust(g, memory, t):
    m = momentum(memory, g, 0.9)
    return m.mean(axis=1, keepdims=True) - 0.1**0.5 * m.std(axis=1, keepdims=True)


ONE = {"n": 1, "sigma2": 1, "d": 1}
STEP = {"gamma": 0.01}
CASES = {
    "sign": Case(steps.signum, STEP, ONE, signum(0), share=0.6),
    "signum": Case(steps.signum, STEP | {"beta": 0.9}, ONE, signum(0.9)),
    "signum, no noise": Case(steps.signum, STEP | {"beta": 0.9}, ONE | {"sigma2": 0}, signum(0.9)),
    "signum, max norm": Case(steps.signum, STEP | {"beta": 0.5}, {"n": 1, "d": 100, "norm": "max"}, signum(0.5)),
    "sign, max norm": Case(steps.signum, STEP, ONE | {"d": 100, "sigma2": 1e-4, "norm": "max"}, signum(0)),
    "vote": Case(steps.majority, STEP, ONE | {"n": 3, "zeta2_sup": 1}, vote),
    "clip": Case(
        steps.clipped, STEP, ONE, lambda g, *_: np.clip(g, -1, 1), lambda g: np.minimum(g * g, abs(g)), share=0.1
    ),
    "robust": Case(
        steps.robust, STEP | {"beta": 0.9, "c": 0.1}, ONE | {"n": 4, "zeta2_sup": 1}, robust, np.square, 0.5
    ),
    "adam": Case("adam", STEP | {"theta": 0.95, "corrected": 0}, ONE, adam(0.95, False)),
    "corrected adam": Case("adam", STEP | {"theta": 0.95}, ONE, adam(0.95, True)),
    "corrected adam, no noise": Case("adam", {"gamma": 0.1}, ONE | {"sigma2": 0}, adam(0.999, True)),
}


def run(case, instances, count, rng):
    """The sums of the measure after each step, and F0."""
    problem, gamma = case.problem, case.hyper["gamma"]
    n, d = problem["n"], problem["d"]
    L = 1 / d if problem.get("norm") else 1  # of one entry
    start, width, skew, follow, few, level, offset = (instances[:, k, None] for k in range(TRAITS))
    width = gamma * np.exp(1 + 1.5 * np.tanh(width))
    edges = (np.arange(KNOTS) - KNOTS / 2 + np.tanh(offset)) * width
    bends = np.clip(2 * instances[:, TRAITS:], -1, 1)

    def slope(x):
        return L * (level * width + x + ((bends - 1) * np.clip(x - edges, 0, width)).sum(axis=1, keepdims=True))

    x = np.sinh(2 * start) * width
    reach = abs(x) + (abs(level) + 3 * KNOTS) * width
    grid = np.linspace(-1, 1, 801)
    values = np.cumsum(np.hstack([slope(x + reach * place) for place in grid]), axis=1) * reach * (grid[1] - grid[0])
    F0 = d * (values[:, 400] - values.min(axis=1))
    sides = np.arange(n) < np.clip(np.round(n / (1 + np.exp(few))), 1, max(1, n - 1))
    sides = (sides - sides.mean(axis=1, keepdims=True)) / (sides.std(axis=1, keepdims=True) + (n == 1))
    shifts = (problem.get("zeta2_sup", 0) / d) ** 0.5 * sides
    memory, sizes = {}, []
    for t in range(count):
        g = slope(x)
        sizes.append(d * case.size(g[:, 0]))
        usual = np.clip(np.exp(skew - 0.5) + np.sinh(2 * follow) * memory.get("m", 0), 1e-2, 3)
        noise = np.where(rng.random((len(x), n)) < usual**2 / (1 + usual**2), 1 / usual, -usual)
        x = x - gamma * case.rule(g + shifts + (problem.get("sigma2", 0) / d) ** 0.5 * noise, memory, t)
    return np.cumsum(sizes, axis=0), F0


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", CASES)
def test_no_run_beats_the_bound(name):
    case, rng = CASES[name], np.random.default_rng(0)
    answer = vr.rate(case.method, case.hyper, functions="smooth", rounds=1000, **case.problem)

    def ratios(instances, count):
        sums, F0 = run(case, instances, count, rng)
        return sums / (answer.constant * F0 + answer.offset + answer.floor * np.arange(1, count + 1)[:, None])

    centre, spread = np.zeros(TRAITS + KNOTS), np.ones(TRAITS + KNOTS)
    for _ in range(SEARCH_ROUNDS):
        instances = centre + spread * rng.normal(size=(SEARCHED, len(centre)))
        best = instances[np.argsort(ratios(instances, 1500)[[2, 30, 300, -1]].max(axis=0))[-ELITE:]]
        centre, spread = best.mean(axis=0), 0.3 * spread + 0.8 * best.std(axis=0)
    fresh = ratios(np.tile(best[-1], (REPEATS, 1)), 6000)
    means = fresh.mean(axis=1)
    print(f"{name}: a run reaches {means.max():.3f} of the bound")
    assert (means - ERRORS * fresh.std(axis=1) / REPEATS**0.5 <= 1).all()
    assert means.max() > case.share

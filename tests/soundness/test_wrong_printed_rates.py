"""Texts that ``rate`` once printed, and that a plain run shows to be false."""

import math
from types import SimpleNamespace
from typing import NamedTuple

import numpy as np
import pytest
from adam_steps import Hyper, Moments, moments, two_fields

import verify_rates as vr
from verify_rates.solvers.method import Method

# --- a round whose length depends on the step size -------------------------------------------------------------------


class Local(NamedTuple):
    x: vr.PerWorker


def rounds_of_step_size(h):
    return math.ceil(0.2 / h.gamma)


def local_steps_by_step_size(s, w, h, t):
    x = s.x - h.gamma * vr.grad(w, s.x)
    if (t + 1) % rounds_of_step_size(h) == 0:
        x = vr.spread(w, vr.mean(w, x))
    return Local(x)


@pytest.mark.slow
def test_a_tuned_rate_counts_the_rounds_of_its_own_step_size():
    mu, D = 0.25, 1e6
    method = Method("local_steps_by_step_size", local_steps_by_step_size, Local, Hyper, ("x",), rounds_of_step_size)
    found = vr.rate(method, mu=mu, sigma2=1, zeta2_star=1, n=4, target=0.1)
    gamma = found.hyper["gamma"]
    steps = math.ceil(0.2 / gamma)
    assert found.steps_per_round == steps > 1
    assert f"k counts rounds of {steps} steps" in str(found)
    assert f"({found.rounds_to(0.1) * steps} steps)" in dict(found.facts())["target"]
    for k in (10, 50):  # all workers have mu x^2/2, and there is no noise
        assert D * (1 - gamma * mu) ** (2 * k * steps) <= found.bound(k, D)


# --- two of Adam's quotients that differ -----------------------------------------------------------------------------

GAMMA, ROUNDS = 0.05, 200
ON_A_PARABOLA = SimpleNamespace(grad=lambda x: x, mean=lambda v: v, times=np.multiply, divide=np.divide, sqrt=np.sqrt)


def eps_warms_up(s, w, h, t):
    m, v, _ = moments(s, w)
    a, b = w.divide(m, w.sqrt(v) + 1), w.divide(m, w.sqrt(v) + (1 - 0.999 ** (t + 1)))
    return Moments(s.x - h.gamma * (a + 16 * (a - b)), m, v, s.other)


def two_warm_ups(s, w, h, t):
    """Both eps lie between the same two ends, so the two calls have equal numbers."""
    m, v, _ = moments(s, w)
    early, late = 1 - 0.999 ** (t + 100_000), 1 - 0.999 ** (t + 1)
    a, b = w.divide(m, w.sqrt(v) + early), w.divide(m, w.sqrt(v) + late)
    return Moments(s.x - h.gamma * (a + 16 * (a - b)), m, v, s.other)


def warm_up_under_the_root(s, w, h, t):
    m, v, _ = moments(s, w)
    a, b = w.divide(m, w.sqrt(v + 1)), w.divide(m, w.sqrt(v + (1 - 0.999 ** (t + 1))))
    return Moments(s.x - h.gamma * (a + 16 * (a - b)), m, v, s.other)


def number_in_between(s, w, h, t):
    if t % 2 == 0:
        m, v, _ = moments(s, w)
        return Moments(s.x, m, v, w.divide(m, w.sqrt(v)))
    v = s.v + 1 if t == 1 else s.v
    a = w.divide(s.m, w.sqrt(v))
    return Moments(s.x - h.gamma * (a + 10000 * (a - s.other)), s.m, v, s.other)


def rate_of_moments(step, period=1):
    method = Method(step.__name__, step, Moments, Hyper, ("x",), lambda h: period)
    return vr.rate(method, {"gamma": GAMMA}, functions="smooth", sigma2=1, zeta2_sup=0, n=4, d=1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("step", "period"),
    [(two_fields, 1), (eps_warms_up, 1), (two_warm_ups, 1), (warm_up_under_the_root, 1), (number_in_between, 2)],
)
def test_two_quotients_do_not_cancel(step, period):
    s, gradients = Moments(1.0, 0.0, 0.0, 0.0), []
    for t in range(ROUNDS * period):
        gradients += [abs(s.x)] * (t % period == 0)
        s = step(s, ON_A_PARABOLA, Hyper(GAMMA), t)
    assert 2 < np.mean(gradients) <= rate_of_moments(step, period).bound(ROUNDS, 0.5)  # plain Adam's bound is 1.31


@pytest.mark.parametrize(
    "root",
    [
        lambda w, old, new, warm: w.sqrt(old + warm + new + -1),
        lambda w, old, new, warm: w.sqrt(old + new) + warm - -1,
    ],
)
def test_a_warm_up_is_not_lost_behind_a_second_number(root):
    def step(s, w, h, t):
        m, v, g = moments(s, w)
        u = w.divide(m, root(w, 0.75 * s.v, 0.25 * w.times(g, g), 1 - 0.999 ** (t + 1)))
        return Moments(s.x - h.gamma * u, m, v, s.other)

    with pytest.raises(vr.Unsupported, match=r"one sign|one constant eps"):
        rate_of_moments(step)


@pytest.mark.slow
def test_a_quotient_that_is_written_twice_in_one_way_still_cancels():
    def twice(s, w, h, t):
        m, v, _ = moments(s, w)
        a, b = w.divide(m, w.sqrt(v) + 1), w.divide(m, w.sqrt(v) + 1)
        return Moments(s.x - h.gamma * (a + 16 * (a - b)), m, v, s.other)

    assert rate_of_moments(twice).bound(ROUNDS, 0.5) == pytest.approx(1.31, abs=0.01)


# --- groups ----------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("counts", "smoothness", "mu"), [((2, 2), (1, 0.5), 0.25), ((2, 2), (1, 10), 0.25), ((1, 3), (1, 0.5), 0.1)]
)
def test_gradient_descent_on_groups_has_the_factor_of_its_flattest_quadratic(counts, smoothness, mu):
    gamma = 0.5 / max(smoothness)
    groups = [{"n": n, "L": L, "mu": mu} for n, L in zip(counts, smoothness, strict=True)]
    exact = (1 - gamma * mu) ** 2
    assert exact <= vr.rate("gd", {"gamma": gamma}, groups=groups).factor <= exact * (1 + 1e-6)


# --- a nonlinear operation in the first round alone ------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("kind", [vr.Shared, vr.PerWorker])
def test_quadratics_do_not_read_a_first_sign_as_the_identity(kind):
    """u is 0 for ever, so this is gradient descent.  With the identity for the sign, u would double in every step."""

    class State(NamedTuple):
        x: vr.Shared
        u: kind

    def first_sign(s, w, h, t):
        own = vr.grad(w, s.x)
        g = vr.mean(w, own)
        signed = g if kind is vr.Shared else own
        u = vr.sign(w, signed) - vr.sign(w, 2 * signed) if t == 0 else 2 * s.u
        push = u if kind is vr.Shared else vr.mean(w, vr.grad(w, vr.spread(w, s.x) + u) - own)
        return State(s.x - h.gamma * (g + push), u)

    found = vr.rate(Method("first_sign", first_sign, State, Hyper, ("x",)), {"gamma": 0.5}, mu=0.1, n=2, d=1)
    assert found.status != "diverges"
    assert "drift apart" not in found.why

"""Rates by the range of each entry's factor, runs against them, and steps that only look as if they had one."""

import copy
from functools import cache
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.proofs_check.rate_checker import check_rate
from verify_rates.solvers.method import Method

NOISY = {"functions": "smooth", "sigma2": 1, "zeta2_sup": 1, "n": 4}


class State(NamedTuple):
    x: vr.Shared
    v: vr.Shared


class Hyper(NamedTuple):
    gamma: float


def rate_of(step, start=("x",), rounds=1, gamma=0.01, **problem):
    return vr.rate(Method("shares", step, State, Hyper, start, lambda h: rounds), {"gamma": gamma}, **problem or NOISY)


# --- a clipped root --------------------------------------------------------------------------------------------------


def running_mean(w, v, g, t):
    return 0.9 * v + 0.1 * vr.times(w, g, g)


def clipped_root(w, v, t):
    return vr.clip(w, vr.sqrt(w, v), 1) + 1


def rate_with(squares=running_mean, root=clipped_root, start=("x",), **problem):
    def step(s, w, h, t):
        g = vr.mean(w, vr.grad(w, s.x))
        v = squares(w, s.v, g, t)
        return State(x=s.x - h.gamma * vr.divide(w, g, root(w, v, t)) if t % 2 else s.x, v=v)

    return rate_of(step, start, rounds=2, **problem)


@pytest.mark.slow
@pytest.mark.parametrize(
    "written",
    [
        {},
        {"squares": lambda w, v, g, t: v + vr.times(w, g, g)},
        {"root": lambda w, v, t: vr.clip(w, vr.sqrt(w, v) + 1, 2)},
        {"root": lambda w, v, t: (vr.sqrt(w, vr.clip(w, v, 4)) + 2) / 2},
    ],
)
def test_factors_between_a_half_and_one_cost_an_eighth_of_the_variance(written):
    """A factor that follows the noise leaves ||grad f||^2 = sigma2/(8 n), so no floor can be lower."""
    found = rate_with(**written)
    assert found.checked and 1 / 32 <= found.floor < 1.2 / 32


@pytest.mark.slow
@pytest.mark.parametrize(
    ("wrong", "reason"),
    [
        ({"squares": lambda w, v, g, t: 0.9 * v + 0.1 * g + vr.times(w, g, g)}, "may be negative"),
        ({"squares": lambda w, v, g, t: vr.times(w, g, g) - 0.1 * v}, "may be negative"),
        ({"squares": lambda w, v, g, t: vr.times(w, g, g) + -0.1 * v}, "may be negative"),
        ({"squares": lambda w, v, g, t: v + vr.times(w, g, -g)}, "may be negative"),
        ({"squares": lambda w, v, g, t: v + vr.times(w, g, g) if t % 2 else g}, "may be negative"),
        ({"squares": lambda w, v, g, t: v + vr.times(w, g, g) if t < 1000 else -v}, "may be negative"),
        ({"start": ("x", "v")}, "may be negative"),
        ({"squares": lambda w, v, g, t: (1 - t / 1000) * v + vr.times(w, g, g)}, "change with t"),
        ({"squares": lambda w, v, g, t: vr.compress(w, v) + vr.times(w, g, g)}, "compress of the squares"),
        ({"root": lambda w, v, t: clipped_root(w, v, t) + v}, "the divisor must be"),
        ({"root": lambda w, v, t: vr.clip(w, vr.sqrt(w, v), 1)}, "the divisor must be"),
        ({"root": lambda w, v, t: 3 - clipped_root(w, v, t)}, "may be negative"),
        ({"root": lambda w, v, t: vr.clip(w, vr.sqrt(w, v), -2) + 1}, "may be negative"),
    ],
)
def test_what_only_looks_like_a_clipped_root_is_refused(wrong, reason):
    with pytest.raises(vr.Unsupported, match=reason):
        rate_with(**wrong)


def test_squares_that_are_averaged_over_a_sample_are_refused():
    """The factors then follow the sample.  A run keeps a squared gradient of 0.85; if they did not, 0.005 would do."""

    def step(s, w, h, t):
        g = vr.grad(w, s.x)
        v = vr.mean(w, vr.times(w, g, g))
        u = vr.divide(w, g, vr.spread(w, clipped_root(w, v, t)))
        return State(x=s.x - h.gamma * (vr.consensus(w, g) + 10 * (vr.mean(w, u) - vr.consensus(w, u))), v=v)

    with pytest.raises(vr.Unsupported, match="averaged over a sample"):
        rate_of(step, gamma=1e-4, functions="smooth", zeta2_sup=1, n=4, sampled=1)


@pytest.mark.parametrize(("method", "hyper"), [("adam", {}), ("zero_one_adam", {"beta": 0.9, "most": 1})])
def test_a_measure_of_the_squares_is_refused(method, hyper):
    with pytest.raises(vr.Unsupported, match="reads v, which holds squares"):
        vr.rate(method, {"gamma": 0.01, **hyper}, measure=lambda s, w, h: vr.sqnorm(w, s.v), delta=1, d=1, **NOISY)


# --- masks -----------------------------------------------------------------------------------------------------------


def test_a_condition_cannot_read_the_noise_through_a_mask():
    def step(s, w, h, t):
        exact, g = (vr.mean(w, gradient(w, s.x)) for gradient in (vr.full_grad, vr.grad))
        vr.require(w, vr.sqnorm(w, vr.outside(w, g - exact, exact)), "<=", 0)  # it drops every noise of 0
        return State(x=s.x - h.gamma * g, v=s.v)

    with pytest.raises(vr.Unsupported, match="it reads a draw"):
        rate_of(step)


@pytest.mark.slow
def test_two_masks_on_one_vector_do_not_cancel():
    def step(s, w, h, t):
        g = vr.mean(w, vr.grad(w, s.x))
        return State(x=s.x - h.gamma * (g + 2 * (vr.outside(w, g, g) - vr.outside(w, s.v, g))), v=s.v)

    assert not rate_of(step, mu=0.1, n=1).ok  # v is 0, so this climbs


def test_quadratics_do_not_read_a_first_mask_as_the_identity():
    def step(s, w, h, t):
        g = vr.mean(w, vr.grad(w, s.x))
        v = vr.outside(w, g, g) if t == 0 else 2 * s.v  # it is 0 for ever
        return State(x=s.x - h.gamma * (g + v), v=v)

    assert rate_of(step, gamma=0.5, mu=0.1, n=1).headline.startswith("no bound")


@pytest.mark.slow
def test_dgc_itself_is_sent_to_its_variant():
    assert "dgc_residual" in vr.rate("dgc", {"gamma": 0.005, "beta": 0.5}, delta=0.5, **NOISY).why


@cache
def of_dgc():
    return vr.rate("dgc_residual", {"gamma": 0.005, "beta": 0.5}, delta=0.5, **NOISY)


@pytest.mark.slow
def test_the_page_and_the_checker_state_the_lemma():
    page = of_dgc().latex()
    assert r"\langle u, v - u\rangle \ge 0" in page and r"$\mathrm{outside}(m, v)$ has the entries" in page
    certificate = vr.certify_rate("dgc_residual", {"gamma": 0.005, "beta": 0.5}, delta=0.5, **NOISY)
    assert "share multiplies every entry by any number in [0, 1]" in str(check_rate(certificate))

    changed = copy.deepcopy(certificate)
    (call,) = (call for call in changed["steps"][0]["calls"] if call[0] == "operate")
    assert check_rate(changed | {"sha256": seal(changed)})
    call[2] = ["normalise"]
    with pytest.raises(Refused):
        check_rate(changed | {"sha256": seal(changed)})


# --- plain loops against the bounds ----------------------------------------------------------------------------------

INSTANCES, WORKERS, STEPS = 200, 4, 1500


def mean(v):
    return v.mean(axis=1, keepdims=True)


def length(v):
    return np.linalg.norm(v, axis=-1, keepdims=True) + 1e-300


def dgc(x, g, t, h, s):
    u = h["beta"] * s.get("u", 0) + g
    v = s.get("v", 0) + u
    is_sent = np.arange(2) == abs(v).argmax(axis=-1)[..., None]
    s.update(u=u * ~is_sent, v=v * ~is_sent)
    return x - h["gamma"] * mean(v * is_sent)


def unequal(x, g, t, h, s):
    weight = (h["H"] if h["scaled"] else 1) * (t % h["H"] == 0)
    x = x - h["gamma"] * g * np.where(np.arange(WORKERS) < h["slow"], weight, 1)[:, None]
    return x if (t + 1) % h["H"] else mean(x) + 0 * x


def zero_one_adam(x, g, t, h, s):
    def sent(v):
        return v - np.sqrt(0.1) * length(v) * np.array([1.0, 0.0])

    p = h["gamma"] * (0.9 * s.get("m", 0) + 0.1 * g) + s.get("e", 0)
    total, v = mean(sent(p)) + s.get("r", 0), s.get("v", 0)
    s.update(e=p - sent(p), r=total - sent(total), m=sent(total) / h["gamma"], v=(v + mean(g) ** 2) / 2)
    return x - sent(total) / (np.minimum(np.sqrt(v), h["most"]) + h["eps"])


def tailopt(x, g, t, h, s):
    y = s.setdefault("y", x)
    x = x - h["gamma"] * g * np.minimum(1, h["high"] / length(g))
    if t % 2 == 0:
        return x
    progress = mean(x) - y
    s.update(u=0.9 * s.get("u", 0) + 0.1 * progress, v=s.get("v", 0) + progress**2)
    s["y"] = y + h["eta"] * s["u"] / (np.minimum(np.sqrt(s["v"]), h["most"]) + h["eps"])
    return s["y"]


def mt_dao(x, g, t, h, s):
    g, shared = np.clip(g, -h["limit"], h["limit"]), (lambda v: v) if t % 2 else mean
    s.update(u=shared(0.9 * s.get("u", 0) + 0.1 * g), v=shared((s.get("v", 0) + g * g) / 2))
    return 0 * x + shared(x - h["gamma"] * (g + s["u"]) / 2 / (np.sqrt(s["v"]) + h["eps"]))  # no clip of the root


def questions(L):
    """The loop, the method, its values and further assumptions.  Lengths scale by 1/L."""
    gamma = 0.01 / L
    outer = {"H": 2, "high": 4, "eta": gamma, "beta": 0.9, "eps": 8 * gamma, "most": 8 * gamma}
    local = {"limit": 4, "most": 4, "eps": 4, "beta_v": 0.5, "K_x": 2, "K_1": 2, "K_v": 2}
    return {
        "dgc": (dgc, "dgc_residual", {"gamma": gamma, "beta": 0.5}, {"delta": 0.5}),
        "unequal": (unequal, "unequal_local_sgd", {"gamma": gamma, "H": 2, "slow": 2, "scaled": 0}, {}),
        "scaled": (unequal, "unequal_local_sgd", {"gamma": gamma, "H": 2, "slow": 2, "scaled": 1}, {}),
        "0/1 Adam": (
            zero_one_adam,
            "zero_one_adam",
            {"gamma": 4 * gamma, "beta": 0.9, "theta": 0.5, "eps": 1, "most": 3},
            {"delta": 0.9},
        ),
        "tailopt": (tailopt, "tailopt", {"gamma": gamma, **outer}, {"G2": 9}),
        "mt_dao": (mt_dao, "mt_dao", {"gamma": gamma, **local}, {"G2": 9, "d": 2}),
    }


def share_reached(loop, hyper, L, found, distance):
    """The largest share of the bound at any horizon, on quadratics with zeta2_sup = 1 and a skewed noise of variance 1.

    An instance has one run, which estimates no expectation early on.  So at first only their mean counts.
    """
    rng = np.random.default_rng(0)
    slopes = rng.normal(size=(INSTANCES, WORKERS, 2)) ** 3
    slopes -= mean(slopes)
    slopes /= np.sqrt(mean(length(slopes) ** 2))
    way = rng.normal(size=(INSTANCES, 1, 2))
    way, usual = way / length(way), np.exp(rng.uniform(-1.5, 0.4, (INSTANCES, 1, 1)))
    x = distance / L * (way + 0 * slopes)
    F0, H = distance**2 / (2 * L), hyper.get("H", hyper.get("K_x", 1))
    memory, total, reached = {}, 0, 0
    for t in range(STEPS):
        if t % H == 0:
            total += length(L * mean(x)) ** 2
            k = t // H + 1
            counted = total.max() if 2 * t > STEPS else total.mean()
            reached = max(reached, counted / k / ((found.constant * F0 + found.offset) / k + found.floor))
        noise = way * np.where(rng.random((INSTANCES, WORKERS, 1)) < usual**2 / (1 + usual**2), 1 / usual, -usual)
        x = loop(x, L * x + slopes + noise, t, hyper, memory)
    return reached


@pytest.mark.slow
@pytest.mark.parametrize("L", [0.01, 100])
@pytest.mark.parametrize("name", questions(1))
def test_a_plain_loop_stays_below_the_bound(name, L):
    loop, method, hyper, problem = questions(L)[name]
    found = vr.rate(method, hyper, L=L, **NOISY, **problem)
    assert found.checked and found.floor < 2
    distances = (0, 2) if "G2" in problem else (0, 30)  # gradients stay below G2, and a clipped measure is the square
    reached = [share_reached(loop, hyper, L, found, distance) for distance in distances]
    assert 0.02 < max(reached) <= 1

"""read claims only what it saw: the workers, the rounds, the last steps, and a weight decay."""

import itertools
import math
from functools import partial

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.solvers.method import REGISTRY


@pytest.fixture(autouse=True)
def forget_readings():
    yield
    for name in ("code", "code_regularised"):
        REGISTRY.pop(name, None)


def gradients(models, w):
    return np.array([w.grad(x, i) for i, x in enumerate(np.broadcast_to(models, (w.n, w.d)))])


def descent(x, w, step_size=lambda t: 0.5, combine=lambda g: g.mean(axis=0), beta=0.0, decay=0.0, shrink=0.0):
    momentum = 0
    for t in itertools.count():
        momentum = beta * momentum + combine(gradients(x, w)) + decay * x
        x = (1 - shrink) * x - step_size(t) * momentum
        yield x


def rounds(server, w, H, gamma=0.1, alpha=1.0, beta=0.0, every_step=False, decay=0.0):
    momentum = 0
    while True:
        models = np.tile(server, (w.n, 1))
        for step in range(H):
            models = models - gamma * (gradients(models, w) + decay * models)
            if every_step and step < H - 1:
                yield models
        momentum = beta * momentum + server - models.mean(axis=0)
        server = server - alpha * momentum
        yield server


def ring(x, w):
    models = np.tile(x, (w.n, 1))
    while True:
        stepped = models - 0.1 * gradients(models, w)
        models = np.array([stepped[list({(i - 1) % w.n, i, (i + 1) % w.n})].mean(axis=0) for i in range(w.n)])
        yield models


def trimmed(g, share):
    cut = int(share * len(g))
    return np.sort(g, axis=0)[cut : len(g) - cut].mean(axis=0)


def factor(method, hyper=None, **problem):
    return vr.contraction(method, hyper or {}, mu=0.1, **problem).upper


# --- workers ---------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_ring_is_an_average_of_three_only():
    reading = vr.read(ring)
    assert factor(reading, n=3) == pytest.approx(0.9801)
    for n in (4, 16, "any"):
        with pytest.raises(vr.Unsupported, match="leaves the steps that were read"):
            vr.rate(reading, {}, mu=0.1, n=n, zeta2_star="any")
    with pytest.raises(vr.Unsupported, match="for 16 workers"):
        vr.simulate(reading, "quadratic(n=16)", {}, steps=3)
    with pytest.raises(vr.Unsupported, match="for 16 workers"):
        vr.worst_case("code", {}, steps=1, n=16)


@pytest.mark.slow
def test_the_code_runs_with_the_workers_that_are_asked():
    reading = vr.read(partial(descent, combine=partial(trimmed, share=0.02)), steps=12)
    assert "2, 3 and 20 workers" in str(vr.rate(reading, {}, mu=0.1, n=49))
    with pytest.raises(vr.Unsupported, match="with 50, the code leaves"):
        vr.rate(reading, {}, mu=0.1, n=50)


def test_a_sum_is_read_at_its_number_of_workers():
    reading = vr.read(partial(descent, combine=lambda g: g.sum(axis=0), step_size=lambda t: 0.125), n=4, steps=12)
    assert factor(reading, n=4) == pytest.approx(0.95**2)
    with pytest.raises(vr.Unsupported, match="holds for n = 4"):
        factor(reading, n=8)


@pytest.mark.slow
def test_a_strategy_that_samples_is_refused():
    strategy = pytest.importorskip("flwr.server.strategy").FedAvg(fraction_fit=0.5)
    with pytest.raises(vr.Unsupported, match="2 of 3 clients take part"):
        vr.read(vr.with_clients(strategy, gamma=0.1), steps=12)


# --- rounds ----------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("every_step", [False, True])
@pytest.mark.parametrize("H", [5, 7, 10, pytest.param(50, marks=pytest.mark.slow)])
def test_rounds_of_any_length(H, every_step):
    reading = vr.read(partial(rounds, H=H, every_step=every_step))
    assert factor(reading) == pytest.approx(factor("local_sgd", {"gamma": 0.1, "H": H}), rel=1e-4)


def test_given_steps_go_on_to_the_end_of_the_round():
    assert "Read from 15 steps" in vr.read(partial(rounds, H=5), steps=12).doc


@pytest.mark.exhaustive
def test_a_long_round_with_outer_momentum():
    reading = vr.read(partial(rounds, H=70, alpha=0.7, beta=0.5, every_step=True))
    assert factor(reading) == pytest.approx(
        factor("slowmo", {"gamma": 0.1, "H": 70, "alpha": 0.7, "beta": 0.5}), rel=1e-3
    )


@pytest.mark.exhaustive
def test_an_average_that_comes_late_is_read():
    assert vr.contraction(vr.read(partial(rounds, H=50, alpha=5, every_step=True)), {}, mu=0.1).lower > 1


def test_no_rate_without_an_average():
    reading = vr.read(partial(rounds, H=50, alpha=5, every_step=True), steps=24)
    with pytest.raises(vr.Unsupported, match="No average of the workers was seen"):
        factor(reading)


@pytest.mark.slow
def test_a_round_beyond_the_limit_is_refused():
    with pytest.raises(vr.Unsupported, match="at most 1024"):
        vr.read(partial(rounds, H=1100))


@pytest.mark.slow
@pytest.mark.parametrize("gamma", [1e-4, 3e-6, 1e-4 / math.pi])
def test_the_period_at_small_step_sizes(gamma):
    assert "repeats after 1," in vr.read(partial(descent, step_size=lambda t: gamma, beta=0.9)).doc
    assert "repeats after 4," in vr.read(partial(rounds, H=4, gamma=gamma, alpha=0.7, beta=0.9)).doc


# --- first and last steps --------------------------------------------------------------------------------------------


@pytest.mark.exhaustive
def test_the_last_steps_count():
    code = partial(descent, step_size=lambda t: 1.0 if t < 40 else 0.1)
    assert factor(vr.read(code, late=True), n=1) == pytest.approx(0.9801)
    with pytest.raises(vr.Unsupported, match="do not repeat"):
        vr.read(code, steps=48, late=True)
    assert "late=True" not in vr.read(code, steps=48).doc


@pytest.mark.slow
def test_a_change_after_the_steps_that_are_read():
    reading = vr.read(partial(descent, step_size=lambda t: 1e-4 if t < 400 else 1.01e-4))
    with pytest.raises(vr.Unsupported, match="other steps after 401 gradients"):
        factor(reading)


@pytest.mark.slow
def test_a_late_reading_bounds_nothing_that_its_first_steps_break():
    def step_size(t):
        return min(1.0, (t + 1) / 10)

    reading = vr.read(partial(descent, step_size=step_size), late=True)
    rate = vr.rate(reading, {}, mu=0.1, n=1)
    assert rate.factor == pytest.approx(0.81, abs=1e-4) == factor(reading, n=1)
    for k in range(30):
        assert math.prod(1 - 0.1 * step_size(t) for t in range(k)) ** 2 <= rate.bound(k)
    worst = vr.worst_case(reading, {}, steps=3, mu=0.1, n=1, measure="distance")
    assert worst.upper == pytest.approx(math.prod(1 - 0.1 * step_size(t) for t in range(3)) ** 2)


@pytest.mark.exhaustive
def test_after_a_long_warm_up_a_rate_is_a_factor_alone():
    reading = vr.read(partial(descent, step_size=lambda t: min(1.0, (t + 1) / 90)), late=True)
    rate = vr.rate(reading, {}, mu=0.1, n=1)
    assert rate.factor == pytest.approx(0.81, abs=1e-4)
    assert not rate.ok and rate.bound(20) == math.inf and "factor 0.81" in str(rate)


# --- weight decay ----------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_the_rate_is_that_of_the_regularised_function():
    reading = vr.read(partial(descent, decay=0.2))
    rate = vr.rate(reading, {}, mu=0.1)
    assert rate.factor == pytest.approx((1 - 0.5 * 0.3) ** 2, abs=1e-4)
    assert "weight decay 0.2" in str(rate) and "L = 1.2, mu = 0.3" in str(rate)
    assert vr.rate(reading, {}, functions="smooth_convex").factor == pytest.approx(0.81, abs=1e-4)
    assert not vr.rate(vr.read(partial(descent, decay=0.2, step_size=lambda t: 1.9)), {}, mu=0.1).ok


def test_a_run_of_a_reading_has_the_decay():
    reading = vr.read(partial(descent, decay=0.2), steps=12)
    run = partial(vr.simulate, problem="quadratic(n=2)", steps=200, engine="numpy", measures=("distance",))
    assert run(reading, hyper={}).values["distance"][0, -1] > 1e-3


@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "method", "hyper"),
    [
        (partial(descent, step_size=lambda t: 0.1, beta=0.9, decay=5e-4), "sgd_momentum", {"gamma": 0.1}),
        (partial(descent, step_size=lambda t: 0.1, shrink=5e-5), "gd", {"gamma": 0.1}),
        (partial(rounds, H=3, decay=5e-4), "local_sgd", {"gamma": 0.1, "H": 3}),
    ],
)
def test_kinds_of_decay(code, method, hyper):
    assert factor(vr.read(code)) == pytest.approx(vr.contraction(method, hyper, L=1.0005, mu=0.1005).upper, rel=1e-5)


@pytest.mark.slow
def test_a_decay_beside_a_momentum_is_named():
    with pytest.raises(vr.Unsupported, match="decoupled weight decay"):
        vr.rate(vr.read(partial(descent, beta=0.5, shrink=0.01)), {}, mu=0.1)


# --- refusals --------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("combine", "why"),
    [
        (lambda g: g.mean(axis=0) + 2e-7, "constant term, of -1e-07"),
        (lambda g: g.mean(axis=0) * np.linspace(1, 2, g.shape[1]), "treats entries differently"),
        (lambda g: g.mean(axis=0) * np.random.default_rng().random(), "random numbers"),
        (lambda g: np.median(g, axis=0), "with 3 workers it is not linear"),
    ],
)
def test_the_obstacle_is_named(combine, why):
    with pytest.raises(vr.Unsupported, match=why):
        vr.read(partial(descent, combine=combine), steps=12)


@pytest.mark.exhaustive
def test_schedule_free_is_read_at_the_point_that_is_evaluated():
    optax = pytest.importorskip("optax")
    reading = vr.read(optax.contrib.schedule_free_sgd(1.0, b1=0.9), steps=12)
    assert vr.worst_case(reading, {}, steps=5, n=1).upper == pytest.approx(1 / 14, rel=1e-5)

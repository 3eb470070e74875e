"""A reported time is measured once with many seeds, and its interval covers the true time."""

import math
from typing import NamedTuple

import numpy as np
import pytest
from entrants import runner_of, sgd_on, to_tune

import verify_rates as vr
from verify_rates._job.tuning.one_experiment import tune_experiment
from verify_rates._job.tuning.prediction import Predictor
from verify_rates._job.tuning.runs import curves
from verify_rates._job.tuning.runs.coordinates import Coordinate
from verify_rates._job.tuning.runs.runner import Convergence, Record, Run, Runner
from verify_rates._job.tuning.runs.schedule_tuner import ScheduleSearch
from verify_rates._job.tuning.runs.step_size_search import Ending, Tuned
from verify_rates.problems import get_problem
from verify_rates.solvers._tunable import COMMON


def tune(e, max_steps=2000):
    return tune_experiment(*to_tune(e, e.measure, max_steps))


# --- intervals ---


def sgd_errors(rng, seeds, steps=90, gamma=0.1, d=6):
    """SGD on |x|^2/2.  Its mean squared distance is known, and settles at 0.75 times the target of 1."""
    noise = math.sqrt(0.75 * (2 - gamma) / gamma / d)
    x, errors = np.full((seeds, d), math.sqrt(40 / d)), []
    for _ in range(steps + 1):
        errors.append((x**2).sum(axis=1))
        x = x - gamma * (x + noise * rng.standard_normal(x.shape))
    return np.array(errors).T


TRUE_CROSSING = math.log(0.25 / 39.25) / math.log(0.9**2)


def coverage(seeds, trials):
    rng, covered = np.random.default_rng(0), 0
    for _ in range(trials):
        errors = sgd_errors(rng, seeds)[:, ::2]
        curve = curves.Curve(np.arange(0, 91, 2), errors, 1.0, 1)
        low, high = curves.interval_of_crossing(curve.crossing(), curve.bootstrap_steps(), seeds)
        covered += low <= TRUE_CROSSING <= high
    return covered / trials


@pytest.mark.exhaustive(in_ci=["8"])
@pytest.mark.parametrize("seeds", [3, 8, 32, 256])
def test_an_interval_covers_the_true_crossing_with_few_seeds_or_many(seeds):
    assert coverage(seeds, trials=120) >= 0.9


def test_runs_that_start_at_their_target_take_no_steps_in_any_bootstrap_sample():
    errors = np.array([[1, 0.5, 0.4, 0.3], [1, 0.6, 0.3, 0.2]])
    assert set(curves.Curve(np.arange(4), errors, eps=2, period=1, is_noisy=True).bootstrap_steps()) == {0}


def test_the_ends_of_an_interval_are_whole_rounds():
    run = Run({}, 0.1, 100, 4, seeds=256, seed=0)
    convergence = Convergence(44, 0.1, False, list(np.linspace(39, 43, 50)), run, crossing=41.0, period=4)
    assert convergence.interval == (40, 44) and 1.1 < convergence.span < 1.13


NOISY = vr.Experiment("gd(lr=0.2)", "quadratic(n=1, d=2, mu=0.5, sigma2=0.5)", measure="distance", engine="numpy")


@pytest.mark.slow
def test_a_noisy_time_gets_many_seeds_unless_the_user_has_counted_them():
    few, many = tune(NOISY.replace(seeds=8)), tune(NOISY)
    assert (few.run["seeds"], many.run["seeds"]) == (8, 256)
    narrow, wide = (math.log(runs.interval[1] / runs.interval[0]) for runs in (many, few))
    assert 0 < narrow < wide / 2
    again = NOISY.replace(arrival="first", **many.run)
    assert vr.simulate(again).time_to()["simulated_steps"] == many.steps


@pytest.mark.slow
def test_a_quiet_time_is_not_measured_again():
    assert tune(NOISY.replace(problem="quadratic(n=1, d=2, mu=0.5, sigma2=1e-6)")).run["seeds"] == 8


def test_a_schedule_whose_search_was_lucky_comes_down_until_it_arrives(monkeypatch):
    def measure(_, gamma, expected):
        steps = 20 / gamma if gamma < 0.3 else math.inf
        return Tuned(gamma, Convergence(steps, 0.1, False, [], None), 0, Ending.REACHED if gamma < 0.3 else Ending.CUT)

    monkeypatch.setattr(ScheduleSearch, "measure", measure)
    monkeypatch.setattr(ScheduleSearch, "_can_measure", lambda *_: True)
    assert ScheduleSearch(None, {}, 1.0).measure_at_or_below(gamma=1.0, expected=30).gamma == 0.25


# --- leaving the target ---


def diverges_later(monkeypatch, levels, needed=20):
    """The error of seed k dips to half the target, and then settles at levels[k] times the target."""
    lengths = []

    def record(runner, run):
        lengths.append(run.steps)
        steps = np.arange(0, run.steps + 1, run.every)
        values = np.where(steps < 2 * needed, 0.5, np.resize(levels, (run.seeds, 1)))
        values[:, steps < needed] = 50
        return Record(steps, values, drifts=False)

    monkeypatch.setattr(Runner, "record", record)
    task = sgd_on(get_problem("quadratic(sigma2=1)"), True, 0.02)
    return runner_of("gd", task).diverges_later({}, 0.1, 1.0, needed), max(lengths)


@pytest.mark.parametrize(
    ("levels", "leaves"),
    [
        ([0.8], False),
        ([1.1], True),
        ([0.6, 3, 3, 3], True),  # one lucky seed does not save it
        ([5, *15 * [0.6]], False),  # and one unlucky seed does not reject it
    ],
)
def test_the_mean_of_the_seeds_decides_whether_runs_leave_the_target(monkeypatch, levels, leaves):
    assert diverges_later(monkeypatch, levels)[0] == leaves


@pytest.mark.parametrize(
    ("level", "problem", "is_unstable"),
    [
        (lambda t: 0.1 + 0.6 * (t > 300), "quadratic(sigma2=1)", False),
        (lambda t: 2e-4 * t, "quadratic(sigma2=1)", True),
        (lambda t: 1e-8 * t + 1e-6, "quadratic(sigma2=1)", True),
        (lambda t: 0.2 + 0.3 * 0.995**t + 1e-4 * np.sin(t) * 1.0003**t, "quadratic", True),
        (lambda t: 0.2 + 0.3 * 0.995**t + 0.1 * np.sin(t) * 0.9997**t, "quadratic", False),
        (lambda t: 1e-30 * t**2, "quadratic", False),
    ],
    ids=["settles", "sums noise", "never settles", "hidden mode", "fading mode", "rounding"],
)
def test_a_rising_error_is_followed_until_it_settles(level, problem, is_unstable, monkeypatch):
    def record(runner, run):
        steps = np.arange(0, run.steps + 1, run.every)
        return Record(steps, np.tile(np.where(steps < 20, 50, level(steps)), (run.seeds, 1)), drifts=False)

    monkeypatch.setattr(Runner, "record", record)
    runner = runner_of("gd", sgd_on(problem, target=0.02))
    assert runner.diverges_later({}, 0.1, 1.0, needed=20) == is_unstable


@pytest.mark.exhaustive(in_ci=["diloco"])
@pytest.mark.parametrize("method", ["co2(H=8)", "diloco(H=8, tau=1, adam=0)"], ids=["co2", "diloco"])
def test_tuned_values_are_stable_although_unstable_ones_arrive_as_soon(method):
    problem = "quadratic(d=10, mu=0.01, zeta2_star=1, common=false)"
    e = vr.Experiment(method, problem, workers=8, measure="function_gap", target=0.1, engine="numpy")
    (gaps,) = vr.simulate(e.replace(**tune(e).hyper, steps=24_000)).values["function_gap"]
    assert gaps[1:].max() < 0.1 * gaps[0]


def test_a_slow_run_does_not_escape_that_test(monkeypatch):
    leaves, steps = diverges_later(monkeypatch, [3], needed=1000)
    assert leaves and steps >= 4000


# --- floors ---


@pytest.mark.slow
def test_a_deterministic_run_at_its_floor_never_arrives():
    problem = "logistic(lam=0.1, shards=label)"
    e = vr.Experiment("cgd(lr=0.5)", problem, compressor="topk:2", workers=4, target=1e-6, measure="function_gap")
    tuned = tune(e.replace(engine="numpy"))
    assert math.isinf(tuned.steps) and "the error stays at" in tuned.shortfall


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "mu"), [("gd(lr=1)", 1e-7), ("gd(lr=1e-9)", 0.1), ("heavy_ball(lr=1, beta=0.99)", 1e-9)]
)
def test_a_slow_run_is_cut_and_has_no_floor(method, mu):
    e = vr.Experiment(method, f"quadratic(n=1, d=2, mu={mu})", measure="distance", target=1e-3, engine="numpy")
    assert math.isnan(tune(e).steps)


# --- declared values ---


class State(NamedTuple):
    x: vr.Shared
    u: vr.Shared


def with_friction(name, declared=None, default=0.1):
    hyper = NamedTuple("Hyper", [("gamma", float), (name, float)])
    hyper.__new__.__defaults__, hyper._field_defaults = (default,), {name: default}

    def step(s, w, h, t):
        u = (1 - h[1]) * s.u + vr.mean(w, vr.grad(w, s.x))
        return State(s.x - h.gamma * u, u)

    method = vr.method(state=State, hyper=hyper, tuned={name: declared} if declared else None)(step)
    return vr.Experiment(method, "quadratic(n=1, d=6, mu=0.001)", target=1e-3, measure="distance", engine="numpy")


@pytest.mark.exhaustive(in_ci=["0.5-0.4"])
@pytest.mark.parametrize(("high", "default"), [(0.5, 0.4), (0.5, 0), (0.99, 0.9), (1, 0), (0.2, 0.001)])
def test_a_range_from_zero_is_searched(high, default):
    """Polyak's values have the friction 0.12."""
    polyak = tune(with_friction("a").replace(lr=3.7, a=0.12))
    tuned = tune(with_friction("a", vr.Tunable("friction", 0, high), default))
    assert tuned.steps <= 1.2 * polyak.steps < math.inf


@pytest.mark.exhaustive(in_ci=["1e-06-1e-06"])
@pytest.mark.parametrize(("low", "default"), [(1e-6, 1e-6), (1e-8, 1e-7)])
def test_a_positive_range_is_searched_beyond_a_flat_start(low, default):
    polyak = tune(with_friction("a").replace(lr=3.7, a=0.12))
    tuned = tune(with_friction("a", vr.Tunable("friction", low, 0.5), default))
    assert tuned.steps <= 1.2 * polyak.steps < math.inf


@pytest.mark.parametrize(
    "declared", [*COMMON.values(), *(vr.Tunable("a", 0, high) for high in (1e-6, 5e-4, 0.5, 0.9999, 1, 300))], ids=repr
)
def test_a_scale_keeps_its_ends_and_tells_values_apart(declared):
    scale = Coordinate(declared)
    assert [scale.value_at(end) for end in scale.ends] == pytest.approx([declared.low, declared.high], rel=1e-9)
    values = [scale.value_at(place) for place in np.linspace(*scale.ends, 12)]
    assert values == sorted(set(values))
    assert [scale.value_at(scale.of(value)) for value in values] == values


@pytest.mark.exhaustive(in_ci=["delta"])
@pytest.mark.parametrize("name", ["delta", "tau"])
def test_a_value_is_tuned_whatever_it_is_called(name):
    declared = vr.Tunable("friction", 0.01, 0.5)
    usual, named = tune(with_friction("a", declared)), tune(with_friction(name, declared))
    assert named.steps == usual.steps < math.inf
    assert named.hyper == {"gamma": usual.hyper["gamma"], name: usual.hyper["a"]}


class Shifted(NamedTuple):
    x: vr.Shared
    u: vr.Shared
    a: vr.Shared
    v: vr.PerWorker


class Mixing(NamedTuple):
    gamma: float
    mix: float = 0.5
    rho: float = 0.9


@vr.method(state=Shifted, hyper=Mixing, tuned={"mix": vr.Tunable("mixing weight", 0.01, 1), "rho": "momentum"})
def heavy_shift(s, w, h, t):
    sent = vr.compress(w, vr.grad(w, s.x) - s.v)
    arrived = vr.mean(w, sent)
    u = h.rho * s.u + s.a + arrived
    return Shifted(s.x - h.gamma * u, u, s.a + h.mix * arrived, s.v + h.mix * sent)


@pytest.mark.exhaustive
def test_values_that_stay_are_found_although_all_fast_ones_leave_the_target():
    """Top-k biases the shifts, so most values pass the target and then settle above it."""
    problem = "logistic(data=a9a, samples=320, shards=label, lam=0.01, batch=16)"
    task = {"compressor": "topk:12", "workers": 4, "measure": "function_gap", "target": 0.03, "engine": "numba"}
    e = vr.Experiment(heavy_shift, problem, **task)
    tuned = tune(e, max_steps=4000)
    assert tuned.steps < math.inf
    errors = vr.simulate(e.replace(**tuned.hyper, steps=3000, seeds=32, seed=7)).values["function_gap"].mean(axis=0)
    assert errors[100:].mean() < 1.1 * 0.03 * errors[0]


# --- plateaus, drifts, and the one way out of the tuner ---


@pytest.mark.slow
def test_a_small_gradient_above_the_first_loss_is_no_arrival():
    problem = "nonconvex_logistic(data=breast_cancer, lam=0.01, samples=60, shards=label)"
    e = vr.Experiment("heavy_ball(beta=0.5)", problem, workers=2, measure="grad_norm", target=0.03, engine="numpy")
    far = e.replace(lr=5000, steps=20)
    losses = vr.simulate(far.replace(measure="loss")).values["loss"][0]
    assert losses[vr.simulate(far).time_to()["simulated_steps"]] > 10 * losses[0]
    assert "raise the loss" in tune(e.replace(lr=5000)).shortfall

    tuned = tune(e)
    losses = vr.simulate(e.replace(**tuned.hyper, steps=tuned.steps, measure="loss")).values["loss"][0]
    assert losses[-1] < losses[0]


@pytest.mark.slow
def test_a_floor_that_the_prediction_misses_gets_no_runs_of_the_predicted_length(monkeypatch):
    lengths, record = [], Runner.new_record
    monkeypatch.setattr(Runner, "new_record", lambda *given: lengths.append(given[1].steps) or record(*given))
    monkeypatch.setattr(Predictor, "_solve_model", lambda *_, **__: (0.5, 1200))
    problem = "logistic(lam=0.3, samples=40, shards=label)"
    e = vr.Experiment("cgd", problem, compressor="topk:2", workers=4, target=1e-6, measure="function_gap")
    assert "the error stays at" in tune(e.replace(engine="numpy"), max_steps=20_000).shortfall
    assert max(lengths) < 1500

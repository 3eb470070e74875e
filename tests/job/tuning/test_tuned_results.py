"""A tuned result is never a plateau, a lucky touch or a forgotten run."""

import math

import numpy as np
import pytest
from entrants import entrant_of, sgd_on, to_tune

import verify_rates as vr
from verify_rates._job.experiment.caveats import Kind, find_in_data
from verify_rates._job.pricing.axes import make_axes
from verify_rates._job.pricing.network import Network
from verify_rates._job.pricing.settings import Choice
from verify_rates._job.tuning.one_experiment import tune_experiment
from verify_rates._job.tuning.question.scope import LINEAR, Budget, Scope
from verify_rates._job.tuning.runs import budget, runner
from verify_rates._job.tuning.runs.divergence import has_higher_loss
from verify_rates._job.tuning.runs.runner import Convergence, Run
from verify_rates._job.tuning.runs.step_size_search import Ending, Tuned
from verify_rates._job.tuning.runs.tuner import Tuner
from verify_rates._job.tuning.runs.value_tuner import ValueTuner
from verify_rates.problems._data.shards import SHARDS
from verify_rates.solvers._engine.arrival import arrival, arrival_of_seeds

NETWORK = {"compute": "10ms", "size": "1MB"}
ACCURACY = "held_out_accuracy"


def tune(experiment, max_steps=2000, budget=None):
    return tune_experiment(*to_tune(experiment, experiment.measure, max_steps, budget))


def kinds(runs):
    return [caveat.kind for caveat in runs.caveats]


# --- plateaus ---


def plateau():
    """The loss falls from 2 to 1 near x = 0.7.  Before that it is almost flat, and long steps raise it a little.

    Within 80 steps, only learning rates from about 3 to 5 get there.
    """

    def value(point):
        x, y, z = point
        return float(1.5 - 0.002 * x - np.tanh(20 * (x - 0.7)) / 2 + 0.05 * abs(y - 1e-4) + 0.2 * (z - 1e-3) ** 2)

    def grads(points):
        x, y, z = np.atleast_2d(points).T
        slopes = -0.002 - 10 * (1 - np.tanh(20 * (x - 0.7)) ** 2), 0.05 * np.sign(y - 1e-4), 0.4 * (z - 1e-3)
        return np.column_stack(slopes)

    return vr.make_problem("plateau", 1, 3, value, grads, {})


@pytest.fixture
def expensive(monkeypatch):
    monkeypatch.setattr(runner, "DEAR_SECONDS", 0)


def training(method, problem, **options):
    scope = Scope(make_axes("1ms", "1Gbit/s", None), Network.read(NETWORK), **options)
    return entrant_of(method, sgd_on(problem, target=0.7, measure="loss", engine="numpy"), scope)


@pytest.mark.slow
def test_a_race_of_short_runs_does_not_drop_the_rates_that_leave_a_plateau(expensive):
    best = budget.tune_within_budget(training("gd", plateau()), steps=80)
    assert best.gamma == 4 and best.has_learnt


@pytest.mark.slow
def test_a_search_for_a_target_loss_leaves_a_plateau(expensive):
    entrant = training("gd", plateau(), max_steps=100)
    tuner, space = Tuner(entrant), entrant.search_space(entrant.scope.links[0])
    tuner.tune(space)
    assert tuner.leader_on(space)[1].convergence.steps < 100


@pytest.mark.slow
def test_the_target_of_a_race_to_a_loss_is_not_the_plateau(monkeypatch):
    monkeypatch.setattr(runner.Runner, "natural_step_size", lambda *_: 2.0**-6)
    loss = budget.loss_within_budget(training("gd", plateau(), budget=160, schedule=LINEAR))
    assert loss.value < 1.2


@pytest.mark.slow
@pytest.mark.parametrize(("steps", "expected"), [(4, [Kind.NO_PROGRESS]), (80, [])])
def test_a_last_value_that_is_no_better_than_the_start_gets_a_warning(steps, expected):
    experiment = vr.Experiment("gd", plateau(), steps=steps, measure="loss", engine="numpy")
    assert kinds(tune(experiment, budget=Budget(steps, "loss"))) == expected
    assert ("plateau;" in " ".join(str(vr.guarantee(experiment, prove=False)).split())) == bool(expected)


def test_a_small_gradient_does_not_count_if_many_runs_have_raised_the_loss():
    task = sgd_on(vr.get_problem("quadratic(d=1, n=1, mu=1)"), target=0.1).question
    best, far = task.problem.constants.x_star, task.start - task.problem.constants.x_star
    assert not has_higher_loss(task, [best + 0.9 * far] * 2)
    assert has_higher_loss(task, [best, best + 1.3 * far])  # their mean loss is below the first


# --- measured runs ---


def reached(gamma, steps):
    convergence = Convergence(steps, 0.0, False, [], Run(Choice({}), gamma, 100, 1, 8, 0))
    return Tuned(gamma, convergence, 100, Ending.REACHED if steps < math.inf else Ending.CUT)


def leaders(monkeypatch, few, many):
    """Return the reported H and steps on a fast and a slow network.  Both arguments have steps by H and step size."""
    scope = Scope(make_axes("1ms,1s", "1Gbit/s", None), Network.read(NETWORK))
    entrant = entrant_of("local_sgd", sgd_on(vr.get_problem("quadratic(n=2)"), True, 0.1), scope)
    tuner = Tuner(entrant)
    for (H, gamma), steps in few.items():
        tuner.measured.add(entrant.mildest | {"H": H}, reached(gamma, steps))

    def measure(choice, confirmed, may_shrink):
        return reached(confirmed.gamma, many[choice["H"], confirmed.gamma])

    monkeypatch.setattr(tuner, "_measure_with_more_seeds", measure)
    values, spaces = ValueTuner(entrant, tuner), [entrant.search_space(link) for link in scope.links]
    for space in spaces:
        values.measure_leaders(space)
    return [(choice["H"], tuned.convergence.steps) for choice, tuned in map(values.best_on, spaces)]


@pytest.mark.parametrize("overturned", [math.inf, 900])
def test_a_slower_run_leads_if_many_seeds_overturn_the_faster(monkeypatch, overturned):
    few, many = {(1, 0.5): 10, (1, 0.1): 400}, {(1, 0.5): overturned, (1, 0.1): 420}
    assert leaders(monkeypatch, few, many) == [(1, 420), (1, 420)]


def test_a_network_takes_the_run_that_was_measured_for_another(monkeypatch):
    few = {(2, 0.1): 100, (4, 0.1): 120}
    assert leaders(monkeypatch, few, many=few) == [(2, 100), (4, 120)]
    assert leaders(monkeypatch, few, many={(2, 0.1): 124, (4, 0.1): 108}) == [(4, 108), (4, 108)]


@pytest.mark.slow
def test_the_usual_values_are_tuned_if_fresh_seeds_reject_the_tuned_ones(monkeypatch):
    original = Tuner._measure_with_more_seeds

    def reject_tuned_values(self, choice, confirmed, **options):
        return reached(1, math.inf) if "beta" in choice else original(self, choice, confirmed, **options)

    monkeypatch.setattr(Tuner, "_measure_with_more_seeds", reject_tuned_values)
    runs = tune(vr.Experiment("heavy_ball", "quadratic(mu=0.1)", measure="distance", engine="numpy", seed=7172))
    assert runs.steps < math.inf and not runs.shortfall


# --- a winner stays at its target ---


@pytest.mark.exhaustive
def test_the_floor_of_a_loss_with_corners_lies_below_the_target():
    rng = np.random.default_rng(0)
    A, truth = rng.normal(size=(40, 20)) / 20, rng.normal(size=20)
    constants = {"mu": 0, "x_star": truth, "f_star": 0.0}
    value, grads = lambda x: float(np.abs(A @ (x - truth)).sum()), lambda X: np.sign((X - truth) @ A.T) @ A
    problem = vr.make_problem("sum_of_moduli", 1, 20, value, grads, constants)
    experiment = vr.Experiment("ef21", problem, compressor="topk:2", measure="function_gap", engine="numpy")
    (gaps,) = vr.simulate(experiment.replace(steps=1000, every=1, **tune(experiment).hyper)).values["function_gap"]
    assert gaps[500:].mean() < 0.105 * gaps[0]


@pytest.mark.exhaustive
def test_a_method_that_cannot_reach_the_target_gets_a_steady_learning_rate(request):
    data = str(request.config.rootpath / "tests" / "data" / "mushrooms.gz")
    task = {"data": data, "compressor": "topk:10%", "workers": 10, "target": "1%", "measure": "function_gap"}
    experiment = vr.Experiment("cgd", "logistic(lam=0.001, shards=label)", **task)
    runs = tune(experiment, max_steps=10_000)
    (gaps,) = vr.simulate(experiment.replace(steps=1500, every=1, **runs.hyper)).values["function_gap"]
    assert runs.shortfall and gaps[50:].max() < 2 * gaps[-1]


# --- the task ---


@pytest.mark.parametrize("shards", SHARDS)
@pytest.mark.parametrize("weights", ["equal", "size"])
def test_chosen_weights_need_no_warning(shards, weights):
    options = {"similarity": 0.3} if shards == "similarity" else {}
    problem = vr.get_problem("logistic", data="breast_cancer", n=7, shards=shards, weights=weights, **options)
    assert find_in_data(problem) == []


@pytest.mark.slow
def test_a_target_that_the_minimiser_misses_is_named_and_ends_the_search_early():
    problem = vr.get_problem("logistic(data=digits, samples=300, held_out=0.3, lam=0.1, n=2)")
    experiment = vr.Experiment("gd", problem, measure=ACCURACY, engine="numpy")
    at_minimiser = problem._held_out_accuracy(problem.constants.x_star)
    missed, met = (tune(experiment.replace(target=at_minimiser + more), 100_000) for more in (0.08, -0.03))
    assert kinds(missed) == [Kind.MISSED_BY_MINIMISER] and f"{100 * at_minimiser:.1f} %" in missed.caveats[0].fact
    assert missed.shortfall and missed.least_steps < 2000
    assert met.steps < math.inf and not met.caveats


# --- few seeds ---


def test_three_seeds_do_not_reach_the_target_too_early():
    rng, times = np.random.default_rng(0), np.arange(0.0, 200, 2)
    expected = 0.5 + 40 / (times + 1)  # it is 1 after 79 steps
    samples = expected * rng.gamma(25, 1 / 25, size=(100, 3, len(times)))
    assert np.median([arrival(times, errors.mean(axis=0), 1) for errors in samples]) < 0.9 * 79
    assert np.median([arrival_of_seeds(times, errors, 1) for errors in samples]) == pytest.approx(79, rel=0.05)


@pytest.mark.slow
def test_three_seeds_with_skewed_errors_do_not_either():
    rng, times = np.random.default_rng(0), np.arange(0.0, 600, 4)
    levels = rng.gamma(1, size=(1000, 3, 1)) * (1 + 0.01 * rng.standard_normal((1000, 3, len(times))))
    samples = levels * 100 / (times + 1)
    assert np.median([arrival(times, errors.mean(axis=0), 1) for errors in samples]) < 0.92 * 99
    assert np.median([arrival_of_seeds(times, errors, 1) for errors in samples]) == pytest.approx(99, rel=0.06)


@pytest.mark.parametrize("noise", [0, 1e-3])
def test_ripples_that_all_seeds_have_are_not_smoothed(noise):
    times = np.arange(200.0)
    expected = np.exp(3 - times / 25) * (1 + 0.5 * np.sin(times))
    errors = expected + noise * np.random.default_rng(0).standard_normal((3, len(times)))
    assert arrival_of_seeds(times, errors, 1) == pytest.approx(arrival(times, expected, 1), abs=0.1)

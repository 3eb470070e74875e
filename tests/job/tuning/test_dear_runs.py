"""Dear runs get a cheap search.  Small tasks are declared dear here, and their steps are counted."""

import numpy as np
import pytest
from entrants import to_tune

import verify_rates as vr
from verify_rates._job.experiment.question import Question
from verify_rates._job.tuning.one_experiment import enter, tune_experiment
from verify_rates._job.tuning.question.scope import Budget
from verify_rates._job.tuning.runs.runner import Runner
from verify_rates._job.tuning.runs.step_size_search import guess_start

pytestmark = pytest.mark.slow

ACCURACY = "held_out_accuracy"
PROBLEM = "softmax(samples=400, held_out=0.3, n=4, batch=8, shards=label)"
TASK = vr.Experiment("local_sgd(H=2)", PROBLEM, measure=ACCURACY, engine="numpy", seed=160)
GRID = 2.0 ** np.arange(-3, 4)


@pytest.fixture
def steps_run(monkeypatch):
    """Declare every run dear, and collect the steps of all its seeds.  No minimiser may be read."""
    steps, record = [], Runner.new_record

    def count(runner, run):
        found = record(runner, run)
        steps.append(run.seeds * int(found.steps[-1]))
        return found

    monkeypatch.setattr(Runner, "seconds_of_seed", lambda *_: 10.0)
    monkeypatch.setattr(Runner, "new_record", count)
    monkeypatch.setattr(f"{Question.__module__}.is_strongly_convex", lambda _: pytest.fail("x* was searched for"))
    return steps


def tune(experiment, budget=None):
    return tune_experiment(*to_tune(experiment, ACCURACY, 400, budget))


@pytest.mark.parametrize("method", ["local_sgd(H=2)", "fedavg(H=2)"])
def test_a_race_for_the_last_value_matches_a_grid_in_a_few_whole_runs(method, steps_run):
    task = TASK.replace(method=method, steps=48)

    def last_value(**values):
        return vr.simulate(task.replace(every=48, seeds=6, seed=1, **values)).values[ACCURACY][:, -1].mean()

    runs = tune(task, Budget(48, ACCURACY))
    assert sum(steps_run) <= 9 * 48 and runs.run["seeds"] == 3
    assert last_value(**runs.hyper) >= max(last_value(lr=rate) for rate in GRID) - 0.03


@pytest.mark.parametrize("method", ["local_sgd(H=2)", "fedavg(H=2)"])
def test_the_steps_to_an_accuracy_cost_less_than_a_grid_with_three_seeds(method, steps_run):
    task = TASK.replace(method=method, target="80%")

    def steps_of(**values):
        runs = vr.simulate(task.replace(steps=120, every=2, seeds=16, seed=1, **values))
        return runs.time_to()["simulated_steps"]

    runs, fewest = tune(task), min(steps_of(lr=rate) for rate in GRID)
    true = steps_of(**runs.hyper)
    assert sum(steps_run) <= 3 * len(GRID) * 120
    assert runs.interval[0] <= true <= runs.interval[1] and true <= 1.3 * fewest and runs.run["seeds"] == 3


def test_the_seeds_that_the_user_has_given_measure_dear_runs_too(steps_run):
    assert tune(TASK.replace(target="70%", seeds=6)).run["seeds"] == 6


@pytest.mark.parametrize("sampled", [None, 2])
def test_on_large_data_the_first_learning_rate_has_its_floor_below_the_target(sampled, monkeypatch):
    monkeypatch.setattr(Question, "has_costly_errors", True)
    gen = np.random.default_rng(0)
    X = gen.normal(size=(800, 4))
    data = X, X[:, 0] + gen.normal(size=800) > 0
    task = vr.Experiment("sgd", "logistic(lam=0.01, batch=4)", data=data, workers=8, sampled=sampled, target=0.01)
    entrant = enter(*to_tune(task, "function_gap", 400))
    gamma = guess_start(entrant.runner, entrant.complete(entrant.mildest)).gamma
    gaps = vr.simulate(task.replace(lr=gamma, steps=1500, engine="numpy")).values["function_gap"][0]
    assert 0.25 < gaps[len(gaps) // 2 :].mean() / (0.01 * gaps[0]) < 1

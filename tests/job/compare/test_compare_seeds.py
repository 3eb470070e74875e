"""Many seeds measure the times of a comparison."""

import math

import numpy as np
import pytest
from entrants import runner_of, sgd_on

import verify_rates as vr
from verify_rates._job.compare.answer.comparison import Comparison
from verify_rates._job.compare.answer.result import Basis, Point, Study
from verify_rates._job.pricing.settings import Choice
from verify_rates._job.tuning.runs.runner import Record, Run, Runner
from verify_rates.problems import get_problem

QUESTION = {"problem": "quadratic(d=2, mu=0.5, sigma2=1)", "latency": "1s", "prove": False, "engine": "numpy"}


def study(title, seconds, low, high):
    point = Point(1.0, seconds, low, high, {}, 0.1, tuned_steps=seconds)
    return Study(title, "a task", True, "", Basis.RUNS, "", [point], title=title)


def test_a_long_lead_with_a_wide_interval_is_undecided():
    studies = [study("Adam", 23.9, 6, 58), study("DiLoCo", 6.56, 5, 8)]
    text = " ".join(str(Comparison("latency", [1.0], "", studies)).split())
    assert "the seeds do not decide between Adam and DiLoCo" in text
    assert "tie" not in text


@pytest.mark.slow
def test_a_kept_study_serves_no_other_number_of_seeds():
    results = (vr.compare("gd", **QUESTION, accumulate=1, target=0.05, seeds=seeds) for seeds in (3, 5))
    assert [result.studies[0].points[0].tuned_seeds for result in results] == [3, 5]


@pytest.mark.slow
@pytest.mark.parametrize("schedule", ["constant", "linear"])
def test_many_seeds_measure_the_time_and_its_trace_unless_the_user_has_fixed_them(schedule, monkeypatch):
    question = QUESTION | {"accumulate": 1, "schedule": schedule, "target": 0.05}
    (fixed,) = vr.compare("gd", **question, seeds=8).studies
    result = vr.compare("gd", **question)
    (before,), (after,) = fixed.points, result.studies[0].points
    assert (before.tuned_seeds, after.tuned_seeds) == (8, 256)
    assert after.tuned_high / after.tuned_low < before.tuned_high / before.tuned_low
    assert result.studies[0].traces != fixed.traces
    (trace,) = result.studies[0].traces
    assert all(low <= error <= high for low, error, high in zip(trace.low, trace.error, trace.high, strict=True))
    monkeypatch.setattr(Runner, "record", None)
    assert vr.compare("gd", **question).to_json() == result.to_json()


@pytest.mark.slow
def test_a_time_that_many_seeds_do_not_reach_is_withdrawn(monkeypatch):
    def without_progress(runner, run, record=Runner.new_record):
        steps, values, drifts, _ = record(runner, run._replace(seeds=min(run.seeds, 8)))
        return Record(steps, values if run.seeds <= 16 else np.full_like(values, values[0, 0]), drifts)

    monkeypatch.setattr(Runner, "new_record", without_progress)
    (result,) = vr.compare(
        "gd", **QUESTION | {"problem": "quadratic(d=3, mu=0.5, sigma2=1)"}, accumulate=1, target=0.2
    ).studies
    assert math.isnan(result.points[0].tuned) and "cut" in result.shortfall


def test_the_seeds_of_a_model_run_only_once(monkeypatch):
    task = sgd_on(get_problem(QUESTION["problem"]), True, 0.01)
    runner = runner_of("gd", task, options={"engine": "numpy"})
    run = Run(Choice({}), 0.1, steps=4, every=2, seeds=4, seed=0)
    whole = runner.new_record(run)
    made = []

    def counted(runner, run, trials, of_trials=Runner._run_seeds):
        made.extend(trials)
        return of_trials(runner, run, trials)

    monkeypatch.setattr(type(task.problem), "runs_on_arrays", True, raising=False)
    monkeypatch.setattr(Runner, "_run_seeds", counted)
    runner.record(run._replace(seeds=2))
    assert runner.record(run).values == pytest.approx(whole.values)
    assert made == [0, 1, 2, 3]


@pytest.mark.exhaustive
def test_a_noisy_loss_gets_a_narrow_interval():
    """A plain PyTorch loop with 12 seeds misses the loss in 18 steps, and reaches it in 20, which take 20.8 s."""
    torch = pytest.importorskip("torch")
    from sklearn.datasets import load_digits

    torch.manual_seed(0)
    pixels, labels = map(torch.tensor, load_digits(return_X_y=True))
    parts = torch.randperm(len(labels)).split([200, 300, 400, 500, 397])
    *clients, test = [(pixels[part].float() / 16, labels[part]) for part in parts]
    model = torch.nn.Sequential(torch.nn.Linear(64, 32), torch.nn.ReLU(), torch.nn.Linear(32, 10))
    problem = vr.torch_problem(model, torch.nn.CrossEntropyLoss(), clients, batch=8, held_out=test)
    (point,) = vr.compare("adam", problem=problem, loss=0.3662, budget=32, accumulate=4, latency="1s").studies[0].points
    assert point.tuned_high < 2 * point.tuned_low
    assert 15 < point.tuned < 28

"""A tuning ends with its budget of work.  It then gives what it knows, says so, and no winner is named."""

import math

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._job.tuning import caches, one_experiment
from verify_rates._job.tuning.runs import entrant, runner
from verify_rates._job.tuning.runs.allowance import Allowance
from verify_rates._job.tuning.runs.divergence import Trend
from verify_rates.solvers._caching.result_cache import Kept

NOISY = "quadratic(n=4, d=8, mu=0.05, sigma2=0.002, zeta2_star=0.1)"
USED_UP = "has used up its budget of work"
RACES = {
    "a learning rate": ["gd", "delayed_sgd(tau=4)"],
    "a momentum": ["sgd_momentum", "delayed_sgd(tau=4)"],
    "a share": ["choco_sgd(compressor=topk:4, topology=ring)", "delayed_sgd(tau=8)"],
}


@pytest.fixture
def allowances(monkeypatch):
    """Those of all tunings, in their order.  No result is kept between calls."""
    made = []
    monkeypatch.setattr(one_experiment, "store_of_setup", lambda *_: Kept())
    monkeypatch.setattr(caches, "_open_cache", lambda *_: Kept())
    monkeypatch.setattr(entrant, "Allowance", lambda total: made.append(Allowance(total)) or made[-1])
    return made


def race(methods):
    experiment = vr.Experiment("gd", NOISY, target=0.01, seeds=4)
    answer = vr.guarantee(experiment, over={"method": methods}, prove=False, jobs=1)
    return " ".join(str(answer).split()), answer.to_frame()


def limit_work(monkeypatch, seconds):
    monkeypatch.setattr(entrant.Entrant, "_allowed_seconds", lambda _: seconds)


def test_a_run_is_paid_once_and_then_only_for_its_further_steps():
    allowance = Allowance(lambda: 8.0)
    for run, seconds in [("a", 2), ("a", 2), ("b", 1), ("b", 3), ("b", 2)]:
        allowance.pay(run, seconds)
    assert allowance.left == 3 and allowance.allows_trial() and allowance.allows(99, "a")
    assert not allowance.has_run_out
    allowance.pay("c", 1)
    assert allowance.allows(2) and not allowance.allows_trial() and allowance.has_run_out


@pytest.mark.exhaustive(in_ci=["a learning rate"])
@pytest.mark.parametrize("kind", RACES)
def test_a_race_without_enough_work_says_so_and_names_no_winner(kind, allowances, monkeypatch):
    text, whole = race(RACES[kind])
    assert USED_UP not in text and "* first" in text
    needed = max(one.spent for one in allowances)
    for share in (0.6, 0.3, 0.1, 0):
        allowances.clear()
        limit_work(monkeypatch, share * needed)
        text, rows = race(RACES[kind])
        assert USED_UP in text and "*" not in text
        assert max(one.spent for one in allowances) < needed
        assert not np.isinf(rows.tuned_steps).any()  # which would say that the target is never reached
        assert not (rows.tuned_steps < whole.tuned_steps / 1.5).any()


@pytest.mark.exhaustive(in_ci=["constant"])
@pytest.mark.parametrize("schedule", ["constant", "linear"])
def test_a_comparison_without_work_still_answers_on_every_network(schedule, allowances, monkeypatch):
    limit_work(monkeypatch, 0)
    options = {"problem": NOISY, "target": 0.01, "latency": ["1ms", "1s"], "schedule": schedule, "seeds": 3}
    result = vr.compare(["gd", "local_sgd"], prove=False, jobs=1, **options)
    assert USED_UP in " ".join(str(result).split())
    assert all(study.doubts and len(study.points) == 2 for study in result.studies)
    assert not any(math.isinf(point.tuned) for study in result.studies for point in study.points)


@pytest.mark.slow
def test_a_rise_is_followed_only_as_far_as_the_work_lasts(allowances, monkeypatch):
    lengths, trend, simulate = [], runner.Runner._trend, runner.Runner._simulate_run

    def always_rising(*arguments, **named):
        found = trend(*arguments, **named)
        return Trend.RISING if found is Trend.SETTLED else found

    def simulate_and_note(self, *arguments):
        history = simulate(self, *arguments)
        lengths.append(history.steps[-1])
        return history

    monkeypatch.setattr(runner.Runner, "_trend", always_rising)
    monkeypatch.setattr(runner.Runner, "_simulate_run", simulate_and_note)
    limit_work(monkeypatch, 0.02)
    text, rows = race(["gd"])
    assert USED_UP in text and math.isnan(rows.tuned_steps.iloc[0])
    assert runner.STABILITY_LENGTHS[0] < max(lengths) < runner.FOLLOWING[-1] * runner.STABILITY_LENGTHS[0]


@pytest.mark.slow
def test_a_predicted_run_that_would_use_up_the_work_is_left_out(allowances, monkeypatch):
    lengths, record = [], runner.Runner.new_record
    monkeypatch.setattr(runner.Runner, "new_record", lambda *given: lengths.append(given[-1].steps) or record(*given))
    monkeypatch.setattr(entrant, "LONGEST_RUN_SECONDS", 0)
    limit_work(monkeypatch, 0.003)
    slow = vr.Experiment("gd", "quadratic(n=2, d=4, mu=0.001)", measure="distance", target=1e-4)
    text = str(vr.guarantee(slow, over={"workers": [2]}, prove=False, jobs=1))
    assert "predicted" in text and f"over {entrant.LEAST_STEPS}" in text
    assert max(lengths) < 2 * entrant.LEAST_STEPS

"""A sweep holds its samples once, searches for x* once, and makes each run once."""

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._job.guarantees.grid import read_settings
from verify_rates._job.guarantees.sweep import error_runs
from verify_rates._plots.race import errors_of_runs
from verify_rates._support.calls import once_for_each_object, public_call
from verify_rates.problems.families import _sharing, glm, softmax
from verify_rates.solvers._caching import result_cache
from verify_rates.solvers._caching.setup_cache import SWITCH
from verify_rates.solvers._engine import run, run_cache

pytestmark = pytest.mark.slow

PROBLEM = "softmax(samples=400, held_out=0.3, n=4, batch=8, lam=0.01, similarity=0%)"
TASK = vr.Experiment("sgd", PROBLEM, measure="held_out_accuracy", target="80%", engine="numpy")


def record_calls(monkeypatch, owner, name):
    calls, function = [], getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *arguments, **more: calls.append(arguments) or function(*arguments, **more))
    return calls


@pytest.fixture
def problems_of(monkeypatch):
    monkeypatch.setattr(_sharing, "LARGE", 1)
    return lambda **over: [setting.experiment.problem for setting in read_settings(TASK, over)]


@pytest.fixture
def empty_cache(monkeypatch, tmp_path):
    monkeypatch.setenv(SWITCH, "1")
    monkeypatch.setattr(result_cache, "folder", lambda: tmp_path / "cache")


def count(things):
    return len(set(map(id, things)))


def test_settings_share_their_problem_and_splits_their_minimiser_and_test_set(problems_of, monkeypatch):
    searches = record_calls(monkeypatch, softmax.Softmax, "_minimiser")
    problems = problems_of(method=["sgd", "local_sgd(H=2)"], similarity=["0%", "50%", "100%"])
    assert count(problems) == count([TASK.problem.A, *(one.A for one in problems)]) == 3
    assert count(one._test.A for one in problems) == 1
    _sharing.find_shared_minimisers(problems)
    assert len(searches) == 1 and all("constants" in vars(one) for one in problems)
    for shared in problems[:3]:
        alone = vr.get_problem(**shared.describe()).constants
        for name in ("L", "L_max", "zeta2_star", "sigma2_star", "f_star", "x_star"):
            np.testing.assert_allclose(getattr(shared.constants, name), getattr(alone, name), rtol=1e-7, atol=1e-9)


@pytest.mark.parametrize("over", [{"lam": [0.1, 0.01]}, {"weights": ["1|1|1|9", "9|1|1|1"]}, {"samples": [200, 240]}])
def test_another_objective_gets_its_own_minimiser(over, problems_of):
    for shared in problems_of(**over):
        alone = vr.get_problem(**shared.describe()).constants
        assert shared.constants.L == alone.L and np.array_equal(shared.constants.x_star, alone.x_star)


def test_sparse_splits_search_once_although_their_weights_differ_a_little(monkeypatch):
    monkeypatch.setattr(_sharing, "LARGE", 1)
    searches = record_calls(monkeypatch, glm.DataProblem, "_minimiser")
    experiment = vr.Experiment("sgd", "logistic(data=a9a, samples=4001, lam=0.01)")
    problems = [one.experiment.problem for one in read_settings(experiment, {"workers": [2, 3]})]
    gaps = [one.constants.f_star for one in problems]
    assert len(searches) == 1 and gaps[0][1] != pytest.approx(gaps[1][1], rel=1e-9)
    assert gaps[1] == pytest.approx(vr.get_problem(**problems[1].describe()).constants.f_star, rel=1e-13)


def test_other_batches_need_no_new_eigenvalues(problems_of, monkeypatch):
    found = record_calls(monkeypatch, glm, "spectra")
    small, large = (one.constants for one in problems_of(batch=[2, 4]))
    assert len(found) == 1 and small.sigma2_star == pytest.approx(2 * large.sigma2_star)


def test_experiments_outside_a_sweep_share_no_samples(problems_of):
    problems_of(batch=[2, 4])
    assert TASK.replace(batch=2).problem.A is not TASK.problem.A


def test_a_result_is_kept_only_while_its_object_and_the_call_last():
    total, A = once_for_each_object(lambda A: [A.sum()]), np.ones(3)
    with public_call():
        assert total(A) is total(A)
        assert [total(np.full(3, k))[0] for k in range(5)] == [0, 3, 6, 9, 12]  # they may get the same address
    A *= 2
    assert total(A) == [6] and total(A) is not total(A)


@pytest.mark.usefixtures("empty_cache")
def test_runs_with_sampled_workers_are_kept(monkeypatch):
    made = record_calls(monkeypatch, run, "run_on")
    task = TASK.replace(lr=0.03, steps=300, seeds=2)
    with run_cache.keeping_runs():
        two, three, again = (vr.simulate(task.replace(sampled=size)) for size in (2, 3, 2))
    assert sum(plan.steps > 1 for _, _, plan, *_ in made) == 2
    assert again == two and not np.array_equal(two.final["x"], three.final["x"])


@pytest.mark.usefixtures("empty_cache")
@pytest.mark.exhaustive(in_ci=["options0"])
@pytest.mark.parametrize("options", [{}, {"sampled": 2}])
def test_a_figure_reads_the_runs_that_were_measured(options, monkeypatch, tmp_path):
    monkeypatch.setattr(run_cache, "LEAST_RECORDED_SECONDS", 0)
    task = TASK.replace(lr=0.5, seeds=4, **options)
    checks = vr.guarantee(task, over={"method": ["sgd", "local_sgd(H=2)"]}, prove=False, tune=True, jobs=1)
    tuned = [one.tuned for one in checks.values()]
    drawn, made = [], record_calls(monkeypatch, run, "run_on")
    monkeypatch.setattr(error_runs, "with_early_records", lambda history, *_: history)
    monkeypatch.setattr(
        errors_of_runs, "make_runs", lambda *given: drawn.append(error_runs.make_runs(*given)) or drawn[-1]
    )
    checks.plot_errors(tmp_path / "errors.png", x="steps")
    assert len(drawn) == 2 and all(seeds[0][0] != tuned[0].seed for _, _, _, seeds, *_ in made)
    for history, experiment in zip(drawn, tuned, strict=True):
        repeated = vr.simulate(experiment)
        assert not history.final and repeated.final["x"].any()
        for name in ("steps", "bits", "rounds", "values"):
            np.testing.assert_equal(getattr(history, name), getattr(repeated, name))

"""On large data, a search estimates its gaps from a sample, and tuned times take float32.  Checked runs do neither."""

from types import SimpleNamespace

import numpy as np
import pytest
from scipy import sparse

import verify_rates as vr
from verify_rates._job.guarantees.gathering import scope_of
from verify_rates._job.tuning import prediction
from verify_rates._job.tuning.one_experiment import enter
from verify_rates._job.tuning.runs.remarks import explain_shortfall
from verify_rates._job.tuning.runs.step_size_search import Ending
from verify_rates._job.tuning.runs.tuner import Tuner
from verify_rates.problems import get_problem
from verify_rates.problems.families import _many_models, _sampled_gap
from verify_rates.solvers._engine import run
from verify_rates.solvers._engine.batched_measures import quick_errors, rough_errors

pytestmark = pytest.mark.slow

ROWS = _sampled_gap.LEAST_SAVING * _sampled_gap.SAMPLED_ROWS


def problem_of(family="logistic", rows=ROWS, outliers=0, batch=4):
    generator = np.random.default_rng(0)
    A = generator.normal(size=(rows, 4))
    y = np.sign(A @ [1, -2, 0.5, 1] + generator.logistic(size=rows))
    A[:outliers] *= 1000
    return get_problem(family, data=(A, y), n=2, lam=0.01, batch=batch)


@pytest.fixture(scope="module")
def problem():
    return problem_of()


def gaps(problem, *, is_rough):
    with rough_errors(allowed=is_rough):
        return vr.simulate("sgd(lr=0.3)", problem, steps=60, every=3, seeds=2).values["function_gap"]


@pytest.mark.parametrize("family", ["logistic", "ridge", "svm"])
def test_the_relative_error_is_small_at_any_distance(family):
    problem = problem_of(family)
    centre = problem.constants.x_star
    points = centre + np.geomspace(1e-5, 10, 7)[:, None] * np.random.default_rng(1).normal(size=(7, 4))
    exact = [problem.value(x) - problem.value(centre) for x in points]
    assert problem._rough_gaps_at(points) == pytest.approx(exact, rel=0.06, abs=0)


def test_runs_are_rough_only_where_that_is_allowed(problem):
    exact, rough = (gaps(problem, is_rough=is_rough) for is_rough in (False, True))
    assert rough == pytest.approx(exact, rel=0.06) and rough != pytest.approx(exact, rel=1e-4)


@pytest.mark.parametrize(
    "options",
    [{"family": "ridge", "outliers": 1}, {"rows": ROWS - 2}, {"batch": None}, {"family": "nonconvex_logistic"}],
)
def test_outliers_small_data_and_exact_gradients_keep_exact_errors(options):
    problem = problem_of(**options)
    assert np.array_equal(gaps(problem, is_rough=True), gaps(problem, is_rough=False), equal_nan=True)


@pytest.mark.exhaustive
def test_compiled_code_gives_the_same_estimates(problem):
    with rough_errors():
        compiled = vr.simulate("sgd(lr=0.3)", problem, steps=60, every=3, seeds=2, engine="numba")
    assert compiled.values["function_gap"] == pytest.approx(gaps(problem, is_rough=True))


@pytest.mark.parametrize(
    ("options", "measure", "error"),
    [
        ({}, "function_gap", "about 25 %"),
        ({}, "distance", "25 %"),
        ({"rows": 500}, "function_gap", "25 %"),
        ({"batch": None}, "function_gap", "25 %"),
    ],
)
def test_the_error_of_runs_that_miss_their_target_is_called_an_estimate(options, measure, error):
    question = vr.Experiment("gd", problem_of(**options), measure=measure).question
    tuned = SimpleNamespace(ending=Ending.FLOOR, convergence=SimpleNamespace(relative_error=0.25))
    runner = SimpleNamespace(measure_name=measure, absolute_error=lambda share: share)
    entrant = SimpleNamespace(question=question, problem=question.problem, runner=runner, given_rate=0.1)
    reason = explain_shortfall(entrant, tuned)
    assert reason == f"at the given learning rate, the error stays at {error} of its start"


def test_a_tuned_time_is_that_of_exact_errors_and_needs_no_costly_model(problem, monkeypatch):
    shares, run_on = {}, run.run_on

    def watched(engine, dtype, plan, seeds, *rest):
        shares.setdefault(seeds[0][0], set()).add(plan.measured_share)
        return run_on(engine, dtype, plan, seeds, *rest)

    monkeypatch.setattr(run, "run_on", watched)
    monkeypatch.setattr(prediction, "CHEAP_MODEL", 0)
    monkeypatch.setattr(prediction, "get_model", None)
    e = vr.Experiment("sgd", problem, steps=10, seeds=4, target=0.3, engine="numpy")
    answer = vr.guarantee(e, prove=False)
    tuned = answer.tuned
    assert shares[tuned.seed] == {1} and min(shares[e.seed]) == 1 / _sampled_gap.LEAST_SAVING
    assert vr.simulate(tuned).time_to()["simulated_steps"] == answer.time_to()["tuned_steps"]


@pytest.mark.parametrize("storage", [np.asarray, sparse.csr_array])
@pytest.mark.parametrize("scale", [1, 1e4])
def test_quick_gaps_keep_three_digits_at_any_distance_and_scale(storage, scale, monkeypatch):
    monkeypatch.setattr(_many_models, "MOST_KEPT", 100_000)  # dense rows are converted in each pass
    generator = np.random.default_rng(0)
    A = generator.normal(size=(5003, 40)) * (generator.random((5003, 40)) < 0.05)
    A[:, :2] += scale * (generator.random((5003, 1)) < 0.3)  # their weights nearly cancel
    y = np.sign(A[:, 2:].sum(axis=1) + A[:, 0] - A[:, 1] + generator.logistic(size=5003))
    problem = get_problem("logistic", data=(storage(A), y), n=3, lam=0.01, batch=4)
    moves = np.geomspace(1e-3, 1e3, 25)[:, None] * generator.normal(size=(25, 40))
    moves[:, 1] = -moves[:, 0]
    points = problem.constants.x_star + moves
    exact = [problem.value(x) - problem.constants.f_star[0] for x in points]
    assert problem._quick_gaps_at(points) == pytest.approx(exact, rel=1e-3, abs=0)


def test_only_the_tuner_takes_float32(problem, monkeypatch):
    exact = gaps(problem, is_rough=False)
    with quick_errors():
        quick = gaps(problem, is_rough=False)
    assert quick == pytest.approx(exact, rel=1e-4) and quick != pytest.approx(exact, rel=1e-10)

    monkeypatch.setattr(type(problem), "_quick_gaps_at", None)
    assert vr.guarantee(vr.Experiment("sgd(lr=0.3)", problem, steps=60, seeds=2)).verdict == "passed"


def test_the_tuners_limit_follows_the_engines_estimate():
    def limit(columns, **options):
        generator = np.random.default_rng(0)
        A = (generator.random((8000, columns)) < 0.2).astype(float)
        asked = vr.Experiment("gd", "logistic", data=(A, A[:, 0]), **options)
        entrant = enter(asked.replace(measure="function_gap"), scope_of(asked))
        return Tuner(entrant).step_limit(entrant.mildest, has_rival=True)

    assert limit(112) > 20_000  # its rows are stored as bits
    assert 200 < limit(400) < limit(112) / 4
    assert limit(4, engine="numpy") == 3750

"""What softmax does on large dense data equals its plain way, and nobody waits for a minimiser without need."""

import numpy as np
import pytest
from entrants import to_tune

import verify_rates as vr
from verify_rates._job.tuning.one_experiment import tune_experiment
from verify_rates.problems import get_problem
from verify_rates.problems._classes import right_answers
from verify_rates.problems._gradient_accumulation import accumulated, with_full_passes
from verify_rates.problems._known_constants import global_constants
from verify_rates.problems._minimisers import minimiser_error
from verify_rates.problems.families import _dense_scores, _softmax_newton, glm, softmax
from verify_rates.problems.families._dense_scores import Accuracies

pytestmark = pytest.mark.slow


def draw(seed: int, *, is_raw: bool = False, **options):
    gen = np.random.default_rng(seed)
    classes = int(gen.integers(2, 9))
    y = np.r_[np.arange(classes), gen.choice(classes, 700, p=gen.dirichlet(np.full(classes, 0.5)))]
    A = (gen.normal(size=(classes, 20))[y] + gen.normal(size=(len(y), 20)) + 1) * 0.8 ** np.arange(20)
    A *= 10.0 ** gen.integers(-2, 5, 20) if is_raw else 1
    options = {"n": 3, "lam": 10 ** gen.uniform(-5, -2), "weights": "1|2|5", "batch": 8} | options
    return get_problem("softmax", data=(A, y), held_out=0.3, **options)


@pytest.fixture
def searches(monkeypatch):
    """The problems whose minimisers have been searched for."""
    started, search = [], softmax.Softmax._minimiser
    monkeypatch.setattr(
        softmax.Softmax, "_minimiser", lambda self, moments: started.append(self) or search(self, moments)
    )
    return started


@pytest.mark.exhaustive(in_ci=["False-0", "False-1", "True-2"])
@pytest.mark.parametrize("seed", range(15))
@pytest.mark.parametrize("is_raw", [False, True])
def test_the_search_in_float32_finds_the_minimiser_of_the_plain_one(seed, is_raw, monkeypatch):
    plain, large = draw(seed, is_raw=is_raw), draw(seed, is_raw=is_raw)
    x_star = plain.constants.x_star
    monkeypatch.setattr(softmax, "LARGE", 0)
    monkeypatch.setattr(_softmax_newton, "ORDER", 40)  # so that some axes keep the mean curvature
    if not is_raw:
        monkeypatch.delattr(softmax, "newton")  # no step in float64 may be needed
    apart = np.linalg.norm(large.constants.x_star - x_star)
    assert apart <= minimiser_error(plain) + minimiser_error(large)
    assert apart <= 1e-3 * np.linalg.norm(x_star) if is_raw else apart <= 1e-6 * np.linalg.norm(x_star)


def test_a_search_that_float32_leaves_unfinished_goes_on_in_float64(monkeypatch):
    x_star = draw(0).constants.x_star
    monkeypatch.setattr(softmax, "LARGE", 0)
    monkeypatch.setattr(_softmax_newton, "MOST_STEPS", 2)
    np.testing.assert_allclose(draw(0).constants.x_star, x_star, atol=1e-9)


@pytest.mark.parametrize("scale", [1.0, 1e-30, 1e-50, 1e30, 1e200])
def test_accuracies_in_float32_are_those_in_float64(scale):
    gen = np.random.default_rng(0)
    A, y, models = gen.normal(size=(1200, 40)), gen.integers(4, size=1200), gen.normal(size=(6, 40, 4))
    models[1] = 0
    models[2, :, 1] = models[2, :, 2]
    models[3, 0, 0] = np.nan
    A[:200] -= np.outer(A[:200] @ (apart := models[0, :, 0] - models[0, :, 1]), apart) / (apart @ apart) * (1 - 1e-8)
    for samples, points in ((A, scale * models), (scale * A, models)):
        with np.errstate(all="ignore"):
            exact = [right_answers(samples @ model, y) / len(y) for model in points]
        np.testing.assert_array_equal(Accuracies(samples, y).of(points), exact)


def test_runs_on_large_data_measure_what_plain_ones_do(monkeypatch):
    def run():
        asked = {"steps": 20, "seeds": 2, "engine": "numpy", "measures": ["held_out_accuracy", "function_gap"]}
        return vr.simulate("local_sgd", draw(1), {"lr": 0.1, "H": 4}, **asked).values

    monkeypatch.setenv("VERIFY_RATES_KEEP_THEOREMS", "0")
    plain = run()
    monkeypatch.setattr(softmax, "LARGE", 0)
    monkeypatch.setattr(glm, "LARGE", 0)
    monkeypatch.setattr(softmax, "_IN_CACHE", 0)
    monkeypatch.setattr(_dense_scores, "SMALL_PRODUCT", 7000)  # so that there are several blocks
    large = run()
    np.testing.assert_array_equal(large["held_out_accuracy"], plain["held_out_accuracy"])
    np.testing.assert_allclose(large["function_gap"], plain["function_gap"], rtol=1e-9)
    problem = draw(1)
    points = problem.constants.x_star + np.outer([0, 1e-4, 0.1, 10], np.cos(np.arange(problem.d)))
    gaps = [problem.value(x) - problem.constants.f_star[0] for x in points]
    np.testing.assert_allclose(problem._quick_gaps_at(points), gaps, rtol=1e-3, atol=1e-14)


@pytest.mark.parametrize("engine", ["numpy", "numba"])
def test_runs_search_for_the_minimiser_only_if_they_measure_by_it(engine, searches):
    problem = draw(0)
    vr.simulate("sgd", problem, {"lr": "1/L"}, steps=3, measures=["held_out_accuracy", "loss"], engine=engine)
    assert not searches
    runs = vr.simulate("sgd", problem, {"lr": "1/L"}, steps=3, measures=["function_gap"], engine=engine)
    assert runs.values["function_gap"][0, 0] == pytest.approx(
        problem.value(problem.start) - problem.constants.f_star[0]
    )
    assert searches == [problem]


def test_tuning_for_an_accuracy_on_large_data_needs_no_minimiser(searches, monkeypatch):
    monkeypatch.setattr("verify_rates._job.experiment.question.MUCH_DATA", 0)
    options = {"measure": "held_out_accuracy", "target": "70%", "engine": "numpy", "seeds": 4}
    experiment = vr.Experiment("sgd", draw(0), **options)
    tuned = tune_experiment(*to_tune(experiment, "held_out_accuracy", 200))
    assert tuned.steps < 200 and not searches


def test_other_batches_share_one_search(searches):
    problem = draw(0)
    larger, exact = accumulated(problem, 4), with_full_passes(problem)
    assert global_constants(larger).sigma2_sup == pytest.approx(global_constants(problem).sigma2_sup / 4)
    assert not searches
    assert larger.constants.sigma2_star == pytest.approx(problem.constants.sigma2_star / 4)
    assert exact.constants.sigma2_star == exact.constants.sigma2_sup == 0
    assert minimiser_error(larger) == minimiser_error(problem) > 0
    assert len(searches) == 1

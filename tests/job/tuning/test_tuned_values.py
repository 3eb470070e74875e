"""A method races with all its declared values tuned, in a sweep, in a comparison and in a figure."""

import math
import re

import numpy as np
import pytest
from entrants import to_tune

import verify_rates as vr
from verify_rates._browse.listing import paper_modules
from verify_rates._job.experiment.runs import first_step
from verify_rates._job.tuning.one_experiment import tune_experiment
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.runner import Runner
from verify_rates.solvers._engine import engine_choice
from verify_rates.solvers.method import get_method

pytestmark = pytest.mark.slow

STIFF = "quadratic(n=4, d=8, mu=0.01)"
OPTIMISERS = {slug: module.PAPER.optimiser for slug, module in paper_modules().items() if module.PAPER.optimiser}


@pytest.fixture(autouse=True)
def without_stored_tunings(monkeypatch):
    monkeypatch.setenv("VERIFY_RATES_KEEP_THEOREMS", "0")


def experiment(method, problem=STIFF, **options):
    return vr.Experiment(method, problem, **{"measure": "distance", "target": 0.001, "engine": "numpy"} | options)


def tune(e, max_steps=400):
    return tune_experiment(*to_tune(e, e.measure, max_steps))


def test_a_sweep_and_a_comparison_find_the_momentum_of_theory():
    e = experiment("heavy_ball")
    polyak = tune(e.replace(lr=4 / 1.1**2, beta=(0.9 / 1.1) ** 2))
    tuned = tune(e)
    assert list(tuned.hyper) == ["gamma", "beta"] and tuned.steps <= polyak.steps < math.inf
    (point,) = vr.compare([e], latency="1s", bandwidth="1Gbit/s", prove=False, jobs=1).studies[0].points
    assert (point.tuned_steps, point.tuned_settings) == (tuned.steps, {"beta": tuned.hyper["beta"]})
    assert point.tuned == pytest.approx(point.predicted, rel=0.5)  # the model is asked at the tuned momentum


@pytest.mark.exhaustive
def test_a_given_value_stays_and_the_tuned_ones_repeat_the_time():
    e = experiment("slowmo(H=2, alpha=1)")
    tuned = tune(e)
    assert list(tuned.hyper) == ["gamma", "beta"] and 2 * tuned.steps < tune(e.replace(beta=0)).steps
    again = e.replace(arrival="first", **tuned.hyper, **tuned.run)
    assert vr.simulate(again).time_to()["simulated_steps"] == tuned.steps


def test_three_tuned_values_stand_in_the_table():
    answer = vr.guarantee(experiment("triple_momentum", target=0.3, steps=20), prove=False)
    assert re.search(r"gamma=\S+ \w+=\S+ \w+=\S+", str(answer))


def test_a_memory_that_diverges_at_its_default_gets_a_time():
    e = experiment("diana(delta=0.125)", "quadratic(n=4, d=8, mu=0.5, zeta2_star=1)", target=0.2, seeds=3)
    tuned = tune(e, max_steps=40)
    assert tuned.hyper["beta"] < 0.25 and tuned.steps < math.inf


def test_a_miss_keeps_its_best_values_and_the_work_is_limited(monkeypatch):
    runs, record = [], Runner.new_record
    monkeypatch.setattr(Runner, "new_record", lambda *given: runs.append(given) or record(*given))
    monkeypatch.setattr(Entrant, "_allowed_seconds", lambda _: 0.002)
    e = experiment("heavy_ball", target=1e-9)
    tuned = tune(e, max_steps=10)
    assert math.isnan(tuned.steps) and len(runs) < 12
    (errors,) = vr.simulate(e.replace(**tuned.hyper, **tuned.run)).values["distance"]
    assert errors[-1] < errors[0]


def test_a_given_start_is_tuned_if_the_minimiser_is_zero():
    problem = vr.get_problem("ridge", data=(np.tile(np.diag([1.0, 2.0]), (2, 1)), np.array([1, 1, -1, -1.0])), n=1)
    assert tune(experiment("gd", problem, x0=[1, 1])).steps < 20


@pytest.mark.parametrize(("usual_jobs", "first_engine"), [(1, "numpy"), (9, "numba")])
def test_the_engine_counts_all_runs_of_a_search(usual_jobs, first_engine, monkeypatch):
    monkeypatch.setattr(engine_choice, "SEARCH_SECONDS", 0.001)
    monkeypatch.setattr(engine_choice, "USUAL_JOBS", usual_jobs)
    with engine_choice.one_search():
        engines = [vr.simulate("gd", "quadratic", {"gamma": 0.1}, steps=5).settings["engine"] for _ in range(9)]
    assert (engines[0], engines[-1]) == (first_engine, "numba")


@pytest.mark.parametrize("steps", [None, 50])
def test_a_list_of_candidates_gets_the_calls_that_try_them(steps):
    with pytest.raises(vr.UsageError, match=r"leave beta out to have it tuned.*over=\{'beta': \[0, 0.5, 0.9\]\}"):
        vr.guarantee(experiment("sgd_momentum(beta=[0, 0.5, 0.9])", steps=steps))


@pytest.mark.parametrize(
    ("method", "parts"),
    [
        ("cold", {"compressor": "topk(k=2)", "topology": "ring"}),
        ("demo", {"compressor": "dct_topk(k=1)"}),
        ("diana", {"compressor": "randk(k=2, scaled=true)"}),
        ("zero_one_adam", {"compressor": "norm_sign"}),
    ],
)
def test_one_refusal_names_all_that_is_missing(method, parts):
    with pytest.raises(vr.UsageError) as refusal:
        vr.guarantee(experiment(method))
    assert str(refusal.value).endswith(", ".join(f"{name}={text!r}" for name, text in parts.items()) + ".")
    first_step(experiment(method, **parts))


@pytest.mark.exhaustive(in_ci=["dgc"])
@pytest.mark.parametrize("slug", OPTIMISERS)
def test_each_papers_method_gets_a_tuned_time_or_a_true_reason(slug):
    paper = OPTIMISERS[slug]
    method = get_method(paper.method)
    hyper = {name: value for name, value in {"H": 4, "tau": 1}.items() if name in method.hyper._fields}
    compressor = method.compressor if method.compressor in ("sign", "norm_sign", "logarithmic") else "topk:2"
    parts = {"topology": "ring"} if paper.topology else {}
    if paper.compressor:
        parts["compressor"] = "randk:2" if method.compressor == "randk" else compressor
    e = experiment(method, "quadratic(n=4, d=8, mu=0.2)", hyper=hyper, target=0.03, **parts)
    tuned = tune(e, max_steps=100)
    errors = vr.simulate(e.replace(**tuned.hyper, **tuned.run)).values["distance"].mean(axis=0)
    if tuned.shortfall:
        assert "error" in tuned.shortfall and errors[len(errors) // 2 :].max() > 0.03 * errors[0]
    else:
        assert errors.min() <= 0.03 * errors[0]

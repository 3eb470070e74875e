"""How a comparison shares out its work, and what it tells the user meanwhile."""

import gc
import json

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._job.compare import work
from verify_rates._job.compare.proofs import stated, verdict
from verify_rates._job.pricing.number_formats import format_number
from verify_rates._job.tuning.runs import runner
from verify_rates._support.garbage import collected_rarely
from verify_rates._work.time_left import Estimate, Log, followed
from verify_rates.errors import Unsupported
from verify_rates.problems._data.datasets import _of_scikit_learn
from verify_rates.solvers._engine import engine_choice

SMALL = {"problem": "quadratic(d=2, mu=0.5)", "latency": "10ms", "accumulate": 1}


class Planned(Exception):
    """It carries the pieces of work and the number of processes."""


def planned(monkeypatch, methods, **options):
    def stop(_, pieces, processes, *__):
        raise Planned(pieces, processes)

    monkeypatch.setattr(work, "shared_out", stop)
    with pytest.raises(Planned) as plan:
        vr.compare(methods, **SMALL, **options)
    return plan.value.args


@pytest.mark.slow
@pytest.mark.parametrize(("jobs", "processes"), [(1, 1), (2, 2), (8, 2)])
def test_each_method_is_one_piece_of_work(monkeypatch, jobs, processes):
    pieces, used = planned(monkeypatch, ["gd", "local_sgd"], jobs=jobs)
    assert len(pieces) == 2 and used == processes


@pytest.mark.slow
def test_a_study_logs_all_its_stages(monkeypatch):
    (study,), _ = planned(monkeypatch, "local_sgd(H=2)", jobs=1, engine="numpy")
    log = study.args[1]
    with followed([log]):
        assert study()[0].finding
        assert len(log.begun()) == log.stages


def test_sgd_comes_first_and_then_the_longest_study(monkeypatch):
    pieces, _ = planned(monkeypatch, ["heavy_ball", "local_sgd", "gd"], jobs=1)
    assert [piece.args[0].label for piece in pieces] == ["gd", "local_sgd", "heavy_ball"]


@pytest.mark.slow
def test_predictions_are_told_before_any_run_and_the_cheapest_comes_first(monkeypatch, caplog):
    def run(*_):
        raise Planned

    monkeypatch.setenv("VERIFY_RATES_PROGRESS", "1")
    monkeypatch.setattr(runner.Runner, "record", run)
    with pytest.raises(Planned):
        vr.compare(["local_sgd", "gd", "adam"], **SMALL, engine="numpy")
    alone = vr.compare(["gd", "local_sgd"], **SMALL, engine="numpy", predict_only=True).studies
    told = [
        f"{one.title} on quadratic is predicted to need {format_number(one.points[0].predicted)} s" for one in alone
    ]
    assert caplog.messages[:2] == [f"verify-rates: {line}." for line in told]


@pytest.mark.slow
def test_the_verdict_on_a_stored_theorem_needs_no_search(monkeypatch):
    monkeypatch.setattr(verdict, "examine", None)
    assert vr.compare("ef_sgd", **SMALL, delta=0.5, engine="numpy").verdict == "consistent"


@pytest.mark.slow
@pytest.mark.parametrize("method", ["gd", "local_sgd"])
def test_a_stored_verdict_is_that_of_a_new_search(monkeypatch, method):
    (study,), _ = planned(monkeypatch, method, jobs=1)
    bounded = stated.find_stated_bound(study.args[0], [])
    outcome, sentence, _ = json.loads(verdict.STORED.read_text())[verdict.verdict_key(bounded)]
    assert verdict.search_counterexample(bounded)[:2] == [outcome, sentence], "run make verdicts"


@pytest.mark.slow
def test_an_engine_that_cannot_run_the_method_is_refused(monkeypatch):
    monkeypatch.setattr(engine_choice, "_needs_arrays", lambda _: "for this step")
    with pytest.raises(Unsupported, match="engine='numpy'"):
        vr.compare("gd", **SMALL, prove=False, engine="numba", jobs=1)


def test_the_time_left_does_not_extrapolate_the_slow_start(tmp_path):
    long = Log(weight=3, stages=3, file=tmp_path / "log")
    on_a_cluster = Log(weight=1, stages=3, file=tmp_path / "elsewhere" / "log")
    estimate = Estimate([long, on_a_cluster])
    on_a_cluster.begin("unseen")
    long.begin("first")
    assert estimate.at(0) == ("first", 0)
    long.begin("second")
    assert estimate.at(100) == ("second", 0.25)
    long.begin("third")
    assert estimate.at(110) == ("about 20 s left; third", 0.5)
    long.is_finished = True
    assert estimate.at(460) == ("about 3 minutes left; working", 0.75)


def test_the_collection_of_garbage_is_left_as_it_was():
    usual = gc.get_threshold()
    with pytest.raises(KeyboardInterrupt), collected_rarely():
        raise KeyboardInterrupt
    assert gc.get_threshold() == usual


@pytest.mark.slow
@pytest.mark.parametrize("file", [("digits", ".csv.gz", 0), ("breast_cancer", ".csv", 1)])
def test_the_data_are_those_of_scikit_learn(file):
    from sklearn import datasets

    loaded = getattr(datasets, f"load_{file[0]}")(return_X_y=True)
    for ours, theirs in zip(_of_scikit_learn(*file), loaded, strict=True):
        np.testing.assert_array_equal(ours, theirs, strict=True)

"""The prediction without runs: alone, and before runs that take long."""

import json
import math

import numpy as np
import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates._job.experiment import question
from verify_rates._job.tuning.runs.runner import Runner
from verify_rates.cli import main
from verify_rates.problems import get_problem

QUESTION = {"problem": "quadratic(d=4, mu=0.1)", "latency": "10ms,1s", "engine": "numpy"}
OPTIONS = [f"--{name}={value}" for name, value in QUESTION.items()]


class Ran(Exception):
    """A run has begun."""


@pytest.fixture
def no_runs(monkeypatch):
    def record(*_):
        raise Ran

    monkeypatch.setattr(Runner, "record", record)


@pytest.mark.slow
def test_it_is_the_prediction_of_the_whole_comparison():
    (alone,) = vr.compare("gd", **QUESTION, predict_only=True).studies
    (whole,) = vr.compare("gd", **QUESTION, prove=False).studies
    for without_runs, with_runs in zip(alone.points, whole.points, strict=True):
        assert without_runs.predicted == with_runs.predicted == pytest.approx(with_runs.tuned, rel=0.5)
        assert math.isnan(without_runs.tuned)


@pytest.mark.slow
def test_no_view_speaks_of_measurements(no_runs):
    result = vr.compare(["gd", "local_sgd(H=4)", "adam"], **QUESTION, predict_only=True)
    figure = result.plot()
    drawn = " ".join(artist.get_text() for artist in figure.findobj(lambda artist: hasattr(artist, "get_text")))
    for text in str(result), result.details(), drawn:
        assert "predicted" in text
        assert "measured" not in text
        assert "no run reaches" not in text.lower()
    assert "Warning for Adam" in str(result) and "For Adam" in drawn
    assert str(result).startswith("These costs are only predicted, so this is no ranking") and not result.advice
    assert set(result.to_frame()["standing"]) == {"unranked"} and "textbf" not in result.latex()
    assert not result.ok
    assert str(type(result).from_dict(json.loads(result.to_json()))) == str(result)
    assert result.to_frame()["tuned_seconds"].isna().all()
    for view in result.plot_errors, result.plot_gap:
        with pytest.raises(vr.Unsupported, match="only the prediction was asked for"):
            view()


@pytest.mark.slow
@pytest.mark.parametrize("method", ["gd", "adam"])
def test_the_command_writes_what_needs_no_runs(method, no_runs, tmp_path):
    files = [f"--plot={tmp_path / 'out.svg'}", f"--latex={tmp_path / 'out.tex'}"]
    answer = CliRunner().invoke(main, ["compare", method, *OPTIONS, *files, "--predict-only", "--details"])
    assert answer.exit_code == 0
    assert {path.name for path in tmp_path.glob("out.*")} == {"out.svg", "out.data.json", "out.tex"}


@pytest.mark.parametrize("option", ["--rates", "--budget=10", "--schedule=linear"])
def test_what_needs_runs_is_refused(option):
    answer = CliRunner().invoke(main, ["compare", "gd", *OPTIONS, "--predict-only", option])
    assert answer.exit_code == 2
    assert "prediction" in answer.output


@pytest.mark.slow
@pytest.mark.parametrize("is_large", [False, True])
def test_the_prediction_is_shown_before_the_first_long_run(is_large, no_runs, monkeypatch, caplog):
    monkeypatch.setenv("VERIFY_RATES_PROGRESS", "1")
    monkeypatch.setattr(question, "WIDE", 3 if is_large else 4)
    with pytest.raises(Ran):
        vr.compare("gd", **QUESTION)
    assert ("an estimate from a quadratic model" in caplog.text) == is_large


@pytest.mark.slow
@pytest.mark.parametrize("is_large", [False, True])
def test_top_k_gets_a_warning_and_on_a_large_problem_no_untested_time(is_large, no_runs, monkeypatch):
    monkeypatch.setattr("verify_rates._job.tuning.prediction.MOST_DIMENSIONS", 3 if is_large else 4)
    result = vr.compare(["ef_sgd", "ef_sgd(compressor=randk)"], **QUESTION, delta=0.25, predict_only=True)
    top, random = result.studies
    assert math.isnan(top.points[0].predicted) == is_large
    assert ("several times too fast" in top.why_no_prediction) == is_large
    assert ("roughly modelled" in str(top.remarks)) != is_large
    assert math.isfinite(random.points[0].predicted)
    assert "roughly modelled" not in str(random.remarks)


def predicted_alone(methods, problem):
    return vr.compare(methods, problem=problem, latency="1s", accumulate=1, engine="numpy", predict_only=True).studies


@pytest.mark.slow
@pytest.mark.parametrize(("lam", "is_refused"), [(1e3, False), (1e-2, True)])
def test_a_problem_that_is_far_from_quadratic_gets_no_untested_time(lam, is_refused, no_runs):
    separable = 100 * np.random.default_rng(0).normal(size=(4, 6)), [0, 1, 0, 1]
    (study,) = predicted_alone("gd", get_problem("logistic", data=separable, n=2, lam=lam))
    assert math.isnan(study.points[0].predicted) == is_refused
    assert ("far from quadratic" in study.why_no_prediction) == is_refused


@pytest.mark.slow
@pytest.mark.parametrize(("unit", "is_refused"), [(100, False), (1000, True)])
def test_long_local_steps_get_no_untested_time_if_one_worker_is_much_steeper(unit, is_refused, no_runs):
    rng = np.random.default_rng(0)
    clients = [(scale * rng.normal(size=(30, 2)) * [1, 0.2], rng.normal(size=30)) for scale in (unit, 100, 100, 100)]
    sgd, scaffold = predicted_alone(["gd", "scaffold(H=4)"], get_problem("ridge", data=clients, lam=1.0))
    assert math.isfinite(sgd.points[0].predicted)
    assert math.isnan(scaffold.points[0].predicted) == is_refused
    assert ("can be unstable" in scaffold.why_no_prediction) == is_refused


@pytest.mark.slow
@pytest.mark.parametrize(("distance", "is_flat"), [(1.0, False), (100.0, True)])
def test_a_start_on_a_plateau_gets_a_warning(distance, is_flat, no_runs):
    problem = vr.make_problem(
        f"pseudo_huber_{distance:g}",
        2,
        1,
        lambda x: np.hypot(1, x).sum(),
        grad=lambda i, x: x / np.hypot(1, x),
        start=np.array([distance]),
    )
    (study,) = predicted_alone("gd", problem)
    assert ("plateau" in str(study.remarks)) == is_flat


@pytest.mark.slow
def test_the_answer_on_a_table_names_its_defaults_and_its_titles_fit(no_runs, tmp_path):
    path = tmp_path / "readmissions_in_the_northern_hospitals.csv"
    path.write_text("age,dose,Outcome,ward\n50,10,1,a\n60,30,0,a\n40,35,1,b\n70,20,0,b\n")
    data = f"{path}(label=Outcome, client=ward)"
    result = vr.compare("gd", data=data, latency="1s", accumulate=1, engine="numpy", predict_only=True)
    assert result.studies[0].problem == f"logistic on {path.name}"
    (study,) = result.studies
    assert f"lam = {vr.Experiment('gd', data=data).problem.lam:g}" in str(study.task) and "16 samples" in str(
        study.task
    )
    figure = result.plot()
    figure.draw_without_rendering()
    assert all(figure.bbox.contains(*axes.title.get_window_extent().p1) for axes in figure.axes)

"""A tuned sweep without bounds makes its untuned runs only when they are read."""

import pickle

import pytest

import verify_rates as vr
from verify_rates._job.guarantees.job import Job

pytestmark = pytest.mark.slow

NETWORK = {"latency": "10ms", "bandwidth": "1Gbit/s"}
RIVALS = {"method": ["gd", "ef21(compressor=topk:2)"]}
TASKS = {
    "gap": vr.Experiment("gd", "quadratic(d=4, mu=0.3)", network=NETWORK, engine="numpy"),
    "gradient": vr.Experiment("gd", "nonconvex_logistic(samples=60)", target="20%", engine="numpy"),
    "last loss": vr.Experiment("gd", "quadratic(d=4, mu=0.3)", measure="loss", steps=8, engine="numpy"),
}


@pytest.fixture
def checked(monkeypatch):
    """The experiments whose runs have been checked."""
    experiments, check = [], Job._check
    monkeypatch.setattr(Job, "_check", lambda job, asked, name: experiments.append(asked) or check(job, asked, name))
    return experiments


def views_of(answers):
    captions = [answers.caption(of=output) for output in ("plot_errors", "latex", "setup")]
    return [str(answers), answers._repr_html_(), answers.latex(), answers.to_frame().to_csv(), *captions]


@pytest.mark.parametrize("task", TASKS)
def test_the_tuned_views_are_the_same_without_the_untuned_runs(task, checked):
    answers = vr.guarantee(TASKS[task], over=RIVALS, prove=False, jobs=1)
    early = views_of(answers)
    assert not checked and len(answers) == 2

    assert all(one.history.steps[-1] > 1 for one in answers.values()) and len(checked) == 2
    assert early == views_of(answers._whole)


def test_a_copy_makes_the_runs_that_it_lacks():
    answers = vr.guarantee(TASKS["gap"], over=RIVALS, prove=False, jobs=1)
    copy = pickle.loads(pickle.dumps(answers))
    assert copy["method=gd"].history == answers["method=gd"].history and str(copy) == str(answers)


def test_the_tuned_runs_of_a_network_are_its_checked_ones(checked):
    task = vr.Experiment("gd", "network(samples=40, batch=4)", measure="loss", steps=4, workers=2, seeds=3)
    answers = vr.guarantee(task, over={"method": ["sgd"]}, tune=True, jobs=1)
    (row,), (answer,) = answers.to_frame().to_dict("records"), answers.values()
    assert row["gamma"] == row["tuned_gamma"] and len(checked) == 1
    assert row["last_loss"] == pytest.approx(answer.history.values["loss"][:, -1].mean())

"""The measure ``held_out_accuracy`` rises, and its target is a value of its own."""

import copy
import dataclasses
import math
import pickle

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._engine.history import History

ACCURACY = "held_out_accuracy"
TINY = "language(samples=500, batch=16, hidden=8, width=4, n=2)"


def by_hand(*accuracies: float) -> History:
    steps, values = np.arange(len(accuracies)), np.array([accuracies])
    return History(steps, {ACCURACY: values}, {}, {}, {}, 0 * values, steps, {}, diverged=np.zeros(1, bool))


@pytest.fixture(scope="module")
def experiment():
    settings = {"steps": 48, "measure": ACCURACY, "target": "15%", "every": 2, "engine": "numpy"}
    return vr.Experiment("local_sgd(H=2)", TINY, {"lr": 1}, **settings)


@pytest.fixture(scope="module")
def history(experiment):
    return vr.simulate(experiment)


def test_an_accuracy_is_reached_from_below():
    runs = by_hand(0.5, 0.91, 0.8, 0.9, 0.95)
    assert [runs.reached(target) for target in ("90%", 0.9, 0.5, "96%")] == [3, 3, 0, None]
    assert runs.time_to("90%")["simulated_steps"] == 3
    assert runs.time_to("96%")["simulated_steps"] == math.inf


def test_an_accuracy_that_keeps_doubling_has_not_diverged():
    assert not by_hand(0.01, 0.03, 0.2, 0.9).growing.any()


@pytest.mark.parametrize("target", [90, 0, "high", True])
def test_an_accuracy_is_a_share(target):
    with pytest.raises(UsageError, match=r"as 0\.9 or 90%"):
        by_hand(0.5, 0.9).reached(target)


def test_the_time_to_an_accuracy_has_no_default_target():
    with pytest.raises(UsageError, match="needs a target"):
        by_hand(0.5, 0.9).time_to()


@pytest.mark.parametrize("given", [{}, {"target": 0.1}])
def test_every_copy_of_an_experiment_knows_whether_it_was_given_a_target(given):
    first = vr.Experiment("gd", "quadratic", measure=ACCURACY, **given)
    copies = [first.replace(lr=1), dataclasses.replace(first, steps=3), copy.deepcopy(first)]
    copies += [pickle.loads(pickle.dumps(first)), eval(repr(first), {"Experiment": vr.Experiment})]
    assert {(one.target, one.question.goal.is_given) for one in copies} == {(0.1, bool(given))}


def test_a_problem_without_classes_has_no_accuracy():
    with pytest.raises(Unsupported, match="quadratic predicts no classes"):
        vr.simulate("gd", "quadratic", {"lr": 1}, steps=1, measures=ACCURACY)


@pytest.mark.slow
def test_the_language_model_is_right_where_the_next_token_has_the_largest_logit(experiment, history):
    problem, x = experiment.problem, history.final["x"][0].mean(axis=0)
    E, W, U = problem._matrices(x, np)
    tokens = problem._text[problem._held_out[:, None] + np.arange(5)]
    z = E[tokens[:, :-1]].reshape(len(tokens), -1) @ W.T
    expected = np.mean((z / np.sqrt(1 + z**2) @ U.T).argmax(axis=1) == tokens[:, -1])
    assert history.values[ACCURACY][0, -1] == expected > 0.15
    assert history.best[ACCURACY][0] == history.values[ACCURACY].max()


@pytest.mark.slow
def test_all_outputs_time_the_same_accuracy(experiment, history):
    steps = history.time_to()["simulated_steps"]
    curve = dict(zip(history.steps.tolist(), history.values[ACCURACY][0].tolist(), strict=True))
    assert curve[steps - 2] < 0.15 <= curve[steps]
    answer = vr.guarantee(experiment.replace(seeds=1), prove=False)
    assert answer.time_to()["simulated_steps"] == steps
    table = str(answer).partition("To a held-out accuracy of 15 %:\n")[2]
    header, row = (line.split() for line in table.splitlines()[:2])
    assert (header[-3:], row[-2:]) == (["steps", "accuracy,", "%"], [str(steps), f"{100 * curve[48]:.1f}"])
    assert answer._as_asked.values[ACCURACY][0, -1] == curve[48]
    assert history.plot().axes[0].get_yscale() == "linear"


@pytest.mark.slow
def test_a_run_stops_once_it_stays_above_an_accuracy(experiment):
    stopped = vr.simulate(experiment.replace(until="10%", steps=64))
    assert stopped.steps[-1] < 64
    assert "it is at least 0.1 from step" in stopped.summary
    assert vr.simulate(experiment.replace(until="90%", steps=64, every=16)).steps[-1] == 64


@pytest.mark.slow
def test_an_accuracy_is_tuned_only_with_steps_or_a_target():
    with pytest.raises(UsageError, match="to tune for an accuracy, give the steps"):
        vr.guarantee(vr.Experiment("gd", TINY, measure=ACCURACY, engine="numpy"), prove=False)


@pytest.mark.exhaustive
@pytest.mark.parametrize("options", [{"every": 12}, {"every": 1}, {"until": "10%"}])
def test_compiled_runs_have_the_same_accuracy_beside_other_measures(experiment, options):
    both = experiment.replace(measure=[ACCURACY, "consensus_error", "held_out_loss"], seeds=2, **options)
    plain, compiled = (vr.simulate(both.replace(engine=engine)) for engine in ("numpy", "numba"))
    for field in ("values", "means", "best", "at_average"):
        for name, values in getattr(plain, field).items():
            np.testing.assert_allclose(getattr(compiled, field)[name], values, rtol=1e-9, atol=1e-15)


@pytest.mark.slow
def test_a_sweep_names_the_accuracy_as_its_target(experiment):
    answers = vr.guarantee(experiment.replace(steps=8), over={"H": [1, 2]}, prove=False)
    for text in (str(answers), answers.caption(of="latex"), answers.caption("H", of="plot")):
        assert "a held-out accuracy of 15 %" in text

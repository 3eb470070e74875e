"""The check of stored results fails on an edited time or certificate, passes a changed last bit, and tunes nothing."""

import math
import shutil
from dataclasses import replace
from functools import cache

import complexities
import pytest
import replay

import verify_rates as vr
from verify_rates._compare.runs import scheduled, tuning
from verify_rates._pages.experiment import stored as storing
from verify_rates.checks._by_theorem import scope
from verify_rates.theory._lyapunov import stored as theorems
from verify_rates.theory._lyapunov.state_theorem.accepted import Refused
from verify_rates.theory.claims import claims

pytestmark = pytest.mark.slow
PROBLEM = "quadratic(n=2, d=3, mu={}, sigma2=0.01)"
SMALL = {"problem": PROBLEM.format(0.05), "latency": "1ms,1s", "bandwidth": "1Gbit/s", "engine": "numpy", "seeds": 3}
SMALL |= {"accumulate": 1}
QUESTIONS = {
    "to a target": {"methods": ["ef_sgd"], **SMALL, "delta": 1 / 3, "worst_case": False},
    "to a loss": {"methods": ["gd"], **SMALL, "budget": 20, "worst_case": False},
    "with a bound": {"methods": ["gd"], **SMALL, "target": 0.1, "formula_seconds": 0},
}
TIMES = ("tuned", "tuned_low", "tuned_high", "tuned_steps")


@cache
def tuned(question):
    return vr.compare(**QUESTIONS[question], jobs=1)


@pytest.fixture
def stored(tmp_path, monkeypatch):
    """A result as it is read from its file, with some numbers of its first point multiplied."""
    monkeypatch.setattr(storing, "FOLDER", tmp_path)

    def read(question, **factors):
        storing.Stored("paper").add_comparison(QUESTIONS[question], tuned(question))
        result = storing.Stored("paper").comparison(QUESTIONS[question])
        points = result.studies[0].points
        points[0] = replace(points[0], **{name: factor * getattr(points[0], name) for name, factor in factors.items()})
        return result

    return read


def faults(question, result):
    return list(replay.faults_of_runs(QUESTIONS[question], result))


@pytest.mark.parametrize("question", QUESTIONS)
def test_a_stored_result_passes_on_other_seeds_without_a_search(stored, monkeypatch, question):
    result, seeds = stored(question), []
    for tuner in (tuning, scheduled):

        def measured(runner, *rest, original=tuner.measured):
            seeds.append(runner.seed)
            return original(runner, *rest)

        monkeypatch.setattr(tuner, "measured", measured)
        monkeypatch.delattr(tuner, "searched")
    monkeypatch.delattr(scheduled.Schedules, "best_step")
    assert faults(question, result) == []
    assert seeds[0] != 0


@pytest.mark.parametrize("question", QUESTIONS)
def test_a_changed_last_bit_passes(stored, question):
    result = stored(question, **dict.fromkeys((*TIMES[:3], "tuned_gamma", "bound"), 1 + 1e-4))
    asked = QUESTIONS[question] | {"problem": PROBLEM.format(math.nextafter(0.05, 1))}
    assert list(replay.faults_of_runs(asked, result)) == []


@pytest.mark.parametrize("question", ["to a target", "to a loss"])
@pytest.mark.parametrize(
    ("factors", "said"),
    [
        ({"tuned": 10}, "outside its interval"),
        (dict.fromkeys(TIMES[:3], 1.02), "steps take"),
        (dict.fromkeys(TIMES, 1.5), "fresh seeds need"),
        (dict.fromkeys(TIMES, 1 / 1.5), "fresh seeds need"),
        ({"tuned_gamma": 0.1}, "fresh seeds need"),
        ({"tuned_batches": 2}, "not on offer"),
    ],
    ids=["time", "interval", "slower", "faster", "step size", "batch"],
)
def test_an_edited_time_or_choice_fails(stored, question, factors, said):
    (fault,) = faults(question, stored(question, **factors))
    assert said in fault and "latency 0.001" in fault


def test_an_edited_bound_fails(stored):
    (fault,) = faults("with a bound", stored("with a bound", bound=0.8))
    assert "the stored bound" in fault


def test_bad_luck_of_the_fresh_seeds_is_noted_and_passes(stored, monkeypatch, capsys):
    result, measured = stored("to a target"), tuning.measured

    def unlucky(runner, task, settings, eps, gamma, expected):
        return measured(runner, task, settings, eps, gamma / 10 if runner.seed else gamma, expected)

    monkeypatch.setattr(tuning, "measured", unlucky)
    assert faults("to a target", result) == []
    assert "note on ef_sgd" in capsys.readouterr().out


def test_a_tuner_that_no_longer_finds_the_stored_time_fails(stored):
    asked = QUESTIONS["to a target"]
    assert list(replay.faults_of_tuning(asked, stored("to a target"))) == []
    (fault,) = replay.faults_of_tuning(asked, stored("to a target", **dict.fromkeys(TIMES, 0.3)))
    assert "tuning gives" in fault


def edit(file, old, new):
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def test_an_edited_certificate_of_a_claim_fails(tmp_path, monkeypatch):
    folder = shutil.copytree(scope.KEPT / "beznosikov_2020.cgd", tmp_path / "beznosikov_2020.cgd")
    for module in (scope, replay):
        monkeypatch.setattr(module, "KEPT", tmp_path)
    assert list(replay.faults_of_proofs()) == []
    edit(folder / "all.json", '"factor":"', '"factor":"-1/100 + ')
    (fault,) = replay.faults_of_proofs()
    assert fault.startswith("beznosikov_2020.cgd")


def test_an_edited_certificate_of_a_theorem_fails(tmp_path, monkeypatch):
    shutil.copy(theorems.FOLDER / "gd.strong.json", tmp_path)
    monkeypatch.setattr(theorems, "FOLDER", tmp_path)
    monkeypatch.setattr(theorems, "_checked", theorems._checked.__wrapped__)
    assert "gd.strong.json" in complexities.page()
    edit(tmp_path / "gd.strong.json", '"factor":"1 - ', '"factor":"1 - 2*')
    with pytest.raises(Refused):
        complexities.page()


def test_a_false_claim_needs_a_witness_that_runs_again():
    assert list(replay.faults_of_witnesses([claims()["mergecomp.5"]])) == []
    (fault,) = replay.faults_of_witnesses([replace(claims()["mergecomp.5.repaired"], expect="fails")])
    assert "no witness" in fault

"""A search whose time ran out names the stage, and the option that gives it more.  The clock here is a fake one."""

import json

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.theory._closed_forms import field
from verify_rates.theory._closed_forms import work_budget as _work
from verify_rates.theory._closed_forms.formula import Formula, Standing
from verify_rates.theory._lyapunov import rate_result
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock, Stage

SGD = "rate gd gamma=0.1 --mu 0.1 --sigma2 1 --workers 1 --formula"
NOISY = {"functions": "smooth", "sigma2": 1, "n": 1}


class FakeTime:
    """It stands still, except in the stage ``slow``, where every look at it costs an hour."""

    def __init__(self):
        self.now = 0.0
        self.slow = None
        self.stage = None

    @property
    def work(self):
        self.now += 3600 * (self.slow is not None and self.stage is self.slow)
        return self.now * _work.SECOND

    @work.setter
    def work(self, _):
        """Real work is free."""


@pytest.fixture
def time(monkeypatch):
    fake = FakeTime()
    during = Clock.during

    def entering(self, stage):
        fake.stage = stage
        return during(self, stage)

    monkeypatch.setattr(Clock, "during", entering)
    monkeypatch.setattr(_work, "_done", fake)
    return fake


def test_a_part_that_runs_out_is_recorded_while_the_whole_has_time(time):
    whole = Clock(60)
    with whole.during(Stage.FLOOR).limit(0.5):
        time.now += 29
    assert not whole.cut_short
    with pytest.raises(field.OutOfTime), whole.during(Stage.STEP).fraction_of_total(0.25).limit(0.5):
        time.now += 8
        field.check_time()
    assert whole.cut_short == [Stage.STEP] and whole.left == 23


@pytest.mark.exhaustive
def test_the_command_says_that_a_weaker_theorem_is_due_to_the_time(time):
    def answer():
        done = CliRunner().invoke(main, [*SGD.split(), "--json"])
        assert done.exit_code == 0, done.output
        return json.loads(done.stdout)["formula"], done.stderr

    data, text = answer()
    assert "(1 - gamma mu)^k" in data["inequality"]
    assert data["cut short"] is None and "cut short" not in text
    time.slow, time.stage = Stage.CONSTANTS, None
    data, text = answer()
    assert "(1 - gamma mu/2)^k" in data["inequality"]
    assert data["cut short"] == {"stages": ["better constants"], "option": "--formula-seconds"}
    assert "the time ran out in the search for better constants" in text and "--formula-seconds" in text


@pytest.mark.exhaustive(in_ci=["a theorem for every H-local_sgd-hyper2-problem2"])
@pytest.mark.parametrize(
    ("stage", "method", "hyper", "problem"),
    [
        (Stage.FLOOR, "gd", {}, {}),
        (Stage.DRIFT, "local_sgd", {"H": 2}, {}),
        (Stage.EVERY_H, "local_sgd", {"H": 2}, {}),
        (Stage.SERVER_STEP, "fedavg", {"H": 2, "p": 1}, {}),
        (Stage.STEP, "cgd", {}, {"omega": 1, "n": 4, "zeta2_sup": 0}),
    ],
)
def test_the_first_stage_named_is_the_one_that_was_slow(time, stage, method, hyper, problem):
    time.slow = stage
    formula = vr.rate(method, {"gamma": 0.01} | hyper, **NOISY | problem).formula()
    assert formula.cut_short[0] is stage
    assert str(stage) in str(formula) and "formula(seconds=...)" in str(formula)


@pytest.mark.slow
def test_a_theorem_in_place_of_an_exact_factor_says_that_its_time_ran_out(time, monkeypatch):
    why = "the search gave up after 30 s"
    monkeypatch.setattr(
        rate_result, "formula_of", lambda statement, *_: Formula(Standing.NONE, why, statement, None, _lacked_time=True)
    )
    assert vr.rate("gd", {"gamma": 0.1}, mu=0.1, n=1).formula().cut_short == (Stage.EXACT_FACTOR,)

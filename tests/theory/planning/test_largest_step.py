"""The largest step size with a proof, and the least one at which a quadratic diverges."""

import json

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main


@pytest.mark.slow
def test_gradient_descent_ends_at_two_over_L():
    done = CliRunner().invoke(main, ["tune", "gd", "--L", "10", "--mu", "1", "--largest", "--json"])
    answer = json.loads(done.stdout)
    assert (done.exit_code, answer["hyper"]["gamma"], answer["diverging"]) == (0, 0.1999, 0.2001)
    assert answer["value"] < 1


@pytest.mark.exhaustive
def test_heavy_ball_has_a_gap_below_its_limit_on_quadratics():
    tuned = vr.tune("heavy_ball", {"beta": 0.5}, mu=0.1, largest=True)
    assert tuned.diverging == pytest.approx(2 * (1 + 0.5), rel=1e-3)
    assert tuned.best.contracts and 2 < tuned.hyper["gamma"] < 2.9
    assert f"gamma = {tuned.hyper['gamma']:g}" in str(tuned).splitlines()[0]


def test_the_end_of_a_range_is_named():
    tuned = vr.tune("gd", over={"gamma": (0.1, 0.5)}, mu=0.1, largest=True)
    assert (tuned.hyper["gamma"], tuned.diverging, tuned.edges) == (0.5, None, ("gamma",))


@pytest.mark.parametrize(
    ("wrong", "cause"),
    [({"steps": 2}, "give no steps"), ({"over": {"gamma": (3, 4)}}, "no proved contraction"), ({"mu": 0}, "give mu")],
)
def test_a_question_without_a_largest_step_is_refused(wrong, cause):
    with pytest.raises(vr.UsageError, match=cause):
        vr.tune("gd", **{"mu": 0.1} | wrong, largest=True)

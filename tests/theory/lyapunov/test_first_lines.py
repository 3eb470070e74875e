"""Every rate begins with its answer, in one short line.  Advice names arguments in Python, and options in the shell."""

import pytest
from click.testing import CliRunner
from screen import in_full

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.theory._lyapunov.answers import FAILURES
from verify_rates.theory._symbolic.vectors.hints import Hint

LOCAL = {"gamma": 0.2, "H": 2}
ANSWERS = {
    "E||x_k - x*||^2 <= ": lambda: vr.rate("gd", {"gamma": 1e-5}, mu=1e-3, sigma2=1e-7, n=4),
    "diverges: ": lambda: vr.rate("gd", {"gamma": 3}, mu=0.1),
    "contraction per round of 2 steps in [": lambda: vr.contraction("local_sgd", LOCAL, mu=0.1),
    "no contraction is proved: factor per step, in expectation, in [": lambda: vr.contraction(
        "scaffnew", {"gamma": 3}, mu=0.1
    ),
    "no fixed point: ": lambda: vr.contraction("local_sgd", LOCAL, mu=0.1, zeta2_star=None),
    "||x_k - x*||^2 <= ": lambda: vr.neighbourhood("local_sgd", LOCAL, mu=0.1, zeta2_star=1),
    "no contraction: ": lambda: vr.neighbourhood("gd", {"gamma": 3}, mu=0.1, zeta2_star=1),
    "the mean function_gap of N rounds is at most ": lambda: vr.sublinear("gd", {"gamma": 1}),
    "gd at gamma = 1.81": lambda: vr.tune("gd", mu=0.1, by="quadratic"),
}


@pytest.mark.slow
@pytest.mark.parametrize("beginning", ANSWERS)
def test_the_first_line_is_the_answer(beginning):
    first, *rest = str(ANSWERS[beginning]()).splitlines()
    assert first.startswith(beginning)
    assert len(first) <= 100
    assert rest


def test_every_failure_has_a_short_line():
    assert max(len(f"{status}: {summary}") for status, summary in FAILURES.items()) <= 100


def test_the_assumptions_follow_one_a_line():
    lines = str(vr.contraction("ef_sgd", {"gamma": 0.2}, mu=0.1, delta=0.5)).splitlines()
    assert "  ||C(v) - v||^2 <= (1 - 0.5) ||v||^2" in lines
    assert "  all workers share a minimiser (zeta2_star=0; zeta2_star=None drops this)" in lines


def test_no_advice_in_python_names_an_option():
    assert [hint for hint in Hint if "--" in str(hint)] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "hint"),
    [
        ("contraction gd gamma=1 --mu 0.1", Hint.ANY_MINIMISERS),
        ("contraction local_sgd gamma=0.2 H=2 --mu 0.1 --zeta2-star any", Hint.NEIGHBOURHOOD),
        ("contraction gd gamma=3 --sublinear function_gap", Hint.LOOK_AHEAD),
        ("rate local_sgd gamma=0.1 H=2 --functions smooth", Hint.BOUND_EVERYWHERE),
    ],
)
def test_advice_in_the_shell_names_options(command, hint):
    in_python, in_shell = hint.value
    output = CliRunner().invoke(main, in_full(command.split())).stdout
    assert in_shell in output
    assert in_python not in output

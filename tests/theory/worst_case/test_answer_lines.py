"""The text of a worst case: the answer, then one assumption a line."""

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main

SUM = {"f": "smooth_strongly_convex", "h": "convex"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "hyper", "problem", "first_words"),
    [
        ("gd", {"gamma": 1 / 3e40}, {"L": 3e40}, "exact worst case in ["),
        ("gd", {"gamma": 1}, {"n": 4, "sigma2": 1}, "exact worst case in ["),
        ("gd", {"gamma": 1}, {"n": 4, "sigma2": 1, "sampled": 2}, "upper bound on the worst case: "),
        ("local_sgd", {"gamma": 0.5, "H": 2}, {"zeta2_star": None}, "unbounded: "),
    ],
)
def test_the_first_line_is_the_answer_alone(method, hyper, problem, first_words):
    first_line = str(vr.worst_case(method, hyper, steps=2, **problem)).splitlines()[0]
    assert first_line.startswith(first_words)
    assert len(first_line) <= 100
    assert first_line.endswith(", in expectation") == ("sigma2" in problem)


def test_a_chain_states_its_mixing():
    lines = str(vr.potential("gossip_sgd", {"gamma": 0.3}, steps=4, mixing=0.5)).splitlines()
    assert lines[0].startswith("function_gap after 4 steps <= ")
    assert "  one symmetric mixing matrix for all steps, with eigenvalues in [-0.5, 0.5] on deviations" in lines


def test_advice_names_arguments_in_python_and_options_in_the_shell():
    in_python = str(vr.worst_case("gd", {"gamma": 1}, steps=1))
    in_shell = CliRunner().invoke(main, ["worst-case", "gd", "gamma=1", "--steps", "1"]).output
    assert "zeta2_star=None drops this" in in_python
    assert "--zeta2-star" not in in_python
    assert "--zeta2-star any drops this" in in_shell


def test_a_sum_assumes_equal_gradients_at_its_minimiser():
    text = str(vr.worst_case("proximal_gradient", {"gamma": 1}, steps=1, functions=SUM))
    assert "the workers' gradients at x* are equal" in text

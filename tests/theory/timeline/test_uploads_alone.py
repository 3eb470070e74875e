"""With collective="uploads", an average takes one worker's message and one latency, however many workers there are."""

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.theory._time_complexity.step_price import StepPricer

LINK = {"compute": 1, "latency": 2, "bandwidth": 1, "size": 4 * 64}
MESSAGE, DENSE = 8 * (32 + 6), 64 * 32  # bits of top-8, and of a whole vector
PROBLEM = "quadratic(d=64, n=8, mu=0.5)"


@pytest.mark.parametrize(("method", "by_default"), [("ef_sgd", DENSE), ("saef", 2 * MESSAGE + 2)])
def test_the_price_of_a_step(method, by_default):
    network = StepPricer(**LINK, n=8, compressor="topk:8")
    assert network.seconds_per_step(method, {}) == 3 + by_default
    assert network.replace(collective="uploads").seconds_per_step(method, {}) == 3 + MESSAGE


@pytest.mark.slow
def test_runs_name_the_option_and_then_state_it():
    line = ["simulate", "ef_sgd", "lr=0.1", f"--problem={PROBLEM}", "--compressor=topk:8", "--steps=2"]
    line += [f"--{name}={value}" for name, value in LINK.items()]
    usual, uploads = (
        " ".join(CliRunner().invoke(main, [*line, *more]).output.split()) for more in ([], ["--collective=uploads"])
    )
    assert "--collective uploads" in usual and "saves no time" not in uploads
    assert "only uploads count" in uploads and f"A step takes {3 + MESSAGE} s" in uploads


@pytest.mark.slow
def test_a_map_names_the_option_and_then_has_its_price():
    options = {"problem": PROBLEM, "over": {"delta": [0.125]}, "rivals": False, "prove": False, **LINK}
    options |= {"engine": "numpy", "jobs": 1}
    assert "collective='uploads'" in str(vr.compare("ef_sgd", **options))
    answer = vr.compare("ef_sgd", collective="uploads", **options)
    point = answer.studies[0].points[0]
    assert point.tuned / point.tuned_steps == pytest.approx(3 + MESSAGE)
    assert "only uploads count" in " ".join(str(answer).split())

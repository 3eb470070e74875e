"""A plan ends with a command and a line of Python that work, and whose settings keep the workers busy."""

import ast
import shlex

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates._compare.question.entries import read_entry
from verify_rates._support.screen import COLUMNS, LINES
from verify_rates.cli import main
from verify_rates.cli._commands.compare import compare

pytestmark = pytest.mark.slow

NETWORK = {"latency": "40ms", "bandwidth": "1Gbit/s", "n": 8, "size": "350M:bf16", "compute": 0.6}
REGIONS = "hierarchical(per_node=4, local_latency=0.1ms, local_bandwidth=25Gbit/s)"
CASES = {
    "whole vectors": {},
    "8 bits help the optimiser": {"n": 3, "bandwidth": "300Mbit/s"},
    "8 bits do not": {"bandwidth": "400Mbit/s"},
    "a fast link": {"latency": "1us", "bandwidth": "800Gbit/s"},
}


def arguments_of(line):
    call = ast.parse(line.replace(": lr", ": 0.01").replace("torch.bfloat16", "'bfloat16'"), mode="eval").body
    method, _, hyper = call.args
    return method.value, ast.literal_eval(hyper), {keyword.arg: keyword.value.value for keyword in call.keywords}


@pytest.mark.parametrize("changes", CASES.values(), ids=CASES)
def test_the_next_step_is_accepted_and_keeps_the_workers_busy(changes):
    torch = pytest.importorskip("torch")
    plan = vr.plan(**NETWORK | changes)
    lines = str(plan).splitlines()
    assert len(lines) <= LINES and max(map(len, lines)) <= COLUMNS
    assert "verify-rates compare" in str(plan) and "lr does not carry over" in str(plan)

    method, hyper, options = arguments_of(plan.next_step.optimizer)
    compressor = options.get("compressor")
    assert bool(compressor) == (changes.get("n") == 3) == ("wire_dtype" not in options)
    assert (
        ("has no 8-bit all-reduce" in str(plan)) == bool(plan.next_step.changes) == (plan.utilisation.advice.bits == 8)
    )
    line = vr.timeline(method, hyper, compressor=compressor, collective="direct", **NETWORK | changes)
    assert line.seconds_per_step == pytest.approx(0.6, rel=1e-9 if hyper.get("tau") else 0.1)
    x = torch.ones(4, requires_grad=True)
    optimizer = vr.torch_optimizer(method, [x], hyper, compressor=compressor)
    (x @ x).backward()
    optimizer.step()
    assert x.max() < 1

    words = shlex.split(plan.next_step.command.replace("\\\n", ""))[2:]
    compared = [read_entry(spec).method.name for spec in words[: words.index("--problem")]]
    assert compared[0] == method and sorted(compared) == ["adam", "co2_adam", "dd_ef_sgd", "diloco"]
    assert compare.make_context("compare", words).params["collective"] == "direct"


def test_regions_count_in_every_row_and_for_the_optimiser():
    """The link between them carries the model once, in 5.6 s; or 4 times, if all 16 pairs exchange their slices."""
    plan = vr.plan(**NETWORK, collective=REGIONS)
    hidden = {one.message: one.hidden_from for one in plan.utilisation.exchanges if one.overlaps}
    assert hidden == {"16 bits": 10, "8 bits": 6, "4 bits": 3, "top 10%": 10}
    assert arguments_of(plan.next_step.optimizer)[1]["H"] == 38
    assert "2.24 s with torch_optimizer" in str(plan)
    assert "ignores regions, so it needs 38 batches a round, not 10." in str(plan)


def test_the_comparison_has_no_overlap_if_the_plan_forbids_it():
    command = vr.plan(**NETWORK, over={"tau": [0]}).next_step.command
    assert command.count("tau=0") == 2 and "dd_ef_sgd" not in command


def test_the_next_step_keeps_the_users_gradient_accumulation():
    plan = vr.plan(**NETWORK, accumulate=4)
    assert plan.utilisation.advice.batches == 20 and arguments_of(plan.next_step.optimizer)[1]["H"] == 5
    assert all(words in str(plan) for words in ("diloco(H=5,", "--accumulate 4", "each step averages 4 batches"))


def test_a_real_exchange_prices_every_row_and_says_when_compression_helps():
    plan = vr.plan(**NETWORK, collective="direct")
    assert {one.hidden_from for one in plan.utilisation.exchanges if one.overlaps} == {17}
    assert "only below 25 % of the bytes" in plan.utilisation.scope
    assert "collective='gloo'" in plan.next_step.real_prices


def test_a_place_that_is_named_twice_leads_to_regions(tmp_path):
    file = tmp_path / "links.csv"
    file.write_text("from,to,latency_s,bandwidth_bit_per_s\nus,eu,0.04,1e9\n")
    asked = ["plan", "--size", "350M:bf16", "--compute", "0.6s", "--workers", "8", "--network"]
    assert REGIONS in CliRunner().invoke(main, [*asked, f"{file}:us,us,us,us,eu,eu,eu,eu"]).output
    assert "every 10 batches" in CliRunner().invoke(main, [*asked, str(file), "--collective", REGIONS]).output

"""The comparison of methods on a network, and its guarantees."""

import json
import math
import pickle
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates._job.plan import race
from verify_rates.cli import main
from verify_rates.solvers.compressors import get_compressor
from verify_rates.theory._planning.step_times import Hardware
from verify_rates.theory._planning.utilisation import utilisation

REGIONS = Path(__file__).parents[2] / "data" / "networks" / "cloud_regions.csv"


@pytest.mark.slow
@pytest.mark.parametrize("width", [2, 4, 8])
def test_rounding_has_no_bias_and_at_most_its_variance(width):
    rounded = get_compressor(f"rounded:{width}")
    half_a_level = 0.5 / (2 ** (width - 1) - 1)
    hardest = np.tile(np.r_[1.0, np.full(31, half_a_level)], 2)
    sent = rounded(np.tile(hardest, (400, 1)), [np.random.default_rng(0)] * 400)
    assert set(np.unique(sent)) == {0, 2 * half_a_level, 1}
    assert sent[:, 1:32].mean() == pytest.approx(half_a_level, rel=0.05)
    variance = np.sum((sent - hardest) ** 2, axis=1).mean() / np.sum(hardest**2)
    assert rounded.constants(64)["omega"] / 10 < variance <= rounded.constants(64)["omega"]


@pytest.mark.slow
def test_the_share_of_computing_on_a_ring():
    """An average of 4 workers takes 6 latencies and 1.5 times the bytes: 24.3 s with 16 bits.

    Rounded numbers have half a bit of scale each, and their direct sum takes 2 latencies.

    With overlap, the next average may begin while the last piece of this one is in flight.  The direct sum leaves
    the link free during both of its latencies.
    """
    network = Hardware(compute=1, latency="50ms", bandwidth="1Gbit/s", size="1B:bf16", n=4)
    rows = {(row.message, row.overlaps): row for row in utilisation(network, [1, 16, 64]).exchanges}
    assert len(rows) == 8
    for message, seconds, free in (("16 bits", 24.3, 0.05), ("8 bits", 12.85, 0.1), ("4 bits", 6.85, 0.1)):
        waiting, overlapping = rows[message, False], rows[message, True]
        assert waiting.shares == pytest.approx([H / (H + seconds) for H in (1, 16, 64)])
        assert overlapping.shares == pytest.approx([min(1, H / (seconds - free)) for H in (1, 16, 64)])
        assert (waiting.mostly_from, waiting.hidden_from) == (math.ceil(9 * seconds), None)
        assert (overlapping.mostly_from, overlapping.hidden_from) == (math.ceil(0.9 * seconds), math.ceil(seconds))


PLAN = ["plan", "--size", "7B:bf16", "--compute", "2s", "--over", "H=2", "--over", "tau=0"]
THREE_PLACES = [*PLAN, "--network", f"{REGIONS}:Ohio,Tokyo,Frankfurt", "--mu", "0.5"]


def planned(*arguments):
    done = CliRunner().invoke(main, [*arguments, "--json"])
    assert done.exit_code == 0, done.stderr
    return json.loads(done.stdout)


OWN = """
from typing import NamedTuple
import verify_rates as vr

class State(NamedTuple):
    x: vr.PerWorker

class Hyper(NamedTuple):
    gamma: float
    H: int = 1

@vr.method(state=State, hyper=Hyper, rounds=lambda h: h.H)
def my_averaging(s, w, h, t):
    x = s.x - h.gamma * vr.grad(w, s.x)
    return State(x=vr.spread(w, vr.mean(w, x)) if (t + 1) % h.H == 0 else x)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "wrong",
    [
        "--target 2",
        "--over H=0",
        "--over delta=1",
        "--workers 1",
        "--d 5",
        "--letter L=1",
        "--problem quadratic(mu=0)",
        "--problem quadratic --sigma2 1",
        "--sigma2 -1",
        "--mu 0",
        "--accumulate 0",
        "--accumulate 1000001",
        "--latency 1ms",
        "--with slowmo(gamma=1)",
        "--with slomo",
        "gd",
        "gd --target 0.1 --sigma2 1",
    ],
)
def test_bad_input_is_one_sentence(wrong):
    done = CliRunner().invoke(main, [*PLAN, "--network", f"{REGIONS}:Frankfurt,London", *wrong.split()])
    assert done.exit_code == 2
    assert done.stderr.count("\n") == 1


@pytest.fixture
def two_ways(monkeypatch):
    def first_two(*question, list_ways=race.list_ways):
        return dict(list(list_ways(*question).items())[:2])

    monkeypatch.setattr(race, "list_ways", first_two)


@pytest.mark.exhaustive(in_ci=["exact"])
@pytest.mark.parametrize("noise", [0, 0.1], ids=["exact", "noisy"])
def test_the_details_have_the_times_of_guarantee(two_ways, noise):
    network = {"compute": 1, "latency": 2, "bandwidth": "1Gbit/s", "size": "1MB"}
    plan = vr.plan(**network, mu=0.4, sigma2=noise, accumulate=2, over={"H": [4]})
    option = next(one for one in plan.options if one.method == "local_sgd")
    task = {"problem": plan.inputs["problem"], "workers": 2, "measure": "distance", "target": 0.01}
    batches = {"accumulate": 2} if noise else {"compute": 2}
    row = vr.guarantee("local_sgd(H=4)", **network | batches, collective="direct", tune=True, **task).to_frame().iloc[0]
    assert (option.run, option.guarantee) == pytest.approx((row.tuned_seconds, row.proved_seconds))
    assert (option.H, option.B) == (4, 2) and plan.fastest.run == min(one.run for one in plan.options)
    assert all(word in plan.details() for word in ("Local SGD (H=4)", "predicted", "proved", "easier", "harder"))
    assert pickle.loads(pickle.dumps(plan)).to_json() == plan.to_json()
    assert plan.plot(details=True).axes


def test_the_ways_lie_around_the_advice_and_obey_the_question():
    network = Hardware(compute=1, latency=1, bandwidth=1e9, size="1B:bf16", n=4)
    assert (race.choose_lengths(34), race.choose_lengths(1), race.choose_lengths(10**5)) == ([2, 8, 34], [2, 4], [1024])
    ways = race.list_ways(network, [2, 8], [0], sgd_batches=8)
    assert ways["Local SGD (H=8, 8 bits)"][1]["size"] == "1000M:int8" and ways["SGD (B=8)"][1] == {"accumulate": 8}
    assert not any(values.get("tau") for _, values in ways.values())
    assert all(values.get("tau") == 1 for _, values in list(race.list_ways(network, [8], [1], 0).values())[1:])


@pytest.mark.exhaustive
def test_further_methods_join_on_a_table_of_links(two_ways):
    others = ["--with", "gossip_sgd", "--with", "ef_sgd", "--with", "slowmo(beta=0.5, alpha=1)"]
    answer = planned(*THREE_PLACES, "--accumulate", "1", *others)
    assert answer["inputs"]["n"] == 3
    assert {one["method"] for one in answer["options"] if one["guarantee"]} >= {"gossip_sgd", "ef_sgd", "slowmo"}

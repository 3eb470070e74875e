"""The seconds of a round in H, tau and delta, against the time line at numbers."""

import json

import numpy as np
import pytest
import sympy as sp
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.solvers.method import get_method
from verify_rates.theory._time_complexity.step_price import StepPricer
from verify_rates.theory._timeline.line import timeline

ENTRIES = 1000
CASES = [
    ("local_sgd", {}),
    ("local_sgd", {"collective": "ring"}),
    ("scaffold", {"link": "blocking"}),
    ("local_momentum", {}),
    ("lasgd", {}),
    ("co2", {}),
    ("co2", {"collective": "tree"}),
    ("delayed_sgd", {"buckets": 3}),
    ("dd_ef_sgd", {}),
    ("dd_ef_sgd", {"encode": 0.3}),
    ("dd_ef_sgd", {"collective": "ring"}),
    ("dd_ef_sgd", {"collective": "ring_all_gather"}),
]


def letters_of(method):
    return [name for name in ("H", "tau") if name in get_method(method).hyper._fields]


def drawn(rng, method, least):
    costs = dict(zip(("T_comp", "T_tx", "lat"), 10 ** rng.uniform(-1, [1, 3, 2]), strict=True))
    link = {"compute": costs["T_comp"], "latency": costs["lat"], "bandwidth": 32 * ENTRIES / costs["T_tx"]}
    return costs, link, {name: int(rng.integers(least.get(name, 1), 12)) for name in letters_of(method)}


@pytest.mark.slow
@pytest.mark.parametrize(("method", "more"), CASES)
def test_the_formula_and_the_fast_seconds_are_those_of_the_time_line(method, more):
    given = {"size": 4 * ENTRIES, "n": 4, **more}
    letters = {name: name for name in letters_of(method)}
    line = timeline(method, letters, compute=1, latency=1, bandwidth=1, compressor="topk:delta", **given)
    least = {text.split()[0]: int(text.split()[2]) for text in line.region if ">=" in text}
    network = StepPricer(compute=1, latency=1, bandwidth=1, **given)
    rng = np.random.default_rng(0)
    for kept in (1, 7, 60, 150, 700):
        costs, link, counts = drawn(rng, method, least)
        timed = timeline(method, counts, compressor=f"topk:{kept}", steps=1, **link, **given).seconds_per_step
        values = costs | counts | {"delta": kept / ENTRIES, "T_enc": more.get("encode")}
        said = float(line.formula.xreplace({s: sp.Float(values[s.name]) for s in line.formula.free_symbols}))
        assert said == pytest.approx(timed) if kept <= 150 else said >= timed * (1 - 1e-12)
        fast = network.replace(**link).seconds_per_step(method, counts | {"delta": kept / ENTRIES})
        assert fast == pytest.approx(timed)


@pytest.mark.slow
def test_values_that_the_letters_do_not_cover_are_read_by_themselves():
    link = {"compute": 1, "latency": 5, "bandwidth": 8, "size": 4}
    H, tau = np.meshgrid([1, 3], [0, 2])
    fast = StepPricer(**link).seconds_per_step("co2", {"H": H, "tau": tau})
    timed = [vr.timeline("co2", {"H": h, "tau": t}, **link).seconds_per_step for t in (0, 2) for h in (1, 3)]
    assert fast.ravel() == pytest.approx(timed)


def test_a_method_with_coins_gets_its_expected_time():
    link = {"compute": 1, "latency": 2, "bandwidth": 8, "size": 4}
    assert StepPricer(**link).seconds_per_step("scaffnew", {"p": 0.25}) == pytest.approx(1 + 6 / 4)


@pytest.mark.parametrize("method", ["gossip_pga", "streaming_diloco"])
def test_a_round_whose_tasks_change_with_the_letters_is_refused(method):
    with pytest.raises((vr.Unsupported, vr.UsageError)):
        vr.timeline(method, {name: name for name in letters_of(method)}, compute=1, latency=1, bandwidth=1, size=4)


def test_the_command_takes_letters():
    link = ["--compute", "1s", "--latency", "1s", "--bandwidth", "1Gbit/s", "--size", "4MB"]
    answer = CliRunner().invoke(main, ["timeline", "local_sgd", "H=H", *link, "--json"])
    assert json.loads(answer.stdout)["per_round"] == "H*T_comp + T_tx + lat"
    refused = CliRunner().invoke(main, ["timeline", "local_sgd", "H=H", *link, "--expected"])
    assert refused.exit_code == 2
    assert "give their values" in refused.output

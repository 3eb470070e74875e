"""The prices of the direct exchange and of gloo, and of quantised and low-rank messages."""

import json

import numpy as np
import pytest
from click.testing import CliRunner
from plain_clocks import round_seconds_by_simulation

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.theory._measurements.traces import constant
from verify_rates.theory._time_complexity.step_price import StepPricer

pytestmark = pytest.mark.slow

FAR = {"compute": 0.2, "latency": 1.0, "bandwidth": 1e8, "size": "50MB", "n": 4}
THIN = {"compute": 0.05, "latency": 0.2509, "bandwidth": 4.03e6, "size": 2**19, "n": 4}  # by ping and iperf3
UNIT = {"compute": 1, "latency": 10, "bandwidth": 32, "size": 400}  # a vector has 100 entries, and takes 100 s
OPTIONS = ["--compute", "100ms", "--latency", "50us", "--bandwidth", "1Gbit/s"]


def step(method, hyper=None, **given):
    return vr.timeline(method, hyper, **given).seconds_per_step


@pytest.mark.parametrize(
    ("method", "hyper", "given", "direct", "gloo"),
    [
        ("gd", {}, THIN, 2.056, 4.014),
        ("local_sgd", {"H": 16}, THIN, 0.176, 0.2986),
        ("co2", {"H": 16}, THIN, 0.1082, 0.1516),
        ("ef_sgd", {}, THIN | {"compute": 0.2, "bytes_share": 7 / 512}, 0.4912, 1.723),
        ("gd", {}, FAR | {"compute": 11.4}, 20.35, 86.79),
        ("dd_ef_sgd", {"tau": 8}, FAR | {"bytes_share": 7 / 512}, 0.2138, 3.059),
        ("dd_ef_sgd", {"tau": 2}, FAR | {"compute": 0.8, "bytes_share": 7 / 128}, 0.8395, 3.245),
    ],
)
def test_prices_are_within_15_percent_of_a_clock_on_four_hosts_with_shaped_links(method, hyper, given, direct, gloo):
    prices = [step(method, hyper, collective=name, **given) for name in ("direct", "gloo")]
    assert prices == pytest.approx([direct, gloo], rel=0.15)


@pytest.mark.parametrize(
    ("method", "given", "numbers", "latencies"),
    [
        ("gd", {"n": 2}, 100, 1),
        ("gd", {"n": 5}, 160, 2),
        ("ef_sgd", {"n": 5}, 160, 2),
        ("ef_sgd", {"n": 5, "compressor": "topk:3"}, 4 * 3 * 39 / 32, 1),
        ("ef_sgd", {"n": 5, "compressor": "topk:40"}, 160, 2),
        ("gtopk", {"n": 5, "compressor": "topk:40"}, 4 * 40 * 39 / 32, 1),
        ("ef_sgd", {"n": 5, "compressor": "natural"}, 4 * 100 * 9 / 32, 1),
        ("saef", {"n": 5, "compressor": "topk:3"}, 4 * 3 * 39 / 32, 1),  # its server's message needs no transfer
        ("gossip_sgd", {"n": 5, "topology": "ring"}, 200, 1),
        ("powersgd", {"n": 5, "shapes": [(9, 10), (10,)]}, 1.6 * (9 + 10 + 10), 4),
    ],
)
def test_the_bytes_and_latencies_of_the_direct_exchange(method, given, numbers, latencies):
    given = given | {"collective": "direct"}
    seconds = 1 + numbers + 10 * latencies
    assert vr.traffic(method, d=100, **given).up_per_step == pytest.approx(32 * numbers)
    assert step(method, **UNIT, **given) == pytest.approx(seconds)
    if "topology" not in given:
        assert step(method, **UNIT | {"latency": np.full((given["n"],) * 2, 10)}, **given) == pytest.approx(seconds)
    run = vr.run_along(method, {}, constant(32, 10), steps=3, compute=1, size=400, **given)
    assert run.seconds_per_step == pytest.approx(seconds)


def test_a_delay_hides_the_latency_of_the_direct_exchange():
    assert step("dd_ef_sgd", {"tau": 8}, compressor="topk:97656", collective="direct", **FAR) == pytest.approx(0.2)
    assert step("dd_ef_sgd", {"tau": 8}, collective="direct", **FAR) == pytest.approx(6)


@pytest.mark.parametrize("collective", ["direct", "gloo"])
@pytest.mark.parametrize(
    ("method", "hyper", "more"),
    [
        ("dd_ef_sgd", {"tau": 5}, {"compressor": "topk:1%"}),
        ("dd_ef_sgd", {"tau": 1}, {"link": "blocking"}),
        ("co2", {"H": 3, "tau": 4}, {}),
        ("scaffold", {"H": 2}, {}),
        ("gd", {}, {"buckets": ["49MB"]}),  # on gloo, the short second bucket arrives first
    ],
)
def test_cycles_clocks_and_the_search_agree(method, hyper, more, collective):
    given = FAR | more | {"collective": collective}
    line = vr.timeline(method, hyper, **given)
    assert round_seconds_by_simulation(method, hyper, **given) == pytest.approx(line.seconds_per_round)
    assert StepPricer(**given).seconds_per_step(method, hyper) == pytest.approx(line.seconds_per_step)
    costs = {"T_comp": 0.2, "lat": 1, "T_tx": line.graph._sizes[0]}
    at_costs = line.formula.subs({letter: costs[letter.name] for letter in line.formula.free_symbols})
    assert float(at_costs) == pytest.approx(line.seconds_per_step)


def test_gloo_refuses_what_it_has_no_price_for():
    with pytest.raises(vr.Unsupported, match="table of links"):
        step("gd", **FAR | {"latency": np.ones((4, 4))}, collective="gloo")
    with pytest.raises(vr.UsageError, match="timeline gd"):
        vr.collective("gloo", n=4, size=8, latency=1, bandwidth=1)


def test_whole_vectors_pay_nothing_for_compressing():
    free, costly = StepPricer(**FAR), StepPricer(**FAR, encode=0.12)
    for delta, added in ((1, 0), (0.01, 0.12)):
        times = [network.seconds_per_step("ef_sgd", {"delta": delta}) for network in (free, costly)]
        assert times[1] - times[0] == pytest.approx(added)


def test_the_default_names_its_server_and_the_prices_that_differ_by_a_quarter():
    assert "an ideal parameter server" in str(vr.timeline("gd", **FAR))
    settings = {"tau": 8, "delta": 1 / 128}
    sentence = StepPricer(**FAR).on_real_exchanges(lambda network: network.seconds_per_step("dd_ef_sgd", settings))
    assert sentence == "A step takes 0.2 s here and 3.04 s with collective='gloo'."


@pytest.mark.parametrize(("collective", "most"), [(None, 4), ("direct", 7)])
def test_quantisation_saves_time_or_the_answer_says_that_it_does_not(collective, most):
    for n in (most, most + 1):
        given = FAR | {"n": n, "collective": collective}
        line = vr.timeline("ef_sgd", compressor="rounded:8", **given)
        assert (line.seconds_per_step == pytest.approx(step("gd", **given))) == (n > most)
        assert ("saves no time" in str(line)) == (n > most)


@pytest.mark.parametrize("row", ["layer{} (1024, 1024)", 'layer{},1048576,"(1024, 1024)"'])
def test_powersgd_sends_the_factors_of_each_listed_tensor(tmp_path, row):
    file = tmp_path / "model.txt"
    file.write_text("\n".join(["name,numel,shape", *map(row.format, range(24))]))
    bits = 24 * 32 * 4 * 2048
    asked = ["powersgd", "rank=4", "--workers", "8", "--json"]
    line = (
        CliRunner().invoke(main, ["timeline", *asked, "--size", f"model:{file}", "--collective=ring", *OPTIONS]).stdout
    )
    assert json.loads(line)["seconds_per_step"] == pytest.approx(0.1 + 1.75 * bits / 1e9 + 28 * 50e-6)
    counted = CliRunner().invoke(main, ["traffic", *asked, "--d", f"model:{file}"]).stdout
    assert json.loads(counted)["up_per_step"] == pytest.approx(bits)


def test_low_rank_messages_of_a_plain_vector_name_its_rows():
    assert "`rows`" in str(vr.timeline("powersgd", **FAR))
    assert "`height`" in str(vr.traffic("ef_sgd", d=1000, n=4, compressor="low_rank"))


@pytest.mark.parametrize("method", [["one_bit_adam"], ["diloco", "compressed=3"]])
def test_a_method_that_compresses_both_ways_gets_no_advice_that_fails(method):
    asked = ["timeline", *method, "--compressor", "norm_sign", "--workers", "64", "--size", "340M:fp16", *OPTIONS]
    answer = " ".join(CliRunner().invoke(main, asked).output.split())
    assert "and then the server's message" in answer
    assert "--collective ring" not in answer and "--workers N" not in answer
    assert CliRunner().invoke(main, [*asked, "--collective", "direct"]).exit_code == 0


def test_a_formula_in_delta_ends_where_whole_vectors_are_sent():
    """Four messages with 56 bits an entry are as long as two vectors at 2/7."""
    assert vr.timeline("ef_sgd", compressor="topk:delta", collective="gloo", **FAR).region == ("0 < delta <= 0.285",)

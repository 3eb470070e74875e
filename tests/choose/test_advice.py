"""A plan first says how to use the network, whatever the model is."""

import json
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.theory._choose import decision
from verify_rates.theory._choose.pace import Network
from verify_rates.theory._choose.utilisation import utilisation

REGIONS = Path(__file__).parents[1] / "data" / "networks" / "cloud_regions.csv"
MODEL = ["--size", "7B:bf16", "--compute", "2.5s"]
LINK = ["--latency", "80ms", "--bandwidth", "2Gbit/s"]


def test_the_thinnest_link_and_a_better_ring_are_named():
    def scope(bandwidth):
        network = Network(2.5, np.full((4, 4), 0.01), bandwidth, "7B:bf16", 4)
        return utilisation(network, [1], places="ABCD").scope

    bandwidth = np.full((4, 4), 8e9)
    assert scope(bandwidth).endswith("directly between all pairs.")
    bandwidth[0, 2] = bandwidth[2, 0] = 2e9  # the ring A, B, C, D does not use it
    assert scope(bandwidth).endswith("The thinnest link is A to C (2 Gbit/s).")
    bandwidth[1, 2] = bandwidth[2, 1] = 5e8
    assert scope(bandwidth).endswith(
        "B to C (500 Mbit/s). The order A, B, D, C would raise the ring's least bandwidth from 500 Mbit/s to 2 Gbit/s."
    )


def shares(latency, bandwidth, **more):
    return utilisation(Network(2.5, latency, bandwidth, "7B:bf16", 4), [1], **more)


@pytest.mark.parametrize(
    ("latency", "bandwidth", "advice"),
    [
        ("10us", "800Gbit/s", "Exchange after every batch (2.71 s), in 16 bits, and wait for the average."),
        ("1ms", "100Gbit/s", "Exchange every 7 batches (19.2 s), in 16 bits, and wait for the average."),
        ("80ms", "2Gbit/s", "Exchange every 18 batches (45 s), in 8 bits, and keep computing meanwhile."),
        ("80ms", "100Mbit/s", "Exchange every 190 batches (475 s), in 4 bits, and keep computing meanwhile."),
    ],
)
def test_other_networks_get_other_advice(latency, bandwidth, advice):
    assert str(shares(latency, bandwidth)).splitlines()[0] == advice


def test_the_advised_round_is_the_shortest_that_hides_the_link():
    """The direct collective sends 2 (n - 1)/n of the message, which has 8.5 bits a number, and has two latencies."""
    exchange = 1.5 * 7e9 * 8.5 / 2e9 + 2 * 0.08
    advice = shares("80ms", "2Gbit/s").advice
    assert (advice.batches - 1) * 2.5 < exchange <= advice.batches * 2.5
    assert advice.share == pytest.approx(1)
    assert advice.plain_share == pytest.approx(2.5 / (2.5 + 1.5 * 56 + 6 * 0.08))


def test_the_advice_obeys_the_question():
    assert not shares("80ms", "2Gbit/s", may_overlap=False).advice.overlaps
    assert shares("80ms", "2Gbit/s", least_batches=16).advice.batches == 32


def test_without_computing_there_is_no_advice():
    assert str(utilisation(Network(0, 1, 1e9, "1MB", 2), [1])).startswith("The workers mostly wait")


class Begun(KeyboardInterrupt):
    pass


@pytest.fixture
def no_proofs(monkeypatch):
    def stop(*_):
        raise Begun

    monkeypatch.setattr(decision, "_Comparison", stop)


@pytest.mark.slow
def test_the_table_is_printed_before_any_proof(no_proofs):
    done = CliRunner().invoke(main, ["plan", *MODEL, *LINK, "--workers", "4", "--sigma2", "1"])
    assert done.exit_code == 130
    assert done.stdout.startswith("Exchange every 18 batches")
    assert "65 / 100 %" in done.stdout


def seconds_per_step(*options):
    done = CliRunner().invoke(main, ["timeline", "local_sgd", "H=64", *MODEL, *options, "--json"])
    assert done.exit_code == 0, done.output
    return json.loads(done.stdout)["seconds_per_step"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "places", "n"),
    [
        ([*LINK, "--workers", "4"], None, 4),
        (["--network", f"{REGIONS}:Ohio,Tokyo,Frankfurt"], ["Ohio", "Tokyo", "Frankfurt"], None),
        (["--links", f"{REGIONS}:Ohio,Tokyo,Frankfurt"], ["Ohio", "Tokyo", "Frankfurt"], None),
        (["--network", f"{REGIONS}:Ohio,Tokyo,Frankfurt", "--workers", "8"], ["Ohio", "Tokyo", "Frankfurt"], 8),
    ],
)
def test_plan_and_timeline_have_the_same_collective(no_proofs, options, places, n):
    link = {"places": vr.read_links(REGIONS).among(places)} if places else {"latency": "80ms", "bandwidth": "2Gbit/s"}
    tables = []
    with pytest.raises(Begun):
        vr.plan(**link, n=n, size="7B:bf16", compute=2.5, mu=0.5, over={"H": [64]}, early=tables.append)
    assert tables[0].exchanges[0].shares == pytest.approx([2.5 / seconds_per_step(*options)])


def test_a_time_line_can_still_charge_one_transfer():
    one_transfer = pytest.approx(2.5 + (56 + 0.08) / 64)
    assert seconds_per_step(*LINK) == one_transfer
    assert seconds_per_step(*LINK, "--workers", "4", "--collective", "none") == one_transfer
    assert seconds_per_step(*LINK, "--workers", "4", "--link", "fair") == one_transfer

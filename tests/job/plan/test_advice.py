"""A plan first says how to use the network, whatever the model is."""

import json
import pickle
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner
from screen import assert_fits_a_screen

import verify_rates as vr
from verify_rates._job.plan import race
from verify_rates.cli import main
from verify_rates.theory._planning.step_times import Hardware
from verify_rates.theory._planning.utilisation import utilisation

REGIONS = Path(__file__).parents[2] / "data" / "networks" / "cloud_regions.csv"
MODEL = ["--size", "7B:bf16", "--compute", "2.5s"]
LINK = ["--latency", "80ms", "--bandwidth", "2Gbit/s"]


def among_four(*thin, order=(0, 1, 2, 3), usual=8e9, **more):
    """The shares for the places A to D, with thin links as (from, to, bandwidth)."""
    bandwidth = np.full((4, 4), usual)
    for start, end, value in thin:
        bandwidth[start, end] = bandwidth[end, start] = value
    network = Hardware(2.5, np.full((4, 4), 0.01), bandwidth[np.ix_(order, order)], "7B:bf16", 4)
    return utilisation(network, [1], places=["ABCD"[k] for k in order], **more)


def words(text):
    return " ".join(str(text).split())


@pytest.mark.slow
def test_a_ring_that_avoids_the_thinnest_link_is_left_alone():
    assert "The links carry at least 8 Gbit/s, with a latency of at most 10 ms." in among_four().scope
    avoided = among_four((0, 2, 2e9))
    assert "The lowest bandwidth is 2 Gbit/s, from A to C." in avoided.scope
    assert "a worker sends on one link at a time." in avoided.scope
    assert avoided.reordering is None and "In the order" not in str(avoided)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("usual", "gain"),
    [
        (8e9, "every 9 batches instead of every 135."),
        (1e9, "every 68 batches instead of every 135."),
    ],
)
def test_the_advice_says_what_a_better_ring_would_gain(usual, gain):
    """A ring of four sends 1.5 times the 112 Gbit of the model over each link, and a batch takes 2.5 s."""
    given, reordered = (among_four((1, 2, 5e8), usual=usual, order=order) for order in ((0, 1, 2, 3), (0, 1, 3, 2)))
    advice, _, _ = str(given).partition("\n\n")
    assert words(advice).endswith(f"In the order A, B, D, C, a ring could exchange in 16 bits {gain}")
    assert "in A, B, C and D" in given.scope
    assert given.reordering.way.batches == reordered.exchanges[4].hidden_from
    assert given.reordering.advised_bits == reordered.advice.bits
    assert reordered.reordering is None


@pytest.mark.slow
def test_a_better_ring_obeys_the_question():
    given = among_four((1, 2, 5e8), may_overlap=False, least_batches=16)
    assert "in 16 bits without overlap every 80 batches instead of every 1,216." in words(given)


@pytest.mark.slow
def test_the_picture_shows_the_advice_and_its_alternatives():
    given = among_four((1, 2, 5e8), usual=1e9)
    figure = given.plot()
    assert figure.get_suptitle().splitlines() == str(given).splitlines()[:2]
    assert words(given.scope) in words(figure.get_supxlabel())
    stages, intervals = ([bar.get_width() for bar in axes.patches] for axes in figure.axes)
    H = given.advice.batches
    assert stages[0] == pytest.approx(given.advice.plain_share)
    assert stages[1] == pytest.approx(H / (H - 1 + 1 / stages[0]))
    assert stages[1] < stages[2] < stages[3] == pytest.approx(1)
    assert intervals == [*(way.batches for way in given.ways if way.overlaps), 68]
    for axes in figure.axes:
        (advised,) = (label.get_text() for label in axes.get_yticklabels() if "Advice" in label.get_text())
        assert advised.endswith("8 bits, overlap")


@pytest.mark.exhaustive
@pytest.mark.parametrize(("bandwidth", "may_overlap"), [("800Gbit/s", True), ("20Mbit/s", False)])
def test_all_words_stay_inside_the_picture_and_the_screen(bandwidth, may_overlap):
    given = utilisation(Hardware(0.5, 1e-5, bandwidth, "70B:bf16", 4), [1, 4, 16, 64, 256], may_overlap=may_overlap)
    assert_fits_a_screen(str(given))
    assert " 0 %" not in str(given)
    figure = given.plot()
    figure.draw_without_rendering()
    for text in (*figure.texts, *(text for axes in figure.axes for text in (axes.title, *axes.texts))):
        assert 0 <= text.get_window_extent().x0 < text.get_window_extent().x1 <= figure.bbox.x1, text


def shares(latency, bandwidth, **more):
    return utilisation(Hardware(2.5, latency, bandwidth, "7B:bf16", 4), [1], **more)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("latency", "bandwidth", "advice"),
    [
        ("1ms", "100Gbit/s", "Keep DDP"),
        ("80ms", "2Gbit/s", "Exchange updates every 40 batches (100 s), in 8 bits and 8 fragments, and keep"),
        ("80ms", "100Mbit/s", "Exchange updates every 688 batches (28.7 min), in 8 bits and 16 fragments, and keep"),
        ("30s", "100Gbit/s", "Exchange updates every 50 batches (125 s), in 16 bits, and keep"),  # the latency decides
    ],
)
def test_other_networks_get_other_advice(latency, bandwidth, advice):
    assert str(shares(latency, bandwidth)).startswith(advice)


@pytest.mark.slow
@pytest.mark.parametrize("compute", [0.1, 0.3, 1, 10])
@pytest.mark.parametrize(("bandwidth", "size"), [("100Gbit/s", "1B:bf16"), ("25Gbit/s", "125M:fp32")])
def test_no_advice_is_slower_than_ddp(compute, bandwidth, size):
    plan = vr.plan(latency="0.1ms", bandwidth=bandwidth, size=size, compute=compute, workers=8)
    outlook = plan.utilisation.outlook
    assert outlook.seconds <= outlook.ddp_seconds * (1 + 1e-12)
    assert str(plan).startswith("Keep DDP") == (compute >= 1) == (plan.next_step is None)


@pytest.mark.slow
def test_ddp_hides_its_exchange_behind_the_backward_pass_alone():
    """Eight workers send 1.75 times the 16 Gbit of the model, which takes 0.28 s."""
    plan = vr.plan(latency=0, bandwidth="100Gbit/s", size="1B:bf16", compute=0.3, workers=8, accumulate=4, steps=1)
    assert plan.utilisation.advice.keeps_ddp
    assert plan.utilisation.outlook.seconds == pytest.approx(4 * 0.3 + 0.28 - 0.2)
    (axes,) = plan.plot().axes
    assert axes.patches[-1].get_width() == pytest.approx(1.2 / 1.28) and "DiLoCo" not in str(plan)


@pytest.mark.slow
def test_the_advice_leaves_time_for_its_own_rounding():
    """A vector travels for at most 7.9 s, but one core rounds it for 49 s."""
    shares = vr.plan(latency="1ms", bandwidth="25Gbit/s", size="7B:bf16", compute=1, workers=8).utilisation
    assert shares.advice.delay * shares.advice.fragments >= 49 and shares.advice.batches > 49
    assert {one.hidden_from for one in shares.exchanges if one.overlaps and "bits" in one.message} == {49}


@pytest.mark.slow
@pytest.mark.parametrize("workers", [570, 10**8])
def test_a_plan_takes_any_number_of_workers(workers):
    plan = vr.plan(latency="80ms", bandwidth="1Gbit/s", size="7B:bf16", compute="4s", workers=workers)
    assert str(plan).startswith("Exchange updates every 64 batches") and plan.inputs["n"] == workers
    assert "--workers 128" in plan.next_step.command


@pytest.mark.slow
def test_advice_to_wait_gives_its_reason_and_its_collective():
    text = " ".join(str(vr.plan(compute=2.5, latency="400ms", bandwidth="100Gbit/s", size="5M:bf16", n=4)).split())
    assert text.startswith("Exchange updates every 3 batches (8.3 s), in 16 bits, and wait for them to arrive.")
    assert "we avoid it, since late updates" in text and "by the direct exchange" in text
    assert "we avoid it" not in str(shares("1ms", "1Gbit/s", may_overlap=False)) + str(shares("80ms", "2Gbit/s"))


@pytest.mark.slow
def test_the_advised_delay_is_the_shortest_that_hides_the_link():
    """The direct collective sends 2 (n - 1)/n of the message, which has 8.25 bits a number, and has two latencies."""
    exchange = 1.5 * 7e9 / 8 * 8.25 / 2e9 + 2 * 0.08
    advice = shares("80ms", "2Gbit/s").advice
    assert (advice.delay - 1) * 2.5 < exchange <= advice.delay * 2.5 and advice.fragments == 8
    assert advice.share == pytest.approx(1)
    assert advice.plain_share == pytest.approx(2.5 / (2.5 + 1.5 * 56 + 2 * 0.08))


@pytest.mark.slow
def test_the_advice_obeys_the_question():
    assert not shares("80ms", "2Gbit/s", may_overlap=False).advice.overlaps
    assert shares("80ms", "2Gbit/s", least_batches=16).advice.delay == 32


def test_without_computing_there_is_no_advice():
    idle = utilisation(Hardware(0, 1, 1e9, "1MB", 2), [1])
    assert str(idle).startswith("The workers mostly wait")
    with pytest.raises(vr.UsageError, match="no advice to draw"):
        idle.plot()


class Begun(KeyboardInterrupt):
    pass


@pytest.fixture
def no_proofs(monkeypatch):
    def stop(*_):
        raise Begun

    monkeypatch.setattr(race, "run_race", stop)


@pytest.mark.slow
def test_the_table_and_the_picture_need_no_proof(no_proofs, tmp_path):
    picture = tmp_path / "plan.png"
    done = CliRunner().invoke(main, ["plan", *MODEL, *LINK, "--workers", "4", "--sigma2", "1", "--plot", str(picture)])
    assert done.exit_code == 0
    assert picture.stat().st_size
    assert done.stdout.startswith("Exchange updates every 40 batches")
    assert "65 / 100 %" in done.stdout


@pytest.mark.slow
def test_a_plan_gives_one_advice_and_proves_only_on_demand(monkeypatch):
    proofs = []
    monkeypatch.setattr(race, "list_ways", lambda *_: proofs.append(1) or {"SGD": ("gd", {})})
    plan = vr.plan(latency="80ms", bandwidth="2Gbit/s", size="7B:bf16", compute=2.5, mu=0.5, over={"H": [1]})
    short = str(plan)
    assert "Exchange updates" in plan._repr_html_() and "SCAFFOLD" not in short and not proofs
    assert plan.details().splitlines()[0] == short.splitlines()[0]
    assert plan.answer.guarantee and len(proofs) == 1
    assert str(plan) == short and pickle.loads(pickle.dumps(plan)).options == plan.options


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
def test_plan_and_timeline_have_the_same_price(no_proofs, options, places, n):
    link = {"places": vr.read_links(REGIONS).among(places)} if places else {"latency": "80ms", "bandwidth": "2Gbit/s"}
    tables = []
    vr.plan(**link, n=n, size="7B:bf16", compute=2.5, mu=0.5, collective="ring", over={"H": [64]}, early=tables.append)
    assert tables[0].exchanges[0].shares == pytest.approx([2.5 / seconds_per_step(*options, "--collective", "ring")])


@pytest.mark.slow
def test_a_time_line_charges_one_transfer():
    one_transfer = pytest.approx(2.5 + (56 + 0.08) / 64)
    assert seconds_per_step(*LINK) == one_transfer
    assert seconds_per_step(*LINK, "--workers", "4") == one_transfer
    assert seconds_per_step(*LINK, "--workers", "4", "--link", "fair") == one_transfer


@pytest.mark.exhaustive
def test_the_details_have_a_picture_of_their_own(tmp_path, monkeypatch):
    monkeypatch.setattr(race, "list_ways", lambda *_: {"SGD": ("gd", {})})
    picture = tmp_path / "plan.svg"
    for option, is_convex in (("--json", False), ("--details", True)):
        done = CliRunner().invoke(main, ["plan", *MODEL, *LINK, "--mu", "0.5", "--plot", str(picture), option])
        assert done.exit_code == 0, done.output
        drawn = picture.read_text(encoding="utf-8")
        assert ("proved" in drawn) == is_convex
        assert "zeta2_star" in drawn  # the inputs, in its metadata


@pytest.mark.slow
def test_the_plan_of_one_method_takes_the_workers():
    asked = "plan dd_ef_sgd --workers 8 --target 0.01 --problem quadratic --over tau=1 --over delta=1 --json"
    done = CliRunner().invoke(main, [*asked.split(), *MODEL, *LINK])
    assert json.loads(done.stdout)["letters"]["n"] == 8

"""A plan gives one piece of advice, and its last line runs exactly that."""

import math
import re
import shlex
from pathlib import Path
from textwrap import indent
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from screen import assert_fits_a_screen, assert_fits_the_columns

import verify_rates as vr
from verify_rates._job.guarantees.job import Job
from verify_rates._job.plan.decision import Decision
from verify_rates._job.plan.race import list_ways
from verify_rates.cli import main
from verify_rates.cli._commands.runs import guarantee
from verify_rates.theory._notation.units import ModelSize
from verify_rates.theory._planning.layout import duration
from verify_rates.theory._planning.next_step import FORMATS
from verify_rates.theory._planning.step_times import Hardware

pytestmark = pytest.mark.slow

NETWORK = {"latency": "40ms", "bandwidth": "1Gbit/s", "n": 8, "size": "350M:bf16", "compute": 0.6}
REGIONS = "hierarchical(per_node=4, local_latency=0.1ms, local_bandwidth=25Gbit/s)"
TABLE = [[0, 1e9, 2e8], [1e9, 0, 5e8], [2e8, 5e8, 0]]
CASES = {
    "plain": {},
    "two workers": {"n": 2, "size": "350M:fp32"},
    "regions": {"collective": REGIONS},
    "table": {"n": 3, "bandwidth": TABLE},
    "ring on a table": {"n": 3, "bandwidth": TABLE, "collective": "ring"},
    "tree": {"collective": "tree"},
    "gloo": {"n": 2, "collective": "gloo", "latency": "1ms"},
    "a model of 8 bits on gloo": {"n": 3, "collective": "gloo", "size": "350M:int8"},
    "accumulation": {"accumulate": 4},
    "no overlap": {"n": 4, "over": {"tau": [0]}},
    "one step a round": {"accumulate": 256, "over": {"tau": [0]}},
}
HEADLINE = r"Exchange updates (?:after every batch|every ([\d,]+) batches) \((.*)\), in (\d+) bits.*, and (keep|wait)"


def run_last_line(text):
    """Return the method, the hyper-parameters and the options that it gives to the optimiser."""
    names = {
        "vr": SimpleNamespace(torch_optimizer=lambda method, _, hyper, **options: (method, hyper, options)),
        "torch": SimpleNamespace(int8=8, bfloat16=16),
        "model": SimpleNamespace(parameters=list),
        "lr": 0.01,
    }
    return eval(text[text.index("vr.torch_optimizer(") :], names)


@pytest.mark.thinned(13)
@pytest.mark.exhaustive(in_ci=[*(f"0.1-{name}" for name in CASES), "600-two workers", "0.6-plain"])
@pytest.mark.parametrize("changes", CASES.values(), ids=CASES)
@pytest.mark.parametrize("compute", [0.01, 0.1, 0.6, 10, 600])
def test_the_last_line_has_the_round_the_bits_and_the_price_of_the_first(compute, changes):
    asked = NETWORK | {"compute": compute} | changes
    plan = vr.plan(**asked)
    if plan.utilisation.advice.keeps_ddp:
        assert_fits_a_screen(str(plan))
        assert plan.utilisation.advice.share >= 0.9 and "vr.torch_optimizer" not in str(plan)
        return
    assert_fits_a_screen(str(plan).replace(indent(plan.next_step.torchft, "  "), ""))
    assert_fits_the_columns("\n".join([str(plan), *plan._next_steps()]))
    batches, price, bits, meanwhile = re.match(HEADLINE, str(plan)).groups(default="1")
    method, hyper, options = run_last_line(str(plan))
    H, B, wire_bits = hyper.get("H", 1), asked.get("accumulate", 1), options.pop("wire_dtype", 32)
    assert f"{H * B:,}" == batches and bool(hyper.get("tau")) == (meanwhile == "keep")
    assert wire_bits == int(bits) and "compressor" not in options

    network = {name: asked[name] for name in ("n", "latency", "bandwidth")} | {"collective": "direct"} | options
    if asked.get("collective") == REGIONS:
        network["bandwidth"] = 1e9 * 7 / 16  # their link serves 16 pairs, and a worker's own one 7
    assert hyper.get("tau", 0) < H / hyper.get("parts", 1) == H // hyper.get("parts", 1)  # as torchft demands
    stride = math.gcd(H // hyper.get("parts", 1), hyper.get("tau", 0))  # so many local steps are timed as one
    short = hyper | {name: hyper[name] // stride for name in ("H", "tau") if name in hyper}
    size = ModelSize.of(350 * 10**6, wire_bits)
    step = vr.timeline(method, short, compute=stride * B * compute, size=size, **network).seconds_per_step
    seconds = step * H / stride
    assert seconds == pytest.approx(plan.utilisation.advice.seconds) and price == duration(seconds)
    assert math.isclose(seconds, H * B * compute, rel_tol=1e-9 if hyper.get("tau") else 0.1)

    words = shlex.split(plan.next_step.command.replace("\\\n", ""))[2:]
    raced = [word for word in words[: words.index("--problem")] if "(" in word]
    assert {word.partition("(")[0] for word in raced} >= {method, "co2_adam", "adam"} and len(set(raced)) == len(raced)
    params = guarantee.make_context("guarantee", words).params
    assert params["collective"] == network["collective"] and params["size"].endswith(FORMATS[wire_bits])


def test_three_data_centres_get_their_whole_answer_at_the_first_call(tmp_path):
    file = tmp_path / "links.csv"
    file.write_text("from,to,latency,bandwidth\nA,B,15ms,10Gbit/s\nA,C,80ms,2Gbit/s\nB,C,140ms,1Gbit/s\n")
    asked = {"places": vr.read_links(file).among(["A", "B", "C"]), "size": "7B:bf16", "compute": "4s"}
    plan = vr.plan(**asked, steps=100_000, upgrade="5Gbit/s")
    advice, outlook = plan.utilisation.advice, plan.utilisation.outlook
    assert (advice.batches, advice.bits, advice.fragments, advice.delay) == (32, 8, 8, 2)
    assert outlook.seconds == pytest.approx(400_000) == outlook.upgraded.seconds
    assert outlook.daily_bytes == pytest.approx(4 / 3 * 7e9 * 8.25 / 8 * 86400 / 128)
    # C sends two thirds of 112 Gbit on each of its links, one after the other.  The forward pass hides nothing.
    assert outlook.ddp_seconds == pytest.approx(100_000 * (4 / 3 + 112 * 2 / 3 * (1 / 2 + 1 / 1)), rel=0.01)
    assert outlook.upgraded.ddp_seconds == pytest.approx(100_000 * (4 / 3 + 112 * 2 / 3 * (1 / 2 + 1 / 5)), rel=0.01)
    assert "sync_every=32, fragment_sync_delay=2, fragment_update_alpha=0.5, should_quantize=True" in str(plan)
    assert "[SGD(part.parameters(), lr=0.7, momentum=0.9, nesterov=True) for part in fragments]" in str(plan)
    assert "1 Gbit/s, from B to C" in str(plan) and "they take the same time" in str(plan)
    with pytest.raises(vr.UsageError, match="faster than the slowest link, 1 Gbit/s"):
        vr.plan(**asked, upgrade="1Gbit/s")


def test_regions_count_in_every_row_and_for_the_optimiser():
    """The link between them carries the model once, in 5.6 s; or 4 times, if all 16 pairs exchange their slices."""
    plan = vr.plan(**NETWORK, collective=REGIONS)
    hidden = {one.message: one.hidden_from for one in plan.utilisation.exchanges if one.overlaps}
    assert hidden == {"16 bits": 10, "8 bits": 6, "4 bits": 3, "top 10%": 10}
    assert {way.bits: way.batches for way in plan.utilisation.ways if way.overlaps} == {16: 38, 8: 20}
    assert "Only the plan's table lets a region add its updates first" in plan.utilisation.scope


def test_no_warning_is_cut_to_fit_a_screen():
    plan = vr.plan(**NETWORK)
    vars(plan)["notes"] = tuple(f"number {k}." for k in range(30))
    assert all(words in str(plan) for words in (*plan.notes, "steps late", "how many steps", "vr.torch_optimizer"))


def test_the_comparison_has_no_overlap_if_the_plan_forbids_it():
    command = vr.plan(**NETWORK, over={"tau": [0]}).next_step.command
    assert "streaming" not in command and set(re.findall(r"tau=\d+", command)) == {"tau=0"}


def test_the_next_step_keeps_the_users_gradient_accumulation():
    plan = vr.plan(**NETWORK, accumulate=4)
    assert "average 4 batches for each step" in str(plan)
    assert all(words in plan.next_step.command for words in ("diloco(H=16,tau=2,parts=2)", "--compute 2.4s"))


def test_the_short_table_has_only_bits_that_save_time():
    assert "in 4 bits" in str(vr.plan(**NETWORK | {"n": 3})) and "in 4 bits" not in str(vr.plan(**NETWORK))


def test_a_place_that_is_named_twice_leads_to_regions(tmp_path):
    file = tmp_path / "links.csv"
    file.write_text("from,to,latency_s,bandwidth_bit_per_s\nus,eu,0.04,1e9\n")
    asked = ["plan", "--size", "350M:bf16", "--compute", "0.6s", "--workers", "8", "--network"]
    assert REGIONS in CliRunner().invoke(main, [*asked, f"{file}:us,us,us,us,eu,eu,eu,eu"]).output
    assert "every 40 batches" in CliRunner().invoke(main, [*asked, str(file), "--collective", REGIONS]).output


def test_adam_is_not_advised_in_8_bits():
    method, hyper, options = run_last_line(str(vr.plan(**NETWORK, accumulate=100, over={"tau": [0]})))
    assert (method, hyper["H"], options) == ("diloco", 1, {"wire_dtype": 8})


def test_the_advice_names_the_bits_of_its_model_and_the_values_that_it_does_not_take():
    text = str(vr.plan(**NETWORK, over={"H": [1000], "tau": [0]}))
    assert "700 MB model in 16 bits" in text and "chooses its own H;" in text


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"bandwidth": "10Mbit/s"}, "53 steps late; its authors tried at most 20"),
        ({"size": "7B:bf16"}, "needs about 266 GB"),
        ({"bandwidth": "8Gbit/s"}, "Rounding takes longer than the transfer"),
        ({"bandwidth": "100Gbit/s", "size": "350M:fp32"}, "links of up to 10 Gbit/s"),
    ],
)
def test_a_plan_says_where_it_asks_much_of_the_optimiser(changes, words):
    assert words in str(vr.plan(**NETWORK | changes))


def test_a_usual_plan_has_no_such_warning():
    assert not re.search("tried at most|wait longer", str(vr.plan(**NETWORK)))


def test_the_printed_race_has_the_plans_links_and_the_pace_of_its_advice(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("my links.csv").write_text("from,to,latency_s,bandwidth_bit_per_s\nA,B,0.01,1e9\nA,C,0.2,1e8\nB,C,0.05,5e8\n")
    model = ["--network", "my links.csv", "--size", "100M:fp32", "--compute", "1s"]
    monkeypatch.setattr(Decision, "details", lambda plan: "\n".join(plan._next_steps()))  # without the convex races
    printed = CliRunner().invoke(main, ["plan", *model, "--details"]).stdout
    command = re.search(r"verify-rates (.*--no-prove)", printed.replace("\\\n", ""))[1]
    settings = []
    monkeypatch.setattr(Job, "check_settings", lambda _, read: settings.extend(read) or 1 / 0)
    CliRunner().invoke(main, shlex.split(command))
    advised = settings[0].experiment
    assert len(settings) == 6 and advised.workers == 3 and max(map(max, advised.network["latency"])) == 0.2
    waiting = next(one.experiment for one in settings if one.experiment.question.method.name == "diloco")
    assert advised.hyper["tau"] and not waiting.hyper.get("tau") and "H=" in settings[0].name
    assert vr.timeline(advised).seconds_per_step == pytest.approx(1) and advised.network["size"].endswith("int8")


@pytest.mark.parametrize(("collective", "least"), [("direct", 8), ("gloo", 16)])
def test_a_plan_has_only_the_formats_that_training_sends(collective, least):
    given = NETWORK | {"collective": collective, "size": "350M:fp32"}
    table = vr.plan(**given).utilisation
    rows = {one.message: one.shares for one in table.exchanges if not one.overlaps}
    assert ("8 bits" in rows) == (least == 8)
    line = vr.timeline("local_sgd", {"H": 4}, **given | {"size": "350M:int8"})
    assert rows[f"{least} bits"][table.lengths.index(4)] == pytest.approx(given["compute"] / line.seconds_per_step)
    assert f"Local SGD (H=4, {least} bits)" in list_ways(Hardware(**given), [4], [0], 0)

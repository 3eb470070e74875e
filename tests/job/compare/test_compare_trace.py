"""``compare`` along a recorded trace: its contenders, its answer and its refusals."""

import json
import math
import statistics
from dataclasses import replace

import pytest
from click.testing import CliRunner
from entrants import methods_of

import verify_rates as vr
from verify_rates._job.compare.answer.comparison import Comparison
from verify_rates._job.compare.answer.race import long_text
from verify_rates._job.compare.answer.result import Point
from verify_rates._job.compare.trace_comparison import _take_faster_points
from verify_rates._job.pricing.bandwidth_trace import read_recording
from verify_rates._job.tuning.ranking import fastest
from verify_rates.cli import main
from verify_rates.cli._common.replay_line import describe_next_commands
from verify_rates.theory._measurements.traces import constant, periodic

ROWS = "time_s,bandwidth_bit_per_s\n0,4e6\n2,0\n4,1e6\n6,9e6\n16,2e6\n18,3e6\n"  # an outage, and a gap of 8 s
IPERF = "".join(
    f"[  5]   {start:.2f}-{start + 1:.2f}   sec  1.00 MBytes  {rate} Mbits/sec\n"
    for start, rate in ((0, 8), (1, 4), (5, 2), (6.01, 6))
)
SMALL = {
    "problem": "quadratic(d=16, mu=0.2, zeta2_star=0.1)",
    "compute": "100ms",
    "size": "200kB",
    "seeds": 3,
    "engine": "numpy",
    "jobs": 1,
}


@pytest.fixture(scope="module")
def file(tmp_path_factory):
    path = tmp_path_factory.mktemp("traces") / "link.csv"
    path.write_text(ROWS)
    return path


@pytest.fixture(scope="module")
def race(file, tmp_path_factory):
    folder = tmp_path_factory.mktemp("kept")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("verify_rates.solvers._caching.result_cache.folder", lambda: folder)
        return vr.compare(["gd", "deco_sgd"], trace=file, latency="150ms,350ms", prove=False, **SMALL)


@pytest.mark.slow
def test_deco_hides_a_constant_link_and_names_its_choice():
    result = vr.compare("deco_sgd", latency="150ms", bandwidth="16Mbit/s", prove=False, **SMALL)
    adaptive, static, _ = (study.points[0] for study in result.studies)
    chosen = static.tuned_settings
    assert adaptive.tuned == pytest.approx(static.tuned, rel=0.1)
    assert static.tuned == pytest.approx(0.1 * static.tuned_steps, abs=0.1 * (chosen["tau"] + 1))  # no step waits
    # A step of 100 ms hides 1.6 Mbit, which is the whole model.
    assert static.rule_settings == chosen
    assert f"rule (from memory): delay {chosen['tau']:g}, ratio {chosen['delta']:.3g}." in in_a_line(result)
    again = static.experiment
    assert again.hyper["tau"] == chosen["tau"]
    assert vr.simulate(again).time_to()["simulated_steps"] == static.tuned_steps
    assert "constant links" in in_a_line(result) and "starts in the trace" not in result.details()


@pytest.mark.slow
@pytest.mark.parametrize("d", [8, 16])
def test_the_ratio_of_the_rule_is_not_that_of_the_small_problem(d):
    """A step of 100 ms hides 100 kbit.  Each of the model's 50,000 entries has 32 bits and an index of 16."""
    asked = SMALL | {"problem": f"quadratic(d={d}, mu=0.5)", "collective": "uploads", "prove": False}
    result = vr.compare("deco_static", latency="150ms", bandwidth="1Mbit/s", **asked)
    (point,) = result.studies[0].points
    assert point.rule_settings == {"tau": 3, "delta": pytest.approx(100_000 / 48 / 50_000, abs=1e-4)}
    above_table = " ".join(str(result).split("\n\n")[0].split())
    assert "DeCo's rule (from memory): delay 3, ratio 0.0416." in above_table
    assert f"too few entries to test that ratio, so the runs have delay 3, ratio {1 / d:g}." in above_table
    assert "vr.torch_optimizer(" not in str(result) and "carry over" not in in_a_line(result)
    assert result.to_frame()["rule_delta"].iloc[0] == point.rule_settings["delta"]


@pytest.mark.slow
def test_deco_says_what_has_limited_its_choice_and_leads_to_a_bound():
    asked = SMALL | {"accumulate": 2, "latency": "150ms", "bandwidth": "10kbit/s", "prove": False}
    result = vr.compare("deco_static", **asked | {"problem": "quadratic(n=2, d=16, sigma2=0.001)"})
    assert "asks for a delta below" in in_a_line(long_text(result)) and "at 2 batches a step" in in_a_line(result)
    check, repeat = describe_next_commands(result.experiment, [], with_bound=True).split("Repeat")
    assert "verify-rates guarantee" in check and "gamma=" not in check and "--steps" not in check
    assert all("--accumulate 2" in line and "--target" in line for line in (check, repeat))


@pytest.mark.exhaustive
def test_a_winner_that_adapts_gets_no_call_of_the_optimiser(file, monkeypatch):
    monkeypatch.setattr("verify_rates._job.compare.answer.winner.tied", lambda _: (0,))
    result = vr.compare("deco_sgd", trace=file, latency="150ms", target=1e-4, prove=False, **SMALL)
    assert "DeCo-SGD has no call of vr.torch_optimizer" in in_a_line(long_text(result))


def in_a_line(text):
    return " ".join(str(text).split())


@pytest.mark.parametrize(
    ("named", "labels"),
    [
        (["deco_sgd"], ["deco_sgd", "deco_static", "dd_ef_sgd"]),
        (["dd_ef_sgd", "deco_sgd", "deco_sgd(every=2)"], ["dd_ef_sgd", "deco_sgd", "deco_sgd(every=2)", "deco_static"]),
        (
            ["deco_sgd(objective=additive)", "dd_ef_sgd(tau=2)"],
            ["deco_sgd(objective=additive)", "dd_ef_sgd(tau=2)", "deco_static(objective=additive)", "dd_ef_sgd"],
        ),
    ],
)
def test_the_controller_brings_each_static_rival_once(named, labels):
    entries = methods_of(named)
    assert [entry.label for entry in entries] == labels
    assert [entry.label for entry in entries if entry.is_in_hindsight] == ["dd_ef_sgd"]


@pytest.mark.exhaustive
def test_the_choice_in_hindsight_is_never_slower_than_the_other_static_ones(race):
    sgd, adaptive, static, hindsight = (study.points for study in race.studies)
    for place in range(2):
        assert hindsight[place].tuned <= min(sgd[place].tuned, static[place].tuned) < math.inf
    assert [point.tuned_settings["tau"] for point in static] == [3, 5]
    assert [point.value for point in adaptive] == [0.15, 0.35]


@pytest.mark.slow
def test_the_winner_is_named_among_the_methods_that_were_asked_for(race):
    def with_seconds(study, seconds):
        times = {"tuned": seconds, "tuned_low": seconds, "tuned_high": seconds, "tuned_by_start": []}
        return replace(study, points=[replace(point, **times) for point in study.points], doubts=[])

    (sweep,) = race.sweeps
    studies = list(map(with_seconds, sweep.studies, [8, 4, 4, 2]))
    answer = in_a_line(replace(sweep, studies=studies))
    assert answer.startswith("The baseline Best static choice in hindsight beats every setting, by 2.0 times.")
    assert "In tuned runs, DeCo-SGD is 2.0 times faster." in answer and "(baseline)" in answer


@pytest.mark.slow
def test_the_choice_in_hindsight_adopts_a_faster_one_of_the_rule(race):
    static, hindsight = race.studies[2:]
    missed = replace(hindsight, points=[replace(hindsight.points[0], tuned=1e9), hindsight.points[1]])
    first, second = _take_faster_points(missed, static).points
    assert (first.tuned, first.tuned_settings) == (static.points[0].tuned, static.points[0].tuned_settings)
    assert second == hindsight.points[1]


@pytest.mark.slow
def test_a_time_is_the_mean_over_the_starts(race):
    for point in (point for study in race.studies for point in study.points):
        assert min(point.tuned_by_start) < point.tuned == pytest.approx(statistics.fmean(point.tuned_by_start))


@pytest.mark.slow
def test_a_method_that_is_faster_from_every_start_wins():
    trace = periodic("12Mbit/s", "2Mbit/s", "120s")
    result = vr.compare(["gd", "local_sgd(H=2)"], trace=trace, latency="30ms", prove=False, **SMALL | {"size": "1MB"})
    (sgd,), (local,) = (study.points for study in result.studies)
    assert max(local.tuned_by_start) > min(sgd.tuned_by_start)
    assert local.tuned_low == local.tuned_high  # nothing is random
    assert fastest([sgd, local]) == (1,)


@pytest.mark.parametrize(("seconds", "leaders"), [([9] * 15 + [200], (0, 1)), ([9] + [20] * 15, (0,))])
def test_a_lead_that_rests_on_one_start_does_not_count(seconds, leaders):
    def timed(by_start):
        mean = statistics.fmean(by_start)
        return Point(0, mean, mean, mean, {}, 1, tuned_by_start=by_start)

    assert fastest([timed([10] * 16), timed(seconds)]) == leaders


@pytest.mark.slow
def test_the_short_answer_says_what_was_made_of_the_trace(race):
    lines = str(race).splitlines()
    assert max(map(len, lines)) <= 100
    for words in (
        "the link is down 10 % of the time; a transfer then waits",
        "gaps between its rows make up 8 s of the trace, and are held",
        "the trace link.csv (the bandwidth shown is its mean; it starts again after 20 s)",
    ):
        assert words in in_a_line(race)
    assert race.fixed == {"bandwidth": pytest.approx(5.5e6)}
    assert "prediction leaves out" not in in_a_line(race) and "prediction leaves out" in race.details()


@pytest.mark.slow
def test_only_the_static_choices_have_a_prediction(race):
    assert [math.isfinite(study.points[0].predicted) for study in race.studies] == [True, False, True, True]


@pytest.mark.exhaustive
def test_the_result_is_stored_drawn_and_reported(race, tmp_path):
    again = Comparison.from_dict(json.loads(race.to_json()))
    assert again.details() == race.details()
    assert "DeCo-SGD" in vr.write_html(again, tmp_path / "race.html").read_text(encoding="utf-8")


@pytest.mark.slow
def test_a_constant_trace_gives_the_time_of_its_link():
    on_link = vr.compare("gd", latency="50ms", bandwidth="8Mbit/s", **SMALL)
    on_trace = vr.compare("gd", trace=constant("8Mbit/s", "50ms"), **SMALL)
    assert on_trace.studies[0].points[0].tuned == pytest.approx(on_link.studies[0].points[0].tuned)
    assert on_trace.studies[0].points[0].bound == pytest.approx(on_link.studies[0].points[0].bound)


@pytest.mark.slow
def test_the_proved_steps_wait_for_an_outage(file):
    (point,) = vr.compare("gd", trace=file, latency="50ms", **SMALL).studies[0].points
    (at_mean,) = vr.compare("gd", bandwidth="5.5Mbit/s", latency="50ms", **SMALL).studies[0].points
    assert round(point.bound / point.pace) == round(at_mean.bound / at_mean.pace)
    assert max(point.tuned, at_mean.bound) < point.bound < math.inf


@pytest.mark.exhaustive
def test_kept_runs_belong_to_one_trace():
    """Both have the same mean."""
    traces = [periodic(high, low, "6s", latency="150ms") for high, low in (("5Mbit/s",) * 2, ("9Mbit/s", "1Mbit/s"))]
    calm, rough = (vr.compare("deco_sgd", trace=trace, prove=False, **SMALL).studies[0] for trace in traces)
    assert not any("without compression" in remark for remark in calm.remarks)
    assert calm.traces[0].error != rough.traces[0].error


@pytest.mark.slow
def test_the_command_scales_the_trace_and_takes_its_gaps_as_outages(file):
    options = [f"--{name}={value}" for name, value in SMALL.items()]
    network = ["--trace", str(file), "--gaps", "zero", "--bandwidth", "1Gbit/s", "--latency", "10ms"]
    done = CliRunner().invoke(main, ["compare", "gd", *options, *network])
    assert done.exit_code == 0
    for words in ("the link is down 50 %", "are taken as outages", "scaled to the bandwidth shown"):
        assert words in in_a_line(done.output)


def test_a_given_latency_replaces_that_of_the_trace_with_a_warning():
    recording = read_recording(constant("8Mbit/s", "50ms"), None, "1s", None)
    assert any("replaces that of the trace, whose mean is 50 ms" in remark for remark in recording.remarks())


def test_the_gaps_of_iperf_follow_the_rule_too(tmp_path):
    file = tmp_path / "iperf.txt"
    file.write_text(IPERF)
    assert vr.read_trace(file).bandwidth == (8e6, 4e6, 2e6, 6e6)
    assert vr.read_trace(file).doubts == (
        "gaps between its rows make up 3 s of the trace, and are held at the values before",
    )
    assert vr.read_trace(file, gaps="zero").bandwidth == (8e6, 4e6, 0, 2e6, 6e6)
    with pytest.raises(vr.UsageError, match="nothing is known from 2 s to 5 s"):
        vr.read_trace(file, gaps="error")


@pytest.mark.parametrize(
    ("methods", "changed", "cause"),
    [
        ("deco_sgd", {"trace": None}, "give a trace"),
        ("gd", {"trace": None, "gaps": "zero"}, "gaps says how the file"),
        ("gd", {"gaps": "error"}, "line 5: nothing is known from 8 s to 16 s"),
        ("gd", {"trace": ["a.csv", "b.csv"]}, "trace is one file"),
        ("gd", {"trace": vr.outage("1Gbit/s", "1s", "5s")}, "runs start all over a trace"),
        ("gd", {"compute": "lognormal(mean=10ms, sigma=1)"}, "random compute times"),
        ("async_sgd", {}, "do not wait"),
        ("deco_sgd", {"collective": "ring"}, "one transfer a step"),
        ("deco_sgd", {"delta": 0.5}, "the compression ratio itself"),
        ("deco_sgd", {"compressor": "scaled_sign"}, "the compression ratio itself"),
        ("deco_sgd", {"predict_only": True}, "needs runs"),
        ("deco_sgd(tau=2)", {}, "chosen for you"),
        ("deco_sgd(every=0)", {}, "from 1 on"),
        ("deco_static(every=2)", {}, "option of deco_static"),
        ("deco_sgd(objective=phi_C)", {}, "objective"),
    ],
)
def test_what_a_trace_cannot_time_is_refused_in_one_sentence(file, methods, changed, cause):
    with pytest.raises(vr.UsageError, match=cause) as refusal:
        vr.compare(methods, **{**SMALL, "trace": file, "latency": "10ms", **changed})
    assert "\n" not in str(refusal.value)

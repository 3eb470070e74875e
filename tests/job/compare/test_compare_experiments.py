"""A comparison takes experiments, and returns ones whose runs have exactly its steps and seconds."""

import json
import pickle
import random
import shlex

import pytest
from click.testing import CliRunner
from entrants import method_on

import verify_rates as vr
from verify_rates._job.compare.answer.comparison import Comparison
from verify_rates.cli import main
from verify_rates.errors import Unsupported, UsageError

pytestmark = pytest.mark.slow
EASY = "quadratic(d=8, mu=0.1, n=4, sigma2=0.01)"
LINK = {"latency": "100ms", "bandwidth": "1Gbit/s"}
QUICK = {"prove": False, "seeds": 3}
SAMPLE = "gd dd_ef_sgd co2 gossip_sgd scaffold diana adam choco_sgd ef21 slowmo scaffnew(p=0.3) fedavg"
NETWORKS = [{}, {"collective": "ring"}, {"size": "1B:bf16"}, {"compute": ["10ms", "10ms", "20ms", "50ms"]}]


def assert_repeats(point):
    times = vr.simulate(point.experiment).time_to()
    assert times == {"simulated_steps": point.tuned_steps, "simulated_seconds": pytest.approx(point.tuned, rel=1e-9)}


@pytest.mark.exhaustive(in_ci=["gd", "dd_ef_sgd"])
@pytest.mark.parametrize("name", SAMPLE.split())
def test_simulate_repeats_an_entrant(name):
    draw, entry = random.Random(name), method_on(name)
    values = {setting.name: draw.choice(setting.values[:3]) for setting in entry.settings if setting.when_off}
    values |= {"delta": draw.choice([0.25, 0.5])} if entry.compresses else {}
    asked = {
        "problem": draw.choice([EASY, "logistic(lam=0.02, batch=4)"]),
        "measure": draw.choice(["distance", "function_gap", "grad_norm"]),
        "accumulate": draw.choice([1, 2, [4, 64]]),
        "seed": draw.randrange(100),
    }
    result = vr.compare((entry.method, values | entry.hyper), **asked, **LINK, **draw.choice(NETWORKS), **QUICK)
    assert_repeats(result.studies[0].points[0])


def test_each_cell_of_a_map_of_an_experiment_repeats():
    experiment = vr.Experiment("local_sgd(H=2)", EASY, network=LINK, target="1%")
    result = vr.compare(experiment, over={"H": [1, 4], "latency": "1ms,1s"}, rivals=False, **QUICK)
    assert result.studies[0].accuracy == "the gap is 1 % of its start" and result.fixed == {"bandwidth": 1e9}
    for point in (*result.studies[0].points, result.baselines[0].points[1]):
        assert_repeats(point)
    sgd = result.baselines[0].points[0]
    assert sgd.predicted == pytest.approx(sgd.tuned, rel=0.25)
    assert (result.experiment.hyper["H"], result.experiment.network["latency"]) == (4, 1)


def test_the_defaults_of_an_experiment_get_no_warning_and_its_batch_can_be_opened():
    experiment = vr.Experiment("gd", EASY, network=LINK, steps=10)
    result = vr.compare(experiment, **QUICK)
    assert "experiment" not in str(result) and result.studies[0].tuning.batches == [1]
    assert len(vr.compare(experiment, accumulate=None, **QUICK).studies[0].tuning.batches) > 1


def test_the_winner_can_be_compared_again_but_not_stored():
    result = vr.compare(["gd", "local_sgd(H=4)"], problem=EASY, accumulate=2, **LINK, **QUICK)
    best = result.experiment
    again = vr.compare([result.studies[0].experiment, best], **QUICK)
    assert best.method.name == "local_sgd" and str(again) == str(result)
    assert vr.compare(best.replace(lr=0.1), **QUICK).studies[0].points[0].tuned_gamma == 0.1
    assert pickle.loads(pickle.dumps(result)).experiment == best
    with pytest.raises(Unsupported, match="lacks its problem"):
        vr.simulate(Comparison.from_dict(result.to_dict()).experiment)


@pytest.mark.parametrize(
    ("changes", "arguments", "says"),
    [
        ({"workers": 2}, {}, "their problem"),
        ({"latency": "1s"}, {}, "their latency"),
        ({"collective": "ring"}, {}, "their collective"),
        ({"target": 0.5}, {}, "their target"),
        ({"measure": "distance"}, {}, "their measure"),
        ({"accumulate": 2}, {}, "their accumulate"),
        ({"x0": [1] * 8}, {}, "their x0"),
        ({"dtype": "float32"}, {}, "their dtype"),
        ({"beta": [0.1, 0.2]}, {}, "a schedule"),
    ],
)
def test_a_conflict_is_refused(changes, arguments, says):
    first = vr.Experiment("gd", EASY, network=LINK)
    with pytest.raises(UsageError, match=says):
        vr.compare([first, first.replace(method="heavy_ball", **changes)], **arguments)


@pytest.mark.parametrize(
    ("asked", "says"),
    [
        ({"schedule": "linear"}, "interpolated"),
        ({"predict_only": True}, "nothing was run"),
        ({"latency": "1s,2s"}, "own"),
    ],
)
def test_what_no_run_repeats_is_refused_with_its_reason(asked, says):
    result = vr.compare("gd", problem=EASY, accumulate=1, **LINK | asked, **QUICK)
    with pytest.raises((Unsupported, UsageError), match=says):
        vr.simulate(result.experiment)


def test_a_doubtful_winner_warns_and_whole_vectors_need_no_encoding(caplog):
    result = vr.compare("ef_sgd(delta=1)", problem="quadratic(mu=0.9)", encode="3ms", **LINK, **QUICK)
    assert result.experiment.compressor == "identity" and "too few to tell methods apart" in caplog.text
    assert_repeats(result.studies[0].points[0])


def test_the_printed_command_repeats_the_winner():
    command = ["compare", "dd_ef_sgd(tau=1, delta=0.2)", "--problem=logistic(lam=0.02, batch=4)", "--accumulate=2"]
    command += ["--latency=200ms", "--no-prove", "--workers=4", "--measure=distance", "--target=1%"]
    line = CliRunner().invoke(main, [*command, "--details"]).stdout.partition("  verify-rates ")[2].replace("\\\n", "")
    (point,) = json.loads(CliRunner().invoke(main, [*command, "--json"]).stdout)["studies"][0]["points"]
    repeated = json.loads(CliRunner().invoke(main, [*shlex.split(line), "--json"]).stdout)
    assert point["tuned_settings"]["delta"] == 0.2 and repeated["steps_to_target"]["simulated"] == point["tuned_steps"]
    assert repeated["seconds_to_target"]["simulated"] == pytest.approx(point["tuned"], rel=1e-9)


@pytest.mark.parametrize("seeds", [1, 2, [3, 4, 5], 1001])
def test_seeds_that_cannot_be_followed_are_refused(seeds):
    experiment = vr.Experiment("sgd", "quadratic(d=4, sigma2=0.1)", seeds=seeds, engine="numpy", network={"latency": 1})
    with pytest.raises(vr.UsageError, match="at least 3 and at most 1000"):
        vr.compare(experiment, prove=False)
    assert vr.compare(experiment, prove=False, seeds=5).experiment.seeds == 5


def test_the_steps_of_an_experiment_are_the_budget_of_a_race_to_a_loss():
    asked = {"measure": "loss", "steps": 40, "engine": "numpy", "network": {"latency": 1}}
    (study,) = vr.compare(vr.Experiment("sgd", "logistic(batch=8)", **asked), **QUICK).studies
    assert "reaches in 40 steps" in study.task[0]


def test_a_given_compressor_replaces_that_of_an_experiment():
    experiment = vr.Experiment("ef_sgd", "quadratic(d=8)", compressor="topk:2", engine="numpy", network={"latency": 1})
    assert "sign" in str(vr.compare(experiment, compressor="scaled_sign", **QUICK).experiment.compressor)

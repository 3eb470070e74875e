"""For the same network and collective, a step costs the same in every command and plot."""

import json
import pickle
import zlib
from contextlib import suppress

import numpy as np
import pytest
from click.testing import CliRunner
from entrants import entrant_of, method_on, tasks_of
from shipped import WITH_FLAGS

import verify_rates as vr
from verify_rates._job.pricing.axes import make_axes
from verify_rates._job.pricing.network import Network
from verify_rates._job.pricing.settings import hyper_parameters
from verify_rates._job.tuning.question.scope import Scope
from verify_rates._plots.history import positions
from verify_rates._training.coverage import EXCHANGES
from verify_rates.cli import main
from verify_rates.solvers.method import methods

NETWORK = {"compute": "200ms", "latency": "1s", "bandwidth": "100Mbit/s", "size": "50MB"}
OPTIONS = [word for name, value in NETWORK.items() for word in (f"--{name}", value)]
LETTERS = {"n": 4, "L": 1, "F0": 1, "sigma2": 1, "zeta2_sup": 0}
ASKED = {"target": 1e-3, "letters": LETTERS, **NETWORK}
PROBLEM = "quadratic(n=4, d=16, mu=0.5)"
ENTRIES = 2**20
ALWAYS = {"dd_ef_sgd", "co2", "scaffnew", "one_bit_adam", "choco_sgd", "async_sgd"}


def catalogue():
    for name, method in methods().items():
        with suppress(vr.UsageError):
            if (
                method.program.ours
                and name not in WITH_FLAGS
                and method_on(name).operations.isdisjoint({"grad_of", "prox_of"})
            ):
                yield pytest.param(name, marks=pytest.mark.slow if name in ALWAYS else pytest.mark.exhaustive)


@pytest.mark.thinned(54)
@pytest.mark.parametrize("collective", [None, "dedicated_servers", "direct"])
@pytest.mark.parametrize("name", list(catalogue()))
def test_a_comparison_a_plot_and_a_time_line_agree_on_a_random_network(name, collective):
    rng = np.random.default_rng(zlib.crc32(f"{name} {collective}".encode()))
    compute, latency, transfer = (10 ** rng.uniform(-2, 0, 3)).tolist()
    link = {"latency": latency, "bandwidth": 32 * ENTRIES / transfer}
    model = {"compute": compute, "size": 4 * ENTRIES, "collective": collective}
    (task,) = tasks_of(PROBLEM, topology="ring")
    scope = Scope(make_axes(*link.values(), 1 / 16), Network.read(model))
    entrant = entrant_of(name, task, scope)
    try:
        choice = entrant.mildest | ({"tau": 2} if name in ("dd_ef_sgd", "co2") else {})
    except vr.Unsupported as refusal:
        reason = "talk to one server" if "stale" in entrant.operations else "its route is not known"
        reason = "tosses a shared coin" if name == "tamuna" and collective == "dedicated_servers" else reason
        assert collective and reason in str(refusal)
        return
    hyper, graph = hyper_parameters(entrant.complete(choice)), entrant.worker_options
    small, large = (entrant.messages and entrant.messages.at(d, choice.get("delta", 1)) for d in (16, ENTRIES))
    timed = vr.expected_time if "chance" in entrant.operations else vr.timeline
    if entrant.operations & EXCHANGES == {"gossip"}:  # a race may have rivals that use it, but a time line not
        model = model | {"collective": None}
    # PowerSGD costs the share that its runs send, and their model has 16 entries.
    as_run = {"size": 4 * 16, "bandwidth": 32 * 16 / transfer} if name == "powersgd" else {}
    line = timed(name, hyper, n=4, compressor=large, **model | link | as_run, **graph)

    assert entrant.costs.seconds_per_step(scope.links[0], choice) == pytest.approx(line.seconds_per_step)
    run = vr.simulate(name, PROBLEM, {**hyper, "gamma": 1e-3}, steps=3, compressor=small, engine="numpy", **graph)
    if "prox" in entrant.operations:
        with pytest.raises(vr.Unsupported, match="unknown number of passes"):
            positions(run, "seconds", model | link)
        return
    assert positions(run, "seconds", model | link)[-1] == pytest.approx(
        entrant.costs.seconds(scope.links[0], choice, 3)
    )


@pytest.mark.slow
@pytest.mark.parametrize(("collective", "seconds"), [(None, 3 * 0.1 * 56 / 32 * 4), ("ring", 8.15)])
def test_a_plan_its_map_a_plot_and_the_command_charge_the_download(collective, seconds):
    plan = vr.plan("dd_ef_sgd", over={"tau": [4], "delta": [0.1]}, collective=collective, **ASKED)
    run = vr.simulate("dd_ef_sgd", "quadratic(n=4, d=30)", {"gamma": 0.02, "tau": 4}, compressor="topk:10%", steps=1)
    axes = run.plot(x="seconds", network=NETWORK | {"collective": collective}).axes[0]
    command = ["timeline", "dd_ef_sgd", "tau=4", "--compressor", "topk:10%", "--workers", "4", *OPTIONS, "--json"]
    printed = CliRunner().invoke(main, [*command, *([f"--collective={collective}"] if collective else [])]).stdout
    prices = [
        plan.optimum.seconds_per_step,
        plan.sensitivity(latency=1).seconds[0][0][0] / plan.optimum.steps,
        axes.lines[0].get_xdata()[-1],
        json.loads(printed)["seconds_per_step"],
    ]
    assert prices == pytest.approx([seconds] * len(prices))
    assert ("every transfer of ring" if collective else "the download of 3 messages") in str(plan)
    caption = " ".join(axes.figure.get_supxlabel().split())
    assert f"model size 50 MB, averages by {collective or 'an ideal parameter server'}" in caption


@pytest.mark.slow
def test_a_plan_prices_numbers_of_any_width():
    given = ASKED | {"size": None, "d": 2**20, "dtype_bits": 4, "bandwidth": 2**10}
    plan = vr.plan("dd_ef_sgd", over={"tau": [0], "delta": [2**-10]}, **given)
    assert plan.optimum.seconds_per_step == pytest.approx(0.2 + 1 + 3 * (4 + 20))


@pytest.mark.slow
def test_the_delays_of_a_plan_and_of_its_map_reach_past_the_latency():
    near, far = (vr.plan("dd_ef_sgd", **ASKED | {"latency": latency}) for latency in (1, 30))
    chart = pickle.loads(pickle.dumps(near)).sensitivity(latency=[1, 30])
    assert far.optimum.hyper["tau"] == chart.best["tau"][0][1][0] == 151
    assert chart.seconds[0][1][0] == pytest.approx(far.optimum.seconds, rel=1e-4)  # a share is rounded to whole entries
    assert "stops at" not in f"{far}{chart}"


@pytest.mark.slow
def test_a_plan_keeps_to_the_listed_values_and_says_where_they_end():
    plan = vr.plan("dd_ef_sgd", over={"tau": [0, 2], "delta": [0.01]}, **ASKED)
    assert plan.optimum.hyper == {"tau": 2, "delta": 0.01}
    assert "the search stops at tau = 2" in str(plan)
    assert "the search stops at tau = 2" in str(plan.sensitivity(latency=30))

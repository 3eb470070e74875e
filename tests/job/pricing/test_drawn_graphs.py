"""Gossip on a graph that is drawn in each step has one price, and shares its links with averages."""

from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._job.experiment.runs import clock_of_runs
from verify_rates._job.guarantees.premises.costs import find_fault
from verify_rates.theory._measurements.traces import constant
from verify_rates.theory._time_complexity.step_price import StepPricer

pytestmark = pytest.mark.slow

COMPUTE, LATENCY, TRANSFER = 0.01, 0.02, 0.032
MODEL, LINK = {"compute": COMPUTE, "size": 16_000}, {"latency": LATENCY, "bandwidth": 4e6}


def runs_of(method, hyper=None, network=MODEL | LINK, **options):
    hyper = {"gamma": 0.01} | (hyper or {})
    return vr.simulate(
        vr.Experiment(method, "quadratic(n=4)", hyper, network=network, engine="numpy", steps=2, **options)
    )


def on_a_constant_trace(method, steps, hyper=None, **options):
    network = MODEL | {"trace": constant(LINK["bandwidth"], LATENCY), "latency": LATENCY}
    return clock_of_runs(runs_of(method, hyper, network, **options)).seconds_after(steps)


@pytest.mark.parametrize(
    ("method", "topology", "expected"),
    [
        ("gossip_sgd", "random_edge", COMPUTE + TRANSFER + LATENCY),
        ("d_psgd", "random_edge", TRANSFER + LATENCY),
        ("diging", "random_edge", 2 * TRANSFER),
        ("gossip_sgd", "random_matchings(graph=star, p=0.5)", COMPUTE + 1.5 * TRANSFER + 7 / 8 * LATENCY),
    ],
)
def test_all_workers_wait_for_a_gossip(method, topology, expected):
    given = MODEL | LINK | {"n": 4, "topology": topology}
    assert StepPricer(**given).seconds_per_step(method, {}) == pytest.approx(expected)
    assert vr.expected_time(method, **given).seconds_per_step == pytest.approx(expected)
    early, late = (on_a_constant_trace(method, steps, topology=topology) for steps in (32, 64))
    assert (late - early) / 32 == pytest.approx(expected)


def test_a_step_without_links_lets_a_delayed_gossip_catch_up():
    tau, p, transfers = 2, 0.25, 4
    clock, link, arrivals = 0, 0, [0] * tau
    for is_on in (drawn := np.random.default_rng(0).random(100_000) < p):
        clock += 1
        link = max(link, clock) + is_on * transfers
        arrivals.append(link)
        clock = max(clock, arrivals[-1 - tau])
    network = StepPricer(n=4, compute=1, latency=0, bandwidth=8, size=2, topology=f"intermittent(graph=ring, p={p})")
    assert network.seconds_per_step("resource_delayed", {"tau": tau}) == pytest.approx(clock / len(drawn), rel=0.01)


class Late(NamedTuple):
    x: vr.PerWorker
    q: vr.SharedQueue


class Hyper(NamedTuple):
    gamma: float
    tau: int = 2


@vr.method(state=Late, hyper=Hyper)
def gossip_beside_a_late_mean(s, w, h, t):
    g = vr.grad(w, s.x)
    q, arrived = vr.delay(w, s.q, h.gamma * vr.mean(w, g))
    return Late(vr.gossip(w, s.x) - h.gamma * g - vr.spread(w, arrived), q)


@pytest.mark.parametrize(("topology", "uploads"), [("path", 2), ("random_edge", 1)])
def test_an_average_holds_the_link_of_the_busiest_worker_too(topology, uploads):
    """The link takes its tasks in the order of the step, so the gossip follows the gradient and its all-reduce."""
    network = MODEL | LINK | {"latency": 0, "collective": "direct"}
    runs = runs_of(gossip_beside_a_late_mean, network=network, topology=topology)
    assert clock_of_runs(runs).seconds_after(1) == pytest.approx(COMPUTE + (1.5 + uploads) * TRANSFER)
    assert find_fault(runs) == ""


@pytest.mark.slow
@pytest.mark.parametrize(("topology", "neighbours"), [("path", 2), ("ring", 2), ("star", 3)])
def test_a_fair_link_of_the_busiest_worker_carries_the_average_too(topology, neighbours):
    """Each message takes a second, and that link is never idle."""
    network = {"compute": 0.01, "latency": 0, "bandwidth": 8, "size": 1, "link": "fair"}
    line = vr.timeline(gossip_beside_a_late_mean, n=4, topology=topology, **network)
    assert line.seconds_per_step == pytest.approx(neighbours + 1, abs=0.01)


def test_a_run_on_a_trace_ends_with_its_model():
    """SAEF averages the residuals before a gradient, and sends them while the last message is still under way."""
    pace = clock_of_runs(runs_of("saef_one_way", {"P": 1}, compressor="identity")).seconds_after(1)
    assert pace == pytest.approx(COMPUTE + 2 * TRANSFER + LATENCY)
    for steps in (12, 48):
        seconds = on_a_constant_trace("saef_one_way", steps, {"P": 1}, compressor="identity")
        assert seconds == pytest.approx(steps * pace)


@pytest.mark.slow
def test_a_trace_keeps_the_shapes_of_the_timed_model():
    asked = {"compressor": "block_topk(k=25%, chunk=8)", "steps": 4, "engine": "numpy"}
    runs = vr.simulate(vr.Experiment("ec_sgd(lr=0.1)", "quadratic(d=16, n=4)", **asked))
    link = {"latency": 0.02, "bandwidth": 4e6, "size": "16kB"}
    flat, steady = (clock_of_runs(runs, link | more).seconds_after(4) for more in ({}, {"shapes": [[50, 80]]}))
    on_trace = clock_of_runs(runs, link | {"shapes": [[50, 80]], "trace": constant(4e6)}).seconds_after(4)
    assert on_trace == pytest.approx(steady) != flat

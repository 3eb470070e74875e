"""A table of links has the price of one link if its links are equal, and otherwise that of a plain clock."""

import numpy as np
import pytest
from plain_clocks import round_seconds_by_simulation

import verify_rates as vr
from verify_rates.solvers.topologies import get_topology
from verify_rates.theory._time_complexity.step_price import StepPricer

NETWORK = {"compute": "10ms", "bandwidth": "100Mbit/s", "size": "100kB", "n": 4}
CASES = [
    ("gd", {}, {"buckets": 3}),
    ("delayed_sgd", {"tau": 16}, {}),
    ("delayed_sgd", {"tau": 2}, {}),
    ("cgd", {}, {"compressor": "natural"}),
    ("dd_ef_sgd", {"tau": 2}, {"compressor": "topk:1%"}),
    ("scaffold", {"H": 2}, {}),
    ("co2", {"H": 2}, {}),
]
each_case = pytest.mark.parametrize(("method", "hyper", "more"), CASES)


@pytest.mark.slow
@each_case
@pytest.mark.parametrize("collective", ["direct", "ring"])
def test_equal_links_cost_what_one_link_costs(method, hyper, more, collective):
    one, table = (
        vr.timeline(method, hyper, latency=latency, collective=collective, **NETWORK, **more).seconds_per_step
        for latency in (0.05, np.full((4, 4), 0.05))
    )
    assert table == pytest.approx(one)


@pytest.mark.slow
@each_case
@pytest.mark.parametrize("collective", ["direct", "parameter_server"])
def test_unequal_links_cost_what_a_clock_shows(method, hyper, more, collective):
    given = {"latency": np.random.default_rng(0).uniform(0, 0.08, (4, 4)), "collective": collective, **NETWORK, **more}
    line = vr.timeline(method, hyper, **given)
    assert line.seconds_per_round == pytest.approx(round_seconds_by_simulation(method, hyper, **given))
    assert StepPricer(**given).seconds_per_step(method, hyper) == pytest.approx(line.seconds_per_step)


@pytest.mark.slow
@pytest.mark.parametrize("compute", ["10ms", "lognormal(mean=10ms, sigma=0.001)"])
def test_a_step_waits_for_its_slowest_link_although_later_messages_arrive_sooner(compute):
    latency = [[0.06 if {i, j} == {0, 2} else 0.005 for j in range(4)] for i in range(4)]
    given = {**NETWORK, "compute": compute, "latency": latency, "collective": "direct", "bytes_share": 0.25}
    assert vr.timeline("cgd", **given).seconds_per_step == pytest.approx(0.01 + 2 * 0.002 + 0.06, rel=0.001)


GRAPHS = [("star", 4), ("path", 4), ("ring", 5), ("complete", 5), ("grid", 9), ("directed_ring", 4)]


def gossip_by_hand(hears, compute, sending, latency, is_blocking, rounds=400):
    """A worker computes, uploads to its readers in turn, and goes on when it has heard its neighbours."""
    ready, free, ends = np.zeros(len(hears)), np.zeros(len(hears)), []
    for _ in range(rounds):
        ready = ready + compute
        free = np.maximum(free, ready) + (sending * hears.T).sum(axis=1)
        if is_blocking:
            free += (latency * hears.T).max(axis=1)
        arrivals = free[:, None] + (0 if is_blocking else latency)
        ready = np.maximum(ready, (arrivals * hears.T).max(axis=0))
        ends.append(ready.max())
    return (ends[-1] - ends[-121]) / 120


@pytest.mark.slow
@pytest.mark.parametrize("link", ["fifo", "blocking"])
@pytest.mark.parametrize(("topology", "n"), GRAPHS)
def test_gossip_costs_one_upload_for_each_neighbour_on_any_links(topology, n, link):
    rng = np.random.default_rng(n)
    hears = np.array([[j in get_topology(topology, n).graph[i] for j in range(n)] for i in range(n)])
    compute = rng.uniform(0.01, 0.1, n)
    equal, unequal = np.ones((2, n, n)), rng.uniform(0.3, 3, (2, n, n))
    for latency, bandwidth in ((0.05, 1e8), *((0.05 * table[0], 1e8 * table[1]) for table in (equal, unequal))):
        given = {"compute": compute.tolist(), "latency": latency, "bandwidth": bandwidth, "size": 1e6, "link": link}
        expected = gossip_by_hand(hears, compute, 8e6 / bandwidth, latency, link == "blocking")
        assert vr.timeline("gossip_sgd", topology=topology, **given).seconds_per_step == pytest.approx(expected)
        assert StepPricer(topology=topology, **given).seconds_per_step("gossip_sgd", {}) == pytest.approx(expected)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "hyper", "collective"),
    [("gradient_tracking", {}, None), ("gradient_tracking", {}, "direct"), ("gossip_pga", {"H": 3}, "ring")],
)
def test_an_odd_ring_of_equal_links_waits_for_no_third_matching(method, hyper, collective):
    given = {**NETWORK, "n": 5, "size": "1MB", "topology": "ring", "collective": collective}
    one, table = (vr.timeline(method, hyper, latency=latency, **given) for latency in (0.05, np.full((5, 5), 0.05)))
    assert table.seconds_per_step == pytest.approx(one.seconds_per_step)


@pytest.mark.slow
@pytest.mark.parametrize("link", ["fifo", "blocking"])
def test_the_formula_of_a_gossip_on_a_table_has_its_seconds(link):
    latency = [[0, 1, 9], [2, 0, 5], [9, 3, 0]]
    line = vr.timeline("gossip_sgd", compute=1, topology="path", latency=latency, bandwidth=8, size=2, link=link)
    values = {letter: float(line.graph.letters()[letter.name].split()[0]) for letter in line.formula.free_symbols}
    assert float(line.formula.subs(values)) == pytest.approx(line.seconds_per_step)

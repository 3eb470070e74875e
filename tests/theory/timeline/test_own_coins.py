"""Equal workers that toss their own coins: a round costs what those cost whose coins show heads."""

import itertools

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._job.pricing.run_seconds import seconds_of
from verify_rates.theory._measurements.traces import constant
from verify_rates.theory._time_complexity.step_price import StepPricer

pytestmark = pytest.mark.slow

N, P, COMPUTE, LATENCY, TRANSFER = 8, 0.25, 0.01, 0.05, 0.08
NETWORK = {"n": N, "compute": COMPUTE, "latency": LATENCY, "bandwidth": 1e9, "size": 1e7}
SIMULATED = 0.01  # relative; several standard errors of a pace


def heads(n=N):
    return (np.random.default_rng(0).random((200_000, n)) < P).sum(axis=1)


def by_ring(m):
    """Hop by hop, and then to the next round's workers.  A single update still has to reach another worker."""
    m = np.maximum(m, 2)
    return 2 * (m - 1) * (LATENCY + TRANSFER / m) + TRANSFER + LATENCY


def by_server(m):
    return 2 * (np.maximum(m, 2) * TRANSFER + LATENCY)


@pytest.mark.parametrize(("collective", "exchange"), [("ring", by_ring), ("dedicated_servers", by_server)])
def test_only_those_with_heads_join_a_collective(collective, exchange):
    expected, hyper = 4 * COMPUTE + np.where(heads(), exchange(heads()), 0).mean(), {"p": P, "H": 4}
    given = NETWORK | {"collective": collective}
    assert vr.timeline("fedavg", hyper, **given).seconds_per_round == pytest.approx(expected, rel=SIMULATED)
    assert 4 * StepPricer(**given).seconds_per_step("fedavg", hyper) == pytest.approx(expected, rel=SIMULATED)
    link = {name: value for name, value in given.items() if name != "n"}
    runs = vr.simulate("fedavg", f"quadratic(n={N}, d=4)", hyper | {"gamma": 0.1}, steps=8)
    assert seconds_of(runs, link)[-1] == pytest.approx(2 * expected, rel=SIMULATED)


@pytest.mark.parametrize(("n", "entries"), [(8, 25_000), (100, 25_000), (100, 60_000)])
def test_a_server_returns_only_the_messages_of_those_with_heads(n, entries):
    share = entries * (32 + 22) / 8e7  # a value and its index
    expected = COMPUTE + LATENCY + TRANSFER * np.minimum(1, np.maximum(1, heads(n) - 1) * share).mean()
    given = NETWORK | {"n": n, "compressor": f"topk:{entries}"}
    assert vr.timeline("ef21_pp", {"p": P}, **given).seconds_per_step == pytest.approx(expected, rel=0.001)


def test_an_exchange_in_the_background_is_that_of_the_workers_with_heads():
    def pace(m):
        return vr.timeline("decoupled_diloco", {"p": m / N}, sampled=m, collective="ring", **NETWORK).seconds_per_step

    paces = np.array([pace(m) for m in np.arange(N + 1).clip(2, N - 1).tolist()])
    line = vr.timeline("decoupled_diloco", {"p": P}, collective="ring", **NETWORK)
    assert line.seconds_per_step == pytest.approx(paces[heads()].mean(), rel=SIMULATED)


@pytest.mark.parametrize("compute", [COMPUTE, [COMPUTE / 2] * (N - 1) + [COMPUTE]])
def test_in_a_real_exchange_every_rank_takes_part(compute):
    line = vr.timeline("fedavg", {"p": P, "H": 4}, **NETWORK | {"compute": compute, "collective": "direct"})
    sending = 2 * (N - 1) / N * TRANSFER * (1 - (1 - P) ** N)
    assert line.seconds_per_round == pytest.approx(4 * COMPUTE + sending + 2 * LATENCY)


DIRECT = {
    "all-reduce": ("fedavg", {"p": P, "H": 2}, {"n": 4}),
    "pair": ("fedavg", {"p": P, "H": 2}, {"n": 2}),
    "gather": ("ef21_pp", {"p": P}, {"n": 4, "compressor": "topk:250000"}),
}


@pytest.mark.parametrize(("method", "hyper", "changed"), DIRECT.values(), ids=DIRECT)
def test_direct_sends_no_zeros_on_equal_links_or_a_constant_trace(method, hyper, changed):
    given = NETWORK | changed | {"collective": "direct"}
    expected = pytest.approx(vr.timeline(method, hyper, **given).seconds_per_step)
    table = given | {"latency": (LATENCY * (1 - np.eye(given["n"]))).tolist()}
    assert vr.timeline(method, hyper, **table).seconds_per_step == expected
    assert StepPricer(**table).seconds_per_step(method, hyper) == expected
    trace = constant(given.pop("bandwidth"), given.pop("latency"))
    assert vr.run_along(method, hyper, trace, steps=4, **given).seconds_per_step == expected


@pytest.mark.parametrize(("method", "hyper", "changed"), DIRECT.values(), ids=DIRECT)
def test_direct_waits_for_a_slow_link_only_if_it_carries_something(method, hyper, changed):
    n, gathers = changed["n"], method == "ef21_pp"
    bandwidth = np.full((n, n), 1e9)
    bandwidth[0, 1] = 5e7
    phases, bits = (1, 250_000 * (32 + 22)) if gathers else (1, 8e7) if n == 2 else (2, 8e7 / n)

    def exchange(senders):
        sending, receiving, ready = np.zeros((3, n))
        for has_data in [senders, [any(senders)] * n][:phases]:
            there = ready.copy()
            for shift, i in itertools.product(range(1, n), range(n)):
                j = (i + shift) % n
                end = max(ready[i], sending[i], receiving[j]) + has_data[i] * bits / bandwidth[i, j]
                sending[i] = receiving[j] = end
                there[j] = max(there[j], end + LATENCY)
            ready = there
        return ready.max()

    tosses = itertools.product((0, 1), repeat=n)
    expected = hyper.get("H", 1) * COMPUTE + sum(P ** sum(t) * (1 - P) ** (n - sum(t)) * exchange(t) for t in tosses)
    line = vr.timeline(method, hyper, **NETWORK | changed | {"collective": "direct", "bandwidth": bandwidth.tolist()})
    assert line.seconds_per_round == pytest.approx(expected, rel=SIMULATED)


def test_a_list_of_equal_times_draws_the_same_sample_as_one_time():
    line = vr.timeline("fedavg", {"H": 4}, sampled=3, **NETWORK | {"compute": [COMPUTE] * N, "collective": "ring"})
    assert line.seconds_per_round == pytest.approx(4 * COMPUTE + by_ring(3))


def test_what_cannot_follow_the_coins_is_refused():
    ring = NETWORK | {"collective": "ring"}
    on_trace = {name: value for name, value in ring.items() if name not in ("latency", "bandwidth")}
    for ask in (
        lambda: vr.expected_time("tamuna", {"p": P}, **ring),
        lambda: vr.timeline("fedavg", {"p": P, "H": "H"}, **ring),
        lambda: vr.stragglers("fedavg", {"p": P}, **ring),
        lambda: vr.run_along("fedavg", {"p": P}, vr.outage("1Gbit/s", start=1, duration=1), steps=2, **on_trace),
    ):
        with pytest.raises(vr.Unsupported, match="its coins decide who joins ring"):
            ask()
    with pytest.raises(vr.Unsupported, match="needs whole nodes"):
        vr.timeline(
            "fedavg", {"p": P}, collective="hierarchical(per_node=2, local_latency=0, local_bandwidth=1e10)", **NETWORK
        )

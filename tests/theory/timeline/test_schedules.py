"""Pipelines, unequal buckets, servers and outages,
each against a simulation or a formula that shares no code with it.
"""

import json
import random
from itertools import accumulate, count

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.theory._measurements.models import Model
from verify_rates.theory.protocols._streams import fifo


def by_the_clock(schedule, m, forward, backward, tx, late):
    """Second by second; a stage decides by counting its passes."""
    p = len(forward)
    done, busy, wire = [[0, 0] for _ in range(p)], [0] * p, {}
    inbox = [[[0] * m * (s == 0), [0] * m * (s == p - 1)] for s in range(p)]
    for now in count():
        if done[0][1] == m:
            return busy[0]
        for s in range(p):
            back = done[s][0] == m or (schedule == "1f1b" and done[s][0] - done[s][1] == p - s)
            if busy[s] <= now and sum(t <= now for t in inbox[s][back]) > done[s][back]:
                done[s][back] += 1
                busy[s], to = now + (forward, backward)[back][s], s + (1, -1)[back]
                if 0 <= to < p:
                    wire[s, to] = max(busy[s], wire.get((s, to), 0)) + tx
                    inbox[to][back].append(wire[s, to] + late[s - back])


@pytest.mark.slow
@pytest.mark.parametrize("schedule", ["gpipe", "1f1b"])
def test_pipelines_agree_with_a_clock(schedule):
    rng = random.Random(0)
    for _ in range(100):
        p, m, tx = rng.randint(1, 5), rng.randint(1, 9), rng.randint(1, 6)
        f, b, late = ([rng.randint(1, 6) for _ in range(k)] for k in (p, p, p - 1))
        found = vr.pipeline(
            schedule, stages=p, micro_batches=m, forward=f, backward=b, size=tx, bandwidth=8, latency=late
        )
        assert found.seconds == by_the_clock(schedule, m, f, b, tx, late)
        assert found.kept == (m if schedule == "gpipe" else min(m, p))


@pytest.mark.parametrize("schedule", ["gpipe", "1F1B"])
def test_the_published_bubble_on_free_links(schedule, tmp_path):
    args = (
        f"pipeline {schedule} --stages 4 --micro-batches 8 --forward 1s --size 1kB --latency 0 "
        "--bandwidth 1e30 --json --chrome"
    )
    found = json.loads(CliRunner().invoke(main, [*args.split(), str(tmp_path / "t.json")]).stdout)
    assert (found["seconds"], found["idle"]) == pytest.approx((33, 3 / 11))
    assert len(vr.read_profile(tmp_path / "t.json").values) == 2 * 4 * 8


@pytest.mark.parametrize(
    ("buckets", "size", "sizes"),
    [([1, 6], 10, [1, 6, 3]), ("4bytes", 10, [4, 4, 2]), ("3bytes", Model(tuple("abcd"), (1, 2, 6, 1)), [3, 6, 1])],
)
def test_unequal_buckets_queue_on_the_link(buckets, size, sizes):
    for compute in (1, 18, 100):
        ready = [compute * (0.5 + so_far / 20) for so_far in accumulate(sizes)]
        line = vr.timeline("gd", compute=compute, latency=2, bandwidth=8, size=size, buckets=buckets, backward=0.5)
        assert line.seconds_per_step == pytest.approx(fifo(zip(ready, sizes, strict=True))[-1] + 2)


@pytest.mark.parametrize(("servers", "ports"), [(1, 1), (2, 1), (8, 1), (1, 4), (2, 2)])
def test_servers_divide_the_time_by_their_links(servers, ports):
    found = vr.collective(f"dedicated_servers(servers={servers}, ports={ports})", n=8, size=1, latency=3, bandwidth=8)
    assert (found.seconds, found.bytes_sent) == pytest.approx((2 * 3 + 2 * 8 / (servers * ports), 1))


def test_a_switch_has_its_own_bus_factor():
    found = vr.collective("in_network(chunks=99)", n=8, size=1, latency=0, bandwidth=100)
    assert found.busbw == found.algbw == pytest.approx(99)
    with pytest.raises(vr.UsageError, match="between workers only"):
        vr.collective("in_network", size=1, latency=[[0, 1], [1, 0]], bandwidth=1)


@pytest.mark.parametrize(("H", "start", "duration"), [(1, 0, 5), (1, 2, 7), (10, 1, 5), (10, 8, 5), (5, 13, 30)])
def test_an_outage_agrees_with_a_clock(H, start, duration):
    now = 0
    for _ in range(20 // H):
        now, left = now + H, 3
        while left:
            left, now = left - (not start <= now < start + duration), now + 1
        now += 2
    args = (
        f"timeline local_sgd H={H} --compute 1s --size 3MB --bandwidth 1MB/s --latency 2s --steps 20 --outage "
        f"{start}s:{duration}s --json"
    )
    found = json.loads(CliRunner().invoke(main, args.split()).stdout)
    assert (found["seconds"], found["seconds_lost"]) == pytest.approx((now, now - 20 // H * (H + 5)))


@pytest.mark.parametrize("p", [0.5, 0.2])
def test_scaffnew_sends_with_its_probability(p):
    assert vr.traffic("scaffnew", {"p": p}, d=6, n=4).up_per_step == pytest.approx(p * 6 * 32)
    assert vr.expected_time(
        "scaffnew", {"p": p}, compute=1, latency=2, bandwidth=8, size=3
    ).seconds_per_step == pytest.approx(1 + 5 * p)

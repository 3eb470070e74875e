"""A round of very many local steps is timed from a short one, and gives what listing all its tasks gives."""

from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.theory._timeline import line
from verify_rates.theory._timeline.tasks.rounds import GraphWorld

LINK = {"compute": "50ms", "latency": "1ms", "bandwidth": "1Gbit/s", "size": "4MB"}
SLOW = LINK | {"latency": "40s"}


def test_a_million_local_steps():
    timed = vr.timeline("local_sgd", {"H": 10**6}, **LINK)
    assert timed.seconds_per_round == pytest.approx(50_000.033, rel=1e-12)
    assert timed.steps_per_round == 10**6


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "hyper", "network"),
    [
        ("local_sgd", {}, LINK | {"collective": "ring", "n": 4}),
        ("scaffold", {}, LINK | {"compute": ["50ms", "70ms"]}),
        ("diloco", {"tau": 1}, SLOW),
        ("co2", {}, SLOW | {"latency": "20s"}),
        ("streaming_diloco", {"tau": 2}, SLOW),
    ],
)
def test_the_short_way_agrees_with_the_long_one(monkeypatch, method, hyper, network):
    hyper |= {"H": 240}
    listed = vr.timeline(method, hyper, steps=4, **network)
    monkeypatch.setattr("verify_rates.theory._timeline.tasks.long_rounds.LONG", 200)
    stretched = vr.timeline(method, hyper, steps=4, **network)
    assert "taken as one task" in stretched.notes[-1]
    assert stretched.seconds_per_round == pytest.approx(listed.seconds_per_round, rel=1e-12)
    assert stretched.events == listed.events


class State(NamedTuple):
    x: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float
    H: int


@vr.method(state=State, hyper=Hyper, rounds=lambda h: h.H)
def also_every_thousand(s, w, h, t):
    x = s.x - h.gamma * vr.grad(w, s.x)
    if (t + 1) % h.H == 0 or (t + 1) % 1000 == 0:
        x = vr.spread(w, vr.mean(w, x))
    return State(x)


@pytest.mark.slow
@pytest.mark.parametrize(("method", "network"), [("gossip_pga", LINK), (also_every_thousand, LINK)])
def test_steps_that_send_are_not_stretched(method, network):
    with pytest.raises(vr.UsageError, match="the limit is 100000"):
        line.timeline(method, {"H": 10**6}, **network)


def test_a_queue_that_moves_in_every_step_is_filled_in_one_round(monkeypatch):
    """So the work grows with H alone, and not with H times tau."""
    steps = []
    step_of = GraphWorld.step_of
    monkeypatch.setattr(GraphWorld, "step_of", lambda *given: steps.append(given[-1]) or step_of(*given))
    timed = vr.timeline("streaming_diloco", {"H": 64, "tau": 30}, **LINK)
    assert timed.seconds_per_step == pytest.approx(0.05)
    assert 64 < max(steps) < 8 * 64

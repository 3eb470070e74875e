"""Vectors that look as if they were known, but must be sent."""

from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.method import Method

DENSE = 3200
LINK = {"compute": 1, "latency": 0, "bandwidth": DENSE, "size": DENSE / 8}  # a dense vector takes one second


class State(NamedTuple):
    x: vr.PerWorker
    y: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float = 1.0


def made(step):
    return Method("mine", step, State, Hyper, ("x",))


def vectors(method, **given):
    return vr.traffic(method, d=100, n=8, **given).up_per_step / DENSE


def test_a_method_without_gradients_starts_from_different_models():
    mixing = made(lambda s, w, h, t: State(vr.gossip(w, s.x), s.y))
    assert vectors(mixing, topology="ring") == 2
    assert vr.timeline(mixing, topology="ring", n=8, **LINK).seconds_per_step == 2
    assert vectors(made(lambda s, w, h, t: State(s.x, s.y + vr.spread(w, vr.mean(w, vr.clip(w, s.x - s.y, 1)))))) == 1


@pytest.mark.parametrize(
    ("changed", "more"),
    [
        (lambda w, y: 2 * y, 0),
        (lambda w, y: vr.each(w, 0.25, y, y), 0),
        (lambda w, y: vr.each(w, 0.25, y, 0 * y), 0.25),
        (lambda w, y: vr.each(w, 0.25, 0 * y, y), 0.75),
        (lambda w, y: vr.each(w, 0.25, y, -y), 1),
        (lambda w, y: vr.each(w, 0.25, vr.compress(w, y), y), 1),  # an upper bound
        (lambda w, y: vr.flip(w, y, 2, 0.5), 1),
        (lambda w, y: vr.grad(w, y, "h"), 1),
    ],
)
def test_a_known_mean_gives_only_the_mean_of_a_multiple(changed, more):
    def step(s, w, h, t):
        g = vr.grad(w, s.x)
        return State(s.x - vr.spread(w, vr.mean(w, g) + vr.mean(w, changed(w, s.y))), g)

    assert vectors(made(step), compressor="topk:1") == 1 + more


def test_a_new_neighbour_lacks_the_earlier_messages():
    given = {"compressor": "topk:1", "topology": "one_peer"}
    assert vectors("choco_sgd", **given) == 1
    assert vectors("choco_sgd", **given | {"topology": "ring"}) == 2 * 39 / DENSE
    assert vectors(made(lambda s, w, h, t: State(s.x - vr.gossip(w, vr.compress(w, vr.grad(w, s.x))), s.y)), **given) == 39 / DENSE
    assert vectors(made(lambda s, w, h, t: State(vr.gossip(w, s.x) - vr.grad(w, vr.gossip(w, s.y)), s.x)), **given) == 2
    line = vr.timeline("choco_sgd", n=8, **given, **LINK | {"compute": 0.01})
    assert line.seconds_per_step >= 1 and any("new neighbour" in note for note in line.notes)


def on_mask(s, w, h, t):
    return State(s.x - vr.spread(w, vr.mean(w, vr.masked(w, vr.grad(w, s.x)))), s.y)


@pytest.mark.parametrize("compressor", ["topk:3", "randk:3", "block_topk(k=3, chunk=10)", "dct_topk(k=3, chunk=10)", "identity"])
def test_time_and_traffic_count_the_mask_of_a_run(compressor):
    share = np.count_nonzero(get_compressor(compressor)(np.ones((1, 100)), [np.random.default_rng(0)])) / 100
    assert vectors(made(on_mask), compressor=compressor) == share
    assert vr.timeline(made(on_mask), compressor=compressor, **LINK).seconds_per_step == pytest.approx(1 + share)


def test_the_traffic_of_a_large_model_needs_no_vector():
    large = {"d": 7 * 10**9, "n": 4}
    assert "(45.5 Gbit up, 136.5 Gbit down)" in str(vr.traffic("ef_sgd", compressor="topk:10%", **large))
    assert vr.traffic("dgc", {"beta": 0.9}, compressor="scaled_sign", **large).up_per_step == 7e9 + 32
    assert vr.traffic(made(on_mask), compressor="randk:10%", **large).up_per_step == 32 * 7e8
    with pytest.raises(vr.UsageError, match="at most"):
        vr.traffic(made(on_mask), compressor="qsgd:4", **large)

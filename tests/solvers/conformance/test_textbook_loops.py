"""A correct loop is not accused for the place of its yield or for its own draws, and a faulty one still is."""

from functools import partial

import numpy as np
import pytest

import verify_rates as vr

pytestmark = pytest.mark.slow
SMALL = {"n": 3, "steps": 8}
RAND_K = "randk(k=32, scaled=true)"


def descent(x, w, stale=False, shown=1.0):
    g = old = w.mean_grad(x)
    while True:
        x = x - 0.1 * (old if stale else g)
        old, g = g, w.mean_grad(x)
        yield shown * x


def test_a_loop_may_take_its_next_gradient_before_it_yields():
    assert vr.conforms(descent, "gd", {"gamma": 0.1}, **SMALL)
    assert vr.conforms(descent, "gd", {"gamma": 0.2}, **SMALL).repair == {"gamma": 0.1}
    assert not vr.conforms(descent, "gd", {"gamma": 0.2}, n=3, steps=1)


@pytest.mark.parametrize("fault", [{"stale": True}, {"shown": 1.001}])
def test_such_a_loop_still_differs_if_it_is_faulty(fault):
    assert vr.conforms(partial(descent, **fault), "gd", {"gamma": 0.1}, **SMALL).step is not None


def test_a_delay_is_no_late_yield():
    assert vr.conforms(descent, "delayed_sgd", {"gamma": 0.1, "tau": 1}, **SMALL).repair == {"tau": 0}


def ef21(x, w, memory=1.0):
    known = np.zeros((w.n, w.d))
    while True:
        known = memory * known + [w.compress(w.grad(x, i) - known[i], i) for i in w.own]
        x = x - 0.1 * known.mean(axis=0)
        yield x


def test_a_loop_may_yield_before_the_gradient_that_ends_the_step():
    assert vr.conforms(ef21, "ef21", {"gamma": 0.1}, compressor="topk:9", **SMALL)
    assert vr.conforms(partial(ef21, memory=0.99), "ef21", {"gamma": 0.1}, compressor="topk:9", **SMALL).step == 2


def own_rand_k(x, w, kept=32, shift=0.0):
    draws, x = np.random.default_rng(1), x + shift
    while True:
        x = x - 0.1 * np.mean([w.d / kept * (draws.permutation(w.d) < kept) * w.grad(x, i) for i in w.own], axis=0)
        yield x


def test_own_draws_leave_the_answer_open():
    answer = vr.conforms(own_rand_k, "cgd", {"gamma": 0.1}, compressor=RAND_K, **SMALL)
    assert not answer and answer.step is None and answer.blind
    assert answer.text.startswith("inconclusive") and "w.compress" in answer.text


@pytest.mark.parametrize(
    ("code", "compressor", "step"),
    [
        (partial(own_rand_k, kept=128), RAND_K, 1),
        (partial(own_rand_k, shift=1.0), RAND_K, 0),
        (own_rand_k, "topk:32", 1),
        (ef21, RAND_K, 2),
    ],
    ids=["no compression", "before any message", "no random compressor", "the method's draws"],
)
def test_draws_do_not_excuse_other_differences(code, compressor, step):
    assert vr.conforms(code, "cgd", {"gamma": 0.1}, compressor=compressor, **SMALL).step == step

"""On a model with shapes, Muon, PowerSGD and DeMo act on each tensor, and their traffic is counted so."""

import math
from dataclasses import replace

import array_api_strict
import numpy as np
import pytest
from scipy import fft, linalg

import verify_rates as vr
from verify_rates.problems.base import FAMILIES
from verify_rates.solvers.method import get_method

SHAPES = ((8, 3, 2), (8,), (3, 8))
D = 80
START = np.random.default_rng(0).standard_normal(D)


@pytest.fixture
def model():
    """The gradient at x is x."""
    yield vr.make_problem("layers", 2, D, lambda x: x @ x / 2, lambda X: X, start=START, shapes=SHAPES)
    del FAMILIES["layers"]


def each_tensor(function, v=START):
    first, bias, last = np.split(v, [48, 56])
    return np.concatenate([function(one).ravel() for one in (first.reshape(8, 6), bias[None], last.reshape(3, 8))])


def strongest(matrix, k=2, chunk=4):
    height, width = (max(s for s in range(1, chunk + 1) if side % s == 0) for side in matrix.shape)
    out = np.empty_like(matrix)
    for i, j in np.ndindex(len(matrix) // height, matrix.shape[1] // width):
        tile = np.s_[i * height : (i + 1) * height, j * width : (j + 1) * width]
        c = fft.dctn(matrix[tile], norm="ortho")
        out[tile] = fft.idctn(c * (abs(c) >= np.sort(abs(c), axis=None)[-k]), norm="ortho")
    return out


def quintic(matrix):
    left, s, right = np.linalg.svd(matrix / (np.linalg.norm(matrix) + 1e-7), full_matrices=False)
    for _ in range(5):
        s = 3.4445 * s - 4.775 * s**3 + 2.0315 * s**5
    return math.sqrt(max(1, len(matrix) / matrix.shape[1])) * (left * s) @ right


def best_of_rank_one(matrix):
    left, s, right = np.linalg.svd(matrix)
    return s[0] * np.outer(left[:, 0], right[0])


TILED_BITS = 2 * (6 * (32 + 4) + 2 * (32 + 2))  # six tiles of 12 entries, and two of 4
FACTOR_BITS = 32 * ((8 + 6) + 8 + (3 + 8))
STEPS = {
    "muon": ({"beta": 0}, None, quintic, 32 * D),
    "demo": ({"beta": 0}, "dct_topk(2, 4)", strongest, TILED_BITS),
    "demo_v1": ({"beta": 0, "chunk": 4}, "block_topk(2, 4)", lambda m: np.sign(strongest(m)), TILED_BITS),
    "demo_muon": ({"beta": 0, "eps": 0}, "identity", lambda m: linalg.polar(m)[0], 32 * D),
    "cgd": ({}, "low_rank:1", best_of_rank_one, FACTOR_BITS),
}


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["auto", array_api_strict], ids=["auto", "array API"])
@pytest.mark.parametrize("method", STEPS)
def test_a_step_treats_each_tensor_alone(model, method, engine):
    hyper, compressor, direction, bits = STEPS[method]
    run = vr.simulate(method, model, {"gamma": 1} | hyper, steps=1, compressor=compressor, engine=engine)
    np.testing.assert_allclose(START - run.final["x"][0], each_tensor(direction), atol=1e-11)
    assert run.bits[0, -1] == bits


@pytest.mark.parametrize(("method", "hyper"), [("powersgd", {}), ("ab_training", {"H": 2})])
def test_a_matrix_moves_as_if_it_were_the_whole_model(model, method, hyper):
    hyper = {"gamma": 0.1, "rows": 3} | hyper
    whole = vr.simulate(method, model, hyper | {"rows": 5}, steps=6).final["x"]
    last = vr.make_problem("layers", 2, 24, lambda x: x @ x / 2, lambda X: X, start=START[56:])
    np.testing.assert_allclose(whole[..., 56:], vr.simulate(method, last, hyper, steps=6).final["x"], atol=1e-10)


def test_powersgd_sends_vectors_whole_and_two_factors_of_each_matrix(model):
    run = vr.simulate("powersgd", model, {"gamma": 0.1}, steps=3)
    assert not run.final["e"][..., 48:56].any()
    assert run.bits[0, -1] == pytest.approx(3 * FACTOR_BITS)
    method = replace(get_method("powersgd"), shapes=SHAPES)
    line = vr.timeline(method, compute=1, latency=0, bandwidth=1, size=4 * D)
    assert line.seconds_per_step == pytest.approx(1 + FACTOR_BITS)


def test_demo_keeps_k_entries_or_a_share_of_each_tile():
    def bits(compressor):
        return vr.traffic("demo_v1", {"beta": 0.9}, d=2**20, n=2, compressor=compressor, shapes=[(1024, 1024)])

    assert bits("block_topk(32, 64)").up_per_step == 256 * 32 * (32 + 12)
    assert bits("block_topk:25%").up_per_step == 2**18 * (32 + 12)


@pytest.mark.slow
def test_neither_compiled_code_nor_a_rate_takes_the_model_for_one_matrix(model):
    with pytest.raises(vr.Unsupported, match="each tensor"):
        vr.simulate("muon", model, {"gamma": 0.1}, steps=1, engine="numba")
    assert "each tensor" in vr.guarantee(vr.simulate("muon", model, {"gamma": 0.1}, steps=1)).why

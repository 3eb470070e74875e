"""Arrays of a GPU: the array engine on CuPy, and clear words where there is none."""

from __future__ import annotations

import os
import subprocess
import sys
import types
from pathlib import Path
from unittest import mock

import numpy as np
import pytest
from test_engines import PROBLEMS, WITH_FEW_METHODS
from waiting import HUNG

from verify_rates.errors import UsageError
from verify_rates.problems import get_problem
from verify_rates.solvers._engine.arrays import world_of
from verify_rates.solvers._engine.plan import generators
from verify_rates.solvers._engine.run import make_plan, simulate

ROOT = Path(__file__).resolve().parents[3]
# Engines differ by rounding alone; as in the tests of the engines.
RTOL = 1e-12

METHODS = {
    "gd": {},
    "gd_pair": {},
    "cgd": {"compressor": "randk(k=3)"},
    "ef_sgd": {"compressor": "topk(k=3)"},
    "ef21": {"compressor": "scaled_sign"},
    "dd_ef_sgd": {"compressor": "qsgd(levels=4)", "hyper": {"tau": 2}},
    "local_sgd": {"hyper": {"H": 3}},
    "gossip_sgd": {"topology": "ring"},
    "acco": {},
}


@pytest.fixture(scope="module")
def cupy():
    """CuPy with a device; REQUIRE_ALL=1 turns its absence into a failure."""
    try:
        import cupy

        cupy.zeros(1)
    except Exception as error:
        sentence = f"needs CuPy and a GPU: {error}"
        if os.environ.get("REQUIRE_ALL") == "1":
            pytest.fail(sentence)
        pytest.skip(sentence)
    return cupy


@pytest.mark.parametrize(
    "problem", [{"name": "quadratic", "zeta2_star": 1.0, "sigma2": 0.1}, {"name": "logistic", "batch": 4}]
)
@pytest.mark.parametrize("method", METHODS)
def test_cupy_agrees_with_numpy(cupy, method, problem):
    given = {"hyper": {}, **METHODS[method]}
    hyper = {"gamma": 0.1, **given.pop("hyper")}
    made = get_problem(**problem)
    here, there = (simulate(method, made, hyper, steps=20, engine=engine, **given) for engine in ("numpy", "cupy"))
    for name, values in here.final.items():
        np.testing.assert_allclose(there.final[name], values, rtol=RTOL, atol=RTOL)
    np.testing.assert_array_equal(there.bits, here.bits)


def test_a_missing_device_is_one_sentence(monkeypatch):
    def zeros(*args):
        raise RuntimeError("cudaErrorNoDevice: no CUDA-capable device is detected.")

    monkeypatch.setitem(sys.modules, "cupy", types.SimpleNamespace(zeros=zeros, __name__="cupy"))
    with pytest.raises(
        UsageError, match=r"engine 'cupy' finds no device to run on \(cudaErrorNoDevice: .* detected\)\.$"
    ):
        simulate("gd", "quadratic", {"gamma": 0.1}, steps=1, engine="cupy")


def test_a_package_that_does_not_load_names_the_cause(monkeypatch, tmp_path):
    (tmp_path / "cupy.py").write_text("raise ImportError('libcudart.so.12: cannot open shared object file')")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "cupy", raising=False)
    with pytest.raises(UsageError, match=r"is installed but does not load \(libcudart"):
        simulate("gd", "quadratic", {"gamma": 0.1}, steps=1, engine="cupy")


def test_a_full_device_is_one_sentence(monkeypatch):
    class OutOfMemoryError(MemoryError):
        __module__ = "cupy.cuda.memory"

    full = mock.Mock(side_effect=OutOfMemoryError("Out of memory allocating 9,000,000,000 bytes."))
    monkeypatch.setitem(sys.modules, "cupy", types.SimpleNamespace(zeros=np.zeros, asarray=full, __name__="cupy"))
    with pytest.raises(UsageError, match=r"does not fit into the GPU \(Out of memory allocating 9,000,000,000"):
        simulate("gd", "quadratic", {"gamma": 0.1}, steps=1, engine="cupy")


def test_a_missing_package_is_one_sentence(monkeypatch):
    monkeypatch.setitem(sys.modules, "cupy", None)
    with pytest.raises(UsageError, match="needs the package cupy, which is not installed"):
        simulate("gd", "quadratic", {"gamma": 0.1}, steps=1, engine="cupy")


@pytest.mark.slow
@pytest.mark.parametrize("name", PROBLEMS | WITH_FEW_METHODS)
def test_data_are_moved_once(monkeypatch, name):
    """A device keeps what the problem holds: a gradient moves nothing but its draws."""
    import array_api_strict as xp

    moved = []
    plain = xp.asarray

    def counting(value, *args, **kwargs):
        if isinstance(value, np.ndarray) and value.dtype == float:
            moved.append(value.shape)
        return plain(value, *args, **kwargs)

    monkeypatch.setattr(xp, "asarray", counting)
    for options in (PROBLEMS | WITH_FEW_METHODS)[name]:
        problem = get_problem(name, **options)
        x = plain(problem.start)
        problem.grads(x, None, xp)
        moved.clear()
        problem.grads(x, None, xp)
        if problem.noise == "batch" and name != "embedding":  # its batch is summed on the host
            problem.grads(x, generators(problem.n, 0, 0)[0], xp)
        assert moved == []


class WritableViews:
    """NumPy with CuPy's ``broadcast_to``."""

    __name__ = "writable views"

    def __getattr__(self, name):
        return getattr(np, name)

    def broadcast_to(self, v, shape):
        return np.lib.stride_tricks.as_strided(v, shape, np.broadcast_to(v, shape).strides)


def test_no_two_entries_of_a_result_share_their_memory():
    w = world_of(make_plan("gd", "quadratic(n=3, d=2)", {"gamma": 0.1}, 1), (0, 0), WritableViews())
    x, change = np.array([1.0, 3.0]), np.arange(6.0).reshape(3, 2)
    copies, means = w.spread(x), w.coordinate_mean(change)
    copies -= change
    means -= change
    assert x.tolist() == [1, 3]
    assert copies.tolist() == [[1, 2], [-1, 0], [-3, -2]]
    assert means.tolist() == [[0.5, -0.5]] * 3


@pytest.mark.exhaustive
def test_the_benchmark_runs_and_says_what_is_missing():
    arguments = ["--d", "64", "--n", "2", "--steps", "5", "--repeats", "1"]
    done = subprocess.run(
        [sys.executable, ROOT / "benchmarks" / "gpu.py", *arguments], capture_output=True, text=True, timeout=HUNG
    )
    assert done.returncode == 0, done.stderr
    lines = done.stdout.splitlines()
    assert [line.split()[0] for line in lines if line.startswith(("numpy", "numba", "cupy"))] == [
        "numpy",
        "numba",
        "cupy",
    ]
    assert next(line for line in lines if line.startswith("numpy")).split()[3] == "1.00"
    missing = next(line for line in lines if line.startswith("cupy"))
    assert "not measured: " in missing or len(missing.split()) >= 4

"""The internals of Numba that the engine uses.  Run this file and test_engines.py before allowing another version."""

import math
import tomllib
from pathlib import Path

import numba
import numpy as np
import pytest
from numba import njit, types
from numba.core.bytecode import FunctionIdentity
from numba.core.registry import cpu_target
from packaging.requirements import Requirement

from verify_rates.solvers._kernels import bits, draws, sorting
from verify_rates.solvers._kernels.arithmetic import Lean
from verify_rates.solvers._kernels.kernel_cache import kept

ROWS = 3**33  # so many that every bit of a draw counts


def twice(x):
    return 2 * x


@njit
def block(gen, size):
    out = bits.indices()
    draws.random_rows(gen, out, size, 7, ROWS, np.zeros(1), 0)
    return [out[k] for k in range(size)]


@njit
def from_rows(rows, size):
    return block(draws.generator(rows, 0), size)


def test_only_the_tested_release_series_is_allowed():
    project = tomllib.loads((Path(__file__).parents[3] / "pyproject.toml").read_text())["project"]
    (allowed,) = [r.specifier for r in map(Requirement, project["dependencies"]) if r.name == "numba"]
    major, minor = numba.version_info.short
    assert numba.__version__ in allowed and f"{major}.{minor + 1}" not in allowed


@pytest.mark.slow
def test_a_generator_has_the_layout_that_we_write():
    context = cpu_target.target_context
    context.refresh()
    ours, numpys = np.random.default_rng(1), np.random.default_rng(1)
    rows = draws.generator_rows([ours])
    assert context.get_abi_sizeof(context.get_value_type(types.npy_rng)) == rows.nbytes
    draw = njit(lambda rows: (draws.generator(rows, 0).random(), draws.generator(rows, 0).standard_normal()))
    assert draw(rows) == (numpys.random(), numpys.standard_normal())


@pytest.mark.slow
@pytest.mark.parametrize("kind", [np.random.PCG64, np.random.PCG64DXSM, np.random.MT19937])
def test_a_block_of_draws_is_numpys(kind):
    ours, numpys = (np.random.Generator(kind(5)) for _ in range(2))
    for size in list(range(bits.BLOCK + 1)) * 10:
        assert from_rows(draws.generator_rows([ours]), size) + block(ours, size) == [
            7 + int(ROWS * u) for u in numpys.random(2 * size)
        ]
    assert ours.random() == numpys.random()


@pytest.mark.slow
def test_exp_and_log1p_are_accurate():
    wide, unit = np.linspace(-700, 700, 5001), np.geomspace(1e-6, 1, 5001)
    found = [power * np.divide(*bits.pade(r)) for power, r in map(bits.reduced, wide)]
    np.testing.assert_array_max_ulp(found, np.exp(wide), 4)  # one unit each for p, q, their quotient and NumPy
    np.testing.assert_array_max_ulp([bits.log1p(x) for x in unit], np.log1p(unit), 4)


@pytest.mark.slow
@pytest.mark.parametrize("scale", [0, 1e-200, 1e-9, 0.02, 0.03, 1])
def test_a_sum_of_logarithms_keeps_its_digits(scale):
    for x in (scale * np.random.default_rng(0).random(bits.BLOCK), scale * np.ones(bits.BLOCK)):
        np.testing.assert_array_max_ulp(bits.sum_log1p(x.copy()), math.fsum(np.log1p(x)), 4)


@pytest.mark.slow
def test_the_sorting_network_finds_the_largest():
    rng, out = np.random.default_rng(0), np.empty(sorting.RANKS, np.int32)
    largest = njit(lambda v, out: sorting.largest_keys(v, bits.halves(out)))
    for d in list(range(sorting.LANES, sorting.ENTRIES + 1)) * 20:
        v = rng.standard_normal(d).round(rng.integers(4))
        v[rng.integers(d)] = rng.choice([np.nan, -np.inf, -0.0, 1e-320])
        largest(v, out)
        assert (
            out.tolist()
            == sorted([*np.abs(v).view(np.int64) >> 32, *[0] * sorting.RANKS], reverse=True)[: sorting.RANKS]
        )


@pytest.mark.slow
def test_a_dispatcher_uses_our_cache_and_survives_damage(tmp_path, monkeypatch):
    monkeypatch.setenv("VERIFY_RATES_CACHE", str(tmp_path))

    def loaded():
        made = kept()(twice)
        assert made(2.0) == 4.0
        return bool(made.stats.cache_hits)

    assert [loaded(), loaded()] == [False, True]
    (file,) = (tmp_path / "kernels").iterdir()
    file.write_bytes(file.read_bytes()[:100])
    assert [loaded(), loaded()] == [False, True]


@pytest.mark.slow
def test_code_that_cannot_be_stored_still_runs(tmp_path, monkeypatch, caplog):
    monkeypatch.setenv("VERIFY_RATES_CACHE", str(tmp_path))
    (tmp_path / "kernels").write_text("a file, not a folder")
    assert kept()(twice)(2.0) == 4.0 and "without a cache" in caplog.text


def test_functions_are_numbered_by_our_counter():
    assert FunctionIdentity.from_function(twice).unique_id >= 1 << 16


@pytest.mark.slow
def test_our_pass_replaces_array_arithmetic():
    made = njit(pipeline_class=Lean)(lambda a, b: a - b)
    assert made(np.ones(2), np.arange(2.0)).tolist() == [1.0, 0.0]
    assert "sub_arrays" in made.inspect_llvm(made.signatures[0])


def reused(a, b):
    p = a + b
    alias = p
    q = 2 * a
    view = q[:]
    r = a - b
    total = (r + r) * r + (p + 1) + (q + 1)
    before = a * b
    for _ in range(3):
        total = total + (before + 1)
    if a[0] > 0:
        total = total + 1
    b = b + 1
    return total + alias + view + b


@pytest.mark.exhaustive
def test_our_pass_overwrites_only_what_is_dead():
    a, b = np.array([1.0, 2.0]), np.array([3.0, 7.0])
    assert njit(pipeline_class=Lean)(reused)(a, b).tolist() == reused(a, b).tolist()
    assert (a.tolist(), b.tolist()) == ([1, 2], [3, 7])

"""A seed is cheap to set up, and still has the random numbers that NumPy's ``spawn`` gives it."""

import pickle

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.solvers._engine import plan


def spawned(n, seed):
    return [np.random.default_rng(one) for one in np.random.SeedSequence(seed).spawn(n + 1)]


@pytest.mark.parametrize("seed", [(0, 0), (3, 255), (2**70, 1)])
def test_generators_begin_as_those_of_spawn_each_time(seed):
    for _ in range(2):
        workers, shared = plan.generators(3, *seed)
        for ours, numpys in zip([*workers, shared], spawned(3, seed), strict=True):
            assert ours.bit_generator.state == numpys.bit_generator.state
            assert pickle.loads(pickle.dumps(ours)).random() == ours.random() == numpys.random()
            for _ in range(2):
                assert ours.spawn(1)[0].random() == numpys.spawn(1)[0].random()


def test_a_seed_is_hashed_once():
    plan.generators(4, 77, 0)
    hashed = plan._first_state.cache_info().misses
    plan.generators(4, 77, 0)
    assert plan._first_state.cache_info().misses == hashed


@pytest.mark.slow
def test_only_grad_pair_gets_twins_in_compiled_code(monkeypatch):
    monkeypatch.setattr(plan, "twins", lambda gens: pytest.fail("twins were made"))
    run = vr.simulate("gd", "quadratic(n=4, sigma2=1)", {"gamma": 0.1}, steps=4, sampled=2, engine="numba")
    assert "compiled_alone" not in run.settings

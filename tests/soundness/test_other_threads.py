"""The generators of ``random`` and ``np.random`` belong to all threads, and a step answers only for its own draws."""

import itertools
import random
import threading

import numpy as np
import pytest
from scipy import stats

from verify_rates.solvers._tracing import side_effects
from verify_rates.solvers._tracing.side_effects import OWN_DRAWS, effects_of


def quiet():
    return 1.0


def other_thread(draw):
    other = threading.Thread(target=draw)
    other.start()
    other.join()


@pytest.fixture
def company():
    has_ended = threading.Event()
    threading.Thread(target=has_ended.wait).start()
    yield
    has_ended.set()


@pytest.mark.parametrize("draw", [random.random, np.random.rand])
def test_a_draw_of_another_thread_is_not_the_steps(draw, company):
    calls = itertools.count()

    def call():
        if next(calls) == 0:
            other_thread(draw)
        return quiet()

    assert effects_of(quiet, call).flaw == ""


@pytest.mark.parametrize("draw", [random.random, np.random.rand])
def test_nor_are_those_of_a_thread_that_never_rests(draw, company, monkeypatch):
    def call():
        other_thread(draw)
        return quiet()

    monkeypatch.setattr(side_effects.time, "sleep", lambda _: other_thread(draw))
    assert effects_of(quiet, call).flaw == ""


DRAWS = [
    random.random,
    lambda: random.gauss(0, 1),
    lambda: random.choice("ab"),
    np.random.rand,
    np.random.normal,
    lambda: stats.norm.rvs(),
    lambda: stats.bootstrap(([1.0, 2.0, 4.0],), np.mean, n_resamples=3, method="basic"),
]


@pytest.mark.parametrize("has_company", [False, True])
@pytest.mark.parametrize("draw", DRAWS)
def test_a_steps_own_draw_is_found(draw, has_company, request):
    def step():
        draw()
        return 1.0

    if has_company:
        request.getfixturevalue("company")
    assert OWN_DRAWS in effects_of(step, step).flaw

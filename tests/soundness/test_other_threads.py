"""The generator of ``random`` belongs to all threads, and a step answers only for its own draws."""

import itertools
import random
import threading

import pytest

from verify_rates.solvers._traced.outside import OWN_DRAWS, effects_of


def quiet():
    return 1.0


def test_a_draw_of_another_thread_is_not_the_steps():
    calls = itertools.count()

    def call():
        if next(calls) == 0:
            other = threading.Thread(target=random.random)
            other.start()
            other.join()
        return quiet()

    assert effects_of(quiet, call).flaw == ""


@pytest.mark.parametrize("draw", [random.random, lambda: random.gauss(0, 1), lambda: random.choice("ab")])
def test_a_steps_own_draw_is_found(draw):
    def step():
        draw()
        return 1.0

    assert OWN_DRAWS in effects_of(step, step).flaw

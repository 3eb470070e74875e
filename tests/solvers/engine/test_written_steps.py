"""A step that is written out from its graphs does what the user's function does."""

import math
import weakref

import numpy as np
import pytest
from test_machine import PROBLEM, SIZES, Model, descent, loops, method_of, random_program

import verify_rates as vr
from verify_rates.solvers._engine.arrays import state_of, world_of
from verify_rates.solvers._engine.run import make_plan
from verify_rates.solvers._tracing.source import MAX_PINNED_VALUES, WrittenStep


def never(*args):
    raise AssertionError("the user's function was called")


def last_state(method, step, hyper, steps=30):
    plan = make_plan(method, PROBLEM, hyper, steps, "randk:2", "ring", x0=[1, -2, 3, 0.5, 2])
    s, w = state_of(plan, plan.start()), world_of(plan, (0, 0))
    for t in range(steps):
        s = step(s, w, plan.hyper(t), t)
    return np.concatenate([np.ravel(field) for field in s])


def compare(method, hyper, source=never):
    written = WrittenStep(method.step.paths, source, method.state)
    np.testing.assert_array_equal(last_state(method, written, hyper), last_state(method, method.step.source, hyper))
    return written


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10, 32))
def test_random_programs_have_the_same_bits(seed):
    compare(random_program(seed), {"gamma": 1, "tau": seed % 3})


@pytest.mark.slow
@pytest.mark.parametrize("name", SIZES)
def test_numbers_and_tests_follow_t_and_schedules(name):
    compare(descent(SIZES[name]), {"gamma": 0.2 if name == "constants" else lambda t: 1 / (t % 7 + 3)})


def test_a_few_pinned_values_get_a_function_each():
    assert compare(descent(lambda h, t: (0.1, 0.2, 0.3)[t % 3]), {"gamma": 1}).count == 3


@pytest.mark.slow
def test_many_pinned_values_are_left_to_the_users_function():
    method = descent(lambda h, t: h.gamma / math.sqrt(t + 1))
    assert compare(method, {"gamma": 0.2}, method.step.source).count == 1 + MAX_PINNED_VALUES


def test_a_number_may_fail_on_a_side_of_a_coin_that_is_not_taken():
    def step(s, w, h, t):
        size = 1 / (t - 9) if vr.chance(w, 0.0) else h.gamma
        return Model(s.x - size * vr.mean(w, vr.grad(w, s.x)))

    written = WrittenStep(method_of("coin", step, Model).step.paths, step, Model)
    method = descent(lambda h, t: h.gamma)
    np.testing.assert_array_equal(last_state(method, written, {"gamma": 0.1}), last_state(method, step, {"gamma": 0.1}))


def test_a_vector_is_freed_after_its_last_use():
    method = method_of("loops", loops, Model)
    plan = make_plan(method, PROBLEM, {"gamma": 0.1}, 1, topology="ring")
    w, gradients, alive = world_of(plan, (0, 0)), [], []

    def grad(x):
        alive.append(sum(gradient() is not None for gradient in gradients))
        g = PROBLEM.grads(x)
        gradients.append(weakref.ref(g))
        return g

    w.grad = grad
    WrittenStep(method.step.paths, never, Model)(state_of(plan, plan.start()), w, plan.hyper(0), 0)
    assert alive == [0] * 30

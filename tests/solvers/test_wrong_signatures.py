"""A user's function with the wrong arguments is refused in a sentence that names the right ones."""

import functools
import math

import pytest

import verify_rates as vr
from verify_rates.solvers.method import get_method


def wrong(a, b, c, d, e):
    return a


def decorator(**options):
    gd = get_method("gd")
    return vr.method(state=gd.state, hyper=gd.hyper, **options)


@pytest.mark.parametrize(
    ("call", "wanted"),
    [
        (lambda: decorator()(lambda s, w, h: s), "s, w, h, t"),
        (lambda: decorator()(wrong), "s, w, h, t"),
        (lambda: decorator(rounds=wrong), "h"),
        (lambda: vr.simulate("gd", "quadratic", {"gamma": wrong}, steps=2), "t"),
        (lambda: vr.simulate("gd", "quadratic", {"gamma": 1}, steps=2, measures=wrong), "s, w, h"),
        (lambda: vr.worst_case("gd", {"gamma": wrong}, steps=1), "t"),
        (lambda: vr.worst_case("gd", {"gamma": 1}, steps=1, measure=wrong), "s, w, h"),
        (lambda: vr.worst_case("gd", {"gamma": 1}, steps=1, initial=wrong), "s, w, h"),
        (lambda: vr.rate("gd", {"gamma": 1}, mu=0.1, measure=wrong), "s, w, h"),
        (lambda: vr.simulate("fedbuff", "quadratic", {"gamma": 1, "tau": 2}, steps=3, delays=wrong), "seed, rounds"),
        (lambda: vr.check(vr.Claim("odd", "Odd.", source="derived", check=wrong, grid=vr.product(L=1))), "L"),
    ],
)
def test_the_sentence_names_the_arguments(call, wanted):
    with pytest.raises(vr.UsageError, match=rf"must be a function of \({wanted}\), but it takes"):
        call()


@pytest.mark.parametrize("schedule", [math.log, lambda t, base=2: t, functools.wraps(wrong)(lambda t: t)])
def test_every_function_that_can_be_called_is_taken(schedule):
    assert get_method("gd").hypers(gamma=schedule).gamma is schedule

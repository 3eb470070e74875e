"""An operator of one's own is read as the step calls it, and Adam's squares take every sign."""

from dataclasses import InitVar, dataclass
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check import rate_checker
from verify_rates.solvers.method import Method


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


def along(direction):
    """The method that steps along a function of the workers' gradients."""
    return Method("along", lambda s, w, h, t: State(x=s.x - h.gamma * direction(w, vr.grad(w, s.x))), State, Hyper)


def after_the_mean(operator):
    return along(lambda w, g: operator(w, vr.mean(w, g)))


class Multiple(vr.Operator):
    def apply(self, v):
        return self.k * v

    def near(self, v):
        return self.k * v

    def each(self, a):
        yield -1 * ((a.u - self.k * a.v) @ (a.u - self.k * a.v))


@dataclass(frozen=True, kw_only=True)
class ByKeyword(Multiple):
    k: float = 1.0


def made_by_a_function(factor):
    class Namesake(Multiple):
        k = factor

    return Namesake()


HALF, WHOLE = made_by_a_function(0.5), made_by_a_function(1)


@pytest.mark.slow
@pytest.mark.parametrize("half", [ByKeyword(k=0.5), HALF], ids=["a keyword field", "the first of two namesakes"])
def test_runs_and_rates_read_the_operator_that_the_step_calls(half):
    run = vr.simulate(after_the_mean(half), "quadratic", {"gamma": 1}, steps=3)
    assert run.final["x"] == pytest.approx(vr.simulate("gd", "quadratic", {"gamma": 0.5}, steps=3).final["x"])
    assert vr.rate(after_the_mean(half), {"gamma": 1}, mu=0.5, workers=1).factor == pytest.approx(0.75**2, abs=0.01)


@pytest.mark.slow
def test_a_bound_refuses_two_namesakes_in_one_step():
    with pytest.raises(vr.UsageError, match="two operators of this step are called Namesake"):
        vr.rate(along(lambda w, g: HALF(w, WHOLE(w, vr.mean(w, g)))), {"gamma": 1}, mu=0.5, workers=1)


class WithItsOwnStart(Multiple):
    def __init__(self, k=1, **of_the_tool):
        super().__init__(**of_the_tool)
        self.k = k


@dataclass(frozen=True)
class OnlyAtTheStart(Multiple):
    k: InitVar[float] = 1.0

    def __post_init__(self, k):
        vars(self)["k"] = k


def changed_later():
    operator = made_by_a_function(1)
    operator.k = 10
    return operator


@pytest.mark.slow
@pytest.mark.parametrize("operator", [WithItsOwnStart(10), OnlyAtTheStart(10), changed_later()], ids=range(3))
def test_a_number_that_is_no_field_is_refused(operator):
    with pytest.raises(vr.UsageError, match=r"k of \w+ would be lost"):
        vr.simulate(after_the_mean(operator), "quadratic", {"gamma": 0.1}, steps=1)


class WithoutTheExtremes(vr.Operator):
    pools = True

    def apply(self, v):
        return np.sort(v, axis=0)[1:-1].sum(axis=0) / np.float64(max(len(v) - 2, 0))

    def near(self, v):
        return v.mean

    def each(self, a):
        yield (a.v - a.v.mean) @ (a.v - a.v.mean) - (a.u - a.v.mean) @ (a.u - a.v.mean)


class OfSeven(WithoutTheExtremes):
    def apply(self, v):
        return v[:7].mean(axis=0)

    def each(self, a):
        yield -1 * ((a.u - a.v.mean) @ (a.u - a.v.mean))


@pytest.mark.slow
def test_an_operator_that_pools_is_tested_with_the_workers_of_the_question():
    problem = {"mu": 0.1, "zeta2_sup": 1, "zeta2_star": 1}
    assert vr.rate(along(WithoutTheExtremes()), {"gamma": 0.01}, workers=8, **problem).why
    vr.check_operator(OfSeven(), workers=7)
    for workers in ({"workers": 16}, {}):
        with pytest.raises(vr.UsageError, match="not as it is declared"):
            vr.rate(along(OfSeven()), {"gamma": 0.01}, **workers, **problem)


@dataclass(frozen=True)
class ByARoot(vr.Operator):
    c: float

    def apply(self, v):
        return np.sqrt(self.c) * v

    def near(self, v):
        return v

    def each(self, a):
        yield (a.u - np.sqrt(self.c) * a.v) @ (a.v - a.u)


@pytest.mark.slow
def test_a_declaration_may_give_its_numbers_to_numpy():
    method = after_the_mean(ByARoot(0.25))
    found = vr.rate(method, {"gamma": 0.1}, mu=0.5, workers=1)
    assert 0.975**2 <= found.factor < 1
    assert "Root" in rate_checker.check_rate(vr.certify_rate(method, {"gamma": 0.1}, mu=0.5, workers=1))


@pytest.mark.slow
@pytest.mark.parametrize("function", [lambda g: np.median(g, axis=0), np.tanh, np.sort, lambda g: g.mean(axis=0)])
def test_numpy_on_a_vector_is_refused_with_the_way_on(function):
    with pytest.raises(vr.UsageError, match=r"or write a vr\.Operator"):
        vr.simulate(along(lambda w, g: function(g)), "quadratic", {"gamma": 0.1}, steps=1)


class WithSquares(NamedTuple):
    x: vr.Shared
    v: vr.Shared


def rate_of_rmsprop(squares, root=lambda w, v: vr.sqrt(w, v) + 1e-8, sign=1):
    def step(s, w, h, t):
        g = vr.mean(w, vr.grad(w, s.x))
        v = squares(s.v, vr.times(w, g, g))
        return WithSquares(x=s.x - sign * h.gamma * vr.divide(w, g, root(w, v)), v=v)

    return vr.rate(Method("rms", step, WithSquares, Hyper), {"gamma": 0.01}, functions="smooth", workers=1, d=1)


def usual(v, square):
    return 0.9 * v + 0.1 * square


@pytest.mark.slow
def test_signs_before_squares_and_roots_change_no_rate():
    floor = pytest.approx(rate_of_rmsprop(usual).floor)
    assert rate_of_rmsprop(lambda v, square: v + 0.1 * (-v + square)).floor == floor
    assert rate_of_rmsprop(lambda v, square: v - 0.1 * (v - square)).floor == floor
    assert rate_of_rmsprop(usual, lambda w, v: -vr.sqrt(w, v) - 1e-8, sign=-1).floor == floor


@pytest.mark.parametrize(
    "parts",
    [
        (lambda v, square: 1.1 * v - 0.1 * square,),
        (lambda v, square: -usual(v, square),),
        (usual, lambda w, v: vr.sqrt(w, v - 1e-8)),
        (usual, lambda w, v: vr.sqrt(w, v) - 1e-8),
        (usual, lambda w, v: 1e-8 - vr.sqrt(w, v)),
    ],
)
def test_squares_and_roots_that_may_vanish_or_change_their_sign_are_refused(parts):
    with pytest.raises(vr.Unsupported, match="as in Adam"):
        rate_of_rmsprop(*parts)


class WithAPair(NamedTuple):
    x: vr.Shared
    r: vr.Shared
    m: vr.Shared


@pytest.mark.slow
def test_a_pair_beside_a_nonlinear_word_has_smooth_samples_by_default():
    def step(s, w, h, t):
        new, old = vr.grad_pair(w, s.x, s.r)
        m = vr.mean(w, new) + 0.9 * (s.m - vr.mean(w, old))
        return WithAPair(x=s.x - h.gamma * vr.rescale(w, m, 1, 1), r=s.x, m=m)

    storm = Method("storm", step, WithAPair, Hyper, start=("x", "r"))
    assert vr.rate(storm, {"gamma": 0.01}, functions="smooth", sigma2=1, workers=1).floor == pytest.approx(0.478, 0.02)

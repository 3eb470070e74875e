"""The number formats, guards and tolerances of the user's code refute nothing, and hide no real fault."""

import functools
import math
from dataclasses import dataclass

import numba
import numpy as np
import pytest
from numpy import float32
from scipy.optimize import minimize_scalar

import verify_rates as vr
from verify_rates import norm
from verify_rates.checks._theorem_functions.search.confirmation import confirm
from verify_rates.checks._theorem_functions.search.runner import Runner

pytestmark = pytest.mark.slow
GUARD = 1e-12
OPTIONS = {"eps": 1e-12}


@dataclass(frozen=True)
class Normaliser:
    eps: float = 1e-12

    def length(self, g):
        return norm(g) + self.eps


def confirmed(function, **case):
    return confirm(Runner(vr.theorem(function)), {(name, ()): value for name, value in case.items()}, "it", seed=0)


@pytest.mark.parametrize(
    "zeros", [lambda: np.zeros(1, dtype=np.float32), lambda: np.zeros(1, "float32"), lambda: np.zeros(1, float32)]
)
def test_a_short_format_is_named_and_hides_no_fault(zeros):
    def memory(let, factor=1):
        x, e = let.vector("x", 1), zeros()
        e[:] = x
        let.equal("it", e, factor * x)

    assert "comes from float32" in confirmed(memory, x=1 / 3).doubt
    assert confirmed(lambda let: memory(let, 2), x=1 / 3).doubt == ""
    assert zeros().dtype == np.float32


@pytest.mark.parametrize(
    "length",
    [
        lambda g: norm(g) + 1e-12,
        lambda g: max(norm(g), 1e-5),
        lambda g: max(max(norm(g), 1e-5), 1e-6),
        lambda g: norm(g) + GUARD,
        lambda g: norm(g) + OPTIONS["eps"],
        lambda g, eps=1e-12: norm(g) + eps,
        lambda g: Normaliser().length(g),
        Normaliser().length,
    ],
)
def test_a_guard_is_named_and_hides_no_fault(length):
    def normalised(let, least=1):
        g = let.vector("g", 1)
        let.claim("it", least, norm(g / length(g)))

    before = length(np.zeros(1))
    assert "comes from the tiny constant" in confirmed(normalised, g=2e-9).doubt
    assert confirmed(lambda let: normalised(let, 2), g=1).doubt == ""
    assert length(np.zeros(1)) == before


def test_the_tolerance_of_an_inner_solver_is_named():
    def bisection(let):
        a, low, high = let.real("a"), 0.0, 4.0
        while high - low > 1e-6:
            middle = (low + high) / 2
            low, high = (middle, high) if middle**2 < a else (low, middle)
        let.claim("it", high**2, a)

    def line_search(let):
        let.claim("it", minimize_scalar(lambda x: x, bounds=(1, 2)).x, let.real("a", at_least=1))

    assert "the tiny constant 1e-06" in confirmed(bisection, a=2).doubt
    assert "the tolerance of minimize_scalar" in confirmed(line_search).doubt


def test_a_tiny_constant_of_the_statement_is_no_guard():
    def small_steps(let):
        eta = let.real("eta", at_most=1e-6)
        let.claim("it", eta, 1e-7 * eta)

    assert confirmed(small_steps).doubt == ""


def test_a_guard_gives_neither_a_pass_nor_a_review():
    @vr.theorem(seconds=0.3)
    def guarded(let):
        length = let.real("length")
        let.claim("it", 1, length / (length + 1e-6))

    report = vr.check([guarded], jobs=1)
    (result,) = report
    assert result.verdict.value == "inconclusive" and "the tiny constant 1e-06" in result.message
    assert not result.looks_false and "As we read it" not in report.details()


@numba.njit
def compiled_copy(x):
    return x


@pytest.mark.parametrize(
    "cast", [lambda x: x.astype(np.float64), lambda x: np.array(x, dtype=np.double), lambda x: compiled_copy(x)]
)
def test_doubles_by_another_name_run_with_many_digits(cast):
    def halved(let):
        x = cast(let.vector("x", 2))
        x -= let.vector("x", 2) / 2
        let.claim("it", norm(x), 0.1)

    assert confirmed(halved, x=1).doubt == ""


@functools.cache
def root(x):
    return math.sqrt(x)


def test_a_cache_keeps_no_numbers_with_many_digits():
    assert confirmed(lambda let: let.claim("it", root(let.real("a") / 3), 0.1)).doubt == ""
    assert root.cache_info().currsize == 0

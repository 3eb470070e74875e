"""Noisy steps for the tests of worst cases in expectation and of their certificates."""

from typing import NamedTuple

from verify_rates.solvers.method import Method
from verify_rates.solvers.words import PerWorker, grad


class Own(NamedTuple):
    x: PerWorker


class NoHyper(NamedTuple):
    pass


def own_method(step):
    return Method(step.__name__, step, Own, NoHyper)


def then_a_shared_gradient(s, w, h, t):
    y = s.x - grad(w, s.x)
    return Own(y - grad(w, y, of="h"))

"""The problems that ``testing.problems`` draws reach the case for which FedExP was made."""

from typing import NamedTuple

import hypothesis
import numpy as np
import pytest

import verify_rates as vr
from verify_rates import testing

pytestmark = pytest.mark.slow
GUARD = 1e-30  # against a division by 0 at the minimiser


class State(NamedTuple):
    x: vr.Shared
    eta: vr.SharedNumber  # the server's last learning rate


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=State, hyper=Hyper)
def fedexp_in_a_test(s, w, h, t):
    """FedExP with one local step: the server extrapolates if the workers' updates point in different directions."""
    update = h.gamma * vr.grad(w, s.x)
    average = vr.mean(w, update)
    eta = np.maximum(1, vr.mean(w, update @ update) / (2 * (average @ average + GUARD)))
    return State(x=s.x - eta * average, eta=eta)


def draw(strategy):
    drawn = []

    @hypothesis.settings(derandomize=True, database=None, phases=[hypothesis.Phase.generate])
    @hypothesis.given(strategy)
    def keep(problem):
        drawn.append(problem)

    keep()
    return drawn


def workers_differ(problem):
    gradients = problem.grads(np.ones(problem.d))
    return not np.allclose(gradients, gradients[0], rtol=1e-9, atol=0)


@pytest.mark.parametrize("functions", ["smooth_strongly_convex", "smooth_convex"])
def test_fedexp_extrapolates_on_some_problems_with_one_minimiser(functions):
    drawn = [problem for problem in draw(testing.problems(functions)) if problem.constants.zeta2_star == 0]
    extrapolating = 0
    for problem in filter(workers_differ, drawn):
        run = vr.simulate(fedexp_in_a_test, problem, {"lr": "1/L_max"}, steps=3, measure="distance", engine="numpy")
        extrapolating += run.final["eta"].item() > 1
        distances = run.values["distance"][0]
        assert (np.diff(distances) <= 0).all()  # FedExP's lemma, which needs the shared minimiser
    assert extrapolating


def test_without_heterogeneity_all_workers_are_equal():
    assert not any(map(workers_differ, draw(testing.problems("smooth", heterogeneous=False))))

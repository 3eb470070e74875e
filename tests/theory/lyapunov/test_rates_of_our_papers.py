"""Every method of the listed papers has a rate, or its page says what is missing.  Rates with a shared mask."""

from typing import NamedTuple

import numpy as np
import pytest
from shipped import shipped

import verify_rates as vr
from verify_rates._browse.listing import paper_modules
from verify_rates._pages.methods import method_section, why_no_rate
from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers.method import Method

PAPERS = paper_modules()
OF_LISTED_PAPERS = [m for m in shipped().values() if m.paper in PAPERS and PAPERS[m.paper].PAPER.rows]
NONCONVEX = {"functions": "smooth", "sigma2": 1, "workers": 4, "zeta2_sup": 0}
CONVEX = {"mu": 0.1, "workers": 4, "zeta2_star": 1}
BY_WORD = {"compress": {"delta": 0.5}, "gossip": {"mixing": 0.5}, "masked": {"mask": 0.5}}
BY_WORD |= {word: {"d": 4} for word in ("sign", "clip", "orthogonalise", "sqrt")}


def has_a_rate(method):
    if method.name == "cold":  # its dual step must be small beside the loss of its compressor
        return vr.rate(method, {"gamma": 1, "eta": 0.05}, delta=0.9, mixing=0.5, **CONVEX).factor < 0.96
    hyper = {name: 0.5 for name in method.hyper._fields if name not in method.hyper._field_defaults}
    hyper |= {"gamma": 0.005} | ({"H": 2} if "H" in method.hyper._fields else {})
    problem = dict(NONCONVEX)
    for word in check_kinds(method, method.hypers(**hyper), 3):
        problem |= BY_WORD.get(word, {})
    try:
        return vr.rate(method, hyper, **problem).ok
    except vr.Unsupported:
        return False


@pytest.mark.thinned(13)
@pytest.mark.exhaustive(in_ci=["dd_ef_sgd", "local_sgd", "signsgd_fd"])
@pytest.mark.parametrize("method", OF_LISTED_PAPERS, ids=lambda method: method.name)
def test_a_method_has_a_rate_or_its_page_says_what_is_missing(method):
    assert has_a_rate(method) != bool(why_no_rate(method))
    if why_no_rate(method):
        assert "| rate for every number of steps | no |" in method_section(method)


@pytest.mark.slow
def test_a_mask_that_keeps_all_gives_local_sgd():
    hyper = {"gamma": 0.01, "H": 2}
    assert vr.rate("loscar", hyper, mask=1, **CONVEX).floor == pytest.approx(
        vr.rate("local_sgd", hyper, **CONVEX).floor
    )


@pytest.mark.exhaustive
def test_runs_with_a_sparse_mask_stay_under_its_rate_and_beat_that_of_a_dense_one():
    """Two pairs of workers with the curvatures mu and L pull apart, so their differences move the mean model."""
    curvatures, pulls = np.array([0.1, 0.1, 1, 1]), np.array([1, 1, -1, -1]) / 2
    problem = vr.make_problem(
        "two_pairs",
        4,
        4,
        lambda x: 0.275 * x @ x,
        grad=lambda i, x, gen: curvatures[i] * x + pulls[i],
        constants={"L": 0.55, "mu": 0.55, "L_max": 1, "mu_min": 0.1, "f_star": 0, "x_star": np.zeros(4)},
    )
    hyper = {"gamma": 0.02, "H": 2, "Q": 1}
    options = {"steps": 600, "every": 2, "seeds": 4, "compressor": "randk:1", "engine": "numpy", "x0": np.zeros(4)}
    reached = (
        vr.simulate("loscar", problem, hyper, measures=["distance"], **options).values["distance"][:, -100:].mean()
    )
    sparse, dense = (vr.rate("loscar", hyper, mask=share, **CONVEX) for share in (0.25, 0.9))
    assert dense.floor + dense.offset < reached < sparse.floor
    assert "the workers share each mask" in str(sparse)
    assert "compressor" not in str(sparse)
    assert "share each mask" in str(sparse.latex())
    assert "Lemma (masks)" in str(sparse.latex())


class State(NamedTuple):
    x: vr.PerWorker
    y: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float


def merged(merge):
    def step(s, w, h, t):
        return State(x=merge(w, s.x - h.gamma * vr.grad(w, s.x), s.y), y=vr.masked(w, s.x))

    return Method("merged", step, State, Hyper)


@pytest.mark.parametrize(
    ("method", "problem", "why"),
    [
        (merged(lambda w, x, y: x + vr.spread(w, vr.mean(w, y)) - 0.9 * y), {"mask": 0.5}, "reaches the model"),
        (merged(lambda w, x, y: x - vr.grad(w, x + y)), {"mask": 0.5}, "reaches a gradient"),
        (merged(lambda w, x, y: x - vr.sign(w, y)), {"mask": 0.5}, "does not go with 'sign'"),
        ("loscar", {"mask": 0.5, "measure": lambda s, w, h: vr.sqnorm(w, s.m)}, "the measure must be"),
        ("loscar", {"delta": 0.5}, "give mask"),
        ("loscar", {"mask": 0.5, "delta": 0.5}, "give mask alone"),
        ("gd", {"mask": 0.5}, "needs a step that calls masked"),
        ("loscar", {"mask": 2}, "a probability"),
    ],
)
def test_a_mask_is_refused_where_its_mean_would_count(method, problem, why):
    with pytest.raises((vr.Unsupported, vr.UsageError), match=why):
        vr.rate(method, {"gamma": 0.01}, **CONVEX, **problem)


def test_a_mask_is_refused_where_its_mean_cancels_at_one_step_size_alone():
    def step(s, w, h, t):
        x = s.x - h.gamma * vr.grad(w, s.x)
        y = vr.masked(w, x)
        return State(x=x + h.gamma * vr.spread(w, vr.mean(w, y)) - y, y=s.y)

    with pytest.raises(vr.Unsupported, match="reaches the model"):
        vr.rate(Method("leaking", step, State, Hyper), {}, L=20, mu=2, n=4, sigma2=1, mask=0.5, rounds=100)


@pytest.mark.slow
@pytest.mark.parametrize("problem", [{"measure": "residual", "take": "mean"}, {"functions": "cocoercive"}])
def test_a_residual_may_not_count_a_masked_model(problem):
    """At x* = 1 that field keeps jumping between 0 and 1."""
    with pytest.raises(vr.Unsupported, match="whose move the residual counts"):
        vr.rate("loscar", {"gamma": 0.001, "H": 2, "Q": 1}, L=20, n=4, mask=0.5, **problem)
    at_once = vr.rate("loscar", {"gamma": 0.001, "H": 2}, L=20, n=4, mask=0.5, **problem)
    assert "the residual is the squared move of x in a round" in at_once.assumptions

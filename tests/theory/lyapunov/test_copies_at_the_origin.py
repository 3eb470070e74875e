"""A copy of the model that starts at 0 costs the norm of x_0."""

from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check._writers.rate_certificates import certificate_of, confirm_rate
from verify_rates.proofs_check.checker import Refused, seal

L = 50
FAR = np.array([30.0, -10.0])


class State(NamedTuple):
    x: vr.Shared
    previous: vr.Shared


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=State, hyper=Hyper, start=("x",))
def kicked(s, w, h, t):
    """The heavy ball, whose first step adds x_0/2."""
    return State(x=s.x - h.gamma * vr.mean(w, vr.grad(w, s.x)) + (s.x - s.previous) / 2, previous=s.x)


def bowls(curvatures):
    """Each worker has a row of curvatures.  All have the minimiser FAR."""
    mean = curvatures.mean(axis=0)
    constants = {"L": mean.max(), "mu": mean.min(), "L_max": curvatures.max(), "mu_min": curvatures.min()}
    return vr.make_problem(
        "bowls",
        len(curvatures),
        2,
        lambda x: mean @ (x - FAR) ** 2 / 2,
        grad=lambda i, x, gen: curvatures[i] * (x - FAR),
        constants=constants | {"f_star": 0, "x_star": FAR, "sigma2_sup": 0, "zeta2_star": 0},
    )


def from_the_minimiser(method, curvatures, hyper, measure, **options):
    options |= {"steps": 60, "x0": FAR, "engine": "numpy", "measures": [measure]}
    return vr.simulate(method, bowls(np.array(curvatures)), hyper, **options).values[measure].mean(axis=0)


@pytest.fixture(scope="module")
def nonconvex():
    return vr.rate(kicked, {"gamma": 0.2 / L}, functions="smooth", L=L, n=1)


@pytest.mark.slow
def test_the_gap_pays_for_a_run_that_starts_at_the_minimiser(nonconvex):
    squares = from_the_minimiser(kicked, [[L, L]], {"gamma": 0.2 / L}, "grad_norm")
    shares = [squares[:k].mean() / nonconvex.bound(k, L / 2 * FAR @ FAR) for k in range(1, 60)]
    assert 0.1 < max(shares) <= 1
    assert "F0 = f(x_0) - inf f + L/2 ||x_0||^2; the last term pays for starting previous at 0" in str(nonconvex)
    assert r"\inf f + \frac L2 \|x^{0}\|^2" in str(nonconvex.latex())


@pytest.mark.exhaustive
def test_cold_leaves_the_minimiser_and_stays_under_its_rate():
    hyper = {"gamma": 1 / L, "eta": 0.02}
    curvatures = [[L, L], [L / 2, L], [L, L / 2], [L / 2, L / 2]]
    found = vr.rate("cold", hyper, L=L, mu=L / 2, n=4, zeta2_star=1e-9, delta=0.5, mixing=1 / 3)
    distances = from_the_minimiser(
        "cold", curvatures, hyper, "distance", compressor="randk:1", seeds=20, topology="ring"
    )
    assert found.floor == 0
    assert distances.max() > 1e-3
    assert all(distance <= found.bound(k, FAR @ FAR) for k, distance in enumerate(distances))
    assert "D = |x_0 - x*|^2 + |x_0|^2;" in confirm_rate(certificate_of(found))


@pytest.mark.exhaustive
def test_a_guarantee_counts_the_norm_of_the_start():
    options = {"steps": 40, "x0": FAR + 1, "engine": "numpy", "measures": ["distance"]}
    promised = vr.guarantee(vr.simulate(kicked, bowls(np.array([[L, L / 2]])), {"gamma": 0.2 / L}, **options))
    assert promised.ok, promised.why
    assert promised.start == pytest.approx(2 + (FAR + 1) @ (FAR + 1))
    assert np.all(promised.mean <= promised.bound)
    assert promised.rate.bound(2) == promised.bound[2]


@pytest.mark.slow
@pytest.mark.parametrize(
    "edit",
    [
        lambda c: c.pop("norm of x_0"),
        lambda c: c.update({"norm of x_0": False}),
        lambda c: c["bound"].update(constant="1"),
        lambda c: c.update(spans=[[], []]),
    ],
)
def test_an_edited_certificate_is_refused(nonconvex, edit):
    certificate = certificate_of(nonconvex)
    assert certificate["start"] == [1, 0]
    assert "D = f(x_0) - inf f + L/2 |x_0|^2;" in confirm_rate(certificate, kicked)
    edit(certificate)
    with pytest.raises(Refused):
        check_rate(certificate | {"sha256": seal(certificate)})


@pytest.mark.slow
def test_letters_and_a_failed_search_name_the_remedy(nonconvex):
    with pytest.raises(vr.Unsupported, match="name them in start="):
        nonconvex.formula()
    assert "previous should start at x_0" in vr.rate(kicked, {"gamma": 2.9}, functions="smooth", n=1).why


@pytest.mark.slow
def test_the_promise_of_a_comparison_pays_for_the_copies():
    """The start is next to the minimiser, and the first step kicks the model far away from both."""
    problem = bowls(np.array([[1.0, 0.5]]))
    problem.start = FAR + 0.01
    ((point,),) = (study.points for study in vr.compare(kicked, problem=problem, latency="10ms", target=0.1).studies)
    e = vr.Experiment(kicked, problem, {"gamma": point.gamma}, measure="distance", engine="numpy")
    steps = round(point.bound / point.pace)
    distances = vr.simulate(e.replace(steps=steps, every=1)).values["distance"][0]
    assert distances[1] > 1e5 * distances[0] and distances[-1] <= 0.1 * distances[0]


class Stale(NamedTuple):
    x: vr.Shared
    q: vr.SharedQueue


class Delay(NamedTuple):
    gamma: float
    tau: int = 1


@vr.method(state=Stale, hyper=Delay, start=("x",))
def asks_at_old_models(s, w, h, t):
    q, old = vr.delay(w, s.q, s.x)
    return Stale(x=s.x - h.gamma * vr.mean(w, vr.grad(w, old)), q=q)


def test_a_long_queue_of_models_is_named():
    with pytest.raises(vr.Unsupported, match="and not the model"):
        vr.rate(asks_at_old_models, {"gamma": 1e-4, "tau": 70}, L=L, mu=1, n=1, sigma2=1)


class ModelAndSource(NamedTuple):
    x: vr.Shared
    y: vr.Shared


class OnlyStepSize(NamedTuple):
    gamma: float


@vr.method(state=ModelAndSource, hyper=OnlyStepSize, start=("y",))
def sgd_on_its_source(s, w, h, t):
    """The model x is a copy of y, and starts at 0."""
    y = s.y - h.gamma * vr.mean(w, vr.grad(w, s.y))
    return ModelAndSource(x=y, y=y)


@pytest.mark.slow
@pytest.mark.parametrize("problem", [{"mu": 0.5}, {"functions": "smooth"}])
def test_the_checker_accepts_a_model_that_is_itself_a_copy(problem):
    found = vr.rate(sgd_on_its_source, {"gamma": 1}, n=1, sigma2=1, **problem)
    assert found.ok and found.checked
    assert "|x_0|^2;" in confirm_rate(certificate_of(found), sgd_on_its_source)

"""Times from theorems have the constants that fit the step size at hand, so no method wins by their rounding."""

import math
from dataclasses import replace
from functools import cache

import pytest
from entrants import entrant_of, sgd_on

import verify_rates as vr
from verify_rates._job.compare.proofs.band import FITTED, Band
from verify_rates._job.compare.proofs.prover import Prover
from verify_rates._job.guarantees import assumptions
from verify_rates._job.guarantees.premises.certificate import Premises
from verify_rates._job.pricing.axes import make_axes
from verify_rates._job.pricing.network import Network
from verify_rates._job.pricing.settings import BATCHES
from verify_rates._job.tuning.question.scope import Scope
from verify_rates.problems import get_problem
from verify_rates.proofs_check.checker import Refused
from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov import checker_gate
from verify_rates.theory._lyapunov.to_target import ToTarget

pytestmark = pytest.mark.slow
SCOPE = Scope(
    make_axes("1ms,1s", "10Gbit/s", None),
    Network.read({"size": "50MB", "compute": "10ms"}),
    formula_seconds=0,
    batches=(1, 2, 4, 8, 16),
)
SOLVER = 1.005  # two solves of one program differ by less than this factor


@cache
def task_of(convex, L=1):
    noise = {"sigma2": 2 * L**2, "zeta2_star": L**2, "zeta2_sup": 2 * L**2}
    return sgd_on(get_problem("hard", n=4, d=8, L=L, mu=0.1 * L, **noise), convex, target=0.02)


def band_of(method, task, scope=SCOPE, link=0):
    """Return the band on one network, with its bound and its proved and forced seconds."""
    axis = replace(scope.axes[0], values=scope.axes[0].values[link : link + 1])
    entrant = entrant_of(method, task, replace(scope, axes=(axis,)))
    band = Band(entrant, {axis.links[0]: entrant.mildest})
    ((link, bound),) = band.bounds.items()
    return band, bound, band._prover.seconds(link, bound), band._forced.seconds(link, bound)


@pytest.mark.parametrize("L", [1e-3, 1, 1e3])
def test_short_steps_of_sgd_get_the_constants_of_the_descent_lemma(L):
    gamma, sigma2, n, eps = 0.01 / L, 100 * L**2, 4, 0.25 * L**2
    problem = {"functions": "smooth", "L": L, "n": n, "sigma2": sigma2, "zeta2_star": None}
    problem |= {"initial_value": L}
    rate = ToTarget.of(get_method("gd"), {"gamma": gamma}, problem, "grad_norm", "mean", eps).soonest()
    loss = 1 - gamma * L / 2
    of_lemma = L / (gamma * loss * (eps - gamma * L * sigma2 / (2 * n * loss)))
    assert rate.checked and 0.98 * of_lemma < rate.rounds_to(eps, L) < SOLVER * of_lemma + 1


@pytest.mark.parametrize(("method", "convex"), [("local_sgd(H=4)", True), ("ef_sgd(delta=0.25)", False)])
def test_the_finer_search_needs_no_more_steps_than_guarantee(method, convex):
    problem = "hard(n=4, d=8, sigma2=2, zeta2_star=1, zeta2_sup=2)" if convex else f"{SIGMOID[:-1]}, n=4)"
    task = sgd_on(get_problem(problem), convex, target=0.1)
    _, bound, _, _ = band_of(method, task, link=1)
    run = {"accumulate": bound.choice[BATCHES], "measure": task.asked.measure, "target": 0.1, "seeds": 1}
    checked = vr.guarantee(vr.Experiment(method, problem, **run), tune=False)
    assert checked.time_to()["proved_steps"] / 3 < bound.steps <= checked.time_to()["proved_steps"]


@pytest.mark.parametrize(("convex", "L"), [(True, 1), (False, 1), (True, 1e3), (False, 1e-3)])
def test_the_band_of_sgd_nearly_closes(convex, L):
    *_, seconds, forced = band_of("gd", task_of(convex, L))
    assert forced <= seconds < 1.5 * forced


@pytest.mark.exhaustive(in_ci=["local_sgd(H=64)-False"])
@pytest.mark.parametrize("convex", [True, False])
@pytest.mark.parametrize("method", ["local_sgd(H=64)", "delayed_sgd(tau=16)"])
def test_long_rounds_and_delays_are_fitted_and_stay_above_what_is_forced(method, convex):
    _, bound, seconds, forced = band_of(method, task_of(convex), link=1)
    assert bound.rate and forced <= seconds


def test_a_fit_that_the_checker_refuses_leaves_the_theorem_as_it_is(monkeypatch):
    def refusing(_):
        raise Refused("planted")

    monkeypatch.setattr(checker_gate, "accepted", refusing)
    band, bound, _, _ = band_of("gd", task_of(False))
    of_law = band.stated.law.promise(
        band.stated.symbols_at(bound.choice), 0.02 * task_of(False).question.first_gradient
    )
    assert bound.rate is None and bound.steps == of_law.steps


@pytest.mark.exhaustive
def test_the_proved_time_of_sgd_on_the_nonconvex_task_is_near_the_forced_one():
    problem = "sigmoid(data=digits_squares, lam=5e-5, batch=8, shards=label)"
    asked = {"problem": problem, "latency": "1ms", "bandwidth": "10Gbit/s", "seeds": 3, "jobs": 1}
    asked |= {"target": 0.001, "workers": 4}  # the noise decides, and 32 batches are no full pass
    result = vr.compare("gd", accumulate="1,2,4,8,16,32", **asked)
    (noisy,) = result.to_frame().itertuples()
    assert noisy.forced_seconds <= noisy.proved_seconds < 1.5 * noisy.forced_seconds
    assert FITTED in " ".join(str(result.details()).split())

    # One pass over all samples removes the term of the noise, which is the one that the hard functions attain.
    (exact,) = vr.compare("gd", **asked).to_frame().itertuples()
    assert exact.forced_seconds <= exact.proved_seconds < noisy.proved_seconds / 10


def test_a_network_takes_the_better_bound_of_another_one(monkeypatch):
    prover = Prover(entrant := entrant_of("gd", task_of(True), SCOPE), None, any_delta=False)
    fast, slow = SCOPE.links
    good = prover.prove(entrant.mildest)
    poor = good._replace(steps=1000 * good.steps)
    monkeypatch.setattr(prover, "_search", lambda space, _: poor if space.link == fast else good)
    bounds = prover.find_fastest(dict.fromkeys(SCOPE.links, entrant.mildest))
    assert bounds[fast] is bounds[slow] is good


@pytest.mark.exhaustive(in_ci=["gd-logistic", "gd-ridge"])
@pytest.mark.parametrize(("method", "loss"), [("gd", "logistic"), ("local_sgd(H=16)", "logistic"), ("gd", "ridge")])
def test_minibatches_of_a_convex_loss_get_the_noise_at_the_minimiser(method, loss, monkeypatch):
    task, scope = sgd_on(get_problem(loss, lam=0.01, n=4, batch=8), True, target=0.01), replace(SCOPE, batches=(1,))
    *_, seconds, forced = band_of(method, task, scope)
    assert forced <= seconds < math.inf
    if loss == "logistic":  # ridge has no bounded variance to compare with
        monkeypatch.setattr(assumptions, "noise_at_minimiser", lambda _: None)
        assert 3 * seconds < band_of(method, task, scope)[2]


@pytest.mark.exhaustive
def test_local_steps_are_proved_about_as_fast_as_guarantee_proves_them():
    """As one sum, they take four times as long, and fall behind SGD."""
    problem, scope = get_problem("logistic", lam=0.01, n=8, batch=8), replace(SCOPE, batches=(1,))
    _, bound, _, _ = band_of("local_sgd(H=16)", sgd_on(problem, True, target=0.1), scope)
    run = vr.simulate("local_sgd", problem, {"H": 16, "gamma": 1.3}, steps=64, measures="distance", engine="numpy")
    assert bound.steps <= 1.5 * vr.guarantee(run).time_to(0.1)["proved_steps"]


@pytest.mark.exhaustive
def test_delays_that_vary_are_fitted(monkeypatch):
    tested = []
    monkeypatch.setattr(
        "verify_rates._job.guarantees.proofs.cache.require_fit", lambda bounds, _: tested.extend(bounds)
    )
    scope = replace(SCOPE, batches=(1,), any_delays=True)
    task = sgd_on(get_problem("logistic", lam=0.1, n=4), convex=True, target=0.1)
    entrant = entrant_of("dd_ef_sgd(tau=3, compressor=topk:50%)", task, scope)
    band = Band(entrant, dict.fromkeys(scope.links, entrant.mildest), any_delta=True)
    assert band.stated.law.theorem.problem["delays"] == "any" and band.bounds[scope.links[0]].rate
    assert tested and all("delays" in Premises.of(rate).problem["picked"] for rate in tested)


DIGITS = "logistic(data=digits, lam=0.1, batch=32)"
SIGMOID = "sigmoid(data=digits_squares, lam=5e-5, batch=8, shards=label)"


@pytest.mark.exhaustive(in_ci=["nonconvex local steps"])
@pytest.mark.parametrize(
    ("method", "problem", "target", "released_steps"),
    [
        pytest.param("local_sgd(H=4)", SIGMOID, 0.1, 39_388, id="nonconvex local steps"),
        pytest.param("scaffold(H=64)", DIGITS, 0.1, 640, id="long round"),
        pytest.param("delayed_sgd(tau=64)", SIGMOID, 0.1, 115_405, id="long queue"),
        pytest.param("ef_sgd(compressor=topk:25%)", "ridge(lam=0.01, batch=8)", 0.05, 17_145, id="no theorem"),
    ],
)
def test_no_bound_of_the_former_search_has_risen(method, problem, target, released_steps):
    """The steps are those of 1.10.0."""
    scope, task = replace(SCOPE, batches=(1,)), sgd_on(get_problem(problem, n=4), problem != SIGMOID, target)
    _, bound, _, _ = band_of(method, task, scope, link=1)
    assert bound.steps <= released_steps


@pytest.mark.exhaustive
def test_a_delay_beyond_the_search_falls_back_on_whole_messages():
    """The theorem chooses delta = 1/32 and tau = 32.  The seconds are those of 2.0.0."""
    problem = "logistic(data=digits_squares, lam=0.0002, batch=8, shards=label)"
    asked = {"compute": "200ms", "latency": "5s", "bandwidth": "500Mbit/s", "workers": 4, "accumulate": 1, "seeds": 3}
    result = vr.compare("dd_ef_sgd", problem=problem, measure="distance", target=0.01, formula_seconds=0, **asked)
    (row,) = result.to_frame().itertuples()
    assert row.forced_seconds <= row.proved_seconds <= 39_650

"""``compare`` takes every paper's optimiser as the paper runs it, and uses what ``rate`` can prove."""

import math
import re
from typing import NamedTuple

import numpy as np
import pytest
from entrants import methods_of

import verify_rates as vr
from verify_rates._job.compare.answer.comparison import long_text
from verify_rates._job.compare.answer.result import Basis
from verify_rates._job.compare.study import StudyBuilder
from verify_rates._job.guarantees import run_rate
from verify_rates.solvers.method import Method
from verify_rates.solvers.topologies import get_topology
from verify_rates.theory._time_complexity.step_price import StepPricer
from verify_rates.theory.claims import papers

pytestmark = pytest.mark.slow

OPTIMISERS = {slug: module.PAPER.optimiser for slug, module in papers().items() if module.PAPER.optimiser}
CONVEX = "hard(d=10, mu=0.5, sigma2=0.01, zeta2_star=0.01, zeta2_sup=0.02)"
NONCONVEX = "sigmoid(n=4, samples=80, lam=0.01)"
LINK = {"compute": 0.01, "latency": 0.01, "bandwidth": 1e10, "size": 50e6}


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float
    c: float = 0.05


def sign_descent(s, w, h, t):
    return State(x=s.x - h.gamma * vr.sign(w, vr.mean(w, vr.grad(w, s.x))))


def clipped_descent(s, w, h, t):
    return State(x=s.x - h.gamma * vr.rescale(w, vr.mean(w, vr.grad(w, s.x)), 0, h.c))


def study_of(method, **options):
    options = {"latency": "10ms", "seeds": 3, "engine": "numpy", "prove": False, "accumulate": 1} | options
    result = vr.compare([method], **options)
    return result.studies[0], " ".join(long_text(result).split())


class Accepted(Exception):
    """The comparison is about to begin its runs."""


@pytest.mark.thinned(10)
@pytest.mark.exhaustive(in_ci=["cold", "dgc", "signsgd_fd"])
@pytest.mark.parametrize("slug", OPTIMISERS)
def test_compare_accepts_the_optimiser(slug, monkeypatch):
    def instead_of_runs(studying):
        entrant = studying.entrant
        lattice = entrant.search_space(entrant.scope.axes[0].links[0])
        assert 0 < lattice.seconds_per_step(lattice.mildest) < math.inf
        assert entrant.runner.eps() > 0
        assert entrant.allocates == (slug == "resource_allocation")
        raise Accepted

    monkeypatch.setattr(StudyBuilder, "results", instead_of_runs)
    optimiser = OPTIMISERS[slug]
    with pytest.raises(Accepted):
        vr.compare(
            (optimiser.method, optimiser.hyper),
            compressor=optimiser.compressor or None,
            topology=optimiser.topology or None,
            workers=optimiser.workers,
            problem=optimiser.problem or "quadratic(d=48, zeta2_star=0.1)",
            formula_seconds=0,
        )


def test_a_step_on_a_random_graph_takes_the_mean_time_of_the_graphs():
    always, half = (
        StepPricer(**LINK, n=4, topology=f"intermittent(graph=ring, p={p})").seconds_per_step("gossip_sgd", {})
        for p in (1.0, 0.5)
    )
    assert half == pytest.approx((always + LINK["compute"]) / 2)
    drawn = {"n": 4, "topology": get_topology("random_matchings(graph=ring, p=0.5)", 4)}
    exact = vr.expected_time("gossip_sgd", **LINK, **drawn).seconds_per_step
    assert StepPricer(**LINK, **drawn).seconds_per_step("gossip_sgd", {}) == pytest.approx(exact)


def test_a_hard_threshold_is_timed_by_the_entries_that_the_runs_send():
    compressor = "hard_threshold(lam=0.02)"
    task = {"problem": "hard(d=16, mu=0.1)", "workers": 4, "measure": "distance", "target": 0.01}
    study, text = study_of("ec_sgd", compressor=compressor, latency=0, bandwidth="1Gbit/s", **task)
    point = study.points[0]
    options = {"compressor": compressor, "measures": ["distance"], "every": 1, "engine": "numpy"}
    run = vr.simulate("ec_sgd", "hard(d=16, mu=0.1, n=4)", {"gamma": point.tuned_gamma}, steps=200, **options)
    steps = int(np.argmax(run.values["distance"][0] <= 0.01))
    # Each worker downloads the others' entries, or a whole vector if that is shorter, beside its upload.
    (ledger,) = vr.simulate(point.experiment).ledger()
    shares = ledger["bits"][:steps] // 36 * 36 / (16 * 32)  # without the bit that stands for an empty message
    downloads = np.maximum(shares.max(axis=1), np.minimum(1, shares.sum(axis=1) - shares.min(axis=1)))
    whole = vr.timeline("gd", **LINK | {"latency": 0, "bandwidth": 1e9, "compute": 0}).seconds_per_step
    without_messages = vr.timeline("gd", **LINK | {"latency": 0, "bandwidth": 1e30}).seconds_per_step
    assert shares.mean() == pytest.approx(run.bits[0, steps] / (steps * 16 * 32)) and shares.mean() < 0.9
    assert point.tuned == pytest.approx(steps * without_messages + downloads.sum() * whole)
    assert "vary in length" in text


@pytest.mark.exhaustive
@pytest.mark.parametrize("method", ["resource_agent", pytest.param("resource_delayed(tau=8)", marks=pytest.mark.slow)])
def test_an_allocation_is_measured_by_the_spread_of_the_gradients(method):
    problem = "quadratic(d=4, mu=0.5, zeta2_star=1)"
    study, _ = study_of(method, problem=problem, compressor="logarithmic(step=0.02)")
    assert study.accuracy == "the spread of the workers' gradients is 10 % of its start"
    assert math.isfinite(study.points[0].tuned)


@pytest.mark.exhaustive
def test_tuning_looks_below_a_band_of_unstable_step_sizes():
    """Step sizes near 1 stall, those near 0.1 diverge, and those near 0.01 arrive."""
    study, _ = study_of("het(pull=30, push=30)", problem="embedding(batch=8)", workers=8, target=0.001, engine="numba")
    assert math.isfinite(study.points[0].tuned) and study.points[0].tuned_gamma < 0.1


def test_a_method_that_prunes_by_weight_starts_next_to_0():
    study, text = study_of("salientgrads(H=1)", problem="logistic(lam=0.1, samples=80)", delta=0.9, target=0.5)
    assert math.isfinite(study.points[0].tuned) and "a random point next to 0" in text


def test_a_full_gradient_costs_as_much_as_all_batches():
    far = {"latency": 0, "bandwidth": 1e30, "workers": 4}  # so each has 20 samples
    exact, _ = study_of("cocoa(H=2, ridge=0.1)", problem="logistic(lam=0.1, samples=80)", **far)
    batched, text = study_of("cocoa(H=2, ridge=0.1)", problem="logistic(lam=0.1, samples=80, batch=4)", **far)
    assert batched.points[0].tuned == pytest.approx(5 * exact.points[0].tuned) and "as much as 5 batches" in text


def test_ab_training_is_not_tuned_into_plain_sgd():
    (entry,) = methods_of("ab_training")
    assert entry.fixed["H"] > entry.fixed["full"]


@pytest.mark.exhaustive
def test_a_drift_at_every_step_size_is_not_predicted_as_a_long_time():
    study, text = study_of("aet_sgd(H=1, tau=0)", problem="hard(d=16, mu=0.5)", target=0.1)
    assert math.isnan(study.points[0].predicted) and "drift apart at every learning rate" in text


@pytest.mark.exhaustive
@pytest.mark.parametrize("method", ["fedavg(H=2)", "fedavg(H=2, p=0.5)"])
def test_sampled_workers_get_their_stored_theorem(method):
    study, _ = study_of(method, problem=CONVEX, sampled=2, prove=True, formula_seconds=0)
    point = study.points[0]
    assert study.basis is Basis.THEOREM and study.is_tested and point.tuned <= point.bound < math.inf


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("step", "says"),
    [(sign_descent, "the mean l1 norm of the gradient is"), (clipped_descent, "with its clipped copy")],
)
@pytest.mark.parametrize(
    ("seconds", "basis"), [(0, Basis.RATE), pytest.param(30, Basis.THEOREM, marks=pytest.mark.exhaustive)]
)
def test_signs_and_clipping_are_bounded_in_the_measure_that_suits_them(step, says, seconds, basis):
    method = Method(step.__name__, step, State, Hyper)
    study, _ = study_of(method, problem=NONCONVEX, target=0.25, prove=True, formula_seconds=seconds)
    point = study.points[0]
    assert study.basis is basis and says in study.bound_accuracy
    if step is sign_descent:  # a theorem converts the share of the square, and `guarantee`'s search keeps it
        assert ("is 50 %" if basis is Basis.THEOREM else "is 25 %") in study.bound_accuracy
    assert not study.objections and point.tuned <= point.bound < math.inf


@pytest.mark.exhaustive
def test_a_mask_gets_a_theorem_in_its_share():
    study, _ = study_of("loscar(H=2, Q=1)", problem=NONCONVEX, target=0.25, prove=True, formula_seconds=30)
    assert study.basis is Basis.THEOREM and "delta" in study.statement.bound and not study.objections


class TwoModels(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared


class Pull(NamedTuple):
    gamma: float
    H: int = 1
    r: float = 0.5


def pulled(s, w, h, t):
    x = s.x - h.gamma * vr.grad(w, s.x) - h.r * (s.x - vr.spread(w, s.y))
    return TwoModels(x, s.y) if (t + 1) % h.H else TwoModels(vr.spread(w, vr.mean(w, x)), vr.mean(w, x))


@pytest.mark.exhaustive
def test_local_steps_with_weights_get_their_theorem():
    method = Method("pulled", pulled, TwoModels, Pull, start=("x", "y"), rounds=lambda h: h.H)
    study, _ = study_of((method, {"r": 0.5}), problem=NONCONVEX, target=0.25, prove=True, formula_seconds=30)
    point = study.points[0]
    assert study.basis is Basis.THEOREM and "**H" in study.statement.bound
    assert study.is_tested and not study.objections and point.tuned <= point.bound < math.inf


@pytest.mark.exhaustive
def test_a_floor_that_stays_is_named_without_tuning(monkeypatch):
    targets = []
    rate = run_rate.rate

    def recorded(*arguments, **options):
        targets.append(options.get("target"))
        return rate(*arguments, **options)

    monkeypatch.setattr(run_rate, "rate", recorded)
    options = {"problem": "sigmoid(n=4, samples=80, lam=0.01, batch=4)", "delta": 0.5, "formula_seconds": 0}
    study, text = study_of("dgc_residual(beta=0.5)", prove=True, **options)
    floor, target = re.search(r"lowest floor .*? is (\S+), and 10 % .*? is (\S+)\. ", text).groups()
    assert math.isnan(study.points[0].bound) and float(floor) > float(target)
    assert not any(targets) and len(targets) <= 5

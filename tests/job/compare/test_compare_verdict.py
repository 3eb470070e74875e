"""The verdict of ``compare`` finds false bounds, and raises no alarm on true ones."""

import math
from contextlib import suppress

import numpy as np
import pytest
from entrants import entrant_of, runner_of, sgd_on
from planted import TRUE, Planted

import verify_rates as vr
from verify_rates._job.compare.answer.result import Outcome
from verify_rates._job.compare.proofs import verdict
from verify_rates._job.compare.proofs.stated import StatedBound
from verify_rates._job.pricing.axes import make_axes
from verify_rates._job.pricing.messages import Messages
from verify_rates._job.pricing.network import Network
from verify_rates._job.tuning.question.scope import Scope
from verify_rates._job.tuning.runs.curves import Curve
from verify_rates._job.tuning.runs.runner import Convergence
from verify_rates._job.tuning.runs.step_size_search import (
    Ending,
    Start,
    StepSizeSearch,
    Tuned,
)
from verify_rates.problems import get_problem
from verify_rates.problems.base import FAMILIES
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._time_complexity.claim_law import law_of_claim
from verify_rates.theory.claims import claims

NOISY = {"noise": True, "per_worker": True}


def verdict_of(law, convex=True):
    task = sgd_on(get_problem("hard(sigma2=0.01, zeta2_star=0.01, zeta2_sup=0.02)"), convex, 0.05)
    scope = Scope(make_axes("100ms", None, None), Network.read({"compute": "10ms", "size": "50MB"}))
    return verdict._by_search(StatedBound(entrant_of(law.method, task, scope), law, {}, {}))


def asked(claim, *methods, problem="hard(sigma2=0.01)"):
    return vr.compare(methods, claim=claim, latency="100ms", problem=problem, seeds=3)


def claim_of(method, bound, when, setting, **fields):
    fields = {"measure": "distance"} | fields
    return vr.Claim(
        "mine.1", "A draft.", method=method, bound=bound, when=when, setting=setting, source="derived", **fields
    )


@pytest.mark.exhaustive(in_ci=["local_sgd-True"])
@pytest.mark.parametrize(("name", "convex"), TRUE)
def test_a_true_bound_raises_no_alarm(name, convex):
    assert verdict_of(Planted(name, convex=convex).law(), convex).outcome is Outcome.CONSISTENT


@pytest.mark.slow
def test_a_linear_rate_without_convexity_is_contradicted():
    bound = "2*L*F0*(1 - gamma*L/20)**N + 2*gamma*L*sigma2/n"
    setting = vr.Setting(functions="smooth", **NOISY)
    result = asked(claim_of("gd", bound, ("gamma <= 1/L",), setting, measure="grad_norm", take="last"))
    assert result.verdict == "disagrees"
    assert "is at most" not in result.latex() and "runs contradict it" in result.latex()


@pytest.mark.exhaustive
def test_the_theorem_of_diana_is_not_contradicted():
    bound = "Max(1 - gamma*mu, 1 - beta/2)**N*(V0 + 4*omega*gamma**2*zeta2_star/(n*beta))"
    when = ("gamma <= 1/((1 + 6*omega/n)*L)", "beta <= 1/(1 + omega)")
    claim = claim_of("diana", bound, when, vr.Setting(per_worker=True, compressor="unbiased"))
    assert asked(claim, "diana(beta=0.001)", problem="hard(zeta2_star=0.01)").verdict == "consistent"


@pytest.mark.exhaustive
def test_a_claim_is_tested_and_drawn_at_the_values_that_it_asks_for():
    claim = claim_of("local_sgd", "V0*(1 - gamma*mu)**(1000*N)", ("gamma <= 1/L", "H == 5"), vr.Setting(**NOISY))
    result = asked(claim, "gd")
    assert result.verdict == "disagrees" and result.studies[1].points[0].settings == {"H": 5}


@pytest.mark.exhaustive
def test_a_bound_for_one_share_has_a_time():
    bound = "1.8*V0*(1 - gamma*mu/2)**N + 4.4*gamma*sigma2/(mu*n) + gamma**2*L*(48*sigma2 + 136*zeta2_star)/mu"
    claim = claim_of(
        "ef_sgd", bound, ("gamma <= 1/(16*L)", "delta == 1/2"), vr.Setting(compressor="contractive", **NOISY)
    )
    (point,) = asked(claim, problem="hard(d=31, sigma2=0.01)").studies[0].points
    assert math.isfinite(point.bound) and point.settings == {"delta": 0.5}


@pytest.mark.exhaustive
def test_a_claim_without_a_compressor_is_about_whole_vectors():
    claim = claim_of("ef_sgd", "V0*(1 - gamma*mu)**N + gamma*sigma2/(mu*n)", ("gamma <= 1/L",), vr.Setting(**NOISY))
    result = asked(claim)
    assert result.verdict == "consistent" and result.studies[0].points[0].settings == {"delta": 1}


@pytest.mark.exhaustive
def test_no_baseline_vouches_for_a_claim_that_was_not_tested():
    claim = claim_of("adam", "O(V0/(gamma*N))", ("gamma <= 1/L",), vr.Setting(**NOISY))
    result = asked(claim, "gd")
    assert [study.outcome for study in result.studies] == [Outcome.CONSISTENT, Outcome.UNTESTED]
    assert result.verdict == "inconclusive"


@pytest.mark.slow
def test_a_claim_on_a_nonlinear_step_is_held_against_runs():
    claim = claim_of("adam", "V0*(1 - gamma*mu)**N", ("gamma <= 1/L",), vr.Setting(**NOISY))
    (study,) = asked(claim, problem="hard(d=3, mu=0.3)").studies
    assert study.outcome is Outcome.CONTRADICTED and study.finding.startswith("on a hard function")


@pytest.mark.slow
@pytest.mark.parametrize("problem", ["quadratic(d=4, mu=0.3)", "sigmoid(n=4, samples=80, lam=0.01)"])
@pytest.mark.parametrize(("factor", "outcome"), [(1, Outcome.CONSISTENT), (0.01, Outcome.CONTRADICTED)])
def test_a_bound_without_a_theorem_is_held_against_runs(problem, factor, outcome, monkeypatch):
    bound = Rate.bound
    monkeypatch.setattr(Rate, "bound", lambda *arguments, **options: factor * bound(*arguments, **options))
    options = {"latency": "100ms", "seeds": 3, "formula_seconds": 0, "engine": "numpy"}
    (study,) = vr.compare("nesterov(beta=0.1, lr=0.2/L)", problem=problem, **options).studies
    assert study.statement is None and study.outcome is outcome


@pytest.mark.exhaustive
def test_no_true_claim_of_the_catalogue_is_contradicted():
    verdicts = {}
    for claim in claims().values():
        with suppress(vr.Unsupported, vr.UsageError):
            if claim.expect == "holds" and law_of_claim(claim):
                verdicts[claim.id] = vr.compare(claim=claim, latency="100ms").verdict
    assert len(verdicts) >= 12 and [name for name, verdict in verdicts.items() if verdict == "disagrees"] == []


def curve_of(errors):
    errors = np.array([errors], float)
    return Curve(np.arange(errors.shape[1]), errors, eps=1.0, period=1)


def test_an_accuracy_must_last():
    assert curve_of([9, 9, 9, 9, 0.5, 0.5, 0.5, 0.5]).steps_to_accuracy() == 4
    assert curve_of([9, 9, 9, 9, 0.5, 9, 9, 9]).steps_to_accuracy() == math.inf
    assert curve_of([9, 9, 9, 9, 9, 9, 9, 0.5]).steps_to_accuracy() == math.inf


@pytest.mark.slow
@pytest.mark.parametrize(("eta", "ending"), [(0.2, Ending.REACHED), (0.5, Ending.DIVERGES)])
def test_a_run_that_passes_the_accuracy_before_its_workers_drift_apart_has_no_time(eta, ending):
    # At eta = 0.5 the mean is accurate after 13 steps, and the error passes 1e30 after 3,000.
    task = sgd_on(get_problem("logistic(n=8, lam=0.01, shards=label)"), convex=True, target=1e-4)
    messages = Messages.of("topk:25%", task.problem.d)
    runner = runner_of("cold", task, messages=messages, options={"topology": "ring"})
    settings = {"eta": eta, "delta": 8 / 30}
    assert runner.run_to_accuracy(settings, 18.14, runner.eps(), 40, fresh=False).steps < 20
    assert StepSizeSearch(runner, settings, runner.eps()).measure_at_or_below(18.14, 17).ending is ending


@pytest.mark.slow
@pytest.mark.parametrize("convex", [True, False])
def test_a_run_that_passes_the_accuracy_before_its_delay_makes_it_diverge_has_no_time(convex):
    # With tau = 1 the steps are stable up to 1/L.  The start has next to nothing in the steep direction.
    curvatures, minimiser = np.array([1.0, 0.05]), np.array([1e-4, 1.0])
    constants = {"L": 1.0, "mu": 0.05 if convex else 0.0, "x_star": minimiser, "f_star": 0.0}
    problem = vr.make_problem(
        "flat_start",
        1,
        2,
        lambda x: float(curvatures @ (x - minimiser) ** 2 / 2),
        grad=lambda i, x: curvatures * (x - minimiser),
        constants=constants,
    )
    FAMILIES.pop("flat_start")
    task = sgd_on(problem, convex=convex, target=0.05)
    runner = runner_of("delayed_sgd", task, options={"engine": "numpy"})
    settings, eps = {"tau": 1}, runner.eps()
    assert runner.run_to_accuracy(settings, 1.09, eps, 100, fresh=False).steps < 30
    assert runner.run_to_accuracy(settings, 1.09, eps, 100, fresh=True).diverged
    assert runner.run_to_accuracy(settings, 0.99, eps, 100, fresh=True).steps < 35
    runs = StepSizeSearch(runner, settings, eps)
    found = runs.search(Start(1.09, 30, is_close=True), 1000)
    assert found.gamma > 1
    assert 0.9 < runs.confirm(found).gamma <= 1


def test_a_refined_step_size_must_repeat_its_refined_time():
    """An error that hovers at the target arrives by luck.  If that does not repeat, a shorter step is measured."""

    class Hovering(StepSizeSearch):
        def run(self, gamma, horizon, *, fresh):
            steps = math.inf if gamma > 1.3 else 1500 / gamma**1.5
            if fresh and gamma > 1.2:
                steps = 1850
            return Convergence(steps, 0.01, False, [], None, steps)

    task = sgd_on(get_problem("quadratic(L=1, mu=0.1)"), convex=True, target=0.01)
    runner = runner_of("gd", task, options={"engine": "numpy"})
    runs = Hovering(runner, {}, 0.01)
    confirmed = runs.confirm(Tuned(1.0, runs.run(1.0, 3000, fresh=False), 3000, Ending.REACHED))
    assert confirmed.gamma == pytest.approx(2 ** (3 / 8 - 1 / 2)) and confirmed.convergence.steps < 1850


def test_without_convexity_far_shorter_steps_are_tried_before_longer_runs():
    """As for CO2 on the sigmoid loss, higher errors part a plateau of long steps from the step sizes that arrive."""

    class Parted(StepSizeSearch):
        def run(self, gamma, horizon, *, fresh):
            steps = 2 / gamma if gamma < 1 / 32 else math.inf
            error = 0.05 if gamma == 1 else 0.1
            return Convergence(steps if steps <= horizon else math.inf, error, False, [], None, steps)

    task = sgd_on(get_problem("quadratic(L=1, mu=0)"), convex=False, target=0.01)
    runner = runner_of("gd", task, options={"engine": "numpy"})
    found = Parted(runner, {}, 0.01).search(Start(1.0, 100, is_close=False), math.inf)
    assert found.ending is Ending.REACHED and found.horizon == 200


@pytest.mark.exhaustive
def test_co2_arrives_on_the_sigmoid_loss_far_below_its_first_learning_rate():
    task = {"problem": "sigmoid(data=digits_squares, lam=0.00005, batch=8)", "workers": 8, "accumulate": 1}
    (study,) = vr.compare("co2(H=48, beta=0.5, tau=1)", latency="1ms", prove=False, **task).studies
    assert study.points[0].tuned_steps < 2500


@pytest.mark.slow
def test_a_slow_run_is_not_taken_for_one_that_diverges():
    task = sgd_on(get_problem("quadratic(L=1, mu=0.1)"), convex=True, target=0.01)
    runner = runner_of("gd", task, options={"engine": "numpy"})
    assert not runner.diverges_later({}, 1e-4, runner.eps(), 200_000)


@pytest.mark.slow
def test_tuning_takes_no_step_at_which_the_workers_drift_apart():
    task = sgd_on(get_problem("quadratic(n=8, zeta2_star=1)"), convex=True, target=1e-3)
    runner = runner_of("d_psgd", task, options={"topology": "ring", "engine": "numpy"})
    found = StepSizeSearch(runner, {}, runner.eps()).search(Start(1.0, 100, is_close=False), math.inf)
    assert found.gamma == pytest.approx(0.5)  # the ring is stable up to 2/3

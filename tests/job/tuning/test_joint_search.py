"""The tuner moves all of a method's values, keeps them off the edge of stability, and says only what it has seen."""

import math

import numpy as np
import pytest
from entrants import to_tune
from sklearn.datasets import load_breast_cancer
from sklearn.preprocessing import StandardScaler

import verify_rates as vr
from verify_rates._job.pricing.settings import Choice
from verify_rates._job.pricing.values import MAX_STEPS
from verify_rates._job.tuning import one_experiment
from verify_rates._job.tuning.prediction import Predictor
from verify_rates._job.tuning.question.scope import Budget
from verify_rates._job.tuning.runs import joint_search, stability_edge
from verify_rates._job.tuning.runs.coordinates import Points
from verify_rates._job.tuning.runs.runner import Convergence, Runner
from verify_rates._job.tuning.runs.step_size_search import Ending, Start, StepSizeSearch
from verify_rates._job.tuning.runs.tuner import Tuner
from verify_rates._job.tuning.tuned_runs import TunedRuns
from verify_rates.solvers._caching.result_cache import Kept
from verify_rates.solvers._tunable import COMMON


@pytest.fixture(autouse=True)
def _keep_nothing(monkeypatch):
    monkeypatch.setattr(one_experiment, "store_of_setup", lambda *_: Kept())


def ask(experiment, measure=None, max_steps=20_000, budget=None):
    return to_tune(experiment, measure or experiment.measure, max_steps, budget)


def tune(experiment, **options):
    return one_experiment.tune_experiment(*ask(experiment, **options))


def gossip_entrant():
    task = {"workers": 4, "topology": "ring", "compressor": "topk:1", "measure": "distance"}
    return one_experiment.enter(*ask(vr.Experiment("choco_sgd", "quadratic(sigma2=1)", **task)))


# --- the edge of stability ---


@pytest.mark.parametrize("share", [0.11, 0.125, 0.2, 0.9])
def test_the_safe_share_lies_a_margin_below_the_edge_from_any_start(share, monkeypatch):
    monkeypatch.setattr(Runner, "blows_up", lambda _, settings, gamma, steps: settings["eta"] > 0.115)
    entrant = gossip_entrant()
    points = Points(entrant.mildest, entrant.open_values)
    safe = stability_edge.largest_safe_shares(entrant, points, points.of(1, {"eta": share}), steps=100)
    choice, gamma = points.read(safe)
    assert gamma == 1 and 0.115 / 1.25 < choice["eta"] < 0.115 / 1.08


@pytest.mark.parametrize("limit", [0.6, 2])
def test_a_share_stays_if_it_is_safe_or_the_learning_rate_is_to_blame(limit, monkeypatch):
    monkeypatch.setattr(Runner, "blows_up", lambda _, settings, gamma, steps: gamma > limit)
    entrant = gossip_entrant()
    points = Points(entrant.mildest, entrant.open_values)
    assert stability_edge.largest_safe_shares(entrant, points, points.of(1, {"eta": 0.5}), steps=100) is None


@pytest.mark.slow
@pytest.mark.parametrize("has_margin", [True, False])
def test_a_time_without_a_margin_is_put_in_doubt(has_margin, monkeypatch):
    def far_smaller_shares(entrant, points, point, steps):
        return None if has_margin else point - 8 * points.along_shares

    monkeypatch.setattr(joint_search, "largest_safe_shares", far_smaller_shares)
    experiment = vr.Experiment("ef21_momentum", "quadratic(d=4, mu=0.3)", compressor="topk:2", workers=2)
    runs = tune(experiment.replace(measure="distance", engine="numpy", target=1e-4))
    assert runs.steps < math.inf and any("edge of stability" in doubt for doubt in runs.doubts) != has_margin


def test_the_test_of_stability_outlasts_slow_gossip():
    entrant = gossip_entrant()
    assert min(entrant.runner._stability_run_lengths({}, needed=2300)) >= 4 * 2300


@pytest.mark.parametrize("needed", [10, 2300, 30_000, 99_000])
def test_the_test_of_stability_keeps_to_the_longest_run(needed):
    entrant = gossip_entrant()
    assert max(entrant.runner._stability_run_lengths({}, needed)) <= MAX_STEPS


@pytest.mark.exhaustive
def test_slow_gossip_with_a_harsh_compressor_gets_the_same_time_from_any_seed():
    """Plain values, lr = 0.002 and eta = 0.03, need 6,666 steps."""
    problem = "logistic(data=a9a, samples=600, lam=0.05, batch=4, shards=label)"
    task = {"workers": 8, "topology": "hypercube", "compressor": "topk:1", "target": "3%", "measure": "function_gap"}
    steps = [tune(vr.Experiment("choco_sgd", problem, seed=seed, **task), max_steps=75_000).steps for seed in (0, 1)]
    assert max(steps) < min(6666, 1.2 * min(steps))


@pytest.mark.slow
def test_a_share_retreats_with_the_learning_rate_if_fresh_seeds_reject_it(monkeypatch):
    experiment = vr.Experiment("ef21_momentum", "quadratic(d=4, mu=0.3)", compressor="topk:2", workers=2)
    experiment = experiment.replace(measure="distance", engine="numpy")
    limit, original = tune(experiment).hyper["eta"] / 3, Tuner._measure_with_more_seeds

    def reject_large_shares(self, choice, confirmed, **options):
        if choice.get("eta", 1) <= limit:
            return original(self, choice, confirmed, **options)
        diverged = confirmed.convergence._replace(steps=math.inf, diverged=True, relative_error=1e9)
        return confirmed._replace(convergence=diverged, ending=Ending.DIVERGES)

    monkeypatch.setattr(Tuner, "_measure_with_more_seeds", reject_large_shares)
    runs = tune(experiment)
    assert runs.steps < math.inf and runs.hyper["eta"] <= limit


# --- distant values ---


def test_the_wide_points_fill_every_part_of_the_ranges():
    points = Points(Choice({}), {"eta": COMMON["consensus step size"], "beta": COMMON["momentum"]})
    spread, ends = (
        points.spread(32, lengths=(-2, 6)),
        [(-2, 6), *zip(points.lowest[1:], points.highest[1:], strict=True)],
    )
    counts, _ = np.histogramdd(spread, bins=2, range=ends)
    assert counts.sum() == 32 and counts.min() >= 2


@pytest.mark.exhaustive
def test_cheap_runs_find_a_faster_place_far_from_the_usual_values(monkeypatch):
    monkeypatch.setattr(joint_search.JointSearch, "_trade_rates", lambda _, point: point)  # it also finds this place
    problem = "logistic(data=a9a, lam=0.03, batch=4, samples=288, shards=label)"
    experiment = vr.Experiment("slowmo(H=16)", problem, workers=4, target="3%", measure="function_gap", engine="numba")
    wide = tune(experiment, max_steps=200).steps
    monkeypatch.setattr(joint_search, "WIDE_POINTS", 0)
    assert wide <= 0.7 * tune(experiment, max_steps=200).steps


def test_a_second_learning_rate_is_followed_along_a_valley_that_noise_hides(monkeypatch):
    def run(self, runner, point, horizon):
        """A server rate of 1/16 allows a step that is four times as long.  Short moves show nothing."""
        length, rate = np.round(point)
        steps = 600 + 100 * abs(rate + 4) + 150 * abs(length + rate / 2)
        return Convergence(steps, 0.0, False, [], None, steps)

    monkeypatch.setattr(joint_search.JointSearch, "_run", run)
    monkeypatch.setattr(Runner, "diverges_later", lambda *_: False)
    experiment = vr.Experiment("fedavg(H=2)", "quadratic(sigma2=1)", measure="distance")
    entrant = one_experiment.enter(*ask(experiment))
    search = joint_search.JointSearch(entrant, entrant.mildest | {"alpha": 1.0}, max_steps=5000)
    assert search.search(Start(1.0, 1500, is_close=False)).tuned.convergence.steps == 600


@pytest.mark.exhaustive
def test_one_algorithm_gets_one_time_under_two_names():
    X, y = load_breast_cancer(return_X_y=True)
    task = {"data": (StandardScaler().fit_transform(X), y), "workers": 8, "target": "1%", "measure": "function_gap"}
    methods = ["local_sgd(H=1)", "scaffold(H=1)"]
    steps = [tune(vr.Experiment(method, "logistic(lam=0.01, batch=8)", **task)).steps for method in methods]
    assert max(steps) <= 1.25 * min(steps)


@pytest.mark.slow
def test_gossip_that_arrives_at_once_is_timed_by_every_step():
    problem = "quadratic(d=8, mu=0.4, sigma2=0.02, zeta2_star=0.01)"
    task = {"workers": 4, "topology": "ring", "measure": "distance", "target": 0.05, "engine": "numpy", "seeds": 8}
    runs = tune(vr.Experiment("gossip_sgd", problem, **task))
    assert runs.steps <= 2 and runs.run["every"] == 1


# --- work that nobody has asked for ---


@pytest.mark.slow
def test_the_best_last_loss_of_a_language_model_reads_no_gradient_of_the_whole_text(monkeypatch):
    measures, record = set(), Runner.new_record
    monkeypatch.setattr(Runner, "new_record", lambda self, *run: measures.add(self.measure) or record(self, *run))
    experiment = vr.Experiment("sgd", "language(n=2, batch=8)", steps=4, measure="held_out_loss", engine="numpy")
    runs = tune(experiment, measure="grad_norm", budget=Budget(4, "held_out_loss"))
    assert runs.hyper and measures == {"held_out_loss"}


NETWORK = "network(data=digits10, samples=200, held_out=0.25, batch=8, n=2)"


@pytest.mark.slow
def test_steps_alone_tune_a_network_for_its_last_held_out_loss():
    experiment = vr.Experiment("sgd", NETWORK, steps=20, engine="numpy")
    by_default, named = (
        vr.guarantee(experiment.replace(measure=measure), over={"workers": [2]}, jobs=1).to_frame().iloc[0]
        for measure in (None, "held_out_loss")
    )
    assert by_default.last_held_out_loss == named.last_held_out_loss < math.log(10)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("errors", "steps"),
    [((0.6, 0.55), 400), ((0.6, 0.4), 1600), ((0.99, 0.98), 1600)],
    ids=["too slow", "fast enough", "on a plateau"],
)
def test_expensive_runs_skip_their_greatest_length_if_it_cannot_reach_the_target(errors, steps, monkeypatch):
    def run(self, gamma, horizon, *, fresh):
        return Convergence(math.inf, errors[horizon > 100], False, [], None)

    monkeypatch.setattr(StepSizeSearch, "run", run)
    monkeypatch.setattr(Runner, "seconds_of_seed", lambda *_: 1)
    question = ask(vr.Experiment("sgd", NETWORK, measure="held_out_loss", target=0.1))
    entrant = one_experiment.enter(*question)
    missed = entrant.runs_at(entrant.mildest).search(Start(1, 50, is_close=True), max_steps=1600)
    assert (missed.ending, missed.horizon) == (Ending.CUT, steps)


# --- what a miss says ---


@pytest.mark.slow
def test_a_miss_names_the_values_of_its_runs():
    experiment = vr.Experiment("heavy_ball", "quadratic(d=4, mu=0.001)", measure="distance", engine="numpy")
    runs = tune(experiment.replace(target=1e-9), max_steps=10)
    assert runs.shortfall.startswith(f"for beta = {runs.hyper['beta']:.3g}, the runs were cut at 10 steps")


@pytest.mark.slow
@pytest.mark.parametrize(("steps", "least_steps"), [(math.inf, 100), (math.nan, 75_000)])
@pytest.mark.parametrize("over", [None, {"workers": [2, 3]}])
def test_a_miss_claims_nothing_that_the_untuned_runs_refute(steps, least_steps, over, monkeypatch):
    missed = TunedRuns(steps, hyper={"gamma": 9.0}, least_steps=least_steps, shortfall="the runs diverge")
    monkeypatch.setattr(one_experiment, "_tune", lambda *_: missed)
    experiment = vr.Experiment("gd", "quadratic(d=2, mu=0.4)", measure="distance", engine="numpy")
    answer = vr.guarantee(experiment, over=over, tune=True, jobs=1)
    text, rows = " ".join(str(answer).split()), answer.to_frame()
    assert "although the untuned runs reach it" in text and "diverge" not in text and "75,000" not in text
    assert rows["tuned_steps"].isna().all() and np.isfinite(rows["simulated_steps"]).all()


@pytest.mark.slow
def test_a_prediction_at_unstable_defaults_says_no_never_beside_tuned_runs(monkeypatch):
    def diverge_at_the_default(self, choice, near):
        return solve(self, choice, near) if "beta" in choice else [math.nan, math.inf]

    solve = Predictor._solve_model
    monkeypatch.setattr(Predictor, "_solve_model", diverge_at_the_default)
    experiment = vr.Experiment("heavy_ball", "quadratic(d=4, mu=0.02)", measure="distance", engine="numpy")
    answer = vr.compare(experiment, prove=False, latency="5ms", accumulate=1, jobs=1)
    (point,) = answer.studies[0].points
    assert "never" not in str(answer) and point.predicted_settings == point.tuned_settings
    assert point.predicted == pytest.approx(point.tuned, rel=0.25)


def test_a_miss_keeps_the_claims_that_nothing_refutes():
    cut, floor = TunedRuns(least_steps=100, shortfall="cut"), TunedRuns(math.inf, least_steps=100, shortfall="floor")
    assert cut.beside(untuned_steps=500, proved_steps=900) is cut
    assert floor.beside(untuned_steps=math.inf, proved_steps=math.inf) is floor
    assert math.isnan(floor.beside(untuned_steps=math.inf, proved_steps=900).steps)

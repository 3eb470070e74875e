"""The three answers of ``compare``: each method runs as itself, is predicted, and has its worst case as a band."""

import math
from typing import NamedTuple

import networkx as nx
import numpy as np
import pytest

import verify_rates as vr
from verify_rates._job.compare.answer.comparison import Comparison, long_text
from verify_rates._job.guarantees.proofs import cache
from verify_rates.solvers.method import Method
from verify_rates.solvers.topologies import get_topology
from verify_rates.theory._quadratic.prediction import Forecast, Prediction

pytestmark = pytest.mark.slow

HARD = "hard(d=16, sigma2=0.05, zeta2_star=0.01)"
SLOW_LINK = {"latency": "1ms", "bandwidth": "100Mbit/s"}


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


def copy_of_gd(s, w, h, t):
    return State(x=s.x - h.gamma * vr.mean(w, vr.grad(w, s.x)))


def climbs(s, w, h, t):
    return State(x=2 * s.x - h.gamma * vr.mean(w, vr.grad(w, s.x)) / 1000)


def shrinks(s, w, h, t):
    return State(x=s.x - h.gamma * (vr.mean(w, vr.grad(w, s.x)) + 0.5 * s.x))


def runs(methods, problem=HARD, **options):
    return vr.compare(
        methods, problem=problem, **{"latency": "100ms", "prove": False, "seeds": 3, "accumulate": 1} | options
    )


def first_point(result):
    return result.studies[0].points[0]


def with_a_large_column(seed, factor):
    rng = np.random.default_rng(seed)
    rows = rng.normal(size=(24, 3))
    labels = np.sign(rows[:, 0] + 0.5 * rng.normal(size=24))
    rows[:, 2] *= factor
    return rows, labels


@pytest.mark.exhaustive
def test_by_default_both_ranges_get_three_answers():
    result = vr.compare(["gd", "local_sgd"], problem=HARD, accumulate=1)
    assert (result.axis, result.over_bandwidth.axis) == ("latency", "bandwidth")
    for sweep in result.sweeps:
        for point in (point for study in sweep.studies for point in study.points):
            assert 0.5 < point.predicted / point.tuned < 2
            assert point.forced <= point.bound <= 30 * point.forced
    text = " ".join(long_text(result).split())
    assert "consistent: no run" in text and "In tuned runs, Local SGD is" in text and "Seconds are modelled" in text
    plain, banded = result.plot().axes, result.plot(bands=True).axes
    assert len(plain) == 2 and len(banded[0].collections) == len(plain[0].collections) + 2  # a band for each method
    assert str(Comparison.from_dict(result.to_dict())) == str(result)


def test_the_measured_seconds_are_those_of_a_run_at_the_pace_of_the_time_line():
    point = first_point(runs("local_sgd(H=4)", problem="hard(zeta2_star=0.001)", measure="distance", target=0.01))
    history = vr.simulate(
        "local_sgd",
        "hard(zeta2_star=0.001)",
        {"gamma": point.tuned_gamma, "H": 4},
        steps=400,
        every=4,
        measures=["distance"],
    )
    line = vr.timeline("local_sgd", {"H": 4}, compute="10ms", latency="100ms", bandwidth="10Gbit/s", size="50MB", n=4)
    assert point.tuned == pytest.approx(history.reached(0.01) * line.seconds_per_step)


def test_a_failed_prediction_is_recorded_and_does_not_move_the_measurement(monkeypatch):
    right = first_point(runs("gd", seed=1))
    best = Forecast.best
    monkeypatch.setattr(
        Forecast, "best", lambda self, eps, _: Prediction(best(self, eps).gamma / 8, best(self, eps).steps)
    )
    result = runs("gd", seed=2)
    assert first_point(result).prediction_failed and not right.prediction_failed
    assert first_point(result).tuned == pytest.approx(right.tuned, rel=0.4)


@pytest.mark.exhaustive
def test_a_copy_of_a_method_gets_its_bound():
    result = vr.compare([Method("copy_of_gd", copy_of_gd, State, Hyper), "gd"], latency="100ms", problem=HARD)
    copy, own = (study.points[0] for study in result.studies)
    assert copy.tuned == own.tuned and 2 / 3 < copy.bound / own.bound < 1.5


@pytest.mark.parametrize(
    ("method", "options", "compressor"),
    [
        ("signsgd_mv", {}, "sign"),
        ("ef_sgd", {"compressor": "scaled_sign"}, "scaled_sign"),
        ("ef_sgd(compressor=qsgd:4)", {}, "qsgd(levels=4)"),
    ],
)
def test_a_method_runs_and_is_timed_with_its_compressor(method, options, compressor):
    result = runs(method, problem="hard(sigma2=0.01)", **SLOW_LINK, **options)
    line = vr.timeline(method.partition("(")[0], compute="10ms", **SLOW_LINK, size="50MB", n=4, compressor=compressor)
    steps = first_point(result).tuned / line.seconds_per_step
    assert steps == pytest.approx(round(steps)) and first_point(result).tuned_settings == {}
    assert f"uses the compressor {compressor}" in " ".join(long_text(result).split())


@pytest.mark.exhaustive
def test_a_bound_takes_the_constant_of_a_quantiser_or_says_that_it_cannot(monkeypatch):
    proved, require_fit = [], cache.require_fit
    monkeypatch.setattr(cache, "require_fit", lambda rates, setup: proved.extend(rates) or require_fit(rates, setup))
    covered = vr.compare("ef_sgd", problem=HARD, **SLOW_LINK, compressor="scaled_sign")
    assert first_point(covered).forced <= first_point(covered).bound < math.inf
    assert {rate.statement["compressor"]["delta"] for rate in proved} == {1 / 16}
    outside = vr.compare("ef_sgd", problem=HARD, **SLOW_LINK, compressor="sign")
    assert "needs a contractive compressor" in " ".join(long_text(outside).split())


def test_a_count_of_entries_is_timed_as_its_share():
    as_count, as_share = runs("ef_sgd", **SLOW_LINK, compressor="topk:1"), runs("ef_sgd", **SLOW_LINK, delta=1 / 16)
    assert first_point(as_count).tuned == first_point(as_share).tuned


def test_the_answer_names_what_was_left_at_a_default():
    assert "Scaffnew uses the default p = 0.5" in long_text(runs("scaffnew"))


def test_a_mask_moves():
    problem = "logistic(lam=0.1, shards=label, n=4, samples=80)"
    result = runs("loscar(H=2, Q=1)", problem=problem, delta=0.2, target=1e-5)
    assert math.isfinite(first_point(result).tuned) and "a random mask" in long_text(result)


def test_a_step_size_that_is_a_length_does_not_change_with_the_scale():
    plain, scaled = (first_point(runs("adam(beta=0.9)", problem=f"hard(L={L}, mu={L / 10})")) for L in (1, 10_000))
    assert scaled.tuned == pytest.approx(plain.tuned, rel=0.1)


@pytest.mark.exhaustive(in_ci=["climbs-even at the least learning rate tried"])
@pytest.mark.parametrize(
    ("step", "says"), [(climbs, "even at the least learning rate tried"), (shrinks, "the error stays at")]
)
def test_never_is_said_of_divergence_and_of_a_floor(step, says):
    result = runs(Method(step.__name__, step, State, Hyper), problem="hard", engine="numpy")
    assert first_point(result).tuned == math.inf and says in " ".join(long_text(result).split())


@pytest.mark.slow
def test_never_is_not_said_beside_a_proved_time(monkeypatch):
    monkeypatch.setattr("verify_rates._job.compare.study._measured_seconds", lambda *_: math.inf)
    point = first_point(runs("gd", problem="quadratic(d=2, mu=0.4)", engine="numpy", prove=True))
    assert point.bound < math.inf and math.isnan(point.tuned)


@pytest.mark.exhaustive
def test_never_is_not_said_of_a_run_that_was_cut():
    result = runs("gd", problem="logistic(lam=0.02)", data=with_a_large_column(0, 5000))
    assert math.isnan(first_point(result).tuned) and "cut at 400,000 steps" in " ".join(long_text(result).split())


@pytest.mark.exhaustive
def test_a_clipped_step_that_is_far_too_long_is_no_floor():
    problem = "logistic(data=digits_squares, lam=0.0002, batch=8)"
    methods = ["co2(H=48, tau=1, beta=0.5, limit=1)", "co2(H=48, tau=1, beta=0.5)"]
    goal = {"measure": "distance", "target": "1%"}  # a coarse one is reached within a few rounds
    result = vr.compare(methods, problem=problem, workers=8, prove=False, accumulate=1, **goal, **SLOW_LINK)
    clipped, plain = (study.points[0].tuned for study in result.studies)
    assert clipped < 2 * plain < math.inf


def test_a_missing_bound_has_the_reason_that_guarantee_gives():
    result = vr.compare("ef21", problem="hard(sigma2=1)", delta=0.25, latency="100ms", seeds=3, accumulate=1)
    assert "no bound: the lowest floor of the bounds" in " ".join(str(result).lower().split())


def test_a_bound_with_a_floor_says_which_accuracy_it_promises():
    asked = {"measure": "distance", "target": 0.01, "latency": "100ms", "seeds": 3, "accumulate": 1}
    result = vr.compare("ef21(delta=0.5)", problem="hard(sigma2=1)", **asked)  # at delta = 1 it has the bound of SGD
    assert first_point(result).bound == math.inf and "at best it promises" in " ".join(long_text(result).split())


@pytest.mark.exhaustive
def test_a_graph_gets_no_kept_runs_of_another(tmp_path):
    problem = "hard(zeta2_star=1)"
    for graph in (nx.path_graph(4), nx.star_graph(3)):
        file = tmp_path / "graph.txt"
        file.write_text("".join(f"{a} {b}\n" for a, b in graph.edges))
        points = [
            first_point(vr.compare("gossip_sgd", problem=problem, topology=one, latency="10ms"))
            for one in (graph, file)
        ]
        assert len({(point.tuned, point.bound) for point in points}) == 1
        s = np.abs(np.linalg.eigvalsh(get_topology(graph).W)[:-1]).max()
        assert points[0].gamma <= 1 - s


def test_problems_of_one_name_are_told_apart():
    result = runs("gd", problem=["hard(sigma2=0.01)", "hard(sigma2=0.02)"])
    assert [study.problem for study in result.studies] == ["hard (sigma2=0.01)", "hard (sigma2=0.02)"]


@pytest.mark.exhaustive(in_ci=["saef(P=20, beta=0)-options0"])
@pytest.mark.parametrize(
    ("method", "options"),
    [
        ("saef(P=20, beta=0)", {"compressor": "topk:25%"}),  # a round of many tasks
        ("streaming_diloco(adam=0)", {}),  # it refuses fewer local steps than parts
    ],
)
def test_a_method_with_an_unusual_time_line_gets_a_time(method, options):
    result = runs(method, problem="hard(d=16, mu=0.5)", latency="10ms", engine="numpy", **options)
    assert math.isfinite(first_point(result).tuned)

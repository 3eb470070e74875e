"""Stragglers, encoding in buckets and gTop-k's tree, against times that are worked out by hand."""

import numpy as np
import pytest
from plain_clocks import round_seconds_by_simulation
from scipy import integrate, stats

import verify_rates as vr
from verify_rates._pages.experiment.calls import at_given_batch
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.method import get_method
from verify_rates.theory._time_complexity.step_price import StepPricer
from verify_rates.theory.papers.mergecomp import EXPERIMENT, step_seconds

SIMULATED = 0.01  # relative; about three standard errors of a simulated pace
RANDOM = "exponential(mean=1s)"
LINK = {"latency": 0.25, "bandwidth": 64, "size": 4}  # an average takes 0.75 s
SMALL = {"problem": "quadratic(d=4, mu=0.5, sigma2=0.01)", "seeds": 3, "jobs": 1, "engine": "numpy"}


def straggling(**more):
    return StepPricer(compute=1, n=4, **LINK, **more).with_random_times(RANDOM)


def slowest(workers, batches):
    """The mean time of the slowest worker.  A sum of exponential times has a gamma distribution."""
    return integrate.quad(lambda time: 1 - stats.gamma.cdf(time, batches) ** workers, 0, 20 + 3 * batches)[0]


@pytest.mark.slow
@pytest.mark.parametrize(("H", "batches"), [(1, 1), (1, 3), (8, 1), (16, 4)])
def test_a_round_waits_for_the_slowest_sum_of_batches(H, batches):
    pace = straggling().with_batches(batches).seconds_per_step("local_sgd", {"H": H})
    assert H * pace == pytest.approx(slowest(4, H * batches) + 0.75, rel=SIMULATED)


@pytest.mark.slow
def test_only_sampled_stragglers_are_waited_for():
    assert straggling(sampled=2).seconds_per_step("gd", {}) == pytest.approx(1.5 + 0.75, rel=SIMULATED)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "hyper", "more"),
    [("dpsgd", {"H": 2, "tau": 1}, {}), ("oldsgd", {"H": 2}, {"topology": "ring"}), ("gd", {}, {"collective": "ring"})],
)
def test_the_pace_is_that_of_a_step_by_step_simulation(name, hyper, more):
    played = vr.stragglers(name, hyper, compute=RANDOM, n=4, **LINK, **more)
    pace = straggling(**more).seconds_per_step(name, hyper)
    assert abs(pace - played.seconds_per_step) < 4 * played.standard_error < pace - played.at_mean


def test_a_warm_up_has_stragglers_too():
    gd, steps = get_method("gd"), 400
    seconds = straggling().seconds_by_step(gd, {}, gd.hypers(gamma=0.1), steps)
    error = np.diff(seconds).std() / np.sqrt(steps)
    assert seconds[-1] / steps == pytest.approx(slowest(4, 1) + 0.75, abs=4 * error)


@pytest.mark.slow
def test_compare_charges_the_stragglers():
    def seconds(compute):
        result = vr.compare("gd", compute=compute, accumulate=2, prove=False, **LINK, **SMALL)
        return result.studies[0].points[0].tuned

    assert seconds(RANDOM) / seconds(1) == pytest.approx((slowest(4, 2) + 0.75) / 2.75, rel=SIMULATED)


@pytest.mark.parametrize(
    ("name", "given", "words"),
    [
        ("gd", {"prove": True}, "no time is proved"),
        ("gd", {"compute": "pareto(least=1s, tail=1.5)"}, "no finite variance"),
        ("gd", {"compute": "lognormal(mean=1s, sigma=3)"}, "too wide"),
        ("gd", {"compute": "lognormal(mean=1s, sigma=12)"}, "too wide"),
        ("gossip_sgd", {"topology": "random_matchings(p=0.5)"}, "graph that changes"),
        ("gossip_sgd", {"topology": "random_edge"}, "graph that changes"),
        ("gd", {"encode": "buckets(2)"}, "in buckets"),
        ("scaffnew(p=0.5)", {}, "tosses coins"),
        ("unequal_local_sgd", {}, "slow workers"),
    ],
)
def test_random_times_that_cannot_be_modelled_are_refused(name, given, words):
    with pytest.raises((UsageError, Unsupported), match=words):
        vr.compare(name, **{"compute": RANDOM, "prove": False} | given, **SMALL)


@pytest.mark.slow
@pytest.mark.parametrize("bandwidth", [8, 80])
@pytest.mark.parametrize(("buckets", "cuts"), [(1, []), (4, [1, 2, 3]), ("30B", [3])])
def test_buckets_are_encoded_as_in_mergecomp(buckets, cuts, bandwidth):
    given = {"compute": 12, "latency": 1, "bandwidth": bandwidth, "size": 40, "bytes_share": 0.5}
    given["encode"] = f"buckets({buckets}, each=0.5s, whole=2s)"
    backward = step_seconds([2] * 4, [10] * 4, cuts, lambda size: 0.5 + size / 20, lambda size: 4 * size / bandwidth)
    expected = pytest.approx(4 + backward + 1)
    assert vr.timeline("ef_sgd", **given).seconds_per_step == expected
    assert round_seconds_by_simulation("ef_sgd", **given) == expected
    assert StepPricer(**given).seconds_per_step("ef_sgd", {}) == expected


def test_only_the_last_batch_hides_a_bucket():
    network = StepPricer(compute=3, latency=0, bandwidth=8, size=40, encode="buckets(2, each=1s)").with_batches(5)
    assert network.seconds_per_step("ef_sgd", {}) == pytest.approx(4 * 3 + 2 + 1 + 40)
    assert network.seconds_per_step("gd", {}) == pytest.approx(4 * 3 + 2 + 40)


@pytest.mark.parametrize("text", ["groups(2)", "buckets(0)", "buckets(2.5)", "buckets(2, 3)", "buckets(2, each=-1s)"])
def test_a_bad_encoding_is_refused(text):
    with pytest.raises(UsageError, match=r"encode|buckets"):
        vr.timeline("ef_sgd", compute=1, encode=text, **LINK)


def test_local_steps_are_not_encoded_in_buckets():
    with pytest.raises(Unsupported, match="each gradient once"):
        vr.timeline("diloco", {"H": 2, "compressed": 1, "adam": 0}, compute=1, encode="buckets(2)", **LINK)


@pytest.mark.parametrize(
    ("name", "collective", "latencies", "messages"),
    [("gtopk", "binomial_tree", 8, 8), ("ef_sgd", "doubling_all_gather", 4, 15)],
)
def test_sparse_collectives_cost_what_gtopk_says(name, collective, latencies, messages):
    network = StepPricer(compute=1, latency=3, bandwidth=42, size=4096, n=16, collective=collective)
    message = 8  # seconds for 8 entries, each with 32 bits and an index of 10
    assert network.seconds_per_step(name, {"delta": 8 / 1024}) == pytest.approx(1 + 3 * latencies + message * messages)


def test_the_page_of_mergecomp_has_the_best_cut():
    (race,) = EXPERIMENT.races
    call = at_given_batch(race, race.method, race.varied.at)
    link = {name: call[name] for name in ("compute", "size", "latency", "bandwidth", "collective", "workers")}

    def pace(cut):
        network = StepPricer(**link, compressor="scaled_sign", encode=call["encode"].replace("72MB", cut))
        return network.seconds_per_step("ef_sgd", {})

    assert pace("71MB") > pace("72MB") < pace("73MB")

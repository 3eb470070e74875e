"""The same speeds in any form give the same arrivals and seconds, or the same refusal, in each function."""

import heapq
from typing import NamedTuple

import numpy as np
import pandas as pd
import pytest

import verify_rates as vr
from verify_rates._support.ignored_warning import IgnoredWarning
from verify_rates.solvers.method import get_method
from verify_rates.theory._measurements.profiles import Profile
from verify_rates.theory._time_complexity.step_price import StepPricer

pytestmark = pytest.mark.slow

LINK = {"latency": 0.005, "bandwidth": 1e10, "size": 1e6}
TRANSFER = 0.0008
TRACE = pd.DataFrame({"time_s": [0, 1], "bandwidth_bit_per_s": [1.5e10, 0.5e10]})


def profile_of(times):
    return Profile({(str(i), "compute"): (time, time) for i, time in enumerate(times)}, "steps", "a test")


FORMS = {
    "tuple": tuple,
    "array": np.array,
    "Series": lambda times: pd.Series(times, index=range(7, 7 + len(times))),
    "generator": lambda times: (time for time in times),
    "values of a dict": lambda times: dict(enumerate(times)).values(),
    "NumPy's numbers": lambda times: list(np.array(times)),
    "texts": lambda times: [str(time) for time in times],
    "array of texts": lambda times: np.array([str(time) for time in times]),
    "profile": profile_of,
    "a profile for each": lambda times: [profile_of([time]) for time in times],
}


def experiment(method, n, compute, **more):
    problem = f"quadratic(n={n}, d=3, zeta2_star=1)"
    network = LINK | {"compute": compute} | more.pop("network", {})
    return vr.Experiment(method, problem, {"lr": 0.05}, steps=24, network=network, engine="numpy", **more)


def outcome_of(runs):
    return runs.final["x"].tolist(), runs.time_to()["simulated_seconds"]


def simulate(method, **more):
    return lambda n, compute: outcome_of(vr.simulate(experiment(method, n, compute, target=0.9, **more)))


QUESTIONS = {
    "synchronous runs": simulate("local_sgd(H=2)"),
    "sampled runs": simulate("fedavg(H=2)", sampled=2),
    "asynchronous runs": simulate("fedbuff(H=2)", sampled=2),
    "replace": lambda n, compute: outcome_of(
        vr.simulate(experiment("async_sgd", n, 1.0, sampled=1, target=0.9).replace(compute=compute))
    ),
    "timeline": lambda n, compute: vr.timeline("gd", compute=compute, n=n, **LINK).seconds_per_step,
    "asynchronous timeline": lambda n, compute: vr.timeline(
        "async_sgd", {"tau": 64}, compute=compute, n=n, sampled=1, **LINK
    ).to_dict(),
    "expected_time": lambda n, compute: str(vr.expected_time("scaffnew", {"p": 1}, compute=compute, n=n, **LINK)),
    "the seconds of a theorem": lambda n, compute: StepPricer(compute=compute, n=n, **LINK).seconds_per_step(
        get_method("gd"), {}
    ),
}


def answer(question, n, compute):
    try:
        return question(n, compute)
    except (vr.UsageError, vr.Unsupported) as refusal:
        return refusal.args


@pytest.mark.parametrize("name", QUESTIONS)
def test_each_form_gives_the_answer_of_a_list(name):
    rng = np.random.default_rng(list(QUESTIONS).index(name))
    n = int(rng.integers(3, 7))
    times = rng.uniform(0.01, 0.2, n).round(3).tolist()
    expected = QUESTIONS[name](n, times)
    assert expected != QUESTIONS[name](n, [float(np.mean(times))] * n)
    for form, make in FORMS.items():
        assert QUESTIONS[name](n, make(times)) == expected, form

    drawn = [f"exponential(mean={time}s)" for time in times]
    for given in (drawn, times[1:]):
        expected = answer(QUESTIONS[name], n, given)
        for form in ("tuple", "array", "Series", "generator", "values of a dict"):
            if name != "timeline" or given is not drawn or form == "array":  # it simulates for a while
                assert answer(QUESTIONS[name], n, FORMS[form](given)) == expected, form


def test_compare_takes_each_form():
    def seconds(compute):
        given = {"problem": "quadratic(d=3, mu=0.5)", "prove": False, "predict_only": True, "jobs": 1}
        return str(vr.compare("gd", compute=compute, **given, **LINK))

    times = [0.01, 0.02, 0.03, 0.2]
    expected = seconds(times)
    assert expected != seconds(float(np.mean(times)))
    assert [form for form, make in FORMS.items() if seconds(make(times)) != expected] == []


def arrivals_of(runs, rounds):
    return (runs.setup.options["delays"]((0, 0), rounds) >= 0).argmax(axis=1).tolist()


def plain_arrivals(times, rounds):
    busy, order = [(time + TRANSFER, i) for i, time in enumerate(times)], []
    heapq.heapify(busy)
    for _ in range(rounds):
        now, i = heapq.heappop(busy)
        heapq.heappush(busy, (now + LINK["latency"] + times[i] + TRANSFER, i))
        order.append(i)
    return order


class State(NamedTuple):
    x: vr.Shared
    e: vr.Shared


class Hyper(NamedTuple):
    gamma: float
    tau: int = 64


@vr.method(state=State, hyper=Hyper)
def server_feedback(s, w, h, t):
    owed = s.e + vr.mean(w, vr.grad(w, vr.stale(w, s.x)))
    sent = vr.compress(w, owed)
    return State(s.x - h.gamma * sent, owed - sent)


@vr.method(state=State, hyper=Hyper)
def seldom_reset(s, w, h, t):
    momentum = vr.mean(w, vr.grad(w, vr.stale(w, s.x))) + (0 * s.e if vr.chance(w, 0.1) else 0.5 * s.e)
    return State(s.x - h.gamma * momentum, momentum)


@pytest.mark.parametrize(
    ("method", "more", "said"), [(server_feedback, {"compressor": "topk:1"}, "one mean"), (seldom_reset, {}, "coin")]
)
def test_runs_that_cannot_be_timed_still_follow_the_speeds(method, more, said):
    times = [0.011003, 0.017371, 0.029137, 0.210419]  # no two finish at the same moment
    runs = vr.simulate(experiment(method, 4, times, sampled=1, **more))
    assert arrivals_of(runs, 60) == plain_arrivals(times, 60)
    with pytest.raises(vr.Unsupported, match=said):
        runs.time_to()


@pytest.mark.parametrize(
    ("method", "more", "said"),
    [
        ("async_sgd", {"network": {"trace": TRACE, "bandwidth": None}}, "without a trace"),
        ("async_sgd", {"network": {"collective": "ring"}}, "one server"),
        ("async_sgd", {"network": {"link": "fair"}}, "fair"),
        ("async_sgd", {"network": {"buckets": 2}}, "buckets"),
        ("async_sgd", {"network": {"latency": (0.005 * (1 - np.eye(4))).tolist()}}, "table of links"),
        (server_feedback, {"compressor": "hard_threshold(lam=0.1)"}, "vary in length"),
    ],
)
def test_a_network_that_the_arrivals_cannot_follow_is_refused(method, more, said):
    with pytest.raises((vr.UsageError, vr.Unsupported), match=said):
        vr.simulate(experiment(method, 4, [0.01, 0.02, 0.03, 0.2], sampled=1, **more))


def test_a_hundred_distributions_and_heavy_tails_are_followed():
    times = np.geomspace(0.01, 0.5, 100)
    periods = times + TRANSFER + LINK["latency"]
    for compute in (
        [f"lognormal(mean={t}s, sigma=0.5)" for t in times],
        [f"pareto(least={t / 2}s, tail=2)" for t in times],
    ):
        runs = vr.simulate(experiment("async_sgd", 100, compute, sampled=1))
        slow_half = np.mean(np.array(arrivals_of(runs, 20_000)) >= 50)
        assert slow_half == pytest.approx(np.sum(1 / periods[50:]) / np.sum(1 / periods), rel=0.05)


def test_a_step_waits_for_the_slowest_of_many_distributions():
    lows = np.linspace(1, 2, 70)
    runs = vr.simulate(experiment("gd", 70, [f"uniform(low={t}s, high={t + 0.001}s)" for t in lows], target=0.9))
    reached = runs.time_to()
    assert reached["simulated_seconds"] / reached["simulated_steps"] == pytest.approx(2.0063, abs=2e-4)


def test_too_few_times_are_refused():
    with pytest.raises(vr.UsageError, match="3 times for 4 workers"):
        vr.simulate(experiment("async_sgd", 4, [1, 2, 3], sampled=1))


def test_a_sample_of_unequal_workers_is_refused_along_a_trace_in_any_form():
    def seconds(compute):
        link = {"trace": TRACE, "bandwidth": None}
        return outcome_of(vr.simulate(experiment("fedavg(H=2)", 3, compute, sampled=2, target=0.9, network=link)))

    for compute in (profile_of([0.01, 0.2, 0.03]), [0.01, 0.2, 0.03]):
        with pytest.raises(vr.UsageError, match="on a trace"):
            seconds(compute)


@pytest.mark.parametrize("n", [1, 2, 8])
def test_a_profile_keeps_its_slowest_worker_for_any_number_of_workers(n):
    with pytest.warns(IgnoredWarning, match=f"4 workers and the job {n}"):
        pace = vr.timeline("gd", compute=profile_of([0.01, 0.2, 0.03, 0.02]), n=n, **LINK).seconds_per_step
    assert pace == vr.timeline("gd", compute=0.2, n=n, **LINK).seconds_per_step

"""The closed loop: with a fixed choice it is the catalogue's method and time line, and it sees only the past."""

from pathlib import Path

import numpy as np
import pytest

from verify_rates import simulate
from verify_rates.errors import UsageError
from verify_rates.problems import get_problem
from verify_rates.theory._measurements.traces import Trace, markov, read_trace
from verify_rates.theory._planning.closed_loop import Course, Rule
from verify_rates.theory._timeline.networks import along
from verify_rates.theory.closed_loop import compare, deco, fixed, run_loop

TRACE = Path(__file__).parents[2] / "data" / "networks" / "hsdpa_bus.csv"
VARYING = markov(["10bit/s", "200bit/s"], "5s", 50, latency="2s")


@pytest.fixture(scope="module")
def problem():
    return get_problem("logistic", data="breast_cancer", n=4, lam=0.05)


@pytest.mark.parametrize("tau", [0, 1, 4])
def test_a_fixed_choice_is_dd_ef_sgd(problem, tau):
    gamma, steps = 0.1 / problem.constants.L, 30
    done = run_loop(problem, fixed(tau, 5 / problem.d), VARYING, gamma=gamma, steps=steps, compute=1.0, size=100.0)
    known = simulate(
        "dd_ef_sgd",
        problem,
        {"gamma": gamma, "tau": tau},
        steps=steps,
        compressor="topk(k=5)",
        measures=("function_gap",),
    )
    assert np.allclose(done.gap, np.ravel(known.values["function_gap"])[1:], rtol=1e-9, atol=1e-14)


@pytest.mark.parametrize("tau", [0, 1, 4])
def test_its_seconds_are_those_of_the_time_line(problem, tau):
    share, steps = 5 / problem.d, 30
    done = run_loop(problem, fixed(tau, share), VARYING, gamma=1e-3, steps=steps, compute=1.0, size=100.0)
    events = along("dd_ef_sgd", {"tau": tau}, VARYING, steps=steps, compute=1.0, size=100.0, bytes_share=share)
    arrived = [e.arrives for e in events if e.word == "mean"]
    computed = [e.end for e in events if e.word == "grad"]
    assert np.allclose(
        done.seconds, [max(computed[t], arrived[t - tau] if t >= tau else 0) for t in range(steps)], rtol=1e-12
    )


def test_decos_rule_follows_the_link():
    """papers/deco.md: at 1 Gbit/s and 1.19 s the additive objective takes (7, 0.5);
    a slower link makes it compress more.
    """
    policy = deco(50e6, 0.2, every=5)
    assert policy(0, 1e9, 1.19) == (7, pytest.approx(0.5))
    assert policy(1, 1e8, 1.19) == (7, pytest.approx(0.5))  # planned anew every fifth step only
    assert policy(5, 1e8, 1.19)[1] == pytest.approx(0.05)


@pytest.mark.slow
def test_the_closed_loop_lies_between_synchronous_steps_and_the_best_fixed_choice_on_a_measured_trace(problem):
    trace = read_trace(TRACE, latency="35ms")
    F0 = problem.value(np.zeros(problem.d)) - problem.constants.f_star[0]
    given = {"gamma": 0.1 / problem.constants.L, "steps": 120, "compute": 1.0}
    found = compare(problem, trace, target=0.001 * F0, size=8 * trace.mean_bandwidth / 8, **given)
    loop = min(v for k, v in found.items() if k.startswith("closed loop"))
    assert min(found.values()) < loop < found["tau=0, delta=1"] / 5


def course_on(trace, start, steps=60):
    rule = Rule(1.0, lambda bits: min(1.0, bits / 400), 0.01, "phi_B", 32)
    course = Course(rule.policy(every=1), trace, rule.compute, lambda delta: 400 * delta, start)
    course.follow(steps)
    return course


@pytest.mark.parametrize("changes_at", [7.5, 12.25, 20.0, 31.75])
def test_no_choice_depends_on_the_future_of_the_trace(changes_at):
    """Transfers are under way when the two traces part, and their ends lie in the future."""
    start, courses = 3.0, []
    for bandwidth, latency in ((5.0, 9.0), (900.0, 0.1)):
        trace = Trace((0, 5, changes_at), (200.0, 120.0, bandwidth), (2.5, 3.5, latency), 1000)
        courses.append(course_on(trace, start))
    one, other = (list(zip(course.tau, course.delta, strict=True)) for course in courses)
    begun = 1 + int(np.searchsorted(courses[0].ready, changes_at - start, side="right"))
    assert one[:begun] == other[:begun] and one != other


def test_a_changing_delay_applies_each_message_once_and_only_after_its_arrival():
    delays = np.random.default_rng(0).integers(0, 9, 300).tolist()
    course = Course(lambda step, *_: (delays[step], 0.1), VARYING, 1.0, lambda delta: 400 * delta)
    applied_in = np.arange(200) + course.delays(200)
    for message, step in enumerate(applied_in):
        assert step == next(t for t in range(message, 300) if t - delays[t] >= message)
        assert course.ready[step] >= course.done[message]
    assert np.bincount(applied_in)[:200].tolist() == np.diff([0, *course.applied[:200]]).tolist()


def test_a_run_that_starts_in_an_outage_sends_the_least_share():
    course = course_on(Trace((0, 10), (0.0, 400.0), (1.5, 1.5), 1000), start=2.0)
    assert (course.tau[0], course.delta[0]) == (3, 0.01) and course.delta[-1] == pytest.approx(1)


def test_bad_input_is_one_sentence(problem):
    given = {"gamma": 0.1, "steps": 3, "compute": 1.0, "size": 8.0}
    link = Trace((0,), (8.0,), (0.0,), 1)
    for make in (
        lambda: run_loop(get_problem("quadratic", sigma2=1.0), fixed(0, 1.0), link, **given),
        lambda: run_loop(problem, fixed(0, 1.0), link, **{**given, "steps": 0}),
        lambda: run_loop(problem, fixed(0, 1.0), link, **{**given, "gamma": 0.0}),
        lambda: deco(1.0, 1.0, 0),
        lambda: deco(1.0, 1.0, 5, "phi_C"),
    ):
        with pytest.raises(UsageError) as told:
            make()
        assert "\n" not in str(told.value)

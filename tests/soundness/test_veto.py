"""If two readings of a claim disagree, it does not pass."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.checks._base.verdicts import Check, State, Verdict
from verify_rates.checks._by_worst_case import exact_evidence
from verify_rates.checks._by_worst_case.guard import UNGUARDED, guarded
from verify_rates.checks._by_worst_case.members import SHAPES, Member
from verify_rates.solvers._tracing.program import Program
from verify_rates.theory._symbolic.assumptions.classes import class_names, get_class
from verify_rates.theory._worst_case import solve
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory._worst_case.question import question_of

GRID = vr.product(L=1, mu=0.5, gamma=1, N=1)  # the worst case of gradient descent is 0.25
SUM = {"f": "smooth_strongly_convex", "h": "convex"}
DELTA = {"compressor": {"delta": 0.5}}


class Model(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=Model, hyper=Hyper)
def long_step(s, w, h, t):
    return Model(s.x - 5 * h.gamma * vr.mean(w, vr.grad(w, s.x)))


@vr.method(state=Model, hyper=Hyper)
def searching(s, w, h, t):
    return Model(vr.line_search(w, s.x, vr.mean(w, vr.grad(w, s.x))))


def checked(method="gd", measure="distance", bound="V0", grid=GRID, **record):
    claim = vr.Claim("veto.1", "A bound.", method, measure=measure, bound=bound, grid=grid, source="derived", **record)
    return vr.check([claim]).results[0]


@pytest.mark.slow
@pytest.mark.parametrize("part", [{}, {"partial": True}, {"setting": vr.Setting(noise=True)}])
@pytest.mark.parametrize("bound", ["V0", "V0/8"])
def test_an_instance_that_does_not_replay_vetoes(bound, part, monkeypatch):
    def refuse(*given):
        raise vr.UsageError("the method asks elsewhere.")

    monkeypatch.setattr(Instance, "replay", refuse)
    result = checked(bound=bound, **part)
    assert result.verdict is Verdict.INCONCLUSIVE
    assert "two readings disagree: the instance does not replay" in result.message


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bound", "reached"), [("V0", 0.1), ("V0", 0.5), ("V0", 2.0), ("V0/8", 0.1), ("V0", float("nan"))]
)
def test_an_instance_that_replays_to_another_value_vetoes(bound, reached, monkeypatch):
    monkeypatch.setattr(Instance, "replay", lambda *given: reached)
    result = checked(bound=bound)
    assert result.verdict is Verdict.INCONCLUSIVE
    assert "does not replay" in result.message


def test_a_witness_has_the_value_that_its_replay_reaches(monkeypatch):
    monkeypatch.setattr(Instance, "replay", lambda *given: 0.2)
    result = checked(bound="V0/8")
    assert result.verdict is Verdict.REFUTED
    assert result.witness["value"] == 0.2


@pytest.mark.slow
@pytest.mark.parametrize(("measure", "bound"), [("distance", "V0"), ("contraction", "0.9")])
def test_a_tracer_that_misreads_the_step_is_caught(measure, bound, monkeypatch):
    """The worst case, its replay and its certificate all see a step of 1/L.  The user wrote 5/L."""
    call = Program.__call__

    def misread(step, s, w, h, t):
        return call(step, s, w, h._replace(gamma=h.gamma / 5) if step is long_step.step else h, t)

    monkeypatch.setattr(Program, "__call__", misread)
    result = checked(long_step, measure, bound)
    assert result.verdict is Verdict.INCONCLUSIVE
    assert "a run of the step as written" in result.message


def test_a_run_of_the_engine_above_the_upper_end_vetoes(monkeypatch):
    check_worst_case = exact_evidence.check_worst_case

    def too_low(claim, point, guard):
        return replace(check_worst_case(claim, point), lower=0.0, upper=0.01)

    runs = [{"problem": {"name": "quadratic", "L": 1, "mu": 0.5, "n": 1}, "gamma": 1, "N": 1}]
    assert checked(runs=runs).verdict is Verdict.CERTIFIED
    monkeypatch.setattr(exact_evidence, "check_worst_case", too_low)
    result = checked(runs=runs)
    assert result.verdict is Verdict.INCONCLUSIVE
    assert "a run reaches" in result.message


@pytest.mark.slow
def test_a_verdict_says_if_no_run_guards_it():
    assert UNGUARDED in checked(searching, "function_gap", setting=vr.Setting(n=1)).message


TIGHT = {  # questions whose worst case a member reaches, or nearly
    "distance": ("gd", {"gamma": 1}, {"mu": 0.1, "measure": "distance"}),
    "large units": ("gd", {"gamma": 0.001}, {"L": 2000, "mu": 100, "measure": "grad_norm", "initial_value": 9}),
    "best": ("gd", {"gamma": 2.5}, {"mu": 0.1, "measure": "distance", "take": "best"}),
    "mean": ("gd", {"gamma": 2}, {"take": "mean"}),
    "average": ("gd", {"gamma": 1}, {"mu": 0.1, "measure": "distance", "take": "average_iterate"}),
    "schedule": ("gd", {"gamma": [0.5, 1]}, {"mu": 0.1, "measure": "distance"}),
    "fall": ("gd", {"gamma": 0.5}, {"mu": 1, "initial": "gap_to_last", "measure": "grad_norm"}),
    "compressor": ("ef_sgd", {"gamma": 0.5}, {"mu": 0.5, "n": 1, "measure": "distance", **DELTA}),
    "delay": ("dd_ef_sgd", {"gamma": 0.5, "tau": 1}, {"mu": 0.5, "n": 1, "measure": "distance", **DELTA}),
    "gossip": ("gossip_sgd", {"gamma": 0.5}, {"mixing": 0.5, "zeta2_star": 1, "measure": "consensus_error"}),
    "coin": ("scaffnew", {"gamma": 1, "p": 0.5}, {"steps": 1, "zeta2_star": 1, "measure": "consensus_error"}),
    "sum": ("proximal_gradient", {"gamma": 1}, {"functions": SUM, "mu": 0.1, "n": 1, "measure": "distance"}),
    "groups": (
        "gd",
        {"gamma": 1},
        {"groups": [{"n": 1, "L": 1, "mu": 0.1}, {"n": 2, "L": 1, "mu": 0.4}], "measure": "distance"},
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", TIGHT)
def test_runs_stay_below_a_true_upper_end_and_pass_a_false_one(name):
    method, hyper, problem = TIGHT[name]
    problem = {"steps": 2} | problem
    upper, question = solve.worst_case(method, hyper, **problem).upper, question_of(method, hyper, **problem)
    check = Check("worst case", {}, upper, 0.0, upper)
    assert guarded(check, question, hyper) == check
    assert guarded(replace(check, upper=0.8 * upper), question, hyper).state is State.DISPUTED


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in class_names() if name != "skew_operator"])
def test_members_meet_the_inequalities_of_their_class(name):
    functions = get_class(name)
    mu = 0.2 * functions.takes_mu
    setting = question_of("gd", {"gamma": 1}, steps=1, functions=name, mu=mu, n=1).setting
    for shape in SHAPES:
        w = Member(setting, shape, 1.0)
        y = np.vstack([np.zeros(shape.d), np.random.default_rng(0).uniform(-0.2, 0.2, (8, shape.d))])
        y = y if functions.indicator else y * np.geomspace(1, 20, len(y))[:, None]
        g, f = np.array([w.grad(w.star + v)[0] for v in y]), np.array([w.gap(w.star + v) for v in y])
        rules = [(functions.pairs, i) for i in range(len(y))] + [(functions.at_minimiser, 0)] * bool(
            functions.at_minimiser
        )
        for rule, i in rules:
            for values, products in rule(y, g, i, mu):
                assert (values * (f - f[i]) + sum(np.sum(u * v, axis=1) for u, v in products)).max() <= 1e-12
        assert not functions.lipschitz or np.sum(g**2, axis=1).max() <= 1 + 1e-12

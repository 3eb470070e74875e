"""A method that contains SGD gets SGD's runs and its best choice, and no other method does."""

from typing import NamedTuple

import pytest
from entrants import entrant_of, sgd_on

import verify_rates as vr
from verify_rates._job.pricing.axes import make_axes
from verify_rates._job.pricing.network import Network
from verify_rates._job.tuning.question.scope import Scope
from verify_rates._job.tuning.runs.runner import Runner
from verify_rates._job.tuning.runs.special_case import find_sgd_case
from verify_rates.solvers.method import Method

NOISY = "quadratic(d=4, n=4, mu=0.5, sigma2=0.5, zeta2_star=1)"
QUESTION = {"problem": NOISY, "target": 0.1, "latency": "1ms,1s", "accumulate": [1, 4], "seeds": 3}
QUESTION |= {"prove": False, "engine": "numpy"}


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


def copy_of_sgd(s, w, h, t):
    return State(s.x - h.gamma * vr.mean(w, vr.grad(w, s.x)))


def decays_late(s, w, h, t):
    gamma = h.gamma if t < 100 else h.gamma / 2
    return State(s.x - gamma * vr.mean(w, vr.grad(w, s.x)))


def decays_very_late(s, w, h, t):
    gamma = h.gamma if t < 10_000 else h.gamma / 2
    return State(s.x - gamma * vr.mean(w, vr.grad(w, s.x)))


def limits_its_step(s, w, h, t):
    return State(s.x - min(h.gamma, 10.0) * vr.mean(w, vr.grad(w, s.x)))


def has_no_noise(s, w, h, t):
    return State(s.x - h.gamma * vr.mean(w, vr.full_grad(w, s.x)))


def rarely_rests(s, w, h, t):
    return State(s.x if vr.chance(w, 1e-6) else s.x - h.gamma * vr.mean(w, vr.grad(w, s.x)))


def values_of_sgd(method, topology="ring", problem=NOISY):
    scope = Scope(make_axes("1s", None, None), Network.read({"compute": "10ms", "size": "50MB"}))
    found = find_sgd_case(entrant_of(method, sgd_on(problem, engine="numpy", topology=topology), scope))
    return found and dict(found.values)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "values"),
    [
        ("local_sgd", {"H": 1}),
        ("ef_sgd", {"delta": 1}),
        ("dd_ef_sgd", {"delta": 1, "tau": 0}),
        ("heavy_ball(beta=[0, 0.5])", {"beta": 0}),
        (Method("copy_of_sgd", copy_of_sgd, State, Hyper), {}),
        ("gd", None),
        ("local_sgd(H=4)", None),
        ("ef_sgd(compressor=scaled_sign)", None),
        ("slowmo", None),
        ("gossip_sgd", None),
    ],
)
def test_the_special_case_is_found_in_the_steps(method, values):
    assert values_of_sgd(method) == values


@pytest.mark.slow
@pytest.mark.parametrize("step", [decays_late, decays_very_late, limits_its_step, has_no_noise, rarely_rests])
def test_a_step_that_only_begins_like_sgd_gets_none_of_its_runs(step):
    assert values_of_sgd(Method(step.__name__, step, State, Hyper)) is None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "topology", "values"), [("push_pull", "one_peer", None), ("gossip_sgd", "complete", {})]
)
def test_gossip_is_sgd_only_if_the_workers_agree_whatever_their_curvatures(method, topology, values):
    assert values_of_sgd(method, topology, "quadratic(n=4)") == values


@pytest.mark.exhaustive
def test_no_run_of_sgd_is_made_twice_and_no_method_is_slower_than_its_special_case(monkeypatch):
    made = []

    def counted(runner, run, new_record=Runner.new_record):
        made.append((runner.method.name, run))
        return new_record(runner, run)

    monkeypatch.setattr(Runner, "new_record", counted)
    sgd, *others = vr.compare(["gd", "local_sgd", "ef_sgd"], **QUESTION).studies
    assert len(set(made)) == len(made)
    assert not [run for _, run in made if 1 in (run.settings.get("H"), run.settings.get("delta"))]
    for study in others:
        assert all(own.tuned <= plain.tuned for own, plain in zip(study.points, sgd.points, strict=True))


@pytest.mark.exhaustive
def test_the_shared_runs_are_those_that_the_method_would_make(monkeypatch):
    copy = Method("copy_of_sgd", copy_of_sgd, State, Hyper)
    (shared,) = vr.compare(copy, **QUESTION).studies
    monkeypatch.setattr("verify_rates._job.tuning.network_search.find_sgd_case", lambda _: None)
    (own,) = vr.compare(Method("another_copy", copy_of_sgd, State, Hyper), **QUESTION).studies
    assert [point.tuned for point in shared.points] == [point.tuned for point in own.points]
    assert shared.traces == own.traces

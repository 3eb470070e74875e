"""A question about N steps does not read later ones, where a table has ended or a recursion takes too long."""

import math
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.solvers._tracing.horizon import within
from verify_rates.solvers._tracing.program import Program
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers._unused_arguments import unused_parts
from verify_rates.solvers.method import REGISTRY

pytestmark = pytest.mark.slow

STEPS = 4
HYPER = {"gamma": 0.5}


class State(NamedTuple):
    x: vr.Shared
    y: vr.Shared


class Hyper(NamedTuple):
    gamma: float


def doubling(k):
    """It needs 2^k calls."""
    return 1.0 if k == 0 else doubling(k - 1) * (1 - doubling(k - 1) / 4)


def forwards(k):
    return 1.0 if k == 0 else 0.9 * forwards(k - 1)


def backwards(k):
    return 1.0 if k == STEPS - 1 else 0.9 * backwards(k + 1)


def table(k):
    return (1.0, 0.9, 0.8, 0.7)[k]


def on_plain_numbers(k):
    return doubling(int(k))


def method_with(size, momentum=0.0, compresses_from=math.inf, start=("x", "y")):
    def scheduled(s, w, h, t):
        g = vr.mean(w, vr.grad(w, s.x))
        if compresses_from < math.inf and math.sqrt(t) >= math.sqrt(compresses_from):
            g = vr.compress(w, g)
        return State(s.x - h.gamma * size(t) * g + momentum * (s.x - s.y), s.x)

    return vr.method(state=State, hyper=Hyper, start=start)(scheduled)


@pytest.fixture(autouse=True)
def _unregistered():
    yield
    REGISTRY.pop("scheduled", None)


def forbid_steps_from(end, monkeypatch):
    paths = Program.true_paths

    def guarded(program, h, t):
        if t >= end and not program.ours:
            pytest.fail(f"step {t} is read")  # this is no Exception, so the tracer lets it pass
        return paths(program, h, t)

    monkeypatch.setattr(Program, "true_paths", guarded)


@pytest.mark.parametrize("size", [doubling, forwards, backwards, table, on_plain_numbers])
def test_the_answers_are_those_for_a_list_of_step_sizes(size, monkeypatch):
    forbid_steps_from(STEPS, monkeypatch)
    method, listed = method_with(size), {"gamma": [0.5 * size(t) for t in range(STEPS)]}
    found = vr.worst_case(method, HYPER, steps=STEPS, n=1)
    assert found.upper == pytest.approx(vr.worst_case("gd", listed, steps=STEPS, n=1).upper)
    assert str(found).startswith("exact worst case")

    run = vr.simulate(method, "quadratic", HYPER, steps=STEPS, measures="distance")
    expected = vr.simulate("gd", "quadratic", listed, steps=STEPS, measures="distance")
    assert run.values["distance"] == pytest.approx(expected.values["distance"])
    assert run.bits == pytest.approx(expected.bits)


@pytest.mark.parametrize("question", ["certify", "certify_chain", "potential", "prove", "tune"])
def test_no_other_question_reads_a_later_step(question, monkeypatch):
    forbid_steps_from(STEPS, monkeypatch)
    hyper = {} if question == "tune" else HYPER
    assert getattr(vr, question)(method_with(on_plain_numbers), hyper, steps=STEPS, n=1)


@pytest.mark.parametrize("size", [doubling, backwards, table])
def test_the_start_follows_from_the_steps_that_can_be_read(size, monkeypatch):
    forbid_steps_from(12, monkeypatch)
    assert method_with(size, momentum=0.25, start=None).start == ("x", "y")


def test_a_rate_refuses_a_recursion_after_a_few_steps(monkeypatch):
    forbid_steps_from(12, monkeypatch)
    with pytest.raises(vr.Unsupported, match="no round repeats"):
        vr.rate(method_with(doubling), HYPER, mu=0.1, n=1)


def test_a_long_run_survives_a_recursion_that_is_too_deep_after_its_end():
    assert vr.simulate(method_with(forwards), "quadratic", HYPER, steps=70).bits[0, -1] > 0


def test_a_clock_that_was_cut_short_serves_no_other_question():
    method = method_with(lambda t: 0.5 if t in (0, 1, 2, 3, 50) else 1.0)
    with within(STEPS):
        assert not clock_of(method.program, Hyper(0.5)).complete
    whole = clock_of(method.program, Hyper(0.5))
    assert whole.complete and 50 in whole.times


def test_a_compressor_that_only_later_steps_use_is_neither_refused_nor_called_unused():
    method = method_with(lambda t: 1.0, compresses_from=10)
    with within(STEPS):
        assert unused_parts(["compressor"], method, Hyper(0.5)) == []
    assert vr.simulate(method, "quadratic", HYPER, steps=STEPS, compressor={"downlink": "topk:1"}).steps[-1] == STEPS


@pytest.mark.parametrize("size", [doubling, backwards, table])
def test_code_is_compared_for_the_given_steps(size, monkeypatch):
    def code(x, w):
        for t in range(STEPS):
            x = x - 0.5 * size(t) * sum(w.grad(x, i) for i in range(w.n)) / w.n
            yield x

    forbid_steps_from(12, monkeypatch)
    answer = vr.conforms(code, method_with(size), HYPER, steps=STEPS)
    assert answer or "a small change of the later steps would not show" in str(answer)


@pytest.mark.parametrize("size", [doubling, backwards, table])
def test_a_claim_is_checked_at_its_listed_lengths(size, monkeypatch):
    forbid_steps_from(12, monkeypatch)
    grid = vr.product(L=1, gamma=0.5, N=(2, STEPS))
    stated = {"measure": "function_gap", "bound": "L*V0", "grid": grid, "source": "derived"}
    assert "CERTIFIED" in str(vr.check(vr.Claim("short", "A loose bound.", method=method_with(size), **stated)))

"""The uplink and the downlink may each have a compressor of their own."""

import json
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers.rate_certificates import certificate_of, confirm_rate
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.proofs_check.rate_checker import check_rate
from verify_rates.solvers.method import Method
from verify_rates.theory._worst_case.instances.instance import Instance


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=State, hyper=Hyper)
def both_ways(s, w, h, t):
    sent = vr.compress(w, vr.grad(w, s.x), "uplink")
    return State(s.x - h.gamma * vr.compress(w, vr.mean(w, sent), "downlink"))


HYPER = {"gamma": 0.1}
CLASS = {"mu": 0.5, "n": 4}
LINKS = {"uplink": {"omega": 2}, "downlink": {"delta": 0.75}}


@pytest.fixture(scope="module")
def answer():
    return vr.rate(both_ways, HYPER, compressor=LINKS, **CLASS)


def worst(compressor, **problem):
    return vr.worst_case(both_ways, HYPER, steps=1, measure="distance", compressor=compressor, **CLASS | problem)


@pytest.mark.parametrize(
    ("up", "down", "value"),
    [
        ({"delta": 0.96}, None, (1 - 0.05 * 0.8) ** 2),
        (None, {"delta": 0.75}, (1 - 0.05 * 0.5) ** 2),
        ({"omega": 2}, {"omega": 1}, 1 - 0.1 + 0.05**2 * 3 * 2),
        ({"delta": 0.96}, {"omega": 1}, 1 - 0.1 * 0.8 + 0.04**2 * 2),
    ],
)
def test_a_worst_case_has_the_constants_of_each_link(up, down, value):
    result = worst({"uplink": up, "downlink": down}, n=1)
    assert result.upper == pytest.approx(value, rel=1e-6)
    stored = Instance.from_dict(json.loads(result.instance.to_json()))
    assert stored.replay() == pytest.approx(value, rel=1e-5)


@pytest.mark.slow
@pytest.mark.parametrize("links", [LINKS, {"uplink": {"delta": 0.5}, "downlink": {"omega": 1}}])
def test_a_random_instance_of_two_steps_replays(links):
    result = vr.worst_case(both_ways, HYPER, steps=2, measure="distance", compressor=links, mu=0.5, n=2)
    assert result.instance.replay() == pytest.approx(result.lower, rel=1e-5)
    assert result.upper <= vr.rate(both_ways, HYPER, compressor=links, mu=0.5, n=2).bound(2)


def test_an_instance_must_keep_the_constant_of_the_downlink():
    data = json.loads(worst({"uplink": {"delta": 0.5}, "downlink": {"delta": 0.75}}).instance.to_json())
    data["statement"]["downlink"]["delta"] = 0.9
    with pytest.raises(vr.UsageError, match="compressor's inequality"):
        Instance.from_dict(data).replay()


@pytest.mark.slow
def test_a_rate_covers_the_worst_case_of_both(answer):
    assert answer.factor_lower == pytest.approx((1 - 0.05 * 0.5) ** 2)
    assert answer.factor_lower <= answer.factor < 1
    assert answer.bound(1) >= worst(LINKS).lower


@pytest.mark.slow
def test_one_compressor_with_both_constants_is_a_smaller_class(answer):
    one = vr.rate(both_ways, HYPER, omega=2, delta=0.75, **CLASS)
    assert one.factor < answer.factor_lower
    assert "C is one compressor that has both of these properties" in one.assumptions


@pytest.mark.slow
def test_the_statement_and_the_rule_name_both(answer):
    assert "given the past, E C(v) = v and E||C(v) - v||^2 <= 2 ||v||^2" in answer.assumptions
    assert "||C_down(v) - v||^2 <= (1 - 0.75) ||v||^2" in answer.assumptions
    assert r"\mathcal C_{\mathrm{down}}(\tfrac1n \textstyle\sum_i \mathcal C(" in answer.latex()


@pytest.mark.slow
def test_the_certificate_states_the_downlink(answer):
    assert "E||C_down(v) - v||^2 <= (1 - (3/4)) ||v||^2" in confirm_rate(certificate_of(answer))


@pytest.mark.slow
@pytest.mark.parametrize("downlink", [{"delta": "1/2"}, {"omega": "2"}, {"Delta2": "0"}, {}, None])
def test_a_certificate_with_another_downlink_is_refused(answer, downlink):
    certificate = certificate_of(answer)
    certificate["problem"]["downlink"] = downlink
    if downlink is None:
        del certificate["problem"]["downlink"]
    certificate["sha256"] = seal(certificate)
    with pytest.raises(Refused):
        check_rate(certificate)


@pytest.mark.slow
def test_a_text_names_the_links_and_their_letters(answer):
    typed = vr.rate(
        both_ways, {"gamma": "0.4*delta/(1 + omega)"}, compressor="uplink: omega=2 + downlink: delta=3/4", **CLASS
    )
    assert typed.factor == pytest.approx(answer.factor)


@pytest.mark.slow
@pytest.mark.parametrize(("link", "words"), [("downlink", "compresses a shared vector"), ("down", "takes the link")])
def test_a_step_cannot_give_the_workers_vectors_another_link(link, words):
    def step(s, w, h, t):
        return State(s.x - vr.mean(w, vr.compress(w, vr.grad(w, s.x), link)))

    with pytest.raises(vr.UsageError, match=words):
        vr.rate(Method("mine", step, State, Hyper), HYPER, delta=0.5, **CLASS)
    with pytest.raises(vr.UsageError, match=words):
        vr.simulate(Method("mine", step, State, Hyper), "quadratic", HYPER, steps=1, compressor="topk:1")


@pytest.mark.slow
def test_one_compressor_serves_both_named_links_on_every_engine():
    runs = [
        vr.simulate(both_ways, "quadratic", HYPER, steps=5, compressor="topk:2", engine=engine).values["function_gap"]
        for engine in ("numpy", "numba")
    ]
    assert runs[0] == pytest.approx(runs[1])


def test_a_run_uses_each_compressor():
    problem = vr.get_problem("quadratic", n=3, d=8)

    def top(v, k):
        return np.where(np.abs(v) >= np.sort(np.abs(v))[..., [-k]], v, 0)

    x = np.arange(8.0)
    run = vr.simulate(
        both_ways,
        problem,
        HYPER,
        steps=5,
        x0=x,
        compressor="uplink: topk:50% + downlink: topk:2",
        measures=["distance"],
    )
    for _ in range(5):
        x = x - 0.1 * top(top(problem.grads(x, None), 4).mean(axis=0), 2)
    assert run.values["distance"][0, -1] == pytest.approx(np.sum((x - problem.constants.x_star) ** 2))
    assert run.bits[0, -1] == 5 * 4 * (32 + 3)
    assert run.settings["compressor"] == "uplink: topk(k=4) + downlink: topk(k=2)"


def test_traffic_counts_each_compressor():
    sent = vr.traffic(both_ways, d=1024, n=4, compressor={"uplink": "topk:10", "downlink": "topk:100"})
    assert (sent.up_per_step, sent.down_per_step) == (10 * 42, 100 * 42)


@pytest.mark.parametrize(
    "ask",
    [
        lambda links: vr.rate("cgd", HYPER, compressor=links, d=10, **CLASS),
        lambda links: vr.simulate("cgd", "quadratic", HYPER, steps=1, compressor=links),
        lambda links: vr.traffic("cgd", d=10, n=2, compressor=links),
    ],
)
def test_a_downlink_needs_a_step_that_compresses_at_the_server(ask):
    with pytest.raises(vr.UsageError, match="cgd does not call"):
        ask("uplink: topk:1 + downlink: topk:2")


@pytest.mark.parametrize(
    "ask",
    [
        lambda links: vr.potential(both_ways, HYPER, steps=2, compressor=links, d=10, **CLASS),
        lambda links: vr.certify(both_ways, HYPER, steps=1, compressor=links, d=10, **CLASS),
        lambda links: vr.certify_chain(both_ways, HYPER, steps=2, compressor=links, d=10, **CLASS),
        lambda links: vr.worst_case(both_ways, HYPER, steps=1, compressor=links, d=10, apart=True, **CLASS),
        lambda links: vr.simulate(both_ways, "quadratic", HYPER, steps=1, compressor=links, engine="numba"),
        lambda links: vr.timeline(both_ways, compute=1, latency=1, bandwidth=1e6, size=1e3, compressor=links),
    ],
)
def test_no_other_reading_takes_one_compressor_for_both(ask):
    with pytest.raises((vr.UsageError, vr.Unsupported), match="for each link"):
        ask("uplink: topk:1 + downlink: topk:2")


@pytest.mark.parametrize(
    "links", ["uplink: topk:1 + uplink: topk:2", "downlink:", {"uplink": "topk:1", "down": "topk:1"}]
)
def test_links_that_cannot_be_read_are_refused(links):
    with pytest.raises(vr.UsageError, match="link"):
        vr.traffic(both_ways, d=10, n=2, compressor=links)

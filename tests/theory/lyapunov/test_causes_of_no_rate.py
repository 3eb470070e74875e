"""Where there is no rate, the answer names the cause: a schedule that diverges, a drift, a weight decay."""

import re
from typing import NamedTuple

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.proof.rate_choice import Bounds


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "hyper", "said"),
    [
        ("nesterov", {"gamma": "1.9/L", "beta": "t/(t+3)"}, "diverges.*tends to 4.87"),
        ("gd", {"gamma": "(2*t+1)/20"}, "diverges.*has no limit"),
        ("gd", {"gamma": "(t+1)/10"}, "no bound.*has no limit"),  # step 9 lands on the minimiser
        ("gd", {"gamma": "3*(t+1)/(t+10**6)"}, "no bound.*late rounds are unstable.*tends to"),
    ],
)
def test_a_schedule_that_diverges_is_named(method, hyper, said):
    assert re.match(said, " ".join(str(vr.rate(method, hyper, workers=1)).split()))


@pytest.mark.slow
def test_no_factor_is_searched_for_a_method_that_keeps_the_mean(monkeypatch):
    """Its factor of 1 is rounded down, which is no progress."""
    monkeypatch.setenv("VERIFY_RATES_KEEP_THEOREMS", "0")
    monkeypatch.setattr(Bounds, "_best_of", lambda *_: pytest.fail("a program was solved"))
    answer = vr.rate("resource_agent", {"gamma": 0.2}, mu=0.5, sigma2=1, delta=0.75, mixing=0.5, workers=4)
    assert not answer.ok


class State(NamedTuple):
    x: vr.PerWorker
    q: vr.PerWorkerQueue


class Hyper(NamedTuple):
    gamma: float
    tau: int = 2


def late_average(s, w, h, t):
    q, late = vr.delay(w, s.q, vr.spread(w, vr.mean(w, s.x)) - s.x)
    return State(x=s.x - h.gamma * vr.grad(w, s.x) + late, q=q)


@pytest.mark.exhaustive(in_ci=["d_psgd-1-graph1-A smaller step size may mend that"])
@pytest.mark.parametrize(
    ("method", "gamma", "graph", "remedy"),
    [
        (Method("late_average", late_average, State, Hyper), 0.05, {}, "a smaller step size is no cure"),
        ("d_psgd", 1, {"mixing": (-0.5, 0.5)}, "A smaller step size may mend that"),
    ],
)
def test_a_drift_is_named_with_its_remedy(method, gamma, graph, remedy):
    why = vr.rate(method, {"gamma": gamma}, mu=0.1, zeta2_star=1, workers=4, **graph).why
    assert "the workers drift apart" in why
    assert remedy in why


@pytest.mark.slow
@pytest.mark.parametrize(("gamma", "factor"), [(0.2, "1.44"), (1e-5, "1 + 2e-05")])
def test_no_smaller_step_is_advised_against_a_drift_at_every_step(gamma, factor):
    """The nodes add 3 W times their updates, so at the eigenvalue -1/3 their differences grow by 1 + gamma L."""
    why = vr.rate("aet_sgd", {"gamma": gamma}, mu=0.1, zeta2_star=1, workers=4, mixing=(-1 / 3, 1 / 3)).why
    assert f"by the factor {factor} in a round. A smaller step size only slows that down." in why


class Model(NamedTuple):
    x: vr.Shared


@pytest.mark.parametrize(
    ("direction", "cause"),
    [
        (lambda w, x: vr.mean(w, vr.grad(w, x)) + 0.01 * x, "as a weight decay does.*add wd to L and to mu"),
        (lambda w, x: vr.compress(w, vr.mean(w, vr.grad(w, x)) + 0.01 * x), "compresses .* the model"),
    ],
)
def test_a_weight_decay_is_named(direction, cause):
    method = Method("decaying", lambda s, w, h, t: Model(s.x - h.gamma * direction(w, s.x)), Model, Hyper)
    with pytest.raises(vr.Unsupported, match=cause):
        vr.rate(method, {"gamma": 0.5}, mu=0.1, workers=1, **({"delta": 0.5} if "compresses" in cause else {}))


@pytest.mark.slow
def test_weights_that_a_root_has_rounded_are_no_weight_decay():
    def rate_with(mix):
        def step(s, w, h, t):
            return Model(mix(s.x, s.x - vr.mean(w, vr.grad(w, s.x)), h.gamma**0.5))

        return vr.rate(Method("mixing", step, Model, Hyper), {"gamma": 0.1}, mu=0.1, workers=1)

    with pytest.raises(vr.Unsupported, match="only up to rounding"):
        rate_with(lambda x, z, a: a**2 * x + (1 - 0.1) * z)
    as_difference = rate_with(lambda x, z, a: x + a / (1 + a) * (z - x)).factor
    assert rate_with(lambda x, z, a: (x + a * z) / (1 + a)).factor == as_difference < 1


def test_a_refusal_says_that_it_is_one_and_what_to_do():
    done = CliRunner().invoke(main, ["worst-case", "dgc", "gamma=0.1", "beta=0.9", "--steps", "1", "--delta", "0.5"])
    assert done.exit_code == 2
    assert done.output.startswith("verify-rates: not supported: ")
    assert "simulate" in done.output

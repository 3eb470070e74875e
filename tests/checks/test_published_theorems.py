"""Published theorems, typed as we read them.  That a reading is refuted says nothing about the paper's own text."""

from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.checks._base.verdicts import PASSES, Verdict

pytestmark = pytest.mark.exhaustive


class OneModel(NamedTuple):
    x: vr.Shared


class OwnModels(NamedTuple):
    x: vr.PerWorker


class Tracked(NamedTuple):
    x: vr.PerWorker
    z: vr.PerWorker


class Step(NamedTuple):
    gamma: float


class Averaging(NamedTuple):
    gamma: float
    alpha: float


def server_subgradient(s, w, h, t):
    return OneModel(x=s.x - h.gamma * vr.mean(w, vr.grad(w, s.x)))


def step_then_mix(s, w, h, t):
    return OwnModels(x=vr.gossip(w, s.x - h.gamma * vr.grad(w, s.x)))


def averaged_proximal_steps(s, w, h, t):
    y = vr.prox(w, s.x - h.gamma * s.z, h.gamma, of="h")
    x = (1 - h.alpha) * s.x + h.alpha * y
    z = (1 - h.alpha) * s.z + h.alpha * vr.grad(w, s.x)
    return Tracked(x=vr.gossip(w, x), z=vr.gossip(w, z))


def gradient_mapping(s, w, h):
    x = vr.mean(w, s.x)
    return vr.sqnorm(w, x - vr.prox(w, x - h.gamma * vr.grad(w, x, of="f"), h.gamma, of="h")) / h.gamma**2


def dissimilarity(x, w, *, B):
    g = vr.full_grad(w, x)
    return vr.sqnorm(w, g) - B**2 * vr.sqnorm(w, vr.mean(w, g))


def neighbourhood(x, w):
    return vr.sqnorm(w, vr.gossip(w, vr.grad(w, x)) - vr.spread(w, vr.mean(w, vr.full_grad(w, x))))


def checked(source, **fields):
    return vr.check([vr.Claim("theirs.1", "A published theorem.", source=source, **fields)], jobs=1)["theirs.1"]


def diminishing_steps(**fields):
    return checked(
        "PMLR 286, ibrahim25a, Theorem 2",
        method=vr.method(state=OneModel, hyper=Step)(server_subgradient),
        measure="function_gap",
        take="best",
        steps="O(1/eps**2)",
        setting=vr.Setting("convex_lipschitz", per_worker=True, weights=True),
        **fields,
    )


def test_a_count_for_harmonic_step_sizes_is_refuted():
    """With the slope 1/(2 log N), the gap stays at 1/(4 log N), so C must exceed sqrt(N)/(4 log N)."""
    result = diminishing_steps(lets={"gamma": "1/(t + 1)"})
    assert result.verdict is Verdict.REFUTED
    assert result.witness["point"]["N"] > 10**7


def test_a_count_for_constant_local_steps_is_refuted():
    result = checked(
        "PMLR 286, ma25a, Proposition 1, without the penalty",
        method="local_sgd",
        measure="grad_norm",
        steps="T = O(1/eps**2)",
        letters={"T": "N/H", "M": "H", "eta": "gamma"},
        when=("eta <= O(1/M)", "B >= 1", "G2 > 0"),
        assume={"apart": dissimilarity},
        setting=vr.Setting("smooth", per_worker=True),
    )
    assert result.verdict is Verdict.REFUTED
    assert result.replay().reproduced


@pytest.mark.thinned(1)
@pytest.mark.parametrize(("divisor", "is_true"), [("sqrt(n*K)", True), ("(n*K)", False)])
def test_averaged_proximal_steps_for_a_large_number_of_steps(divisor, is_true):
    result = checked(
        "PMLR 216, xiao23a, Theorem 1",
        method=vr.method(state=Tracked, hyper=Averaging, start=("x",))(averaged_proximal_steps),
        measure=gradient_mapping,
        take="mean",
        letters={"K": "N"},
        lets={"gamma": "Θ(1/L)", "alpha": "Θ(sqrt(n/K))", "mix": "(1 + rho)*rho/(1 - rho)**2"},
        bound=f"O((F0/gamma + sigma2)/{divisor} + n*(sigma2 + zeta2_sup/gamma**2)*mix/K)",
        when=("K large enough",),
        setting=vr.Setting("f: smooth + h: convex", noise=True, per_worker=True, one_matrix=True),
    )
    assert (result.verdict in PASSES) == is_true


@pytest.mark.parametrize(("factor", "verdicts"), [(89, PASSES), (0, [Verdict.REFUTED])])
def test_gossip_under_neighbourhood_heterogeneity(factor, verdicts):
    result = checked(
        "PMLR 206, le-bars23a, Theorem 1",
        method=vr.method(state=OwnModels, hyper=Step)(step_then_mix),
        measure="function_gap",
        take="mean",
        letters={"T": "N", "p": "1 - rho", "r0": "R2", "eta": "gamma"},
        steps=f"T >= 36*sigma2*r0/(n*eps**2) + {factor}*sqrt(L*tau2)*r0/(p*eps**1.5) + 24*L*r0/(p*eps)",
        exists={"eta": "eta <= p/(8*L)"},
        assume={"tau2": neighbourhood},
        when=("mu == 0",),
        setting=vr.Setting(noise=True, per_worker=True),
    )
    assert result.verdict in verdicts

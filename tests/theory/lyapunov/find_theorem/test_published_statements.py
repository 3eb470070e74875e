"""Statements of the published order, as a user would claim them.  Their constants are generous ones of our own."""

import json
from dataclasses import replace
from functools import cache, partial

import pytest

from verify_rates.checks._by_theorem.scope import Source, scope_of
from verify_rates.theory.claims import Claim, Setting

STRONG = Setting(per_worker=True, noise=True)
NONCONVEX = Setting(functions="smooth", per_worker=True, noise=True)
UNBIASED = {"compressor": "unbiased", "per_worker": True}
OF_GRADIENTS = {"measure": "grad_norm", "take": "mean", "initial": "function_gap"}
MEMORY = {"beta": "1/(1 + omega)"}
stated = partial(Claim, source="derived")

STATEMENTS = {
    claim.id: claim
    for claim in (
        stated(
            "scaffnew",
            "Scaffnew needs kappa + 1/p^2 steps.",
            method="scaffnew",
            measure="distance",
            setting=STRONG,
            bound="(1 - gamma*mu)**N*(V0 + gamma**2*zeta2_star/p**2) + gamma*sigma2/mu",
            when=("gamma <= 1/L", "gamma*mu <= p**2"),
        ),
        stated(
            "diana.strong",
            "DIANA needs omega + kappa (1 + omega/n) steps.",
            method="diana",
            measure="distance",
            setting=Setting(noise=True, **UNBIASED),
            bound="(1 - gamma*mu/2)**N*(2*V0 + 16*gamma**2*(1 + omega)**2*zeta2_star/n)"
            " + 16*gamma*(1 + omega)*sigma2/(mu*n)",
            lets=MEMORY,
            when=("gamma*L*(1 + 6*omega/n) <= 1/8", "gamma*mu <= 1/(4*(1 + omega))"),
        ),
        stated(
            "diana.nonconvex",
            "DIANA needs 1 + omega^1.5/sqrt(n) times the steps of SGD.",
            method="diana",
            setting=Setting(functions="smooth", noise=True, **UNBIASED),
            bound="(4*V0/gamma + 8*gamma*L*(1 + omega)**2*zeta2_sup)/N + 8*gamma*L*(1 + omega)*sigma2/n",
            lets=MEMORY,
            when=("gamma*L*(1 + (1 + omega)**(3/2)/sqrt(n)) <= 1/8",),
            **OF_GRADIENTS,
        ),
        stated(
            "marina.warm",
            "MARINA needs 1 + sqrt(omega/(p n)) times the steps of gradient descent.",
            method="marina",
            setting=Setting(functions="smooth", **UNBIASED),
            bound="4*V0/(gamma*N)",
            lets={"warm": "1"},
            when=("gamma*L*(1 + sqrt(omega/(p*n))) <= 1/4",),
            **OF_GRADIENTS,
        ),
        stated(
            "marina.cold",
            "From the estimate 0, MARINA needs 1/p + sqrt(omega/(p n)) times the steps of gradient descent.",
            method="marina",
            setting=Setting(functions="smooth", **UNBIASED),
            bound="8*V0/(gamma*N)",
            when=("gamma*L*(1/p + sqrt(omega/(p*n))) <= 1/4",),
            **OF_GRADIENTS,
        ),
        stated(
            "fedavg",
            "FedAvg with a coin for each worker needs no 1/p, if p n >= 1.",
            method="fedavg",
            setting=NONCONVEX,
            bound="8*V0/(gamma*N) + 8*gamma*L*(sigma2 + H*zeta2_sup)/(p*n) + 8*gamma**2*L**2*H*(sigma2 + H*zeta2_sup)",
            when=("gamma*L*H*(1 + 1/(p*n)) <= 1/8",),
            **OF_GRADIENTS,
        ),
        stated(
            "gradient_tracking",
            "Gradient tracking has no heterogeneity in its floor.",
            method="gradient_tracking",
            setting=NONCONVEX,
            bound="(8*V0/gamma + 64*gamma**2*L**2*zeta2_sup/q**4)/N"
            " + 8*gamma*L*sigma2/n + 64*gamma**2*L**2*sigma2/q**4",
            lets={"q": "1 - sqrt(rho)"},
            when=("gamma*L <= q**2/16",),
            **OF_GRADIENTS,
        ),
    )
}
STATEMENTS["fedavg"] = replace(STATEMENTS["fedavg"], lets={"H": "2"})
STATEMENTS["marina.tight"] = replace(
    STATEMENTS["marina.warm"], bound="2*V0/(gamma*N)", when=("gamma*L*(1 + sqrt(omega/(p*n))) <= 1",)
)
COIN = " with 0 < p <= 1"
SCOPES = {
    "scaffnew": COIN,
    "diana.strong": "",
    "diana.nonconvex": "",
    "marina.warm": COIN,
    "marina.tight": COIN,
    "marina.cold": f"{COIN} at warm = 0",
    "fedavg": f"{COIN} at alpha = 1, after whole rounds",
    "gradient_tracking": " with symmetric mixing matrices that each meet rho",
}


@cache
def searched(name):
    return scope_of(STATEMENTS[name], Source({}, seconds=600))


@pytest.mark.exhaustive(in_ci=["marina.warm"])
@pytest.mark.parametrize("name", SCOPES)
def test_it_is_proved_for_all_parameters(name):
    assert searched(name).text == "for all parameters" + SCOPES[name]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "change"),
    [
        ("marina.tight", {"lets": {"warm": "0"}}),
        ("marina.tight", {"bound": "1.9*V0/(gamma*N)"}),
        ("marina.tight", {"when": ("gamma*L*(1 + sqrt(omega/n)) <= 1",)}),
        ("marina.tight", {"when": ("gamma*L*(1/2 + sqrt(omega/(p*n))) <= 1",)}),
        ("diana.nonconvex", {"when": ("gamma*L*(1 + (1 + omega)/sqrt(n)) <= 1/8",)}),
        ("diana.nonconvex", {"when": ("gamma*L*(1 + (1 + omega)**(3/2)/n) <= 1/8",)}),
        ("diana.nonconvex", {"when": ("gamma*L*(1 - (1 + omega)**(3/2)/sqrt(n)) <= 1/8",)}),
        ("diana.nonconvex", {"bound": STATEMENTS["diana.nonconvex"].bound + "**2"}),
        ("diana.strong", {"when": STATEMENTS["diana.strong"].when[:1]}),
    ],
)
def test_its_proof_does_not_pass_for_a_stronger_claim(name, change, tmp_path):
    kept = {part: tmp_path / f"{part}.json" for part in searched(name).certificates}
    for part, path in kept.items():
        path.write_text(json.dumps(searched(name).certificates[part]))
    assert scope_of(STATEMENTS[name], Source(kept))
    assert scope_of(replace(STATEMENTS[name], **change), Source(kept)) is None

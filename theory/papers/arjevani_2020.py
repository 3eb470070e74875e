"""Delayed gradient descent on quadratics (arXiv 1806.10188).  The claim ``thm1`` is Theorem 2 of the published text."""

from verify_rates.theory._tightness.shared_settings import around
from verify_rates.theory.claims import Claim, Paper, Setting
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "A Tight Convergence Analysis for Stochastic Gradient Descent with Delayed Updates",
    "arXiv 1806.10188",
    kind="convergence",
)

CLAIMS = [
    Claim(
        "arjevani_2020.thm1",
        "Gradient descent with gradients tau steps late on quadratics: "
        "f(x_t)-f* <= 5*L*(1-gamma*mu)^(2*(t+1))*||x_0-x*||^2.",
        method="dd_ef_sgd",
        measure="function_gap",
        bound="5*L*(1-gamma*mu)**(2*(N+1))*V0",
        lets={"delta": "1", "gamma": "c/(20*L*(tau+1))"},
        when=("gamma <= 1/(20*L*(tau+1))", "N >= (tau+1)*log(2*(tau+1))"),
        setting=Setting(functions="quadratic", n=1, compressor="contractive"),
        grid=around(dict(L=1, mu=0.1, tau=1, c=1, N=6), dict(mu=0), dict(mu=0.9), dict(N=3), dict(tau=2)),
        source=Source("Arjevani, Shamir and Srebro 2020", "Theorem 2", Reading.PAPER, "ALT 2020, PMLR 117"),
    ),
]

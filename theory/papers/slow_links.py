"""Our own results on methods for slow links: DiLoCo and its relatives.
docs/outer.md has the whole map of outer settings.
"""

from __future__ import annotations

from verify_rates.support.later import later
from verify_rates.theory.claims import Claim, Paper, Setting, claim, product
from verify_rates.theory.protocols.evidence import Found

with later():
    from verify_rates.theory.lyapunov.contraction import contraction

PAPER = Paper("Methods for slow links", kind="convergence")

CLAIMS = [
    Claim(
        "slow_links.1",
        "If the workers share a minimiser, Gossip-PGA shrinks the distance as fast as gradient descent, on any graph.",
        method="gossip_pga",
        measure="distance",
        bound="(1 - gamma*mu)**(2*N)*V0",
        lets={"gamma": "1/L"},
        setting=Setting(per_worker=True, shared_minimiser=True),
        grid=product(L=1, mu=0.1, H=(2, 3), N=3, rho=0.5),
        source="derived",
    )
]


@claim(
    "slow_links.2",
    "DiLoCo with four SGD steps of 0.5/L and mu = L/10 contracts by 0.875 a round at the usual outer setting, "
    "and by 0.351 at 1.35/0.32.",
    method="diloco",
    kind="table",
    grid=({"alpha": 0.7, "beta": 0.9, "factor": 0.875}, {"alpha": 1.35, "beta": 0.32, "factor": 0.351}),
    covers="numbers",
)
def outer_settings(alpha: float, beta: float, factor: float) -> Found:
    found = contraction("diloco", {"gamma": 0.5, "H": 4, "alpha": alpha, "beta": beta, "adam": 0}, mu=0.1)
    return Found(found.lower, found.upper, factor, proves=found.rigorous)

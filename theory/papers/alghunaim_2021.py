"""Exact diffusion without a proximal term, from memory."""

from verify_rates.theory._tightness.shared_settings import NETWORK, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "Decentralized Proximal Gradient Algorithms with Linear Convergence Rates", "arXiv 1909.06479", kind="convergence"
)


CLAIMS = [
    Claim(
        "alghunaim_2021.ed",
        "Exact diffusion with second eigenvalue s: "
        "squared distances shrink by max(1-gamma*mu*(2-gamma*L), (1+s)/2) a step.",
        method="exact_diffusion",
        measure="contraction",
        bound="Max(1-gamma*mu*(2-gamma*L), (1+sqrt(rho))/2)",
        lets={"gamma": "c*2/L"},
        when=("gamma < 2/L", "mu > 0"),
        setting=NETWORK,
        grid=around(dict(L=1, mu=0.1, rho=0.25, c=0.5), dict(c=0.99), dict(c=0.05), dict(rho=0), dict(rho=0.81)),
        source=Source("Alghunaim, Ryu, Yuan and Sayed 2021", "Theorem 1", Reading.MEMORY),
    )
]

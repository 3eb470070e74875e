"""Cooperative SGD (arXiv 1808.07576): local SGD on identical, non-convex data."""

from verify_rates.theory._tightness.shared_settings import NOISY_NONCONVEX, WAVES
from verify_rates.theory.claims import Claim, Paper, product
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "Cooperative SGD: A Unified Framework for the Design and Analysis of Communication-Efficient SGD Algorithms",
    "arXiv 1808.07576",
    kind="convergence",
)

CLAIMS = [
    Claim(
        "wang_2018.pasgd",
        "Local SGD on identical, non-convex data: the mean squared gradient norm is at most "
        "2*(f(x_0)-f*)/(gamma*T) + gamma*L*sigma2/n + gamma^2*L^2*sigma2*(H-1).",
        method="local_sgd",
        measure="grad_norm",
        take="mean",
        initial="function_gap",
        bound="2*V0/(gamma*N) + gamma*L*sigma2/n + gamma**2*L**2*sigma2*(H-1)",
        lets={"gamma": "c*2/(L*(1 + sqrt(1 + 4*H*(H-1))))"},
        when=("gamma*L + gamma**2*L**2*H*(H-1) <= 1", "zeta2_sup == 0", "floor(N/H) == N/H"),
        setting=NOISY_NONCONVEX,
        grid=product(L=1, n=4, H=(2, 1, 4), sigma2=1, zeta2_sup=0, c=(1, 0.1), N=4),
        runs=({"problem": {**WAVES, "shift": 0.0}, "c": 1, "H": 4, "N": 40},),
        source=Source("Wang and Joshi 2018", "Corollary 2", Reading.PAPER, "JMLR 22"),
    ),
]

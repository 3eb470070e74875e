"""Tighter theory for local SGD (arXiv 1909.04746)."""

from verify_rates.theory._tightness.shared_settings import NOISY, QUADRATICS, around
from verify_rates.theory.claims import Claim, Paper, product
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "Tighter Theory for Local SGD on Identical and Heterogeneous Data", "arXiv 1909.04746", kind="convergence"
)

SOURCE = "Khaled, Mishchenko and Richtarik 2020"
SLIDES = "the first author's slides for the FLOW seminar"
ALIKE = {"problem": {**QUADRATICS, "zeta2_star": 0.0}}

CLAIMS = [
    Claim(
        "khaled_2020.thm1",
        "Local SGD on identical, strongly convex data: "
        "||x_T-x*||^2 <= (1-gamma*mu)^T*||x_0-x*||^2 + gamma*sigma2/(mu*n) + 2*gamma^2*L*(H-1)*sigma2/mu.",
        method="local_sgd",
        measure="distance",
        bound="(1-gamma*mu)**N*V0 + gamma*sigma2/(mu*n) + 2*gamma**2*L*(H-1)*sigma2/mu",
        lets={"gamma": "c/(4*L)"},
        when=("gamma <= 1/(4*L)", "zeta2_sup == 0"),
        setting=NOISY,
        grid=around(
            dict(L=1, mu=0.1, n=4, H=2, N=4, c=1, sigma2=1, zeta2_sup=0),
            dict(mu=0.9),
            dict(c=0.1),
            dict(H=1),
            dict(n=1, N=8),
        ),
        runs=({**ALIKE, "c": 1, "H": 5, "N": 40},),
        source=Source(SOURCE, "Theorem 1", Reading.MEMORY),
    ),
    Claim(
        "khaled_2020.thm2",
        "Local SGD on identical, convex data: "
        "f(average)-f* <= 2*||x_0-x*||^2/(gamma*T) + 2*gamma*sigma2/n + 4*gamma^2*L*(H-1)*sigma2.",
        method="local_sgd",
        measure="function_gap",
        take="average_iterate",
        bound="2*V0/(gamma*N) + 2*gamma*sigma2/n + 4*gamma**2*L*(H-1)*sigma2",
        lets={"gamma": "c/(4*L)"},
        when=("gamma <= 1/(4*L)", "zeta2_sup == 0"),
        setting=NOISY,
        grid=product(L=1, n=4, H=2, sigma2=1, zeta2_sup=0, c=(1, 0.1), N=(4, 8)),
        runs=({**ALIKE, "c": 1, "H": 5, "N": 40},),
        source=Source(SOURCE, "Theorem 2", Reading.SECOND_HAND, f"{SLIDES}; the step limit is from memory"),
    ),
    Claim(
        "khaled_2020.thm5",
        "Let s2 = zeta2_star + sigma2, which bounds the mean squared stochastic gradient at x*."
        " Local SGD on different convex data has f(average)-f* <= 4*||x_0-x*||^2/(gamma*T) + 20*gamma*s2/n "
        "+ 16*gamma^2*L*(H-1)^2*s2.",
        method="local_sgd",
        measure="function_gap",
        take="average_iterate",
        bound="4*V0/(gamma*N) + (20*gamma/n + 16*gamma**2*L*(H-1)**2)*(zeta2_star + sigma2)",
        lets={"gamma": "c*Min(1/(4*L), 1/(8*L*Max(H-1, 1/2)))"},
        when=("gamma <= 1/(4*L)", "8*gamma*L*(H-1) <= 1"),
        setting=NOISY,
        grid=around(
            dict(L=1, n=2, H=2, N=4, zeta2_star=1, sigma2=1, c=1),
            dict(H=1, zeta2_star=0),
            dict(n=10, c=0.1),
            dict(H=4),
        ),
        source=Source(SOURCE, "Theorem 5", Reading.SECOND_HAND, SLIDES),
    ),
]

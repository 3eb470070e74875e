"""D-PSGD on non-convex functions, from memory. The paper's D1 and D2 are a and b here. D1 is 0 at c = 1.

Theorem 1 has a second nonnegative term on its left side. The claim leaves it out.
"""

from dataclasses import replace

from verify_rates.theory._tightness.shared_settings import NOISY_NONCONVEX, WAVES, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper("Can Decentralized Algorithms Outperform Centralized Algorithms?", "arXiv 1705.09056", kind="convergence")

SOURCE = "Lian et al. 2017"


CLAIMS = [
    Claim(
        "lian_2017.thm1",
        "D-PSGD: D1 times the mean squared gradient norm is at most "
        "(f(x_0)-f*)/(gamma*T) + gamma*L*sigma2/(2*n) + gamma^2*L^2*n/D2*(sigma2/(1-rho) "
        "+ 9*zeta2_sup/(1-sqrt(rho))^2).",
        method="d_psgd",
        measure="grad_norm",
        take="mean",
        initial="function_gap",
        setting=replace(NOISY_NONCONVEX, one_matrix=True),
        bound="(V0/(gamma*N) + gamma*L*sigma2/(2*n) + gamma**2*L**2*n/b*(sigma2/(1-rho) + 9*zeta2_sup/q**2))/a",
        lets={
            "q": "1-sqrt(rho)",
            "gamma": "c*q/(6*L*sqrt(n))",
            "b": "1 - 18*gamma**2*n*L**2/q**2",
            "a": "1/2 - 9*gamma**2*L**2*n/(q**2*b)",
        },
        when=("b > 0", "a > 0", "rho < 1"),
        grid=around(
            dict(L=1, n=2, rho=0.25, N=4, c=0.5, zeta2_sup=1, sigma2=1),
            dict(c=0.9),
            dict(rho=0.81),
            dict(rho=0),
        ),
        runs=({"problem": WAVES, "topology": "ring", "c": 0.5, "N": 100},),
        source=Source(SOURCE, "Theorem 1", Reading.MEMORY),
    ),
    Claim(
        "lian_2017.cor2",
        "D-PSGD at gamma = 1/(2*L + sigma*sqrt(T/n)), for large T: the mean squared gradient norm is at most "
        "8*(f(x_0)-f*)*L/T + (8*(f(x_0)-f*) + 4*L)*sigma/sqrt(n*T).",
        method="d_psgd",
        measure="grad_norm",
        take="mean",
        initial="function_gap",
        setting=NOISY_NONCONVEX,
        bound="8*F0*L/N + (8*F0 + 4*L)*sqrt(sigma2/(n*N))",
        lets={"q": "1-sqrt(rho)", "gamma": "1/(2*L + sqrt(sigma2*N/n))"},
        when=(
            "N*sigma2*q**2 >= 72*L**2*n**2",
            "N*sigma2**3*(F0+L)**2 >= 4*L**4*n**5*(sigma2/(1-rho) + 9*zeta2_sup/q**2)**2",
        ),
        grid=around(dict(L=1, n=2, rho=0.25, N=4, zeta2_sup=1, sigma2=288), dict(rho=0, sigma2=72)),
        runs=({"problem": {**WAVES, "sigma2": 40.0}, "topology": "ring", "N": 150},),
        source=Source(SOURCE, "Corollary 2", Reading.MEMORY),
    ),
]

"""Local SGD with local momentum.  We recall the theorem only roughly, so the powers of 1 - beta are uncertain."""

from verify_rates.theory._tightness.shared_settings import NOISY_NONCONVEX, WAVES, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "On the Linear Speedup Analysis of Communication Efficient Momentum SGD for Distributed Non-Convex Optimization",
    "arXiv 1905.03817",
    kind="convergence",
)


CLAIMS = [
    Claim(
        "yu_2019b.thm1",
        "Local SGD with momentum on non-convex functions: the mean squared gradient norm is at most "
        "2*(1-beta)*(f(x_0)-f*)/(gamma*T) + (L*gamma*sigma2/n + 4*L^2*gamma^2*H*sigma2 "
        "+ 9*L^2*gamma^2*H^2*zeta2_sup)/(1-beta)^2.",
        method="local_momentum",
        measure="grad_norm",
        take="mean",
        initial="function_gap",
        setting=NOISY_NONCONVEX,
        bound="2*(1-beta)*V0/(gamma*N) + (L*gamma*sigma2/n + L**2*gamma**2*H*(4*sigma2 + 9*H*zeta2_sup))/(1-beta)**2",
        lets={"gamma": "c*Min((1-beta)**2/(1+beta), (1-beta)/(6*H))/L"},
        when=("gamma*L <= (1-beta)**2/(1+beta)", "6*L*gamma*H <= 1-beta"),
        grid=around(
            dict(L=1, n=2, H=2, N=4, c=1, beta=0.5, zeta2_sup=1, sigma2=1),
            dict(beta=0.9),
            dict(H=1, beta=0),
            dict(H=4),
        ),
        runs=({"problem": WAVES, "c": 1, "beta": 0.5, "H": 2, "N": 60},),
        source=Source("Yu, Jin and Yang 2019", "Theorem 1", Reading.MEMORY),
    )
]

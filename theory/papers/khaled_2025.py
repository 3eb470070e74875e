"""Local SGD with outer steps on identical data.

We read the methods and the conditions in the NeurIPS 2025 text. Our copy has lost its displayed formulas.
So we rebuilt the first terms from the proofs, and the noise terms are from memory: the paper's constants may differ.

Our version of Theorem 2 is false for beta near 1. The momentum needs about 1/(1 - beta) rounds to build up, and our
bound has no term for this time. That says nothing about the bound that the paper prints.
"""

from typing import Any

from verify_rates.solvers.words import gap
from verify_rates.theory._tightness.shared_settings import NOISY, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "Understanding Outer Optimizers in Local SGD: Learning Rates, Momentum, and Acceleration",
    "arXiv 2509.10439",
    kind="convergence",
)

SOURCE = "Khaled et al. 2025"
WHOLE = "floor(N/H) == N/H"
ALIKE = "zeta2_sup == 0"
EXAMPLE = dict(L=1, n=4, H=2, N=4, c=1, sigma2=1, zeta2_sup=0)
EXACT = dict(n=1, N=8, sigma2=0)
_PARABOLA = {"name": "quadratic", "n": 1, "d": 1, "L": 1.0, "mu": 1.0, "sigma2": 0.001}
_SLOW_START = dict(problem=_PARABOLA, H=1, N=320, c=1, alpha=1, beta=0.9999)


def output_gap(s: Any, w: Any, h: Any) -> Any:
    """``f(y) - f*`` at the mean model of the last round."""
    return gap(w, s.y)


CLAIMS = [
    Claim(
        "khaled_2025.thm1",
        "Local SGD with outer step alpha, one convex function: "
        "f(average)-f* <= 2*||x_0-x*||^2/(alpha*gamma*H*R) + 8*gamma*max(alpha, 1)*sigma2/n"
        " + 12*L*gamma^2*H*sigma2.",
        method="fedavg",
        measure="function_gap",
        take="average_iterate",
        bound="2*V0/(alpha*gamma*N) + 8*gamma*Max(alpha, 1)*sigma2/n + 12*L*gamma**2*H*sigma2",
        lets={"gamma": "c/(4*L*(1 + Max(alpha-1, 0)*H))"},
        when=("gamma*L*(1 + Max(alpha-1, 0)*H) <= 1/4", "alpha > 0", WHOLE, ALIKE),
        setting=NOISY,
        grid=around(EXAMPLE | dict(alpha=2), dict(alpha=1), dict(alpha=0.25), EXACT | dict(H=4), dict(c=0.1)),
        source=Source(SOURCE, "Theorem 1, bound rebuilt", Reading.MEMORY),
        domain={"p": [1.0]},
    ),
    Claim(
        "khaled_2025.thm2",
        "Local SGD with outer momentum, one convex function: "
        "f(average)-f* <= 2*||x_0-x*||^2/(a*gamma*H*R) + 8*gamma*(max(a, 1) + a*beta)*sigma2/n"
        " + 12*L*gamma^2*H*sigma2, where a = alpha/(1-beta).",
        method="slowmo",
        measure="function_gap",
        take="average_iterate",
        bound="2*V0/(a*gamma*N) + 8*gamma*(Max(a, 1) + a*beta)*sigma2/n + 12*L*gamma**2*H*sigma2",
        lets={"a": "alpha/(1-beta)", "gamma": "c/(L*Max(4*(1 + Max(a-1, 0)*H), 16*a*beta*H))"},
        when=("gamma*L*(1 + Max(a-1, 0)*H) <= 1/4", "gamma*a*beta*L*H <= 1/16", "alpha > 0", WHOLE, ALIKE),
        setting=NOISY,
        grid=around(EXAMPLE | dict(alpha=1, beta=0.5), dict(beta=0.1), dict(alpha=0.7, beta=0.9), EXACT | dict(H=4)),
        runs=(_SLOW_START,),
        expect="fails",
        source=Source(SOURCE, "Theorem 2, bound rebuilt", Reading.MEMORY),
    ),
    Claim(
        "khaled_2025.thm3",
        "Local SGD with outer acceleration, one convex function: "
        "f(y_R)-f* <= 2*||x_0-x*||^2/(alpha*gamma*H*R*(R+1))"
        " + R*gamma*sigma2/2*((alpha + L*gamma*H)/n + (L*gamma*H)^2).",
        method="outer_accelerated",
        measure=output_gap,
        bound="2*V0/(alpha*gamma*N*(N/H+1)) + N/H*gamma*sigma2/2*((alpha + L*gamma*H)/n + (L*gamma*H)**2)",
        lets={"gamma": "c/(2*L)"},
        when=("2*gamma*L <= 1", "alpha <= 1", "alpha > 0", WHOLE, ALIKE),
        setting=NOISY,
        grid=around(
            EXAMPLE | dict(alpha=1), dict(alpha=0.25), dict(H=4), dict(H=1), dict(c=0.1), dict(n=1, N=8, sigma2=0.001)
        ),
        source=Source(SOURCE, "Theorem 3, bound rebuilt", Reading.MEMORY),
    ),
]

"""EXTRA with the second matrix (I+W)/2. lam is a lower bound on its eigenvalues and the non-zero ones of (I-W)/2."""

import itertools
from typing import Any

from verify_rates.solvers.measures import distance
from verify_rates.solvers.words import gossip, grad, inner, mean, optimum, spread, sqnorm
from verify_rates.theory._tightness.shared_settings import NETWORK, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "EXTRA: An Exact First-Order Algorithm for Decentralized Consensus Optimization",
    "arXiv 1404.6264",
    kind="convergence",
)


SOURCE = "Shi, Ling, Wu and Yin 2015"
LAM = {"lam": "(1-sqrt(rho))/2"}


def mean_residual(states: list[Any], w: Any, h: Any) -> Any:
    """The mean of the paper's ``||z_t - z_(t+1)||_G^2``, divided by n."""

    def residual(x: Any, move: Any) -> Any:
        return (inner(w, x - spread(w, mean(w, x)), x - gossip(w, x)) + inner(w, move, move + gossip(w, move))) / 2

    return sum(residual(b.x, b.x - a.x) for a, b in itertools.pairwise(states)) / (len(states) - 1)


def primal_dual_distance(s: Any, w: Any, h: Any, *, lam: Any) -> Any:
    """The largest ``||z_0 - z*||_G^2 / n`` of a common start."""
    return distance(s, w, h) + h.gamma**2 / lam * sqnorm(w, grad(w, optimum(w)))


CLAIMS = [
    Claim(
        "shi_2015.thm3.3",
        "EXTRA on convex functions from a common start: the mean of ||z_t - z_(t+1)||_G^2 is at most "
        "(||x_0-x*||^2 + gamma^2*zeta2_star/lam)/((1 - gamma*L/(2*lam))*T).",
        method="extra",
        measure=mean_residual,
        take="run",
        initial=primal_dual_distance,
        bound="V0/((1 - gamma*L/(2*lam))*N)",
        lets={**LAM, "gamma": "c*2*lam/L"},
        when=("gamma < 2*lam/L",),
        setting=NETWORK,
        grid=around(dict(L=1, rho=0.25, c=0.5, N=4), dict(c=0.99), dict(c=0.05), dict(rho=0), dict(rho=0.81)),
        source=Source(SOURCE, "Theorem 3.3", Reading.SECOND_HAND),
    ),
    Claim(
        "shi_2015.thm3.7",
        "EXTRA on strongly convex functions, gamma < 2*mu*lam/L^2: "
        "squared distances shrink by 1/(1+u) a step, with the paper's u.",
        method="extra",
        measure="contraction",
        bound="1/(1+u)",
        lets={
            **LAM,
            "gamma": "c*2*mu*lam/L**2",
            "eta": "2*mu*(c + a*(1-c))",
            "u": (
                "Min(gamma*(2*mu-eta)*lam/(theta*(gamma*L)**2 + lam), "
                "(theta-1)*(eta*lam-gamma*L**2)*lam/(theta*eta*(1+gamma*L)**2))"
            ),
        },
        when=("gamma < 2*mu*lam/L**2", "theta > 1", "a > 0", "a < 1"),
        setting=NETWORK,
        grid=around(
            dict(L=1, mu=0.1, rho=0.25, c=0.5, a=0.05, theta=5),
            dict(c=0.99),
            dict(c=0.1),
            dict(rho=0, mu=0.5, a=0.5, theta=2),
            dict(rho=0.81),
        ),
        source=Source(SOURCE, "Theorem 3.7", Reading.SECOND_HAND),
    ),
]

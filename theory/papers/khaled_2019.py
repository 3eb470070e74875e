"""Local gradient descent on heterogeneous data (arXiv 1909.04715)."""

from typing import Any

from verify_rates.solvers.measures import consensus_error, distance, function_gap
from verify_rates.theory._tightness.shared_settings import around
from verify_rates.theory.claims import Claim, Paper, Setting, product
from verify_rates.theory.sources import Reading, Source

PAPER = Paper("First Analysis of Local GD on Heterogeneous Data", "arXiv 1909.04715", kind="convergence")

LOCAL = Setting(per_worker=True)
SOURCE = "Khaled, Mishchenko and Richtarik 2019"


def one_step(s: Any, w: Any, h: Any, *, L: Any) -> Any:
    """Right side of Lemma 1: distance, drift and gap before a step."""
    c = h.gamma * L
    return (
        distance(s, w, h)
        + c * (1 + 2 * c) * consensus_error(s, w, h)
        - 2 * h.gamma * (1 - 2 * c) * function_gap(s, w, h)
    )


def drift_less_gap(s: Any, w: Any, h: Any, *, L: Any) -> Any:
    """``V - 5 L gamma^2 H^2 (f - f*)``."""
    return consensus_error(s, w, h) - 5 * L * h.gamma**2 * h.H**2 * function_gap(s, w, h)


CLAIMS = [
    Claim(
        "khaled_2019.thm1",
        "Local gradient descent on convex functions: "
        "f(average) - f* <= 2*||x0-x*||^2/(gamma*T) + 24*gamma^2*H^2*L*zeta2_star.",
        method="local_sgd",
        measure="function_gap",
        take="average_iterate",
        bound="2*V0/(gamma*N) + 24*gamma**2*H**2*L*zeta2_star",
        lets={"gamma": "c/(4*L*H)"},
        when=("gamma <= 1/(4*L*H)",),
        setting=LOCAL,
        grid=around(
            dict(L=1, H=2, c=1, N=6, zeta2_star=1),
            dict(H=1, N=12, zeta2_star=0),
            dict(H=4, N=4),
            dict(c=0.1, N=4),
            dict(zeta2_star=100, N=4),
        ),
        source=Source(SOURCE, "Theorem 1", Reading.PAPER),
    ),
    Claim(
        "khaled_2019.lemma1",
        "One local step from any local models: ||x+ - x*||^2 <= ||x-x*||^2 + gamma*L*(1+2*gamma*L)*V "
        "- 2*gamma*(1-2*gamma*L)*(f(x)-f*). Here V is the drift.",
        method="local_sgd",
        measure="distance",
        initial=one_step,
        free="any",
        bound="V0",
        lets={"gamma": "c/L"},
        when=("N == 1",),
        setting=LOCAL,
        grid=product(L=1, H=2, c=(0.25, 0.01, 0.5, 2), N=1),
        source=Source(SOURCE, "Lemma 1", Reading.PAPER),
    ),
    Claim(
        "khaled_2019.lemma2",
        "Local models drift apart by at most 5*L*gamma^2*H^2 times the gaps of a round plus "
        "8*gamma^2*H^2*zeta2_star, on average.",
        method="local_sgd",
        measure=drift_less_gap,
        take="mean",
        bound="8*gamma**2*H**2*zeta2_star",
        lets={"gamma": "c/(4*L*H)"},
        when=("gamma <= 1/(4*L*H)", "N == H"),
        setting=LOCAL,
        grid=around(dict(L=1, H=3, N=3, c=1, zeta2_star=1), dict(H=2, N=2), dict(c=0.1), dict(zeta2_star=0.01)),
        source=Source(SOURCE, "Lemma 2", Reading.PAPER),
    ),
    Claim(
        "khaled_2019.cor1",
        "Local gradient descent at gamma = sqrt(n)/(4*L*sqrt(T)): "
        "f(average) - f* <= 8*L*||x0-x*||^2/sqrt(n*T) + 3*n*H^2*zeta2_star/(2*L*T).",
        method="local_sgd",
        measure="function_gap",
        take="average_iterate",
        bound="8*L*V0/sqrt(n*N) + 3*n*H**2*zeta2_star/(2*L*N)",
        lets={"gamma": "sqrt(n)/(4*L*sqrt(N))"},
        when=("H <= sqrt(N/n)",),
        setting=LOCAL,
        grid=around(dict(L=1, H=2, n=2, N=8, zeta2_star=1), dict(H=1, zeta2_star=0), dict(H=1, N=2)),
        source=Source(SOURCE, "Corollary 1", Reading.PAPER),
    ),
]

"""FedProx: one round with exact local solutions and convex functions.

Write mean_i ||grad f_i||^2 = b^2*||grad f||^2.
The claim says that f falls by (gamma - L*gamma^2*(b + b^2/2))*||grad f||^2.
The theorem has two more terms, for K sampled workers; the second claim has them.
The paper draws with replacement, and that claim without, which is the same for K = 1.
"""

from typing import Any

from verify_rates.solvers.measures import grad_norm
from verify_rates.solvers.words import gap, grad, sqnorm
from verify_rates.theory._tightness.shared_settings import EVERY, around
from verify_rates.theory.claims import Claim, Paper, product
from verify_rates.theory.sources import Reading, Source

PAPER = Paper("Federated Optimization in Heterogeneous Networks", "arXiv 1812.06127", kind="convergence")


def lost_descent(states: list[Any], w: Any, h: Any) -> Any:
    """``f(x+) - f(x) + gamma ||grad f(x)||^2``."""
    return gap(w, states[1].x) - gap(w, states[0].x) + h.gamma * grad_norm(states[0], w, h)


def dissimilarity(s: Any, w: Any, h: Any, *, b: Any) -> Any:
    """``mean_i ||grad f_i(x)||^2 / b^2``."""
    return sqnorm(w, grad(w, s.x)) / b**2


CLAIMS = [
    Claim(
        "li_2020b.fedprox",
        "One exact round of FedProx with all workers, convex, where ||grad f||^2 <= 1 and mean_i||grad f_i||^2 <= b^2: "
        "f(x+) - f(x) + gamma*||grad f||^2 <= L*gamma^2*(b + b^2/2).",
        method="fedprox",
        measure=lost_descent,
        take="run",
        initial=dissimilarity,
        bound="L*gamma**2*(b*sqrt(G0*V0) + b**2*V0/2)",
        lets={"gamma": "c/(L*(b + b**2/2))"},
        when=("b >= 1", "N == 1"),
        setting=EVERY,
        grid=product(L=1, b=(2, 1, 10), c=(0.5, 0.1, 1), N=1, G0=1),
        source=Source("a part of Li et al. 2020", "Theorem 4", Reading.DERIVED, "as restated in the docs of fl-sim"),
    ),
    Claim(
        "li_2020b.fedprox.sampled",
        "One exact round of FedProx with K workers, drawn without replacement, convex, where ||grad f||^2 <= 1 and "
        "mean_i||grad f_i||^2 <= b^2: E f(x+) - f(x) + gamma*||grad f||^2 <= "
        "gamma*b*sqrt(2/K) + L*gamma^2*(b + b^2/2 + b^2*(2*sqrt(2*K) + 2)/K).",
        method="fedprox",
        measure=lost_descent,
        take="run",
        initial=dissimilarity,
        bound="(gamma*sqrt(2/sampled) + L*gamma**2)*b*sqrt(G0*V0) + L*gamma**2*b**2*V0*(1/2 + q)",
        lets={"q": "(2*sqrt(2*sampled) + 2)/sampled", "gamma": "c/(L*(b + b**2/2))"},
        when=("b >= 1", "N == 1", "sampled <= n", "n >= 2"),
        setting=EVERY,
        grid=around(
            dict(L=1, b=2, c=0.1, n=100, sampled=32, N=1, G0=1),
            dict(c=0.5),
            dict(b=1),
            dict(sampled=1),
            dict(b=10, n=1000, sampled=500),
        ),
        source=Source("Li et al. 2020", "Theorem 4", Reading.DERIVED, "as restated in the docs of fl-sim"),
    ),
]

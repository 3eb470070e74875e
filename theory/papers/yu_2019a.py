"""Local SGD on non-convex functions with bounded gradients, from memory."""

from typing import Any

from verify_rates.solvers.measures import consensus_error, function_gap, grad_norm
from verify_rates.theory._tightness.shared_settings import NOISY_NONCONVEX, around
from verify_rates.theory.claims import Claim, Paper, product
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "Parallel Restarted SGD with Faster Convergence and Less Communication", "arXiv 1807.06629", kind="convergence"
)


def gap_less_descent(s: Any, w: Any, h: Any, *, L: Any) -> Any:
    """``f(x) - f* - gamma/2 ||grad f(x)||^2 + gamma L^2/2 * drift``."""
    return function_gap(s, w, h) - h.gamma / 2 * (grad_norm(s, w, h) - L**2 * consensus_error(s, w, h))


CLAIMS = [
    Claim(
        "yu_2019a.thm1",
        "Local SGD on non-convex functions with bounded gradients: the mean squared gradient norm is at most "
        "2*(f(x_0)-f*)/(gamma*T) + 4*gamma^2*H^2*G2*L^2 + L*gamma*sigma2/n.",
        method="local_sgd",
        measure="grad_norm",
        take="mean",
        initial="function_gap",
        setting=NOISY_NONCONVEX,
        bound="2*V0/(gamma*N) + 4*gamma**2*H**2*G2*L**2 + L*gamma*sigma2/n",
        lets={"gamma": "c/L"},
        when=("gamma <= 1/L",),
        grid=around(
            dict(L=1, n=4, H=2, N=4, c=0.25, G2=2, sigma2=1),
            dict(c=1),
            dict(H=1, c=0.5, G2=0.5, sigma2=0),
            dict(H=4),
        ),
        source=Source("Yu, Yang and Zhu 2019", "Theorem 1", Reading.MEMORY),
    ),
    Claim(
        "yu_2019a.step",
        "The recursion behind the non-convex rates of local SGD, for any local models with mean x and drift V: "
        "E f(x+) <= f(x) - gamma/2*||grad f(x)||^2 + gamma*L^2*V/2 + gamma^2*L*sigma2/(2*n).",
        method="local_sgd",
        measure="function_gap",
        initial=gap_less_descent,
        free="any",
        bound="V0 + gamma**2*L*sigma2/(2*n)",
        lets={"gamma": "c/L"},
        when=("gamma <= 1/L", "N == 1"),
        setting=NOISY_NONCONVEX,
        grid=product(L=1, n=(4, 1), H=2, N=1, c=(0.1, 0.9), sigma2=1),
        source="derived",
    ),
]

"""MARINA, from memory. One step is checked exactly, in expectation. The theorem is the sum over all steps."""

from typing import Any

from verify_rates.solvers.measures import grad_norm
from verify_rates.solvers.words import gap, grad, mean, sqnorm
from verify_rates.theory._tightness.shared_settings import around
from verify_rates.theory.claims import Claim, Paper, Setting
from verify_rates.theory.sources import Reading, Source

PAPER = Paper("MARINA: Faster Non-Convex Distributed Learning with Compression", "arXiv 2102.07845", kind="convergence")


def gap_and_error(s: Any, w: Any, h: Any) -> Any:
    """``V = f(x) - f* + gamma/(2 p) ||g - grad f(x)||^2``."""
    return gap(w, s.x) + h.gamma / (2 * h.p) * sqnorm(w, s.g - mean(w, grad(w, s.x)))


def less_descent(s: Any, w: Any, h: Any) -> Any:
    """``V - gamma/2 ||grad f(x)||^2``."""
    return gap_and_error(s, w, h) - h.gamma / 2 * grad_norm(s, w, h)


CLAIMS = [
    Claim(
        "gorbunov_2021.marina",
        "MARINA on non-convex functions: V = f-f* + gamma/(2*p)*||g - grad f||^2 falls by gamma/2*||grad f||^2 a "
        "step, in expectation. So the mean squared gradient norm is at most 2*(f(x_0)-f*)/(gamma*T).",
        method="marina",
        measure=gap_and_error,
        initial=less_descent,
        free="any",
        bound="V0",
        lets={"gamma": "c/(L*(1 + sqrt((1-p)*omega/(p*n))))"},
        when=("gamma*L*(1 + sqrt((1-p)*omega/(p*n))) <= 1", "N == 1"),
        setting=Setting(functions="smooth", compressor="unbiased", per_worker=True),
        grid=around(
            dict(L=1, n=4, omega=3, p=0.25, c=1, N=1), dict(n=1), dict(p=0.9), dict(omega=99, p=0.01), dict(c=0.1)
        ),
        source=Source("Gorbunov, Burlachenko, Li and Richtarik 2021", "Theorem 2.1", Reading.MEMORY),
    )
]

"""EF-BV for compressors with bias sqrt(1-delta) and no variance. The paper's r and r_av are a and b here."""

from typing import Any

from verify_rates.solvers.words import gap, grad, sqnorm
from verify_rates.theory._tightness.shared_settings import around
from verify_rates.theory.claims import Claim, Paper, Setting
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "EF-BV: A Unified Theory of Error Feedback and Variance Reduction Mechanisms",
    "arXiv 2205.04180",
    kind="convergence",
)


def gap_and_memory(s: Any, w: Any, h: Any, *, theta: Any) -> Any:
    """``f(x) - f* + gamma/(2 theta) mean_i ||grad f_i(x) - v_i||^2``."""
    return gap(w, s.x) + h.gamma / (2 * theta) * sqnorm(w, grad(w, s.x) - s.v)


CLAIMS = [
    Claim(
        "condat_2022.efbv",
        "EF-BV with a deterministic compressor, strongly convex: "
        "its Lyapunov function shrinks by max(1-gamma*mu, (r+1)/2) a step.",
        method="ef_bv",
        measure=gap_and_memory,
        initial=gap_and_memory,
        free=True,
        bound="Max(1-gamma*mu, (a+1)/2)**N*V0",
        lets={
            "a": "(1-beta+beta*sqrt(1-delta))**2",
            "b": "(1-alpha+alpha*sqrt(1-delta))**2",
            "s": "sqrt((1+a)/(2*a))-1",
            "theta": "s*(1+s)*a/b",
            "gamma": "c/(L + L*sqrt(b/a)/s)",
        },
        when=("gamma*(L + L*sqrt(b/a)/s) <= 1", "alpha > 0", "alpha <= 1", "beta <= 1"),
        setting=Setting(compressor="contractive", per_worker=True),
        grid=around(
            dict(L=1, mu=0.1, delta=0.5, alpha=1, beta=1, c=1, N=1),
            dict(delta=0.1),
            dict(delta=0.99, mu=0.9),
            dict(beta=0.25),
            dict(alpha=0.25),
            dict(c=0.1),
        ),
        source=Source(
            "Condat, Yi and Richtarik 2022", "Theorem 1", Reading.PAPER, "the copy on the first author's page"
        ),
    )
]

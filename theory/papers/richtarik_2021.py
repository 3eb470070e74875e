"""EF21 (arXiv 2106.05203).  All workers have the same L here, so that the paper's L and L tilde are equal."""

from typing import Any

from verify_rates.solvers.words import gap, grad, sqnorm
from verify_rates.theory._tightness.shared_settings import around
from verify_rates.theory.claims import Claim, Paper, Setting, product
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "EF21: A New, Simpler, Theoretically Better, and Practically Faster Error Feedback",
    "arXiv 2106.05203",
    kind="convergence",
)

PL_RUNS = (
    {
        "problem": {"name": "quadratic", "n": 1, "d": 10, "L": 1.0, "mu": 0.1},
        "compressor": "topk(k=3)",
        "c": 1,
        "N": 20,
    },
)
THETA = {"s": "sqrt(1-delta)", "theta": "1-s", "b": "(1-delta)/theta"}


def gap_and_errors(s: Any, w: Any, h: Any) -> Any:
    """``2 (f(x) - f*)/gamma + G/theta``, where G is the mean squared error of the estimates.
    Theorem 1 divides this by T.
    """
    return 2 * gap(w, s.x) / h.gamma + sqnorm(w, s.v - grad(w, s.x)) / (1 - (1 - w.delta) ** 0.5)


def lyapunov(s: Any, w: Any, h: Any) -> Any:
    """``f(x) - f* + (gamma/theta) G``."""
    return gap_and_errors(s, w, h) * h.gamma - gap(w, s.x)


CLAIMS = [
    Claim(
        "richtarik_2021.thm1",
        "EF21 on non-convex functions: the mean squared gradient norm of T steps is at most 2*(f(x_0)-f*)/(gamma*T) "
        "+ G_0/(theta*T).",
        method="ef21",
        measure="grad_norm",
        take="mean",
        initial=gap_and_errors,
        free=True,
        bound="V0/N",
        lets={**THETA, "gamma": "c/(L + L*sqrt(b/theta))"},
        when=("gamma*(L + L*sqrt(b/theta)) <= 1",),
        setting=Setting(functions="smooth", compressor="contractive", per_worker=True),
        grid=around(dict(L=1, delta=0.5, c=1, N=3), dict(delta=0.1), dict(delta=0.9), dict(N=1), dict(c=0.1, N=2)),
        source=Source("Richtarik, Sokolov and Fatkhullin 2021", "Theorem 1", Reading.SECOND_HAND),
    ),
    *(
        Claim(
            f"richtarik_2021.thm2{variant}",
            f"EF21 {where}: f(x)-f* + (gamma/theta)*G shrinks by 1-gamma*mu a step.",
            method="ef21",
            measure=lyapunov,
            initial=lyapunov,
            free=True,
            bound="(1-gamma*mu)**N*V0",
            lets={**THETA, "gamma": "c*Min(1/(L + L*sqrt(2*b/theta)), theta/(2*mu))"},
            when=("gamma*(L + L*sqrt(2*b/theta)) <= 1", "gamma <= theta/(2*mu)"),
            setting=Setting(functions=functions, compressor="contractive", per_worker=True),
            grid=product(L=1, mu=(0.1, 0.01, 0.9), delta=(0.5, 0.1, 0.9), c=1, N=1, **workers),
            runs=runs,
            source=Source("Richtarik, Sokolov and Fatkhullin 2021", "Theorem 2", Reading.SECOND_HAND),
        )
        for variant, where, functions, workers, runs in (
            ("", "where gradients dominate gaps (PL), one worker", "smooth_lojasiewicz", {"n": 1}, PL_RUNS),
            (
                ".convex",
                "on strongly convex functions, which are PL, any number of workers",
                "smooth_strongly_convex",
                {},
                (),
            ),
        )
    ),
]

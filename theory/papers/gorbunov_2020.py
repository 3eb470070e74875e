"""Unbiased compression. One step is checked exactly, in expectation.

Every worker's function is strongly convex here. The paper asks that of their mean only.
"""

from typing import Any

from verify_rates.solvers.measures import distance
from verify_rates.solvers.words import grad, optimum, sqnorm
from verify_rates.theory._tightness.shared_settings import around
from verify_rates.theory.claims import Claim, Paper, Setting, product
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "A Unified Theory of SGD: Variance Reduction, Sampling, Quantization and Coordinate Descent",
    "arXiv 1905.11261",
    kind="convergence",
)

SOURCE = Source(
    "Gorbunov, Hanzely and Richtarik 2020", "Corollary A.11", Reading.PAPER, "the copy on the first author's page"
)
UNBIASED = Setting(compressor="unbiased", per_worker=True)


def diana_lyapunov(s: Any, w: Any, h: Any, *, omega: Any, n: Any) -> Any:
    """``||x - x*||^2 + 4 omega gamma^2/(n beta) mean_i ||v_i - grad f_i(x*)||^2``."""
    return distance(s, w, h) + 4 * omega * h.gamma**2 / (n * h.beta) * sqnorm(w, s.v - grad(w, optimum(w)))


def half_weight(s: Any, w: Any, h: Any, *, omega: Any, n: Any) -> Any:
    """The same with half the weight on the memories."""
    return (distance(s, w, h) + diana_lyapunov(s, w, h, omega=omega, n=n)) / 2


CLAIMS = [
    Claim(
        "gorbunov_2020.dcgd",
        "Gradient descent with unbiased compression: E||x+ - x*||^2 <= (1-gamma*mu)*||x-x*||^2 "
        "+ 2*gamma^2*omega*zeta2_star/n. The sum over all steps gives the floor 2*gamma*omega*zeta2_star/(mu*n).",
        method="cgd",
        measure="distance",
        bound="(1-gamma*mu)**N*V0 + (1-(1-gamma*mu)**N)*2*gamma*omega*zeta2_star/(mu*n)",
        lets={"gamma": "c/(L*(1+2*omega/n))"},
        when=("gamma*L*(1+2*omega/n) <= 1", "mu > 0"),
        setting=UNBIASED,
        grid=around(
            dict(L=1, mu=0.1, n=4, omega=3, zeta2_star=0, c=1, N=1),
            dict(zeta2_star=1),
            dict(zeta2_star=100),
            dict(omega=0.125),
            dict(omega=100, n=2),
            dict(c=0.1),
            dict(mu=0.9),
        ),
        source=Source("derived from Gorbunov, Hanzely and Richtarik 2020", "Theorem 4.1", Reading.DERIVED),
    ),
    *(
        Claim(
            f"gorbunov_2020.diana{variant}",
            f"DIANA with gamma <= 1/(L*(1+{k}*omega/n)): "
            "its Lyapunov function shrinks by 1 - min(gamma*mu, beta/2) in expectation.",
            method="diana",
            measure=diana_lyapunov,
            initial=diana_lyapunov,
            free=True,
            bound="(1-Min(gamma*mu, beta/2))**N*V0",
            lets={"gamma": f"c/(L*(1+{k}*omega/n))", "beta": "a/(1+omega)"},
            when=(f"gamma*L*(1+{k}*omega/n) <= 1", "beta <= 1/(1+omega)"),
            setting=UNBIASED,
            grid=around(
                dict(L=1, mu=0.1, n=4, omega=3, a=1, c=1, N=1),
                dict(omega=0.125),
                dict(omega=100, n=2),
                dict(omega=100, n=2, mu=0.9),
                dict(a=0.05),
                dict(c=0.1),
                dict(mu=0.9),
                dict(mu=0.01, n=100),
            ),
            source=source,
            expect="fails" if variant else "holds",
        )
        for variant, k, source in (
            ("", 6, SOURCE),
            (".longer", 4, "FL_PyTorch takes this step for convex functions and claims no such rate"),
        )
    ),
    Claim(
        "gorbunov_2020.diana.convex",
        "DIANA with gamma <= 1/(L*(1+4*omega/n)) is stable on convex functions: "
        "with half the weight, its Lyapunov function does not grow.",
        method="diana",
        measure=half_weight,
        initial=half_weight,
        free=True,
        bound="V0",
        lets={"gamma": "c/(L*(1+4*omega/n))", "beta": "1/(1+omega)"},
        when=("gamma*L*(1+4*omega/n) <= 1",),
        setting=UNBIASED,
        grid=product(L=1, mu=(0, 0.9), n=2, omega=(3, 100), c=1, N=1),
        source="derived",
    ),
]

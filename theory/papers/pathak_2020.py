"""FedSplit with exact proximal steps."""

from typing import Any

from verify_rates.solvers.words import grad, optimum, spread, sqnorm
from verify_rates.theory._tightness.shared_settings import EVERY
from verify_rates.theory.claims import Claim, Paper, product
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "FedSplit: An Algorithmic Framework for Fast Federated Optimization", "arXiv 2005.05238", kind="convergence"
)


def to_fixed_point(s: Any, w: Any, h: Any) -> Any:
    """``mean_i ||z_i - z_i*||^2``, where ``z_i* = x* - gamma grad f_i(x*)``."""
    return sqnorm(w, spread(w, s.x - optimum(w)) + s.z + h.gamma * grad(w, optimum(w)))


CLAIMS = [
    Claim(
        "pathak_2020.fedsplit",
        "FedSplit at gamma = 1/sqrt(mu*L): ||x_t-x*||^2 <= (1 - 2/(sqrt(kappa)+1))^(2*t)*mean_i||z_i-z_i*||^2.",
        method="fedsplit",
        measure="distance",
        initial=to_fixed_point,
        free=True,
        bound="(1 - 2/(sqrt(L/mu)+1))**(2*N)*V0",
        lets={"gamma": "1/sqrt(mu*L)"},
        when=("mu > 0",),
        setting=EVERY,
        grid=product(L=1, mu=(0.1, 0.001, 0.5), N=(1, 2)),
        tight=True,
        source=Source("Pathak and Wainwright 2020", "Theorem 1", Reading.SECOND_HAND),
    )
]

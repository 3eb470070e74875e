"""The one-step lemma behind the rates of local and decentralised SGD. It is checked exactly, with noise."""

from typing import Any

from verify_rates.solvers.measures import consensus_error, distance, function_gap
from verify_rates.theory._tightness.shared_settings import NOISY, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "A Unified Theory of Decentralized SGD with Changing Topology and Local Updates",
    "arXiv 2003.10422",
    kind="convergence",
)


def before_step(s: Any, w: Any, h: Any, *, L: Any, mu: Any) -> Any:
    """The right side of Lemma 8 without its noise term."""
    return (
        (1 - h.gamma * mu / 2) * distance(s, w, h)
        - h.gamma * function_gap(s, w, h)
        + 3 * h.gamma * L * consensus_error(s, w, h)
    )


CLAIMS = [
    Claim(
        "koloskova_2020b.lemma8",
        "One noisy step from any local models with mean x and drift V: "
        "E||x+ - x*||^2 <= (1-gamma*mu/2)*||x-x*||^2 - gamma*(f(x)-f*) + 3*gamma*L*V + gamma^2*sigma2/n.",
        method="local_sgd",
        measure="distance",
        initial=before_step,
        free="any",
        bound="V0 + gamma**2*sigma2/n",
        lets={"gamma": "c/(12*L)"},
        when=("gamma <= 1/(12*L)", "N == 1"),
        setting=NOISY,
        grid=around(
            dict(L=1, mu=0.1, n=4, H=2, N=1, c=1, sigma2=1),
            dict(mu=0),
            dict(mu=0.9),
            dict(c=0.1),
            dict(n=2, sigma2=100),
        ),
        source=Source("Koloskova et al. 2020", "Lemma 8", Reading.SECOND_HAND),
    )
]

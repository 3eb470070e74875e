"""CHOCO-Gossip. q is the spectral gap of the mixing matrix W, and b bounds the norm of I - W.
We have not read the paper. The submission of CHOCO-SGD quotes its step with q^2, and a later paper quotes it with q.
The first step fails, and the second one holds. Which one the paper prints is open.
"""

from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.measures import consensus_error
from verify_rates.solvers.words import sqnorm
from verify_rates.theory.claims import Claim, Paper, Setting, claim, product
from verify_rates.theory.protocols.evidence import Found
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine.arrays import ArrayWorld
    from verify_rates.solvers.compressors import get_compressor
    from verify_rates.solvers.methods.choco_gossip import Hyper, State, choco_gossip

PAPER = Paper(
    "Decentralized Stochastic Optimization and Gossip Algorithms with Compressed Communication",
    "arXiv 1902.00340",
    kind="convergence",
)


CONSENSUS_STEP = {
    "q": "1-sqrt(rho)",
    "b": "1+sqrt(rho)",
    "eta": "q**2*delta/(16*q + q**2 + 4*b**2 + 2*q*b**2 - 8*q*delta)",
}


def disagreement(s: Any, w: Any, h: Any) -> Any:
    """``mean_i ||x_i - mean x||^2 + mean_i ||x_i - v_i||^2``."""
    return consensus_error(s, w, h) + sqnorm(w, s.x - s.v)


@claim(
    "koloskova_2019.thm2",
    "As quoted by others: CHOCO-Gossip with spectral gap q, b = ||I-W|| and the step q^2*delta/(16*q + q^2 + 4*b^2 "
    "+ 2*q*b^2 - 8*q*delta): ||x - mean x||^2 + ||x - copy||^2 falls like (1 - q^2*delta/82)^t.",
    method="choco_gossip",
    kind="property",
    grid=product(n=(32, 20)),
    expect="fails",
    source=Source("Koloskova, Stich and Jaggi 2019", "Theorem 2", Reading.MEMORY),
    domain={"n": (3, 64)},
)
def slow_ring(n: int, power: int = 2) -> Found:
    """The factor of one step on a ring of n workers, without compression.
    ``power`` is that of q in the step's numerator.

    The models start on the slowest eigenvector and stay on it, so every step has the same factor.
    """
    W = sum(np.roll(np.eye(n), k, axis=0) for k in (-1, 0, 1)) / 3
    values, vectors = np.linalg.eigh(W)
    q, b, x = 1 - values[-2], 1 - values[0], vectors[:, -2:-1]
    h, rng = Hyper(eta=q**power / (8 * q + q**2 + 4 * b**2 + 2 * q * b**2)), np.random.default_rng(0)
    world = ArrayWorld(get_problem("huber", n=n), [rng] * n, rng, get_compressor("identity"), np.array([W]))
    factor = float(disagreement(choco_gossip(State(x, x), world, h, 0), world, h) / disagreement(State(x, x), world, h))
    return Found.exact(factor, 1 - q**2 / 82, message=f"a step gains {1 - factor:.3g}, the bound says {q**2 / 82:.3g}")


CLAIMS = [
    Claim(
        "koloskova_2019.thm2.corrected",
        "CHOCO-Gossip has the rate 1 - q^2*delta/82 with q in the place of q^2 in the numerator of its step.",
        method="choco_gossip",
        measure=disagreement,
        initial=disagreement,
        free="any",
        bound="(1 - q**2*delta/82)**N*V0",
        lets={**CONSENSUS_STEP, "eta": f"{CONSENSUS_STEP['eta']}/q"},
        when=("rho < 1",),
        setting=Setting(compressor="contractive", per_worker=True, shared_minimiser=True),
        grid=product(L=1, rho=(0.25, 0, 0.95), delta=(0.5, 0.1, 1), N=1),
        source="derived",
    )
]

"""CHOCO-SGD on non-convex functions, as in the submitted version of the paper. Later versions may differ.
Its T + 1 is N.
"""

import itertools
import math
from collections.abc import Callable, Sequence

from verify_rates._support.lazy_imports import later
from verify_rates.theory._tightness.scalar_runs import Line, run_on_line
from verify_rates.theory._tightness.shared_settings import around
from verify_rates.theory.claims import Claim, Paper, Setting, claim, product
from verify_rates.theory.papers.koloskova_2019 import CONSENSUS_STEP
from verify_rates.theory.protocols.evidence import Found
from verify_rates.theory.sources import Erratum, Flaw, Reading, Source

with later():
    import numpy as np

    from verify_rates.theory._notation.numbers import number

PAPER = Paper(
    "Decentralized Deep Learning with Arbitrary Communication Compression", "arXiv 1907.09356", kind="convergence"
)


SOURCE = Source(
    "Koloskova, Lin, Stich and Jaggi 2020",
    "Theorem 4.1",
    Reading.PAPER,
    "the submission to ICLR 2020, OpenReview SkgGCkrKvH",
    submitted=True,
)
SETTLED = 6000  # steps after which the run below is at its fixed point
WORKERS, LARGEST_SLOPE, MIXING_STEP = 2, 4, 1 / 15  # of that run
AT_REST = 1e-12  # relative change that rounding leaves there


def _steps(L: int) -> int:
    return 128 * L**2 + 1


def _slopes(L: int) -> list[Callable[[float], float]]:
    return [lambda x: max(-LARGEST_SLOPE, min(LARGEST_SLOPE, L * x - 1)), lambda x: 1.0]


def _models(L: int) -> list[Sequence[float]]:
    """Return the workers' models after each step."""
    hyper = {"gamma": math.sqrt(WORKERS / _steps(L)), "eta": MIXING_STEP}
    return [state.x for state in run_on_line("choco_sgd", hyper, _slopes(L), 0.0, SETTLED)]


def _premises(L: int) -> dict[str, bool]:
    """Test Assumptions 1 and 2 at the run's models and around them.  The slopes bend only at multiples of 1/L."""
    models = _models(L)
    points = sorted({*itertools.chain(*models), *(k / L for k in range(-10, 11))})
    gradients = np.array([[slope(x) for x in points] for slope in _slopes(L)])
    world = Line(_slopes(L), lambda v: v)
    W = np.array([world.gossip(unit) for unit in np.eye(WORKERS)], float)
    gap = 1 - sorted(abs(np.linalg.eigvalsh(W)))[-2]
    step = number(CONSENSUS_STEP["eta"], {"q": gap, "b": np.linalg.norm(np.eye(WORKERS) - W, 2), "delta": 1})
    is_stochastic = np.allclose(W, W.T) and np.allclose(W.sum(axis=0), 1) and W.min() >= 0
    starts_level = all(sum(slope(x) for slope in _slopes(L)) == 0 for x in models[0])
    return {
        "W is symmetric and doubly stochastic, with a spectral gap": bool(is_stochastic and gap > 0),
        "every f_i is L-smooth": bool((abs(np.diff(gradients)) <= L * np.diff(points) + AT_REST).all()),
        "gradients are bounded everywhere": bool(abs(gradients).max() <= LARGEST_SLOPE),
        "f has a minimiser, and the run starts there": starts_level and np.diff(gradients).min() >= 0,
        "the consensus step is the theorem's": math.isclose(step, MIXING_STEP),
        "N - 1 >= 64*n*L^2": _steps(L) - 1 >= 64 * WORKERS * L**2,
    }


@claim(
    "koloskova_2020.thm4.1",
    "CHOCO-SGD at gamma = sqrt(n/N), N > 64*n*L^2: the mean squared gradient norm is at most "
    "4*(f(x_0)-f* + sigma2*L)/sqrt(n*N) + 24*G2*n*L/(c^2*N), with c = (spectral gap)^2*delta/82.",
    method="choco_sgd",
    kind="property",
    grid=product(L=(10**6, 10**5)),
    expect="fails",
    source=SOURCE,
    domain={"L": (1, 1000000)},
    erratum=Erratum(
        Flaw.MISPRINT,
        "Write L^2 for L in the last term. The run follows Algorithm 1 of the main text; the theorem names "
        "Algorithm 2, which stands in an appendix that we have not read.",
        "koloskova_2020.thm4.1.corrected",
        _premises,
    ),
)
def drifts_away(L: int, power: int = 1) -> Found:
    """Two workers with the gradients ``clip(L x - 1, -4, 4)`` and 1 start at the minimiser 0,
    without noise or compression.

    They settle where the gradient is not 0. That gradient does not depend on L, but the bound falls like 1/L.
    ``power`` is that of L in the last term.
    """
    n, G = WORKERS, LARGEST_SLOPE
    N = _steps(L)
    slopes = _slopes(L)
    squares = [(sum(slope(sum(x) / n) for slope in slopes) / n) ** 2 for x in _models(L)]
    rests = math.isclose(squares[-1], squares[SETTLED // 2], rel_tol=AT_REST)
    value = (sum(squares[: min(N, SETTLED)]) + rests * max(N - SETTLED, 0) * squares[-1]) / N
    bound = 24 * G**2 * n * L**power * 82**2 / N
    return Found.exact(value, bound, message=f"two workers on a line reach {value:.4g}, the bound says {bound:.4g}")


CLAIMS = [
    Claim(
        "koloskova_2020.thm4.1.corrected",
        "The bound of CHOCO-SGD holds with L^2 in the place of L in its last term, "
        "and the step of koloskova_2019.thm2.corrected.",
        method="choco_sgd",
        measure="grad_norm",
        take="mean",
        initial="function_gap",
        bound="4*(V0 + sigma2*L)/sqrt(n*N) + 24*G2*n*L**2/((q**2*delta/82)**2*N)",
        lets={**CONSENSUS_STEP, "eta": f"{CONSENSUS_STEP['eta']}/q", "gamma": "sqrt(n/N)"},
        when=("N-1 >= 64*n*L**2", "rho < 1"),
        setting=Setting(functions="smooth", compressor="contractive", noise=True, per_worker=True),
        grid=around(dict(L=0.125, n=2, N=3, rho=0.25, delta=0.5, G2=0.1, sigma2=0), dict(rho=0, delta=1), dict(L=0.01)),
        source=f"derived from {SOURCE}",
    )
]

"""AB-Training (arXiv 2405.01067); the statements are our own.  dA and dB are the groups' mean changes from A0 and B0.

The checks cover the two factors of a weight matrix, their synchronisation, the rank cut and the traffic.
"""

import operator
from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.errors import nearest
from verify_rates.theory._experiment import Contender, PaperExperiment, Race, Varied
from verify_rates.theory.claims import Bounded, Claim, Optimiser, Paper, claim, product
from verify_rates.theory.protocols._floors import floor_claim

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.theory._notation.numbers import exact
    from verify_rates.theory._notation.symbols import parse
    from verify_rates.theory.protocols.evidence import Found, relative


PAPER = Paper(
    "AB-Training: A Communication-Efficient Approach for Distributed Low-Rank Learning",
    "arXiv 2405.01067",
    rows=("000-8",),
    kind="cost model (empirical)",
    optimiser=Optimiser(
        "ab_training",
        {"H": 1500, "full": 300, "cutoff": 0.15, "group": 4, "warmup": 300},
        workers=8,
        chosen=("warmup", "workers"),
        differs="The paper trains many matrices by AdamW and lets the step size rebound after each synchronisation, "
        "and ours trains one by SGD.",
        bounded=Bounded(
            reason="No inequality of ours describes steps on the factors of a matrix, and a rank cut can move the "
            "model away from a minimiser."
        ),
    ),
)
SUMMARY = (
    "AB-training sends less by writing a weight matrix as a product of two thin factors. One group of workers trains "
    "the first factor and another group the second, and the groups meet only now and then."
)
_SGD = Contender("SGD", "gd")
EXPERIMENT = PaperExperiment(
    headline="By training thin factors in independent groups, AB-training sends about 70 % less than data-parallel "
    "training, at a similar accuracy.",
    needs="weights of low rank and little bandwidth",
    own_task="weights of low rank",
    races=(
        Race(
            "a quadratic whose minimiser has low rank",
            {
                "problem": "low_rank_quadratic(d=256, rank={rank}, mu=0.01, sigma2=0.05)",
                "workers": 8,
                "bandwidth": "1Gbit/s",
            },
            Varied("rank", (16, 4, 2), at=2, label="rank of the minimiser"),
            method=Contender("AB-training", "ab_training(H=50, full=10, warmup=50, group=4, rank={rank})"),
            baseline=_SGD,
            switched_off=_SGD,
            batches=(1, 4, 16, 64),
        ),
    ),
    setting="The model is a matrix of 16 by 16, and two groups of four workers train its factors. The target is the "
    "loss that SGD reaches in 256 steps. As in the released code, a fifth of the steps train the whole matrix, and "
    "the cutoff is 0.15, but a period has 50 steps instead of 1,500. If all steps train the whole matrix, the method "
    "is SGD. The factors have at most the rank of the minimiser, and are charged with that size. This favours "
    "AB-training, since the paper must find the rank by its cutoff alone. At rank 2, a period sends about 70 % less "
    "than SGD does, which is the saving that the paper reports. All links are equally slow, also within a group.",
    hindsight="We built this task after AB-training had lost on a logistic regression, whose weights have no low "
    "rank. The warm-up is one whole period, because a shorter one had put every measurement before the steps on the "
    "whole matrix.",
    finding="The effect appears at rank 2, where AB-training needs about as many steps as SGD and sends much less. At "
    "higher ranks it needs more steps and saves less, and at full rank it loses. It also loses when both get their "
    "best batch, because SGD then finishes in fewer steps than AB-training's warm-up has.",
)
SYNCHRONISATIONS = (
    ("full", "A0*B0 + (dA*B0 + A0*dB)/2"),
    ("with_stale", "A0*B0 + (dA*B0 + A0*dB)/2 + dA*dB/4"),
    ("only_learned", "A0*B0 + dA*B0 + A0*dB + dA*dB, twice the first-order step"),
)

MODES = ("full", "with_stale", "only_learned")
STALE_SHARE = Fraction(1, 4)  # ab_training.2: the factor of dA*dB
LEARNED = 1  # ab_training.3: the factor of the first-order terms
# ab_training.6: p = D/P, rho = k*Max(m, n)/(m*n), c = P; the weights are m x n of rank k
TRAFFIC = "p + (1-p)*rho + (m+n)*k/(c*m*n)"
REPORTED = Fraction("0.7031")  # saving
ROUNDING = 1e-12  # relative, of singular values of order 1


def synchronised(mode: str, As: Sequence[Any], Bs: Sequence[Any], half: int) -> Any:
    """The weights after a synchronisation; the first ``half`` workers trained A, the others B.

    "full" takes the mean of the products.  "with_stale" multiplies the means over all workers.
    "only_learned" averages each factor over the workers that trained it, and then multiplies.
    """
    if mode not in MODES:
        raise nearest(mode, MODES, "synchronisation")
    times = operator.matmul if isinstance(As[0], np.ndarray) else operator.mul
    if mode == "full":
        return sum(times(A, B) for A, B in zip(As, Bs, strict=True)) / len(As)
    learned = mode == "only_learned"
    return times(mean_of(As[:half] if learned else As), mean_of(Bs[half:] if learned else Bs))


def mean_of(values: Sequence[Any]) -> Any:
    return sum(values) / len(values)


def identity(mode: str, workers: int) -> Found:
    """Synchronise non-commuting symbols.  Every worker has its own change."""
    half = workers // 2
    A0, B0 = sp.symbols("A0 B0", commutative=False)
    dAs = sp.symbols(f"a0:{half}", commutative=False)
    dBs = sp.symbols(f"b0:{half}", commutative=False)
    As, Bs = [A0 + a for a in dAs] + [A0] * half, [B0] * half + [B0 + b for b in dBs]
    dA, dB = sum(dAs) / half, sum(dBs) / half
    full = A0 * B0 + (dA * B0 + A0 * dB) / 2
    said = {
        "full": full,
        "with_stale": full + STALE_SHARE * dA * dB,
        "only_learned": A0 * B0 + LEARNED * (dA * B0 + A0 * dB) + dA * dB,
    }[mode]
    return Found.count(int(sp.expand(synchronised(mode, As, Bs, half) - said) != 0), 1, proves=True)


def balanced_factors(W: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Balanced factors ``U S^(1/2)`` and ``S^(1/2) V'``."""
    U, s, Vt = np.linalg.svd(W, full_matrices=False)
    return U * np.sqrt(s), np.sqrt(s)[:, None] * Vt


@claim(
    "ab_training.4",
    "A step on A alone changes W = A*B by -eta*grad_W*B'B. With balanced factors, B'B = V S V'.",
    kind="property",
    grid=product(seed=(0, 1), m=(3, 5), n=(3, 4)),
    domain={"m": (1, 8), "n": (1, 8), "eta": (0.0, 2.0)},
)
def preconditioned(seed: int, m: int, n: int, eta: float = 0.1) -> Found:
    """Compare a step on A alone with the change ``-eta*grad_W*B'B`` of W.
    The gradient comes from differences of the loss.
    """
    rng = np.random.default_rng([seed, m, n])
    W, target = rng.normal(size=(2, m, n))
    A, B = balanced_factors(W)
    loss: Callable[[np.ndarray], float] = lambda X: float(np.sum((X - target) ** 2)) / 2  # noqa: E731
    grad_A, h = np.zeros_like(A), 1e-3
    for index in np.ndindex(A.shape):  # central differences are exact on quadratics
        E = np.zeros_like(A)
        E[index] = h
        grad_A[index] = (loss((A + E) @ B) - loss((A - E) @ B)) / (2 * h)
    _, s, Vt = np.linalg.svd(W, full_matrices=False)
    changed = (A - eta * grad_A) @ B - W
    off = relative(
        [changed + eta * (W - target) @ Vt.T @ np.diag(s) @ Vt, B.T @ B - Vt.T @ np.diag(s) @ Vt], [W, target]
    )
    return Found.exact(
        off, 1e-9, message=f"relative distance {off:.2e}"
    )  # differences of size 1e-3 lose at least 6 of 16 digits


def cut(s: np.ndarray, cutoff: float) -> int:
    """The rank that is kept: singular values above ``cutoff`` times the largest.

    >>> cut(np.array([4.0, 2.0, 0.5]), 0.15)
    2
    """
    return int((s > cutoff * s[0]).sum())


@claim(
    "ab_training.5",
    "Cutting the singular values up to cutoff*s_1 loses at most cutoff*s_1*sqrt(rank dropped) in the Frobenius norm.",
    grid=product(seed=0, cutoff=(0.05, 0.15, 0.5)),
    kind="bound",
    domain={"cutoff": (0.001, 0.99)},
)
def truncation(seed: int, cutoff: float) -> Found:
    """Find the largest ratio of the truncation error to its bound.
    Try random spectra and a flat tail just at the cut.
    """
    rng, worst = np.random.default_rng([seed, 5]), 0.0
    spectra = [np.sort(rng.exponential(size=12))[::-1] for _ in range(200)] + [np.array([1.0, *[cutoff] * 11])]
    for s in spectra:
        r = cut(s, cutoff)
        if r < len(s):
            worst = max(worst, float(np.sqrt(np.sum(s[r:] ** 2)) / (cutoff * s[0] * np.sqrt(len(s) - r))))
    return Found.exact(worst, 1 + ROUNDING, message=f"largest error/bound {worst:.6g}")


def period_traffic(m: int, n: int, r: int, P: int, D: int) -> Fraction:
    """Return a worker's traffic in a period of P steps, relative to P full gradients.

    A period has D full steps, P - D steps on the larger factor, and one synchronisation of both factors.

    >>> period_traffic(4, 4, 1, 10, 2)
    Fraction(9, 20)
    """
    W, A, B = (np.broadcast_to(0.0, shape) for shape in ((m, n), (m, r), (r, n)))
    periods = [[*(W if step < D else trained for step in range(P)), A, B] for trained in (A, B)]
    return Fraction(max(sum(sent.size for sent in period) for period in periods), P * W.size)


@claim(
    "ab_training.6",
    "The busiest worker's traffic in a period, relative to data parallel, is D/P + (1-D/P)*rho +"
    " (m+n)*r/(P*m*n), where rho = r*Max(m, n)/(m*n).",
    grid=product(m=(64, 512), n=(64, 100), r=(1, 16), P=(10, 1500), D=(0, 5)),
    when=("D <= P", "r <= Min(m, n)"),
    domain={"m": (1, 5000), "n": (1, 5000), "r": (1, 500), "P": (1, 3000), "D": (0, 3000)},
)
def traffic(m: int, n: int, r: int, P: int, D: int) -> Found:
    """Count the numbers sent in each step of a period, in fractions."""
    values = {"m": m, "n": n, "k": r, "c": P, "p": Fraction(D, P), "rho": Fraction(r * max(m, n), m * n)}
    return Found.count(int(exact(parse(TRAFFIC), values) != period_traffic(m, n, r, P, D)), 1, proves=True)


@claim(
    "ab_training.6.reported",
    "The reported saving of 70.31 % at D/P = 0.2 implies a rank ratio of about 0.12.",
    kind="table",
    grid=({"share": "0.2", "said": "0.12"},),
    covers="numbers",
)
def implied_rank(share: str, said: str) -> Found:
    """Compute the rank ratio that the reported saving implies at D/P.  Ignore the synchronisation."""
    p = Fraction(share)
    rho = (1 - REPORTED - p) / (1 - p)
    off = abs(rho - Fraction(said))
    return Found.exact(off, 0.005, proves=True, message=f"rho = {float(rho):.4f}")


@claim(
    "ab_training.7",
    "Both factors of a matrix of rank r <= Min(m, n) take r*(m+n)/(m*n) of its storage.",
    grid=product(m=(8, 20), n=(8, 12), r=(1, 3)),
    when=("r <= Min(m, n)",),
    domain={"m": (1, 30), "n": (1, 30), "r": (1, 30)},
)
def storage(m: int, n: int, r: int) -> Found:
    """Divide the number of entries of both factors by that of the matrix."""
    W = np.random.default_rng(r).normal(size=(m, r)) @ np.random.default_rng(n).normal(size=(r, n))
    A, B = balanced_factors(W)
    kept = int((np.linalg.svd(W, compute_uv=False) > 1e-9).sum())  # rank, noise 1e-15
    entries = A[:, :kept].size + B[:kept].size
    off = relative([A[:, :kept] @ B[:kept] - W], [W])
    return Found.count(int(Fraction(entries, W.size) != Fraction(r * (m + n), m * n)) + int(off > ROUNDING), 2)


CLAIMS = [
    *(
        Claim(
            f"ab_training.{number}",
            f"If half of the workers train A and half B, synchronisation {mode} gives {said}.",
            kind="identity",
            check=identity,
            grid=product(mode=mode, workers=(2, 4, 6)),
            when=("workers % 2 == 0",),
            domain={"workers": (2, 64)},
            source="derived",
        )
        for number, (mode, said) in enumerate(SYNCHRONISATIONS, 1)
    ),
]


_FLOOR = floor_claim(
    "ab_training.floor",
    "A rank cut drops small singular values, here of a matrix of 2 by 2 entries.",
    "ab_training",
    {"H": 5, "full": 1, "cutoff": 0.15, "group": 1, "rows": 2},
    ((1, 0, 0, 0.1),) * 2,
    0.009,
)

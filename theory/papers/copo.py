"""COPO (arXiv 2502.02580): clustering of anisotropic mixtures; nothing in it is about distributed training."""

import math
from fractions import Fraction

from verify_rates._support.lazy_imports import later
from verify_rates.theory.claims import Claim, Paper, claim, product
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np
    import sympy as sp
    from scipy.stats import norm
    from sklearn.cluster import KMeans

    from verify_rates.theory._notation.symbols import parse
    from verify_rates.theory.protocols.evidence import Found, each_case


PAPER = Paper(
    "COPO: Minimax-Optimal Spectral Clustering with Covariance Projection for High-Dimensional Anisotropic Mixtures",
    "arXiv 2502.02580",
    rows=("000-15",),
    kind="off-topic (statistics; not about distributed training)",
    distributed=False,
)

SNR_COMMON = "sqrt(R2)/2"  # copo.4, R2 = ||w_a - w_b||^2 in the inverse covariance
SNR_LINE = "R/(a + b)"  # copo.5, R = |w_a - w_b|, a and b the standard deviations
PRINTED = (
    (8, 1.57),
    (16, 1.18),
    (24, 1.09),
)  # copo.5: distance at deviations 1 and 2 (SNR 2.7, 5.3, 8), ratio as printed
PRINTED_HALF_UNIT = 0.005  # two digits are printed


@claim(
    "copo.1",
    "The reassignment distance (u - centre)' covariance^-1 (u - centre) does not change when the embedding is"
    " mapped by an invertible matrix.",
    grid=product(K=(1, 2, 3), seed=(0, 1)),
    domain={"K": (1, 4)},
)
def invariance(K: int, seed: int) -> Found:
    """The distances of step 3, in fractions, before and after an invertible linear map of the embedding."""
    rng = np.random.default_rng([seed, K, 1])
    count = 4 * K + 4  # two clusters of 2*K + 2 points in general position
    points = sp.Matrix(rng.integers(-9, 10, (count, K)).tolist())
    labels = [i % 2 for i in range(count)]
    while True:
        A = sp.Matrix(rng.integers(-4, 5, (K, K)).tolist())
        if A.det() != 0:
            break
    before, after = (_exact_distances(P, labels) for P in (points, points * A.T))
    return Found.count(sum(x != y for x, y in zip(before, after, strict=True)), len(before), proves=True)


def _exact_distances(P: sp.Matrix, labels: list[int]) -> list[sp.Rational]:
    found = []
    for a in set(labels):
        own = [P.row(i) for i in range(P.rows) if labels[i] == a]
        centre = sum(own, sp.zeros(1, P.cols)) / len(own)
        covariance = sum(((r - centre).T * (r - centre) for r in own), sp.zeros(P.cols, P.cols)) / len(own)
        inverse = covariance.inv()
        found += [((P.row(i) - centre) * inverse * (P.row(i) - centre).T)[0] for i in range(P.rows)]
    return found


@claim(
    "copo.1.procedure",
    "The whole procedure, with its first labels by k-means, does not change under an invertible map of the embedding.",
    kind="property",
    grid=product(seed=0),
    expect="fails",
    domain={"seed": (0, 1000000)},
)
def initialiser_is_not_invariant(seed: int) -> Found:
    """Measure the share of k-means labels that change when the embedding is stretched."""
    rng = np.random.default_rng([seed, 2])
    u = rng.standard_normal((120, 2))
    u[:60, 0] += 8
    first, second = (KMeans(2, n_init=5, random_state=0).fit_predict(u * scale) for scale in ([1.0, 1.0], [1.0, 30.0]))
    same = max(np.mean(first == second), np.mean(first != second))
    return Found.exact(1 - same, 0.0, message=f"{100 * (1 - same):.0f} % of the labels change")


@claim(
    "copo.4",
    "With a common covariance, SNR is half the distance in the norm of the inverse covariance. "
    "The rate is exp(-Delta^2/8).",
    covers="symbols",
)
def common_covariance() -> Found:
    """Least distance to the boundary between two centres of a common covariance, by Lagrange multipliers, d = 2."""
    x, y, lam = sp.symbols("x y lam", real=True)
    R = sp.Symbol("R", positive=True)
    # in coordinates where S is the identity and the centres are (0, 0) and (R, 0)
    value, boundary = x**2 + y**2, x**2 + y**2 - (x - R) ** 2 - y**2
    solved = sp.solve([sp.diff(value + lam * boundary, s) for s in (x, y)] + [boundary], [x, y, lam], dict=True)
    least = min(value.subs(s) for s in solved)
    said = _formula(SNR_COMMON, R2=R**2) ** 2
    wrong = [sp.simplify(least - said) != 0, sp.simplify(sp.exp(-least / 2) - sp.exp(-(R**2) / 8)) != 0]
    return Found.among(wrong, proves=True)


def _formula(text: str, **values: sp.Expr) -> sp.Expr:
    made = parse(text)
    return sp.simplify(made.subs({s: values[s.name] for s in made.free_symbols}))


@claim(
    "copo.5",
    "In one dimension, SNR = |w_a - w_b|/(s_a + s_b) for both clusters.",
    grid=product(most=4),
    domain={"a": (0.01, 10.0), "b": (0.01, 10.0), "R": (0.0, 20.0)},
)
def on_a_line(most: int, **letters: float) -> Found:
    """Solve for the boundary in one dimension.  Its nearest point must be ``R/(a+b)`` deviations
    away from both centres.
    """
    x = sp.Symbol("x", real=True)
    wrong = []
    for case in each_case(letters, a=range(1, most + 1), b=range(1, most + 1), R=[5]):
        a, b, R = map(sp.Rational, case)
        points = sp.solve(sp.Eq(x**2 / a**2, (x - R) ** 2 / b**2), x) if R else [R]
        said = _formula(SNR_LINE, R=R, a=a, b=b)
        wrong.append(min(abs(v) / a for v in points) != said)
        wrong.append(min(abs(v - R) / b for v in points) != said)
    return Found.among(wrong, proves=True)


def error_of(distance: float, a: float, b: float, cluster: int) -> float:
    """Probability that a point of that cluster is nearer to the other one (variances a^2 and b^2,
    no log-determinant).
    """
    inner, outer = distance / (a + b), (distance / abs(a - b) if a != b else math.inf)
    wider = (b > a) == (cluster == 1)
    return float(norm.sf(inner) - norm.sf(outer)) if wider and a != b else float(norm.sf(inner) + norm.sf(outer))


@claim(
    "copo.5.table",
    "-log(err)/(SNR^2/2) is 1.57, 1.18 and 1.09 at SNR 2.7, 5.3 and 8, equal for both clusters.",
    kind="table",
    covers="numbers",
)
def exponents() -> Found:
    """Compare ``-log(err)/(SNR^2/2)`` of both clusters with the printed numbers, at deviations 1 and 2."""
    off = 0.0
    for distance, said in PRINTED:
        snr = Fraction(distance, 3)
        off = max(off, *(abs(-math.log(error_of(distance, 1, 2, c)) / float(snr**2 / 2) - said) for c in (0, 1)))
    return Found.exact(off, PRINTED_HALF_UNIT, proves=True, message=f"off by at most {off:.4f}")


CLAIMS = [
    Claim(
        "copo.2",
        "The rate is exp(-(1+o(1))*SNR^2/2).",
        not_checkable="an exponent up to o(1); its special cases are copo.4 and copo.5",
        source=Source("recalled and derived", read=Reading.MEMORY),
    ),
    Claim(
        "copo.3",
        "Two complementary lower bounds.",
        not_checkable="conditions and constants are not available",
        source=Source("COPO", read=Reading.PAPER),
        printed="two complementary lower bounds exist and the minimax rate is larger than the oracle risk",
    ),
]

"""Absolute compression with error compensation (arXiv 2203.02383); all statements are our own.
In our notation Delta^2 is Delta2.
"""

import itertools
import math
from dataclasses import dataclass
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.words import World
from verify_rates.theory._experiment import (
    DISTANCE,
    LOGISTIC,
    Contender,
    PaperExperiment,
    Race,
    Varied,
)
from verify_rates.theory._tightness.shared_settings import for_every_worker
from verify_rates.theory.claims import UNIT_NONCONVEX, Bounded, Claim, Optimiser, Paper, Setting, claim, product

with later():
    import numpy as np

    from verify_rates.solvers.compressors import get_compressor
    from verify_rates.solvers.method import get_method
    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory._tightness.scalar_runs import run_on_line
    from verify_rates.theory.protocols.evidence import Found, trace


PAPER = Paper(
    "Distributed Methods with Absolute Compression and Error Compensation",
    "arXiv 2203.02383",
    rows=("002-9",),
    kind="convergence",
    optimiser=Optimiser(
        "ec_sgd",
        compressor="hard_threshold(lam=0.01)",
        chosen=("compressor",),
        bounded=Bounded(hyper={"gamma": 0.01}, assumptions=UNIT_NONCONVEX | {"compressor": {"Delta2": 1e-4}}),
    ),
)
SUMMARY = (
    "The paper studies error feedback with compressors whose error is bounded by a constant. Its main example sends "
    "only the entries above a fixed threshold, and keeps the rest for later steps."
)
_BY_LABEL = LOGISTIC.replace(")", ", shards=label)")
_NARROW_LINK = {"problem": _BY_LABEL, **DISTANCE, "bandwidth": "100Mbit/s"}
_EC_SGD = Contender("EC-SGD", "ec_sgd(compressor=hard_threshold(lam=0.15))")
EXPERIMENT = PaperExperiment(
    headline=(
        "With an absolute compressor, such as a hard threshold, error feedback does not suffer from heterogeneous "
        "data as it does with top-k, and variance reduction makes it more accurate."
    ),
    needs="heterogeneous data and a narrow link",
    own_task="a convex problem",
    races=(
        Race(
            "logistic regression on data sorted by label",
            _NARROW_LINK,
            Varied("threshold", (0.05, 0.15, 0.5, 1.5), at=0.15),
            method=Contender("EC-SGD with a threshold", "ec_sgd(compressor=hard_threshold(lam={threshold}))"),
            baseline=Contender("EC-SGD with top-k", "ec_sgd(compressor=topk)"),
            switched_off=Contender("SGD", "gd"),
            batches=(1, 4, 16, 64),
        ),
        Race(
            "the same task, with variance reduction",
            _NARROW_LINK | {"target": "{target}"},
            Varied("target", (0.1, 0.01, 0.001), at=0.001, label="accuracy"),
            method=Contender("EC-LSVRG", "ec_lsvrg(p=0.01, compressor=hard_threshold(lam=0.15))"),
            baseline=_EC_SGD,
            switched_off=_EC_SGD,
            batches=(1, 16),
        ),
    ),
    setting=(
        "Four workers hold different digits. We know the paper's experiments only from memory, so all values are "
        "ours. The share of top-k is tuned, while the threshold is fixed at each point of the figure. A step of "
        "EC-LSVRG is charged two batches for its pair of gradients, and a full gradient when a reference point moves. "
        "The bound is drawn for a target of 10 %."
    ),
    hindsight="We chose the threshold 0.15 after runs had shown that it saves traffic, while 0.01 saves none.",
    finding="The threshold saves most of the traffic of SGD. It ties with top-k where the two send about "
    "equally much, and is much slower at a lower threshold. A higher one can be faster by sending less than one "
    "entry a step, which top-k cannot do. At its best batch, the baseline wins by not compressing at all. The paper's "
    "second effect does appear: variance reduction allows a longer step, and its gain grows as the accuracy tightens.",
    our_bound=Contender(
        "EC-SGD",
        "ec_sgd(compressor=hard_threshold(lam=0.01))",
        {
            "problem": _BY_LABEL,
            "measure": "distance",
            "target": 0.1,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
        },
    ),
)

NOISY = {"problem": {"name": "quadratic", "n": 4, "d": 10, "L": 1.0, "mu": 0.1, "zeta2_star": 4.0, "sigma2": 0.2}}
EXACT = {"problem": {"name": "quadratic", "n": 3, "d": 6, "L": 1.0, "mu": 0.3, "common": False, "zeta2_star": 1.0}}
REAL = {"problem": {"name": "logistic", "data": "breast_cancer", "n": 5, "lam": 0.1, "sigma2": 0.1}}

STEPS = 120
NUMBER_BITS = 32  # absolute_compression.5: bits of one number
RESIDUAL = "gamma**2*d*lam**2"  # absolute_compression.1
FLOOR = "2*(2*L+mu)*gamma**2*Delta2"  # the last term of absolute_compression.4
PROGRESS = "2*V0*(1-eta)**N/gamma"  # its first term
STEP = "1/(4*L + 24*L_max/n)"  # its largest step


@claim(
    "absolute_compression.1",
    "The residual of every worker stays below gamma*Delta: ||e_i||^2 <= gamma^2*d*lam^2 for the hard threshold.",
    method="ec_sgd",
    grid=product(problem=("quadratic", "logistic"), lam=(0.1, 1.0), gamma=(0.02, 0.2), seed=(0,)),
    kind="bound",
    domain={"lam": (0.001, 30.0), "gamma": (0.001, 1.0)},
)
def residual(problem: str, lam: float, gamma: float, seed: int) -> Found:
    """Compare the largest ``||e_i||^2`` of all workers and steps with its bound."""
    made, states, _ = trace(
        "ec_sgd", problem, {"gamma": gamma}, STEPS, compressor=f"hard_threshold(lam={lam})", seed=seed, sigma2=0.5
    )
    worst = max(float(np.max(np.sum(s.e**2, axis=1))) for s in states)
    return Found.exact(worst, number(RESIDUAL, {"gamma": gamma, "lam": lam, "d": made.d}))


# --- absolute_compression.4: every outcome of a small instance --------------------------------------------------------


@dataclass
class Enumerated(World):
    """The operations of a step on n workers with the least-squares rows A[i, l].
    The outcome of every draw is given.
    """

    A: np.ndarray  # (n, m, d)
    y: np.ndarray  # (n, m)
    lam: float
    samples: tuple[int, ...] = ()
    coins: tuple[bool, ...] = ()
    reading = "an enumeration"

    def _one(self, x: np.ndarray, i: int, rows: Any) -> np.ndarray:
        A, y = self.A[i][rows], self.y[i][rows]
        return A.T @ (A @ x - y) / len(A)

    def _own(self, x):
        return x if x.ndim == 2 else self.spread(x)

    def full_grad(self, x):
        return np.stack([self._one(row, i, slice(None)) for i, row in enumerate(self._own(x))])

    def grad_pair(self, x, y):
        return tuple(
            np.stack([self._one(row, i, [self.samples[i]]) for i, row in enumerate(self._own(v))]) for v in (x, y)
        )

    def each(self, p, a, b):
        return np.where(np.array(self.coins)[:, None], a, b)

    def compress(self, v):
        return np.where(np.abs(v) < self.lam, 0.0, v)

    def mean(self, v):
        return v.mean(axis=0)

    def spread(self, v):
        return np.broadcast_to(v, (len(self.A), v.shape[0]))


def expected(world: Enumerated, hypers: list[Any], p: float, measure: Any) -> float:
    """The exact expectation of a measure after ``len(hypers)`` steps of EC-LSVRG from 0, over all samples and coins."""
    method, (n, m, d) = get_method("ec_lsvrg"), world.A.shape
    zero, outcomes = np.zeros((n, d)), []
    for samples in itertools.product(range(m), repeat=n):
        for coins in itertools.product((True, False), repeat=n):
            weight = float(np.prod([p if c else 1 - p for c in coins])) / m**n
            outcomes.append((weight, samples, coins))

    def total(s: Any, t: int) -> float:
        if t == len(hypers):
            return measure(s)
        value = 0.0
        for weight, samples, coins in outcomes:
            world.samples, world.coins = samples, coins
            value += weight * total(method.step(s, world, hypers[t], t), t + 1)
        return value

    return total(method.state(x=np.zeros(d), e=zero, r=zero, a=np.zeros(d)), 0)


@claim(
    "absolute_compression.4",
    "For gamma <= 1/(4*L + 24*L_max/n), EC-LSVRG has E f(average) - f* <= 2*V0*(1-eta)^N/gamma +"
    " 2*(2*L+mu)*gamma^2*Delta^2, where eta = min(gamma*mu/2, p/2). There is no noise term.",
    method="ec_lsvrg",
    grid=(
        *product(seed=(0, 1, 2), n=1, m=2, N=5, lam=(0.1, 2.0), p=(0.2, 0.5), c=1.0),
        *product(seed=(0, 1), n=2, m=2, N=2, lam=0.5, p=0.3, c=1.0),
    ),
    kind="bound",
    when=("n*N <= 5", "c <= 1"),
    domain={"n": (1, 2), "N": (1, 5), "lam": (0.01, 30.0), "p": (0.01, 1.0), "m": (2, 3), "c": (0.05, 2.0)},
)
def lsvrg(seed: int, n: int, m: int, N: int, lam: float, p: float, c: float) -> Found:
    """Compare the exact expected gap at the weighted average with the bound, on random least squares."""
    rng = np.random.default_rng([seed, n, m])
    world = Enumerated(rng.normal(size=(n, m, 2)), 3.0 * rng.normal(size=(n, m)), lam)
    A, y = world.A.reshape(-1, 2), world.y.reshape(-1)
    spectrum = np.linalg.eigvalsh(A.T @ A / len(A))
    best = np.linalg.lstsq(A, y, rcond=None)[0]
    values: dict[str, Any] = {
        "n": n,
        "L": spectrum[-1],
        "mu": spectrum[0],
        "L_max": max(float(a @ a) for a in A),
        "Delta2": 2 * lam**2,
        "N": N,
    }
    gamma = c * number(STEP, values)
    drift = [(a @ best) * a for a in A]  # grad f_il(0) - grad f_il(x*), up to its sign
    V0 = float(best @ best) + 4 * gamma**2 / (n * p) * float(np.mean([g @ g for g in drift]))
    rate = gamma * values["mu"] / 2
    values |= {"gamma": gamma, "eta": min(rate, p / 2), "V0": V0}
    hypers = [
        get_method("ec_lsvrg").hypers(gamma=gamma, p=p, theta=values["eta"] / (1 - (1 - values["eta"]) ** (t + 1)))
        for t in range(N)
    ]

    def gap(s: Any) -> float:
        return float(np.mean((A @ s.a - y) ** 2) - np.mean((A @ best - y) ** 2)) / 2

    found = expected(world, hypers, p, gap)
    bound = number(f"{PROGRESS} + {FLOOR}", values)
    return Found.exact(found, bound, proves=True, message=f"exact expectation {found:.4g}, bound {bound:.4g}")


@claim(
    "absolute_compression.5",
    "A message of the hard threshold costs nnz(|p| >= lam)*(32+ceil(log2 d)) bits.",
    grid=product(d=(1, 2, 10, 123, 1024), lam=0.5),
    domain={"d": (1, 5000), "lam": (0.001, 100.0)},
)
def message_bits(d: int, lam: float) -> Found:
    """Compare the compressor's own count with the formula, on random vectors of every density."""
    made, rng, wrong = get_compressor(f"hard_threshold(lam={lam})"), np.random.default_rng(d), 0
    index = next(b for b in itertools.count() if 2**b >= d)  # ceil(log2 d) in whole numbers
    for scale in np.linspace(0.0, 4.0, 50):
        p = rng.normal(size=d) * scale * lam
        wrong += made.message_bits(made(p[None, :])[0]) != int((np.abs(p) >= lam).sum()) * (NUMBER_BITS + index)
    return Found.count(wrong, 50)


@claim(
    "absolute_compression.5.threshold",
    "For given vectors whose entries differ in size, a constant threshold leaves the least sum of squared"
    " errors under a total budget of entries.",
    kind="property",
    grid=product(steps=2, d=2, levels=5),
    when=("steps*d <= 4",),
    domain={"steps": (1, 4), "d": (1, 4), "levels": (4, 6)},
)
def constant_threshold(steps: int, d: int, levels: int) -> Found:
    """Try all vectors with distinct entries and all budgets.  No choice of entries may beat the threshold."""
    wrong = cases = 0
    for values in itertools.permutations(range(levels), steps * d):
        for budget in range(steps * d + 1):
            cases += 1
            best = min(
                sum(v * v for j, v in enumerate(values) if j not in kept)
                for kept in itertools.combinations(range(steps * d), budget)
            )
            level = sorted(values, reverse=True)[budget - 1] if budget else levels
            wrong += sum(v * v for v in values if v < level) != best
    return Found.count(wrong, cases, proves=True)


@claim(
    "absolute_compression.3",
    "At a tuned step the gap is at most C*(exp(-mu*N/(8*L)) + sigma2/(n*mu*N) + L*Delta^2/(mu*N)^2), where C"
    " hides constants and logarithms. The check takes C = 1000; a start that is far enough away beats any C.",
    method="ec_sgd",
    kind="bound",
    grid=product(N=8, distance=1000.0, C=1000.0),
    expect="fails",
    domain={"N": (1, 40), "distance": (0.0, 1e9), "C": (1.0, 1e6)},
)
def _tuned_order(N: int, distance: float, C: float) -> Found:
    """Run on x^2/2 without noise or compression.  No allowed step and no average gets closer than
    the last point of the longest step.
    """
    closest = run_on_line("ec_sgd", {"gamma": 1 / 4}, [lambda x: x], distance, N)[-1].x
    gap, said = closest**2 / 2, C * math.exp(-N / 8)
    return Found(gap, math.inf, said, message=f"the gap is at least {gap:.4g}, the claim says {said:.4g}")


CLAIMS = [
    Claim(
        "absolute_compression.2",
        "For any heterogeneity, the bound of EC-SGD has three parts: "
        "linear progress, the noise of n workers, and a floor gamma^2*Delta^2."
        " It assumes L and mu of the average only, but a worst case with compression needs them of every worker.",
        method="ec_sgd",
        measure="average_gap",
        bound="2*(1-gamma*mu/2)**N*R2/gamma + 2*gamma*sigma2/n + 2*(2*L+mu)*gamma**2*Delta2",
        lets={"gamma": "c/(4*L)", "theta": "(gamma*mu/2)/(1-(1-gamma*mu/2)**(t+1))"},
        when=("4*gamma*L <= 1",),
        setting=Setting(compressor="absolute", noise=True),
        grid=product(L=1, mu=0.1, n=4, c=(0.5, 1), N=3, sigma2=1, Delta2=1),
        runs=tuple(
            {**p, **q}
            for p in (NOISY, EXACT, REAL)
            for q in product(compressor=("hard_threshold(lam=0.05)", "hard_threshold(lam=1)"), c=(0.5, 1), N=60)
        ),
        source="derived",
    ),
    Claim(
        "absolute_compression.3.repaired",
        "The first term needs the factor L*||x_0-x*||^2. The bound holds at gamma = min(1/(4*L), 2*c/(mu*N)) for any c."
        " At c = 2*log(N) it has the stated order.",
        method="ec_sgd",
        measure="average_gap",
        bound="8*L*R2*exp(-mu*N/(8*L)) + mu*N*R2*exp(-c)/c + 4*c*sigma2/(n*mu*N) + 8*(2*L+mu)*c**2*Delta2/(mu*N)**2",
        lets={"gamma": "Min(1/(4*L), 2*c/(mu*N))", "theta": "(gamma*mu/2)/(1-(1-gamma*mu/2)**(t+1))"},
        when=("mu > 0", "c > 0"),
        setting=Setting(compressor="absolute", noise=True),
        runs=tuple(
            {**p, **q} for p in (NOISY, EXACT) for q in product(compressor="hard_threshold(lam=0.05)", c=(1, 8), N=120)
        ),
        source="derived",
    ),
]
CLAIMS = for_every_worker(CLAIMS, "absolute_compression.2")

"""ACCO: Accumulate While You Communicate (arXiv 2406.02613);
the statements are our own, for Opt = SGD with equal halves.
"""

import math
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.measures import pair_distance
from verify_rates.theory._experiment import Contender, PaperExperiment, Race, Varied
from verify_rates.theory._tightness.shared_settings import for_every_worker
from verify_rates.theory.claims import UNIT_NONCONVEX, Bounded, Claim, Optimiser, Paper, Setting, claim, product
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.theory._notation.numbers import holds
    from verify_rates.theory._notation.symbols import parse_condition
    from verify_rates.theory._quadratic.transfer import quadratic
    from verify_rates.theory.protocols._lines import function, pace_of, printed
    from verify_rates.theory.protocols._rates import rate_within
    from verify_rates.theory.protocols._streams import same_maximum
    from verify_rates.theory.protocols.evidence import Found, relative, trace


PAPER = Paper(
    "ACCO: Accumulate While You Communicate for Communication-Overlapped Sharded LLM Training",
    "arXiv 2406.02613",
    rows=("000-3",),
    kind="convergence, cost model",
    optimiser=Optimiser(
        "acco_adam",
        {"beta": 0.9, "theta": 0.95},
        differs="Ours has no weight decay, and the parameter extra fixes how many further batches every worker "
        "accumulates while it waits.",
        bounded=Bounded(hyper={"gamma": 0.005, "beta": 0.9, "theta": 0.95}, assumptions=UNIT_NONCONVEX | {"d": 4}),
    ),
)
SUMMARY = (
    "ACCO keeps computing gradients while the last ones are being averaged. To make up for the delay, it uses half of "
    "each batch to estimate the next model, and takes the next gradients there."
)
EXPERIMENT = PaperExperiment(
    headline="ACCO hides the averaging behind the computation, and accumulates gradients for as long as it lasts, so "
    "it trains a language model in less time than data-parallel Adam.",
    needs="an average that takes at least as long as a batch",
    races=(
        Race(
            "the small language model",
            {"problem": "language(batch=16)", "budget": 1024, "latency": "0ms"},
            Varied(
                "bandwidth",
                ("400Gbit/s", "40Gbit/s", "10Gbit/s", "5Gbit/s"),
                at="10Gbit/s",
                along={"extra": (0, 0, 3, 7)},
            ),
            method=Contender("ACCO", "acco_adam(extra={extra})"),
            baseline=Contender("Adam", "adam(theta=0.95)"),
            switched_off=Contender("ACCO without accumulation", "acco_adam(extra=0)"),
            batches=(1, 2, 4, 8, 16),
        ),
    ),
    setting="On the four links, an average takes as long as 0.1, 1, 4 and 8 batches. Each half of an ACCO step takes "
    "as many batches as fit into that time, and at least one. At the given batch, Adam takes one batch and then waits. "
    "Without accumulation, ACCO still overlaps, but takes one batch in each half. The first momentum of each method is "
    "tuned, and the second is the paper's 0.95. The workers are equally fast, and the memory that sharding saves is "
    "not modelled.",
    hindsight="We added the accumulation after runs without it had shown a gain on fast links only. Those runs were "
    "on other tasks.",
    finding="The effect appears once an average takes as long as a batch. On slower links, almost all of the gain "
    "comes from the accumulation, since overlap alone can hide only one batch. Adam recovers most of the difference "
    "when it may accumulate too. ACCO is then still ahead, but the seeds do not decide this.",
)
NOISY = {"problem": {"name": "quadratic", "n": 4, "d": 10, "L": 1.0, "mu": 0.1, "zeta2_star": 1.0, "sigma2": 0.5}}
NONCONVEX = {"problem": {"name": "nonconvex_logistic", "data": "breast_cancer", "n": 4, "lam": 1e-1, "sigma2": 0.5}}
HALF_VARIANCE = {"gamma": "c/L", "s": "sqrt(sigma2/n)"}

STEPS = 100
ANY = {"n": (1, 16), "T_g": (1, 9), "T_m": (0, 40)}
EVEN: dict[str, Any] = dict(grid=product(n=(2, 6), T_g=2, T_m=(0, 2, 3, 6, 13)), when=("n % 2 == 0",), domain=ANY)
ODD: dict[str, Any] = dict(grid=product(n=(2, 3), T_g=2, T_m=3), when=("n >= 2",), domain=ANY, expect="fails")

# In the letters of the time line: a = n*T_g is the computation of one update, T_tx = T_m its communication.
UPDATE = "2*Max(a/2, T_tx)"  # acco.6
SEQUENTIAL = "a + T_tx"
SPEED_UP = "(a + T_tx)/Max(a, 2*T_tx)"  # acco.7
ADAPTIVE = "1 + T_tx/a"  # acco.8
OVERLAP = "a >= 2*T_tx"  # acco.9


@claim(
    "acco.1",
    "The estimate is off by half a step of gradient difference: e_{t+1} = (gamma/2)*(g_t - gt_t), e_0 = 0.",
    method="acco",
    grid=product(problem=("quadratic", "logistic"), gamma=(0.1, 0.5), seed=(0, 1)),
    domain={"gamma": (0.001, 1.0), "sigma2": (0.0, 100.0)},
)
def mismatch_identity(problem: str, gamma: float, seed: int, sigma2: float = 0.5) -> Found:
    """Check ``y_{t+1} - x_{t+1} = (gamma/2)*mean_i(g_t - gt_t)`` and y_0 = x_0.
    gt is the half gradient at the estimate.
    """
    _, states, gradients = trace("acco", problem, {"gamma": gamma}, STEPS, seed=seed, sigma2=sigma2)
    mismatch = [s.y - s.x for s in states]
    said = [gamma / 2 * np.mean(g - gt, axis=0) for gt, g in gradients]
    return Found.identity(
        relative([mismatch[0], *(e - p for e, p in zip(mismatch[1:], said, strict=True))], [s.x for s in states])
    )


@claim(
    "acco.4",
    "Without noise the estimate equals the model and ACCO is gradient descent without delay.",
    method="acco",
    grid=product(problem=("quadratic", "logistic", "nonconvex_logistic"), gamma=(0.1, 1.0)),
    domain={"gamma": (0.001, 1.0)},
)
def noise_free_is_gd(problem: str, gamma: float) -> Found:
    """Without noise the estimate is the model, and the model is that of gradient descent."""
    _, acco, _ = trace("acco", problem, {"gamma": gamma}, STEPS)
    _, gd, _ = trace("gd", problem, {"gamma": gamma}, STEPS)
    off = [s.y - s.x for s in acco] + [s.x - r.x for s, r in zip(acco, gd, strict=True)]
    return Found.identity(relative(off, [s.x for s in gd]))


@claim(
    "acco.5",
    "On a quadratic, ACCO is stable iff 0 < gamma*lam < 2, and the delayed update is stable iff 0 < gamma*lam < 1.",
    method="acco",
    kind="iff",
    grid=({"scheme": "acco", "limit": 2}, {"scheme": "delayed", "limit": 1}),
    covers="symbols",
)
def stability(scheme: str, limit: float) -> Found:
    """The stability limit of ``gamma*lam``, from the characteristic polynomial of the step function."""
    reading = quadratic("acco", {}) if scheme == "acco" else quadratic("dd_ef_sgd", {"tau": 1}, compressor="identity")
    value = float(reading.stability_limit(1.0))
    return Found.exact(value, limit, "==", proves=True, message=f"stable up to gamma*lam = {value:.12g}")


def _best_split(n: int, T_g: int, T_m: int) -> int:
    """Seconds of an update.  Each of its two phases computes whole micro-batches during one communication."""
    return min(max(first * T_g, T_m) + max((n - first) * T_g, T_m) for first in range(1, n))


@claim("acco.6", "An update of n micro-batches takes 2*Max(n*T_g/2, T_m) with ACCO.", method="acco", **ODD)
def whole_micro_batches(n: int, T_g: int, T_m: int) -> Found:
    """Try every split of the micro-batches between the two phases."""
    took, said = _best_split(n, T_g, T_m), function(UPDATE, "a T_tx")(n * T_g, T_m)
    return Found.exact(
        took, said, "==", proves=True, message=f"the best split takes {took} s, the formula says {said} s"
    )


@claim(
    "acco.6.repaired",
    "For even n an update takes n*T_g + T_m sequentially and 2*Max(n*T_g/2, T_m) with ACCO. "
    "The link is busy during T_m.",
    method="acco",
    grid=product(scheme=("acco", "sequential")),
    covers="symbols",
)
def update_time(scheme: str) -> Found:
    """Both formulas are those of the step functions' time lines (the latency is part of T_m)."""
    half = {"a": 2 * sp.Symbol("T_comp", nonnegative=True)}  # acco computes each half at a point of its own
    method, said = (
        ("acco", printed(UPDATE, **half)) if scheme == "acco" else ("gd", printed(SEQUENTIAL, a=half["a"] / 2))
    )
    return Found.count(int(not same_maximum(pace_of(method).subs(_lat(), 0), said)), 1, proves=True)


def _lat() -> sp.Symbol:
    return sp.Symbol("lat", nonnegative=True)


@claim(
    "acco.7", "At a fixed batch the speed-up is (n*T_g + T_m)/Max(n*T_g, 2*T_m).", method="acco", kind="property", **ODD
)
@claim(
    "acco.7.repaired",
    "For even n the speed-up is (n*T_g + T_m)/Max(n*T_g, 2*T_m). It is at most 3/2, reached at n*T_g = 2*T_m."
    " It is below 1 iff T_m > n*T_g.",
    method="acco",
    kind="property",
    **EVEN,
)
def speed_up(n: int = 2, T_g: int = 2, T_m: int = 3) -> Found:
    """Divide the sequential time by the time of the best split."""
    a, most = Fraction(n * T_g), Fraction(3, 2)
    gain, said = (a + T_m) / _best_split(n, T_g, T_m), function(SPEED_UP, "a T_tx")(a, T_m)
    wrong = gain != said or gain > most or (gain == most) != (a == 2 * T_m) or (gain < 1) != (T_m > a)
    return Found.exact(wrong, 0, proves=True, message=f"the speed-up is {gain}, the formula says {said}")


def phases(T_g: Fraction, T_m: Fraction, least: int, count: int) -> tuple[Fraction, Fraction, list[int]]:
    """Simulate two-phase accumulation.

    A phase computes whole micro-batches until the running communication ends.  It computes at least ``least`` of them.

    Returns ``(seconds, idle seconds of the device, micro-batches of every phase)``.
    """
    now = idle = Fraction(0)
    sizes: list[int] = []
    arrives = Fraction(0)  # the end of the communication that started with this phase
    for _ in range(count):
        size = max(least, math.ceil((arrives - now) / T_g))
        sizes.append(size)
        end = now + size * T_g
        idle += max(Fraction(0), arrives - end)
        now = max(end, arrives)
        arrives = now + T_m
    return now, idle, sizes


@claim(
    "acco.8",
    "For even n, adaptive accumulation never leaves the device idle. "
    "A sample is 1 + T_m/(n*T_g) times faster, in a larger batch.",
    **EVEN,
)
def adaptive(n: int = 2, T_g: int = 2, T_m: int = 3) -> Found:
    """Simulate twelve phases.  An update uses the samples that are computed during two communications."""
    a = Fraction(n * T_g)
    seconds, idle, sizes = phases(Fraction(T_g), Fraction(T_m), n // 2, 12)
    gain = function(SEQUENTIAL, "a T_tx")(a, T_m) / n / (seconds / sum(sizes))
    return Found.among(
        [idle != 0, gain != function(ADAPTIVE, "a T_tx")(a, T_m), sum(sizes[-2:]) * T_g < max(n * T_g, 2 * T_m)],
        proves=True,
    )


@claim("acco.9", "All communication is hidden iff n*T_g >= 2*T_m.", method="acco", kind="iff", **ODD)
@claim(
    "acco.9.repaired", "For even n all communication is hidden iff n*T_g >= 2*T_m.", method="acco", kind="iff", **EVEN
)
def overlap(n: int = 2, T_g: int = 2, T_m: int = 3) -> Found:
    """Communication is hidden if the best split takes as long as the computation alone."""
    took = _best_split(n, T_g, T_m)
    wrong = (took == n * T_g) != holds(parse_condition(OVERLAP), {"a": n * T_g, "T_tx": T_m})
    return Found.exact(wrong, 0, proves=True, message=f"an update takes {took} s, its computation {n * T_g} s")


WITH_NOISE: dict[str, Any] = dict(
    method="acco",
    lets=HALF_VARIANCE,
    when=("gamma*L <= 1",),
    setting=Setting(functions="smooth", noise=True),
    families=("one_minus_cos",),
    source="derived",
)


@claim(
    "acco.adam",
    "ACCO with Adam has mean E||grad f||_1 <= 1550*(F0 + 1)/k + 0.6 over k steps of 0.001, without weight decay. "
    "Eight workers have 1-smooth functions of d = 4 entries, which may differ in any way, and sigma2 = 1. "
    "Adam has beta = 0.9, theta = 0.95, eps = 1e-8 and its bias correction.",
    method="acco_adam",
    kind="table",
    grid=({"start": 1550, "floor": 0.6},),
    covers="numbers",
)
def _with_adam(start: float, floor: float) -> Found:
    """Prove a rate, and compare its numbers."""
    return rate_within("acco_adam", {"gamma": 1e-3}, "grad_l1", start, floor, n=8, d=4)


CLAIMS = [
    Claim(
        "acco.10",
        "The memory is 2 + 2 + 2 + (4 + 4 + 8 + 12)/n bytes per parameter.",
        not_checkable="it lists the buffers of one implementation; adding the list up again would check nothing",
        source=Source("released code", read=Reading.CODE),
        printed="2 + 2 + 2 + (4+4+8 + 12)/N bytes per parameter",
    ),
    Claim(
        "acco.2",
        "The mismatch between model and estimate stays below (2/3)*gamma^2*s^2. "
        "Here s^2 is the variance of an averaged half gradient.",
        measure=pair_distance,
        initial="none",
        bound="2/3*gamma**2*s**2",
        grid=product(L=1, n=4, c=(0.3, 1), N=3, sigma2=1),
        runs=tuple({**p, **q} for p in (NOISY, NONCONVEX) for q in product(c=(0.3, 1), N=(1, 30))),
        **WITH_NOISE,
    ),
    Claim(
        "acco.3",
        "The nonconvex bound of ACCO is that of full-batch SGD plus one term of third order for the overlap."
        " n workers act as one with the variance sigma2/n, so acco.3.per_worker proves it for every N.",
        measure="grad_norm",
        take="mean",
        bound="2*F0/(gamma*N) + L*gamma*s**2/2 + L**2*gamma**2*s**2/6",
        grid=product(L=1, n=(4, 1), c=(0.3, 1), N=3, sigma2=10),
        runs=tuple({**p, **q} for p in (NOISY, NONCONVEX) for q in product(c=(0.3, 1), N=(5, 100))),
        **WITH_NOISE,
    ),
]
CLAIMS = for_every_worker(CLAIMS, "acco.3")

"""Top-k sparsification in a supercomputing environment (arXiv 2209.08497).

The checks compare the iteration times of top-k and dense all-reduce.
We write bw for beta, lat for alpha, T_comp for T_fb and T_select for T_sel.
"""

import itertools
import math
from fractions import Fraction
from typing import Any, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, whole
from verify_rates.theory._experiment import (
    BANDWIDTH,
    DISTANCE,
    LOGISTIC,
    Contender,
    PaperExperiment,
    Race,
)
from verify_rates.theory.claims import Bounded, Claim, Optimiser, Paper, claim, product

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.solvers.compressors import get_compressor
    from verify_rates.theory.protocols._streams import positive, ring_all_gather, ring_all_reduce
    from verify_rates.theory.protocols.evidence import Found, each_case


PAPER = Paper(
    "Empirical Analysis on Top-k Gradient Sparsification for Distributed Deep Learning in a Supercomputing Environment",
    "arXiv 2209.08497",
    rows=("002-16",),
    kind="cost model (measurement)",
    optimiser=Optimiser(
        "ef_sgd",
        compressor="topk:1%",
        chosen=("compressor",),
        bounded=Bounded(theorem="ef_sgd.nonconvex"),
    ),
)
SUMMARY = (
    "The paper measures top-k and random-k sparsification against dense SGD on a supercomputer. A worker sends only a "
    "small share of its gradient's entries."
)
_TOP_K = "ef_sgd(compressor=topk:1%)"
_DENSE = Contender("Dense SGD", "gd")
EXPERIMENT = PaperExperiment(
    headline=(
        "Top-k trains about as well as dense SGD while random-k does not, but selecting the entries is so slow that "
        "top-k helps only at low bandwidth."
    ),
    needs="a wide model and a slow selection",
    races=(
        Race(
            "the small language model",
            {"problem": "language(batch=32)", "loss": 2.14},
            BANDWIDTH,
            method=Contender("Top-k SGD", _TOP_K, {"encode": "20ms"}),
            baseline=_DENSE,
            switched_off=_DENSE,
            others=(
                Contender("Top-k with free selection", _TOP_K),
                Contender("Random-k SGD", "ef_sgd(compressor=randk:1%)"),
            ),
            batches=(1, 4, 16),
        ),
    ),
    setting=(
        "The paper finds that the selection takes most of a step, but we lack its timings and its share. We assume 20 "
        "ms, which is twice the time of a batch, and send 1 % of the entries. So the bandwidth at which top-k starts "
        "to help rests on this assumption, and only the numbers of steps come from runs. Random-k has error feedback "
        "too, and selects for free. The target is the loss that dense SGD reaches in about 512 steps."
    ),
    finding=(
        "The effect appears. Top-k needs about as many steps as dense SGD, so the price of a step decides: with the "
        "assumed selection it loses on the widest link, and wins on the others. On the narrowest link, most of its "
        "gain survives the larger batches that we tried. Random-k needs about three times as many steps, but with "
        "a tuned step size it does reach the target."
    ),
    our_bound=Contender(
        "Top-k SGD",
        _TOP_K,
        {"problem": LOGISTIC, **DISTANCE, "workers": 8, "bandwidth": "100Mbit/s:100Gbit/s:4", "latency": "1ms"},
    ),
)

SIZES = ({"d": 3, "k": 1}, {"d": 4, "k": 1}, {"d": 4, "k": 3}, {"d": 5, "k": 2})
VALUE_BYTES = INDEX_BYTES = 4


class Times(NamedTuple):
    dense: Any  # seconds of an iteration with a dense ring all-reduce
    topk: Any  # seconds with a selection and a ring all-gather of sparse messages


def iteration_seconds(d: int, k: int, n: int, bw: Any, *, T_comp: Any = 0, T_select: Any = 0, lat: Any = 0) -> Times:
    """Seconds of an iteration (topk_empirical.3).

    Parameters
    ----------
    d, k, n : entries of the gradient, entries kept, workers.
    bw : bytes per second of a link, one direction.
    T_comp, T_select, lat : seconds of forward and backward pass, of the selection, of a message.

    Errors: UsageError for k > d, numbers that are negative or not finite.

    >>> iteration_seconds(1000, 10, 4, 1000.0, T_select=1)
    Times(dense=6.0, topk=1.24)
    """
    require_sizes(d, k, n, bw, T_comp, T_select, lat)
    dense = T_comp + 2 * (n - 1) * lat + _bytes_dense(d, n, VALUE_BYTES) / bw
    return Times(dense, T_comp + T_select + (n - 1) * lat + (n - 1) * k * (VALUE_BYTES + INDEX_BYTES) / bw)


def _bytes_dense(d: Any, n: Any, value_bytes: Any) -> Any:
    return 2 * (n - 1) * d * value_bytes / n if not isinstance(d, int) else Fraction(2 * (n - 1) * d * value_bytes, n)


def require_sizes(d: Any, k: Any, n: Any, bw: Any, *seconds: Any) -> None:
    if whole(k, "k") > whole(d, "d"):
        raise UsageError(f"k must be at most d = {d}, not {k}.")
    whole(n, "n")
    positive(bw, "bw")
    for s in seconds:
        positive(s, "a time", zero=True)


def _trade(d: int, k: int, n: int, T_select: float, lat: float) -> tuple[Fraction, float]:
    """The bytes that top-k saves, and the seconds that it adds apart from the transfer."""
    require_sizes(d, k, n, 1, T_select, lat)
    return _bytes_dense(d, n, VALUE_BYTES) - (n - 1) * k * (VALUE_BYTES + INDEX_BYTES), T_select - (n - 1) * lat


def break_even_bw(d: int, k: int, n: int, T_select: Any, *, lat: Any = 0) -> Any:
    """Return the bandwidth in bytes/s below which top-k is faster (topk_empirical.6).

    It is inf if top-k is always faster, and 0 if top-k is never faster.

    >>> break_even_bw(1000, 10, 4, 1.0)
    5760.0
    """
    saved, slower = _trade(d, k, n, T_select, lat)
    if slower > 0:
        return max(saved / slower, 0)
    # Selecting costs no more than the latency that is saved: top-k wins on slow links unless it sends more bytes.
    if saved >= 0 and (saved > 0 or slower < 0):
        return math.inf
    return 0


def faster_above_bw(d: int, k: int, n: int, T_select: Any, *, lat: Any = 0) -> Any:
    """Return the bandwidth in bytes/s above which top-k is faster, or inf if there is none.

    In this case top-k sends more bytes but saves latency.

    >>> faster_above_bw(100, 50, 4, 0, lat=1.0)
    200.0
    """
    saved, slower = _trade(d, k, n, T_select, lat)
    return saved / slower if saved < 0 and slower < 0 else math.inf


@claim(
    "topk_empirical.1",
    "Top-k loses at most (1-k/d)*||x||^2. This is tight if all entries are equal.",
    kind="property",
    relation="==",
    grid=tuple({**size, "levels": 2} for size in SIZES),
    when=("k <= d",),
    domain={"d": (1, 5), "k": (1, 5), "levels": (1, 3)},
)
def contraction(d: int, k: int, levels: int) -> Found:
    """Compare the largest ||x-C(x)||^2/||x||^2 of the catalogue's top-k with 1 - k/d, on all small whole vectors."""
    x = np.array([v for v in itertools.product(range(-levels, levels + 1), repeat=d) if any(v)], dtype=float)
    kept = get_compressor(f"topk(k={k})").rows(x, [], np)
    lost, size = ((a**2).sum(axis=1).astype(int) for a in (x - kept, x))
    worst = max(Fraction(int(a), int(b)) for a, b in zip(lost, size, strict=True))
    return Found.exact(worst, 1 - Fraction(k, d), "==", proves=True, message=f"{worst} over {len(x)} vectors")


@claim(
    "topk_empirical.1.random",
    "Unscaled random-k loses (1-k/d)*||x||^2 in expectation and shrinks the mean step by k/d.",
    grid=SIZES,
    when=("k <= d",),
    domain={"d": (1, 10), "k": (1, 10)},
)
def random_k(d: int, k: int) -> Found:
    """Average the error and the message of unscaled random-k over all subsets."""
    x = [Fraction(i * i - 3, 2) for i in range(d)]
    subsets = list(itertools.combinations(range(d), k))
    lost = Fraction(sum(sum(x[i] ** 2 for i in range(d) if i not in s) for s in subsets), len(subsets))
    mean = [Fraction(sum(i in s for s in subsets), len(subsets)) * x[i] for i in range(d)]
    share = Fraction(k, d)
    wrong = (lost != (1 - share) * sum(v**2 for v in x)) + (mean != [share * v for v in x])
    return Found.count(wrong, 2, proves=True)


@claim(
    "topk_empirical.2",
    "The number of distinct indices after the all-gather lies in [k, Min(n*k, d)], and both ends occur.",
    kind="property",
    grid=({"d": 4, "k": 1, "n": 3}, {"d": 4, "k": 2, "n": 3}, {"d": 5, "k": 2, "n": 2}, {"d": 6, "k": 1, "n": 4}),
    when=("k <= d",),
    domain={"d": (1, 5), "k": (1, 5), "n": (1, 4)},
)
def union_growth(d: int, k: int, n: int) -> Found:
    """The sizes of the union over all supports are within [k, Min(n*k, d)], and both ends occur."""
    sizes = {
        len(frozenset().union(*s))
        for s in itertools.product(map(frozenset, itertools.combinations(range(d), k)), repeat=n)
    }
    return Found.count((min(sizes) != k) + (max(sizes) != min(n * k, d)), 2, proves=True)


@claim(
    "topk_empirical.3",
    "T_dense = T_comp + 2*(n-1)*lat + 2*(n-1)/n*d*b_v/bw; "
    "T_topk = T_comp + T_select + (n-1)*lat + (n-1)*k*(b_v+b_i)/bw.",
    grid=product(d=(7, 12), k=(1, 3), n=(1, 2, 4, 5)),
    when=("k <= d",),
    domain={
        "d": (1, 10000),
        "k": (1, 10000),
        "n": (1, 24),
        "bw": (0.01, 100.0),
        "lat": (0.0, 10.0),
        "T_comp": (0.0, 10.0),
        "T_select": (0.0, 10.0),
    },
)
def times_of_rings(d: int, k: int, n: int, **letters: float) -> Found:
    """Compare both times with rings that are simulated message by message."""
    ((bw, lat, comp, select),) = each_case(letters, bw=[Fraction(3)], lat=[Fraction(1, 7)], T_comp=[2], T_select=[5])
    said = iteration_seconds(d, k, n, bw, T_comp=comp, T_select=select, lat=lat)
    dense = comp + ring_all_reduce(n, Fraction(4 * d), 1 / bw, lat).seconds
    topk = comp + select + ring_all_gather(n, Fraction(8 * k), 1 / bw, lat).seconds
    return Found.count((said.dense != dense) + (said.topk != topk), 2)


@claim(
    "topk_empirical.4.repaired",
    "Bytes are saved iff k/d < 2*b_v/(n*(b_v+b_i)), for n >= 2.",
    kind="iff",
    grid=(*product(n=(2, 3, 8), value_bytes=4, index_bytes=4), *product(n=(2, 5), value_bytes=2, index_bytes=4)),
    domain={"value_bytes": (1, 8), "index_bytes": (0, 8), "n": (1, 16), "d": (1, 24)},
    when=("n >= 2",),
)
def bytes_rule(n: int, value_bytes: int, index_bytes: int, **letters: int) -> Found:
    """Compare the printed rule with the bytes that the rings send, for all d <= 24 and k."""
    wrong = []
    for (d,) in each_case(letters, d=range(1, 25)):
        for k in range(1, d + 1):
            dense = sum(ring_all_reduce(n, Fraction(d * value_bytes), 1).words)
            sparse = sum(ring_all_gather(n, Fraction(k * (value_bytes + index_bytes)), 1).words)
            wrong.append(
                (sparse < dense) != (Fraction(k, d) < Fraction(2 * value_bytes, n * (value_bytes + index_bytes)))
            )
    return Found.among(wrong, proves=True)


@claim(
    "topk_empirical.4",
    "Bytes are saved iff k/d < 2*b_v/(n*(b_v+b_i)), for any n.",
    kind="property",
    relation=">=",
    grid=({"d": 2, "k": 1, "n": 1},),
    expect="fails",
    when=("n*k < d",),
    domain={"d": (2, 100), "k": (1, 9), "n": (1, 8)},
)
def bytes_at(d: int, k: int, n: int) -> Found:
    """Count the bytes of both rings on one instance that meets the condition.  Values and indices take 4 bytes."""
    sparse, dense = ring_all_gather(n, Fraction(8 * k), 1).words[0], ring_all_reduce(n, Fraction(4 * d), 1).words[0]
    if n * k >= d:
        raise UsageError(f"k/d must be below 1/n, not {k}/{d}.")
    fewer = int(sparse < dense)
    told = f"a worker sends {sparse} bytes with sparse messages and {dense} with dense ones"
    return Found.exact(fewer, 1.0, ">=", proves=True, message=told)


@claim(
    "topk_empirical.5",
    "Time is saved iff T_select < (n-1)*lat + (n-1)/bw*(2*d*b_v/n - k*(b_v+b_i)).",
    kind="iff",
    grid=product(n=(1, 2, 5)),
    domain={"n": (1, 16)},
)
def time_rule(n: int = 4) -> Found:
    """Play both rings on symbols.  Their times differ by as much as the two sides of the rule."""
    d, k, bw, lat, select, bv, bi = sp.symbols("d k bw lat T_sel b_v b_i", positive=True)
    dense, topk = (
        ring_all_reduce(n, d * bv, 1 / bw, lat).seconds,
        select + ring_all_gather(n, k * (bv + bi), 1 / bw, lat).seconds,
    )
    rule = (n - 1) * lat + (_bytes_dense(d, n, bv) - (n - 1) * k * (bv + bi)) / bw - select
    return Found.count(int(sp.expand(dense - topk - rule) != 0), 1, proves=True)


@claim(
    "topk_empirical.6",
    "Top-k wins iff bw < (n-1)*(2*d*b_v/n - k*(b_v+b_i))/(T_select - (n-1)*lat), where T_select > (n-1)*lat.",
    kind="iff",
    grid=product(n=(1, 2, 3, 8)),
    domain={"n": (1, 64), "d": (1, 1000), "k": (1, 1000), "T_select": (0, 100), "lat": (0, 9), "bw": (1, 1000)},
    when=("k <= d",),
)
def break_even_rule(n: int, **letters: int) -> Found:
    """Top-k is faster iff bw is below the break-even, for all small instances with T_select > (n-1)*lat.

    Outside that condition the answers of :func:`break_even_bw` and :func:`faster_above_bw` are
    compared with the times as well.
    """
    wrong = []
    for d, k, select, lat, bw in each_case(
        letters, d=(1, 2, 5, 12), k=(1, 2, 5), T_select=(0, 1, 6), lat=(0, 1, 3), bw=(1, 2, 3, 7, 20, 100)
    ):
        if k <= d:
            times = iteration_seconds(d, k, n, Fraction(bw), T_select=Fraction(select), lat=Fraction(lat))
            below = break_even_bw(d, k, n, Fraction(select), lat=Fraction(lat))
            above = faster_above_bw(d, k, n, Fraction(select), lat=Fraction(lat))
            if select > (n - 1) * lat:
                printed = Fraction(n - 1) * (Fraction(8 * d, n) - 8 * k) / (select - (n - 1) * lat)
                wrong.append((times.topk < times.dense) != (bw < printed))
            wrong.append((times.topk < times.dense) != (bw < below or bw > above))
    return Found.among(wrong, proves=True)


CLAIMS = [
    Claim(
        "topk_empirical.7",
        "Selection takes c_s*d*log2(d) by sorting, c*d by selection, c'*d by a threshold.",
        not_checkable="orders whose constants are those of a library",
        source="derived",
    ),
]

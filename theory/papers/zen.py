"""ZEN (arXiv 2309.13254).  We write d for d_G and gamma_k for d_G^k/d_G.  s_n is the skewness.

The checks simulate schemes that synchronise sparse tensors, and compare with the published times.

A support is the set of a worker's non-zero positions among M.
A value is one word, or two with its index (the released COO).
A link carries ``b`` words per second.  Times leave out latency unless they mention it.
"""

import itertools
import math
from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import Any, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.theory.claims import Paper, claim, product, tuples
from verify_rates.theory.protocols._sparse import (
    COO,
    doubling,
    hash_owners,
    hybrid,
    log2,
    parallel,
    ring_scatter,
    skewness,
    supports,
    union,
)
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np
    import sympy as sp
    from scipy.optimize import brentq

    from verify_rates.theory.protocols._messages import RankClocks, all_gather, carry
    from verify_rates.theory.protocols._streams import positive, ring_all_reduce
    from verify_rates.theory.protocols.evidence import Found


PAPER = Paper(
    "ZEN: Empowering Distributed Training with Sparsity-driven Data Synchronization",
    "arXiv 2309.13254",
    rows=("002-7",),
    kind="cost model, schedule",
)
STATED: dict[str, Any] = {"source": Source("ZEN", "", Reading.PAPER, "OSDI 2025, with Appendix B")}
KINDS = ("random", "clustered", "zipf")
UNEQUAL_SUM: dict[str, Any] = {"sets": ((0, 2), (1, 2)), "M": 4}

WORD = 32  # bits

# Published times for density d of one tensor and g(k) = gamma_k, in units of 2*M*d/b, by the shape of the scheme:
# (topology, incremental).
CENTRAL: dict[tuple[str, str], Callable[[int, Callable[[int], Any]], Any]] = {
    ("ring", "incremental"): lambda n, g: sum(g(i) for i in range(1, n)),
    ("ring", "one-shot"): lambda n, g: n - 1,
    ("hierarchy", "incremental"): lambda n, g: sum(g(2**i) for i in range(n.bit_length() - 1)),  # HC, zen.3
    ("hierarchy", "one-shot"): lambda n, g: sum(2**i for i in range(n.bit_length() - 1)),
    ("p2p", "incremental"): lambda n, g: n - 1,
    ("p2p", "one-shot"): lambda n, g: n - 1,  # AGsparse, zen.7
}
SCATTER: dict[tuple[str, str], Callable[[int, Callable[[int], Any]], Any]] = {
    ("ring", "incremental"): lambda n, g: Fraction(1, n) * sum(g(i) for i in range(1, n)),  # zen.6
    ("ring", "one-shot"): lambda n, g: Fraction(1, n) * sum(range(1, n)),
    ("hierarchy", "incremental"): lambda n, g: sum(
        g(2**i) * Fraction(1, 2 ** (i + 1)) for i in range(n.bit_length() - 1)
    ),
    ("hierarchy", "one-shot"): lambda n, g: Fraction(n.bit_length() - 1, 2),
    ("p2p", "incremental"): lambda n, g: Fraction(n - 1, n),
    ("p2p", "one-shot"): lambda n, g: Fraction(n - 1, n),
}


class Times(NamedTuple):
    """Seconds of a synchronisation by each scheme, without latency."""

    bp: Any
    hc: Any
    dense: Any
    agsparse: Any


def independent(d: Any) -> Callable[[int], Any]:
    """gamma_k of independent supports of density d: ``(1-(1-d)**k)/d`` (zen.14).

    >>> independent(Fraction(1, 2))(2)
    Fraction(3, 2)
    """
    return lambda k: (1 - (1 - d) ** k) / d


def sync_seconds(M: Any, n: int, d: Any, b: Any, gamma: Callable[[int], Any] | None = None, lat: Any = 0) -> Times:
    """Times of Balanced Parallelism, Hierarchical Centralisation, dense all-reduce and one-shot all-gather (zen.2, .3,
    .8, .7, .13).

    Parameters
    ----------
    M : words of the dense tensor.
    n : workers, a power of two.
    d : density of one tensor, in (0, 1].
    b : words per second of a worker's link, each direction.
    gamma : densification, gamma(k) = density of the sum of k tensors over d; independent supports by default.
    lat : seconds per message.

    Errors: UsageError for n that is no power of two, d outside (0, 1], numbers that are not positive.

    >>> t = sync_seconds(1e6, 16, 0.05, 1e9)
    >>> t.bp < t.hc < t.agsparse
    True
    """
    levels = log2(n)
    for value, name in ((M, "M"), (b, "b"), (d, "d")):
        positive(value, name)
    if d > 1:
        raise UsageError(f"d must be in (0, 1], not {d!r}.")
    g = gamma or independent(d)
    unit = COO * M * d / b
    share = Fraction(n - 1, n) if isinstance(unit, Fraction) else (n - 1) / n
    bp = share * (g(n) + 1) * unit + 2 * (n - 1) * lat
    hc = sum(g(2**i) for i in range(levels)) * unit + levels * lat
    return Times(bp, hc, 2 * share * M / b + 2 * (n - 1) * lat, (n - 1) * unit + (n - 1) * lat)


def crossover(n: int) -> float:
    """The density above which BP beats HC for independent supports (zen.14).

    >>> round(crossover(16), 4)
    0.0131
    """
    if log2(n) < 2:
        raise UsageError("with two workers HC is never slower than BP; give n of at least 4.")

    def lead(d: float) -> float:
        times = sync_seconds(1.0, n, d, 1.0)
        return (times.bp - times.hc) / d

    return float(brentq(lead, 1e-9, 0.999))


def exact_mean(values: Sequence[Any]) -> Fraction:
    return Fraction(sum(values), len(values))


def _sizes(n: int, width: int, filled: float) -> tuple[int, int]:
    """The M = width*n positions of a tensor, and the number of its non-zeros at about the density ``filled``."""
    return width * n, math.ceil(filled * width * n)


def rotated_partitions(n: int, M: int) -> list[list[int]]:
    """List balanced partitions of the positions, one for each rotation of the servers."""
    return [[(x + turn) % n for x in range(M)] for turn in range(n)]


ANY_SIZE = {"width": (2, 12), "filled": (0.01, 0.5)}
ON_SUPPORTS: dict[str, Any] = dict(
    grid=product(kind=KINDS, n=(2, 4, 8)), domain={"n": [1, 2, 4, 8, 16], "seed": (0, 1000), **ANY_SIZE}
)


@claim(
    "zen.2",
    "Balanced Parallelism takes (n-1)/n*(gamma_n + 1)*2*M*d/b, "
    "on average over the workers and over balanced partitions.",
    **STATED,
    printed="T_bp = (n-1)/n*(gamma_n + 1)*2*M*d_G/b",
    **ON_SUPPORTS,
)
def bp_time(kind: str, n: int, seed: int = 0, width: int = 8, filled: float = 0.25) -> Found:
    """Average the received words over the workers and the rotations of the servers.
    The result must equal the formula.
    """
    M, count = _sizes(n, width, filled)
    sets = supports(kind, n, M, count, seed)
    per = []
    for owner in rotated_partitions(n, M):
        push, pull = parallel(sets, owner)
        per.append(exact_mean([push[i] + sum(pull) - pull[i] for i in range(n)]))
    d, gn = Fraction(count, M), Fraction(len(union(sets)), count)
    return _equal(exact_mean(per), sync_seconds(Fraction(M), n, d, Fraction(1), lambda k: gn).bp)


def _equal(played: Any, said: Any, proves: bool = False) -> Found:
    """Compare two exact numbers.  Equality is not a proof if the supports are only a sample."""
    off = Fraction(played) - Fraction(said)
    return Found.exact(abs(off), 0.0, proves=proves, message=f"played {float(played):g}, formula {float(said):g} words")


@claim(
    "zen.3",
    "Hierarchical Centralisation takes the sum over its levels of gamma_(2^(i-1))*2*M*d/b, "
    "on average over the workers.",
    **STATED,
    printed="T_hc = sum over i = 1..log2(n) of gamma_(2^(i-1))*2*M*d_G/b",
    **ON_SUPPORTS,
)
def hc_time(kind: str, n: int, seed: int = 0, width: int = 8, filled: float = 0.25) -> Found:
    """Average the received words of each level over the workers.  Compare with gamma of the blocks that are merged."""
    M, count = _sizes(n, width, filled)
    sets = supports(kind, n, M, count, seed)

    def gamma(k: int) -> Fraction:
        return exact_mean([len(union(sets[i : i + k])) for i in range(0, n, k)]) / count

    played = sum(exact_mean(level) for level in doubling(sets))
    return _equal(played, sync_seconds(Fraction(M), n, Fraction(count, M), Fraction(1), gamma).hc)


@claim(
    "zen.4",
    "A sparse parameter server takes 2*(n-1)*(d + d^n)*s_n*M/n/b even if the sum is more skewed than a tensor."
    " The paper assumes that both have the skewness s_n.",
    kind="property",
    grid=({**UNEQUAL_SUM, "by_its_own_skew": False},),
    expect="fails",
    printed="2*(n-1)*(d_G + d_G^n)*s_n*M/n/b",
    domain={"sets": tuples(itertools.combinations(range(4), 2), 2)},
    source="our question: is the paper's model of the sum needed?",
)
def sparse_ps(sets: Sequence[Sequence[int]], M: int, by_its_own_skew: bool) -> Found:
    """Time contiguous slices.  The printed formula uses one tensor's skewness for the sum.
    The repaired one uses the sum's.
    """
    made = [frozenset(s) for s in sets]
    n = len(made)
    push, pull = parallel(made, [x * n // M for x in range(M)])
    played = max(push) + (n - 1) * max(pull)
    s = max(skewness(t, M, n) for t in made)
    s_sum = skewness(union(made), M, n) if by_its_own_skew else s
    d, dn = max(Fraction(len(t), M) for t in made), Fraction(len(union(made)), M)
    said = COO * Fraction((n - 1) * M, n) * (s * d + s_sum * dn)
    told = f"the simulation takes {played} words, the formula says {float(said):g}"
    return Found.exact(played, said, proves=True, message=told)


@claim(
    "zen.4.model",
    "If every tensor and their sum have the skewness s_n, a sparse parameter server takes at most 2*(n-1)*(d "
    "+ d^n)*s_n*M/n/b.",
    kind="property",
    grid=({"M": 4, "n": 2, "count": 2}, {"M": 6, "n": 3, "count": 2}, {"M": 6, "n": 2, "count": 3}),
    **STATED,
    printed="2*(n-1)*(d_G + d_G^n)*s_n*M/n/b",
    when=("M % n == 0", "count <= M"),
    domain={"M": (1, 6), "n": (1, 3), "count": (1, 3)},
)
def _sparse_ps_in_the_model(M: int, n: int, count: int) -> Found:
    """Play all supports of ``count`` positions that meet the paper's premise."""
    wrong = []
    for sets in itertools.product(map(frozenset, itertools.combinations(range(M), count)), repeat=n):
        if len({skewness(s, M, n) for s in (*sets, union(sets))}) == 1:
            played = sparse_ps([sorted(s) for s in sets], M, False)
            wrong.append(played.lower > played.bound)
    return Found.among(wrong, proves=True)


@claim(
    "zen.4.repaired",
    "A sparse parameter server takes at most 2*(n-1)*(s_n*d + s'*d^n)*M/n/b, where s' is the skewness of the"
    " sum. Equality holds if all tensors fill slices alike.",
    kind="property",
    grid=({"M": 4, "n": 2, "count": 2}, {"M": 6, "n": 3, "count": 2}, {"M": 4, "n": 4, "count": 2}),
    when=("M % n == 0", "count <= M"),
    domain={"M": (2, 6), "n": (1, 3), "count": (1, 3)},
)
def sparse_ps_all(M: int, n: int, count: int) -> Found:
    """Play all supports of ``count`` positions."""
    wrong = []
    every = [frozenset(c) for c in itertools.combinations(range(M), count)]
    for sets in itertools.product(every, repeat=n):
        found = sparse_ps([sorted(s) for s in sets], M, True)
        one_profile = len({tuple(sum(x * n // M == i for x in s) for i in range(n)) for s in sets}) == 1
        wrong.append(found.lower > found.bound or (one_profile and found.lower != found.bound))
    return Found.among(wrong, proves=True)


@claim(
    "zen.5",
    "A sparse server with a broadcast takes 2*(n-1)*s_n*d*M/n/b + 2*r*d^n*M/b if all tensors fill the slices alike."
    " Here r is ceil(log2 n) for a binomial tree and 2*(n-1)/n for scatter and all-gather.",
    grid=product(n=(2, 3, 4, 8, 13), tree=(True, False), seed=0),
    **STATED,
    printed="2*(n-1)*s_n*d_G*M/n/b + 2*r*d_G^n*M/b",
    domain={"n": (2, 24), "words": (2, 12)},
)
def broadcast(n: int, words: int = 8, tree: bool = True, seed: int = 0) -> Found:
    """The push into contiguous slices is counted, and the broadcast of the sum is played message by message.

    A slice has ``words`` entries.
    """
    M, rng = words * n, np.random.default_rng([seed, n])
    profile = rng.integers(1, max(words, 2), n)
    sets = [
        frozenset(words * i + int(x) for i in range(n) for x in rng.choice(words, profile[i], replace=False))
        for _ in range(n)
    ]
    net, total = RankClocks(n, 0, 1), Fraction(COO * len(union(sets)))
    for target in () if tree else range(1, n):
        net.together([(0, target, total / n)])
    carry(net, "broadcast" if tree else "ring_all_gather", [[0] * n] * n, lambda values: total * len(values) / n)
    r, d, dn = (
        math.ceil(math.log2(n)) if tree else Fraction(2 * (n - 1), n),
        Fraction(len(sets[0]), M),
        Fraction(len(union(sets)), M),
    )
    push, _ = parallel(sets, [x // words for x in range(M)])
    return _equal(max(push) + net.seconds, 2 * (n - 1) * skewness(sets[0], M, n) * d * M / n + 2 * r * dn * M)


@claim(
    "zen.6",
    "The first half of a sparse ring takes 2*(sum over i < n of d^i)*M/n/b, "
    "on average over the workers and over balanced partitions.",
    grid=product(kind=KINDS, n=(2, 4, 8)),
    **STATED,
    domain={"n": (2, 12), "seed": (0, 1000), **ANY_SIZE},
    printed="2*sum over i = 1..n-1 of d_G^i*M/n/b",
)
def ring_first_half(kind: str, n: int, seed: int = 0, width: int = 8, filled: float = 0.25) -> Found:
    """Average the received words over workers and rotations.  d^i is the mean density of the sum of i neighbours."""
    M, count = _sizes(n, width, filled)
    sets = supports(kind, n, M, count, seed)
    played = exact_mean([exact_mean(ring_scatter(sets, owner)) for owner in rotated_partitions(n, M)])
    blocks = [exact_mean([len(union([sets[(a + k) % n] for k in range(i)])) for a in range(n)]) for i in range(1, n)]
    return _equal(played, COO * sum(blocks) / n)


POWERS: dict[str, Any] = dict(grid=product(n=(2, 4, 8)), domain={"n": [1, 2, 4, 8, 16, 32]})


@claim(
    "zen.7",
    "In a one-shot all-gather, every worker receives (n-1)*2*d*M.",
    **STATED,
    printed="each GPU receives (n-1)*2*d_G*M",
    grid=POWERS["grid"],
    domain=POWERS["domain"] | ANY_SIZE,
)
def agsparse_words(n: int, width: int = 8, filled: float = 0.25) -> Found:
    """An all-gather of supports of one density, played message by message."""
    M, count = _sizes(n, width, filled)
    sets = supports("random", n, M, count)
    held = all_gather(RankClocks(n, 0, 1), [sorted(s) for s in sets], COO)
    received = [COO * (len(now) - len(own)) for now, own in zip(held, sets, strict=True)]
    return _equal(max(received), sync_seconds(Fraction(M), n, Fraction(count, M), Fraction(1)).agsparse)


@claim(
    "zen.8",
    "Dense all-reduce takes 2*(n-1)/n*M/b.",
    **STATED,
    printed="2*(n-1)/n*M/b",
    grid=POWERS["grid"],
    domain=POWERS["domain"] | {"size": (1, 1000), "b": (1, 9)},
)
def dense_time(n: int, size: int = 24, b: int = 3) -> Found:
    """Play the ring message by message."""
    M = Fraction(size)
    return _equal(
        ring_all_reduce(n, M, Fraction(1, b)).seconds,
        sync_seconds(M, n, Fraction(1, 4), Fraction(b)).dense,
        proves=True,
    )


@claim(
    "zen.1",
    "Theorem 1 in its design space (one topology; incremental or one-shot; central or parallel; balanced or not): "
    "BP or HC is best.",
    kind="property",
    grid=({"n": 2, "steps": 8}, {"n": 4, "steps": 4}, {"n": 8, "steps": 1}),
    **STATED,
    when=("(steps + 1)**(n - 1) <= 3000",),
    domain={"n": [2, 4, 8], "steps": (1, 16)},
    printed="minimal communication time is attained by BP or HC",
)
def theorem_1(n: int, steps: int) -> Found:
    """Compare every scheme of the design space with BP and HC, for all densifications on a grid.

    gamma starts at gamma_1 = 1.  Each tensor adds 0, 1/steps, ... or 1, in all combinations.  The skewness is 1 or 3/2.
    """
    wrong, cases = 0, 0
    for rises in tuples(range(steps + 1), n - 1):
        g = {k: 1 + Fraction(r, steps) for k, r in enumerate(itertools.accumulate(rises, initial=0), 1)}.__getitem__
        bp, hc = (
            SCATTER["p2p", "incremental"](n, g) + Fraction(n - 1, n) * g(n),
            CENTRAL["hierarchy", "incremental"](n, g),
        )
        schemes = [f(n, g) for f in CENTRAL.values()]
        schemes += [s * (f(n, g) + Fraction(n - 1, n) * g(n)) for f in SCATTER.values() for s in (1, Fraction(3, 2))]
        cases += len(schemes)
        wrong += sum(t < min(bp, hc) for t in schemes)
    return Found.count(wrong, cases, proves=True)


@claim(
    "zen.1.hybrid",
    "Theorem 1 beyond that space: no scheme at all beats both BP and HC.",
    kind="property",
    grid=({"base": ((0, 1), (0, 1), (0, 2), (0, 2)), "group": 2},),
    source="our question: groups that reduce-scatter, then double across groups, then all-gather",
    expect="fails",
    domain={"group": [1, 2, 4]},
)
def theorem_1_hybrid(base: Sequence[Sequence[int]], group: int) -> Found:
    """Count the words at the busiest worker with BP, with HC and with the hybrid scheme.

    Every position of ``base`` has n copies, one for each server.  So all partitions are perfectly balanced.
    """
    n = len(base)
    sets = [frozenset(x * n + i for x in s for i in range(n)) for s in base]
    positions = max(union(sets)) + 1
    push, pull = parallel(sets, [x % n for x in range(positions)])
    bp = max(push[i] + sum(pull) - pull[i] for i in range(n))
    hc = sum(max(level) for level in doubling(sets))
    mixed = max(hybrid(sets, [x % n % group for x in range(positions)], group))
    told = f"words at the busiest worker: {bp} with BP, {hc} with HC, {mixed} with a hybrid of both"
    return Found.exact(min(bp, hc), mixed, proves=True, message=told)


@claim(
    "zen.9",
    "Our reading of Theorem 2 for any number m of non-zeros: hashing them to n servers has an imbalance of at"
    " most 1 + 3*sqrt(n*log(n)/m) with probability 1 - 1/n. The theorem needs m of the order n*log(n), as its"
    " text goes on to assume.",
    kind="property",
    grid=product(n=1024, count=(1, 2), push=True),
    expect="fails",
    printed="push imbalance <= 1 + Theta(sqrt(n*log(n)/(|G|*d_G))) with probability >= 1 - 1/n",
    domain={"n": (2, 1024), "count": (1, 200)},
    source="our reading of Theorem 2, outside its intended range",
)
@claim(
    "zen.9.repaired",
    "For m >= 9*n*log(n) non-zeros and a uniform hash, the imbalance is at most 1 + C*sqrt(n*log(n)/m) with"
    " probability 1 - 1/n. C is 3 for the push and sqrt(6) for the pull.",
    kind="property",
    grid=product(n=(2, 4, 16), count=(400, 1000), push=(True, False)),
    when=("count >= 9*n*log(n)",),
    domain={"n": (2, 32), "count": (1, 1500)},
)
def balance_of_hashing(n: int, count: int, push: bool) -> Found:
    """Bound the probability of a larger imbalance by a union bound.
    It is 1 if an even split already has that imbalance.
    """
    allowed = 1 + (3 if push else math.sqrt(6)) * math.sqrt(n * math.log(n) / count)
    if (least := n * math.ceil(count / n) / count) > allowed:
        return Found.exact(
            1.0,
            1 / n,
            proves=True,
            message=f"every hash has an imbalance of at least {least:g}; allowed is {allowed:.4g}",
        )
    tail = sum(
        math.comb(count, j) * (n - 1) ** (count - j) for j in range(math.floor(allowed * count / n) + 1, count + 1)
    )
    one = float(Fraction(tail, n**count))  # one given server gets too many of one tensor
    most = (n * n if push else n) * one
    return Found(one, most, 1 / n, proves=True, message=f"probability at most {most:.3g}, 1/n = {1 / n:.3g}")


@claim(
    "zen.10",
    "The hash bitmaps of all n servers identify the non-zeros in M/32 words together; plain bitmaps need n*M/32.",
    grid=product(M=(64, 1000), n=(2, 3, 16)),
    **STATED,
    printed="|G|/32",
    domain={"M": (1, 5000), "n": (1, 64)},
)
def bitmap_words(M: int, n: int) -> Found:
    """Every server encodes its part of a sum as a bitmap, and a worker decodes it.
    Hash bitmaps and plain ones are counted.
    """
    owner, total = hash_owners(M, n), union(supports("zipf", 2, M, M // 8 + 1))
    wrong = 0
    for hashed, said in ((True, Fraction(M, 32)), (False, Fraction(n * M, 32))):
        covered = [[x for x, its in enumerate(owner) if its == i or not hashed] for i in range(n)]
        bitmaps = [[x in total and owner[x] == i for x in positions] for i, positions in enumerate(covered)]
        decoded = {
            x for positions, bits in zip(covered, bitmaps, strict=True) for x in itertools.compress(positions, bits)
        }
        wrong += decoded != total or Fraction(sum(map(len, bitmaps)), WORD) != said
    return Found.count(wrong, 2)


@claim(
    "zen.12",
    "A worker receives (n-1)/n*(2*d + d^n)*M + M/32 words.",
    grid=product(kind="random", n=2, own=True),
    expect="fails",
    domain={"n": (1, 12)},
)
@claim(
    "zen.12.repaired",
    "A worker receives (n-1)/n*(2*d + d^n + 1/32)*M words: the bitmap of its own partition does not travel.",
    grid=product(kind=KINDS, n=(2, 4, 8), own=False),
    domain={"n": (1, 12), **ANY_SIZE},
)
def zen_volume(kind: str, n: int, own: bool, width: int = 8, filled: float = 0.25) -> Found:
    """Count the words of a COO push and of a pull with bitmaps.
    The formula may include the worker's own bitmap or leave it out.
    """
    M, count = _sizes(n, width, filled)
    sets = supports(kind, n, M, count)
    per = []
    for owner in rotated_partitions(n, M):
        push, pull = parallel(sets, owner)
        values = [sum(pull) // COO - p // COO for p in pull]
        bits = [M - owner.count(i) for i in range(n)]
        per.append(exact_mean([push[i] + values[i] + Fraction(bits[i], WORD) for i in range(n)]))
    d, dn, share = Fraction(count, M), Fraction(len(union(sets)), M), Fraction(n - 1, n)
    said = share * (2 * d + dn) * M + (Fraction(M, WORD) if own else share * M / WORD)
    return _equal(exact_mean(per), said)


@claim(
    "zen.11",
    "With at least two workers, BP with COO beats dense all-reduce iff d + d^n < 1.",
    kind="iff",
    covers="symbols",
)
def bp_against_dense() -> Found:
    """Subtract the formulas of zen.2 and zen.8 in symbols."""
    n, M, b, d, dn = sp.symbols("n M b d dn", positive=True)
    bp, dense = (n - 1) / n * (dn / d + 1) * COO * M * d / b, 2 * (n - 1) / n * M / b
    return Found.among([sp.simplify((bp - dense) / dense - (d + dn - 1)) != 0], proves=True)


@claim(
    "zen.13",
    "Latency adds 2*(n-1)*alpha to BP and log2(n)*alpha to HC.",
    grid=product(n=(2, 4, 16)),
    domain={"n": [1, 2, 4, 8, 16, 32], "lat": (0.0, 100.0), "density": (0.001, 1.0)},
)
def messages(n: int, lat: float = 0.25, density: float = 0.125) -> Found:
    """Count the messages that a worker receives in sequence.  In BP it is both server and worker.
    HC has one message per level.
    """
    alpha = Fraction(lat)
    with_lat = sync_seconds(Fraction(64), n, Fraction(density), Fraction(1), lat=alpha)
    without = sync_seconds(Fraction(64), n, Fraction(density), Fraction(1))
    net = RankClocks(n, 1, 0)
    for shift in 2 * list(range(1, n)):  # the push, then the pull: everyone sends to everyone, one message at a time
        net.together([(i, (i + shift) % n, 0) for i in range(n)])
    push_and_pull = net.seconds
    wrong = (with_lat.bp - without.bp != push_and_pull * alpha) + (
        with_lat.hc - without.hc != len(doubling([frozenset({i}) for i in range(n)])) * alpha
    )
    return Found.count(wrong, 2, proves=True)


@claim(
    "zen.14",
    "Independent supports have gamma_k = (1-(1-d)^k)/d.",
    grid=({"k": 1, "M": 3}, {"k": 2, "M": 3}, {"k": 4, "M": 2}),
    when=("k*M <= 12",),
    domain={"k": (1, 6), "M": (1, 4), "density": (0.01, 1.0)},
)
def union_of_independent(k: int, M: int, density: float | Fraction = Fraction(1, 3)) -> Found:
    """The mean density of the sum of k independent supports, by enumeration of all of them."""
    d, total = Fraction(density), Fraction(0)
    for bits in itertools.product((0, 1), repeat=k * M):
        weight = d ** sum(bits) * (1 - d) ** (k * M - sum(bits))
        total += weight * sum(any(bits[j * M + x] for j in range(k)) for x in range(M))
    return _equal(total / M / d, independent(d)(k), proves=True)


CROSSOVERS = {4: (0.274, 3), 8: (0.058, 3), 16: (0.0131, 4), 32: (0.0031, 4), 64: (7.5e-4, 5), 128: (1.9e-4, 5)}


@claim(
    "zen.14.table",
    "The crossovers d* for n = 4, 8, ..., 128 are 0.274, 0.058, 0.0131, 0.0031, 0.00075 and 0.00019.",
    kind="table",
    covers="numbers",
)
def crossover_table() -> Found:
    """The largest distance of a printed d* from the computed one, in units of its last digit."""
    off = {n: abs(crossover(n) - d) * 10**digits for n, (d, digits) in CROSSOVERS.items()}
    worst = max(off, key=off.__getitem__)
    return Found.exact(
        off[worst], 0.5, proves=True, message=f"n={worst}: {crossover(worst):.6g}, printed {CROSSOVERS[worst][0]}"
    )


@claim(
    "zen.14.once",
    "For n >= 4 independent supports there is one crossover d*: BP is better iff d > d*.",
    kind="iff",
    grid=product(n=(4, 8, 16, 32)),
    domain={"n": [2, 4, 8, 16, 32, 64]},
    when=("n >= 4",),
)
def one_crossover(n: int) -> Found:
    """BP - HC changes sign once on (0, 1), by counting the roots of a polynomial with rational coefficients."""
    d = sp.Symbol("d")
    g = independent(d)
    lead = sp.Poly(sp.expand(sp.Rational(n - 1, n) * (g(n) + 1) - CENTRAL["hierarchy", "incremental"](n, g)), d)
    roots = lead.count_roots(0, 1)
    signs = lead.eval(0) > 0, lead.eval(1) < 0
    return Found.count((roots != 1) + (not all(signs)), 2, proves=True)

"""Sparse tensors on a network: the words that each scheme of synchronisation moves.
A support is the set of a worker's non-zeros.
"""

from collections.abc import Sequence
from fractions import Fraction

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, whole

with later():
    import numpy as np

    from verify_rates.theory.protocols._streams import choose

Support = frozenset[int]
COO = 2  # words of one non-zero with its index


def log2(n: int) -> int:
    """The exponent of a power of two; UsageError for another number."""
    if whole(n, "n") & (n - 1):
        raise UsageError(f"n must be a power of two, not {n}.")
    return n.bit_length() - 1


def supports(kind: str, n: int, M: int, count: int, seed: int = 0) -> list[Support]:
    """Draw ``count`` positions for each worker.

    The kinds are "random", "clustered" (the workers share half) and "zipf" (early positions are more frequent).

    >>> [len(s) for s in supports("zipf", 2, 64, 8)]
    [8, 8]
    """
    rng = np.random.default_rng([seed, n, M, count])
    weights = {
        "random": np.ones(M),
        "clustered": np.where(np.arange(M) < M // 4, 8.0, 1.0),
        "zipf": 1 / np.arange(1, M + 1),
    }
    p = choose(kind, weights, "kind of supports")
    return [frozenset(rng.choice(M, count, replace=False, p=p / p.sum()).tolist()) for _ in range(n)]


def union(sets: Sequence[Support]) -> Support:
    return frozenset().union(*sets)


def parallel(sets: Sequence[Support], owner: Sequence[int]) -> tuple[list[int], list[int]]:
    """Count the words that each server receives in the push and sends to one worker in the pull.
    Server owner[x] has position x.
    """
    n, whole_sum = len(sets), union(sets)
    push = [COO * sum(owner[x] == i for j, s in enumerate(sets) if j != i for x in s) for i in range(n)]
    pull = [COO * sum(owner[x] == i for x in whole_sum) for i in range(n)]
    return push, pull


def doubling(sets: Sequence[Support]) -> list[list[int]]:
    """Words that every worker receives at each level of recursive doubling (Hierarchical Centralisation)."""
    held, received = list(sets), []
    for level in range(log2(len(sets))):
        partner = [held[i ^ (1 << level)] for i in range(len(sets))]
        received.append([COO * len(p) for p in partner])
        held = [a | b for a, b in zip(held, partner, strict=True)]
    assert all(h == union(sets) for h in held)  # nothing is lost
    return received


def hybrid(sets: Sequence[Support], owner: Sequence[int], group: int) -> list[int]:
    """Words that every worker receives when groups reduce-scatter, slices double across groups, and groups all-gather.

    Parameters
    ----------
    owner : slice (0..group-1) of every position.
    group : workers of a group, a power of two.
    """
    n = len(sets)
    held = [
        frozenset(x for s in sets[i - i % group : i - i % group + group] for x in s if owner[x] == i % group)
        for i in range(n)
    ]
    mates = [[j for j in range(i - i % group, i - i % group + group) if j != i] for i in range(n)]
    received = [COO * sum(owner[x] == i % group for j in mates[i] for x in sets[j]) for i in range(n)]
    step = group
    while step < n:
        partner = [held[i ^ step] for i in range(n)]
        received = [r + COO * len(p) for r, p in zip(received, partner, strict=True)]
        held = [a | b for a, b in zip(held, partner, strict=True)]
        step *= 2
    received = [r + COO * sum(len(held[j]) for j in mates[i]) for i, r in enumerate(received)]
    assert all(held[i].union(*(held[j] for j in mates[i])) == union(sets) for i in range(n))
    return received


def ring_scatter(sets: Sequence[Support], owner: Sequence[int]) -> list[int]:
    """Words that every worker receives in the first half of a ring that adds as it goes."""
    n = len(sets)
    held = [[frozenset(x for x in s if owner[x] == j) for j in range(n)] for s in sets]
    received = [0] * n
    for step in range(n - 1):
        moved = [(i, (i - step) % n, held[i][(i - step) % n]) for i in range(n)]
        for i, j, part in moved:
            to = (i + 1) % n
            received[to] += COO * len(part)
            held[to][j] = held[to][j] | part
    return received


def hash_owners(M: int, n: int, seed: int = 0) -> list[int]:
    """Server of every position by one hash that all workers share (multiply, shift and modulo in 64 bits)."""
    x = (np.arange(M, dtype=np.uint64) + np.uint64(seed + 1)) * np.uint64(0x9E3779B97F4A7C15)
    x ^= x >> np.uint64(29)
    x *= np.uint64(0xBF58476D1CE4E5B9)
    return ((x >> np.uint64(33)) % np.uint64(n)).tolist()


def skewness(s: Support, M: int, n: int) -> Fraction:
    """Divide the density of the fullest of n equal slices by the density of the whole tensor."""
    return Fraction(n * max(sum(x * n // M == i for x in s) for i in range(n)), len(s))

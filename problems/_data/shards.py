"""How samples are dealt to workers; every worker gets at least one."""

from contextlib import suppress

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.problems.base import choice, number

SHARDS = ("homogeneous", "label", "dirichlet", "copies", "ordered", "pathological", "similarity")
FIXED_SHARDS = ("client", "ordered", "copies")  # they draw nothing
MOST_SPLITS = 100  # the row numbers of each are kept
USUAL_PIECES = 2  # of each client, in FedAvg's paper
_IN_WORDS = {
    "homogeneous": "at random; the problem's option shards=label makes the workers differ more",
    "ordered": "in consecutive blocks, without shuffling",
    "label": "by label",
    "dirichlet": "by Dirichlet proportions of each label",
    "copies": "as full copies",
}


def shard(
    y: np.ndarray,
    n: int,
    how: str = "homogeneous",
    alpha: float = 1.0,
    seed: int = 0,
    *,
    pieces: int | None = None,
    similarity: float | None = None,
) -> list[np.ndarray]:
    """The sample numbers of every worker.

    ``homogeneous``: shuffled, then cut into n parts whose sizes differ by at most one.  ``label``: shuffled, sorted by
    label, then cut, so that most workers see one label.  ``dirichlet``: each label's samples are dealt by proportions
    drawn from a Dirichlet distribution of parameter alpha (small: one label a worker; large: like homogeneous), so
    sizes differ; a worker left empty takes one sample from the largest.  ``copies``: every worker holds all samples, so
    that all minimise the same function.  ``ordered``: cut without shuffling; the first N mod n workers get one sample
    more, and none is dropped.  ``pathological``, as in FedAvg's paper: sorted by label and cut into equal pieces, of
    which each worker gets two at random.  ``similarity``, as in SCAFFOLD's: a worker gets that share of its samples at
    random, and the rest from those sorted by label.

    Parameters
    ----------
    y : (N,) labels.  n : workers, at most N.  alpha : more than 0, used by ``dirichlet``.
        seed : of the shuffle and the proportions.  pieces : of each worker in ``pathological``; None: 2.
        similarity : from 0, which gives ``label``, to 1, which gives ``homogeneous``.

    Returns
    -------
    n arrays of sample numbers, covering 0..N-1; disjoint but for ``copies``.

    Errors: UsageError for an unknown way, alpha <= 0, or more workers than samples.

    >>> [len(part) for part in shard(np.array([0, 0, 1, 1, 1]), 2)]
    [3, 2]
    """
    choice("shards", how, SHARDS)
    n = number("n", n, 1, whole=True)
    if how == "copies":
        return [np.arange(len(y))] * n
    if n > len(y):
        raise UsageError(f"n = {n} workers need at least as many samples, but there are {len(y)}.")
    if how == "ordered":
        return np.array_split(np.arange(len(y)), n)
    rng = np.random.default_rng([number("seed", seed, 0, whole=True), 2])
    order = rng.permutation(len(y))
    if how == "dirichlet":
        return _dirichlet(y, order, n, number("alpha", alpha, 0, strict=True), rng)
    if how == "pathological":
        return _deal_pieces(_sort_by_label(y, order), n, USUAL_PIECES if pieces is None else pieces, rng)
    if how == "similarity":
        if similarity is None:
            raise UsageError("shards=similarity needs the share of rows that are dealt at random, as similarity=10%.")
        return _deal_with_similarity(y, order, n, similarity)
    return np.array_split(_sort_by_label(y, order) if how == "label" else order, n)


def read_split(
    shards: str | None, pieces: object, similarity: object, alpha: object = 1
) -> tuple[str | None, int | None, float | None]:
    """Read the first three options.  ``pieces``, ``similarity`` and ``alpha`` imply their split, unless one is named.

    >>> read_split(None, None, "10%")
    ('similarity', None, 0.1)
    """
    count = None if pieces is None else number("pieces", pieces, 1, whole=True)
    share = None if similarity is None else _read_similarity(similarity)
    if shards is None and count is not None and share is not None:
        raise UsageError("pieces and similarity belong to different splits; give one of them.")
    implied = "pathological" if count is not None else "similarity" if share is not None else None
    implied = implied or (None if alpha == 1 else "dirichlet")
    return implied if shards is None else shards, count, share


def read_splits(splits: object, shards: str, *, weighs_by_size: bool) -> int:
    """Read the number of splits.  They must differ, and have the same objective."""
    count: int = number("splits", splits, 1, whole=True)
    if count > MOST_SPLITS:
        raise UsageError(f"splits is at most {MOST_SPLITS}, not {count}; further seeds take them in turn.")
    if count > 1 and shards in FIXED_SHARDS:
        raise UsageError(f"shards={shards} draws nothing, so it has only one split; leave splits out.")
    if count > 1 and not weighs_by_size:
        raise UsageError("with these weights each split would have another objective; leave splits or them out.")
    return count


def _read_similarity(given: object) -> float:
    is_percent = isinstance(given, str) and given.endswith("%")
    with suppress(UsageError):
        share: float = number("similarity", str(given)[:-1]) / 100 if is_percent else number("similarity", given)
        if 0 <= share <= 1:
            return share
    raise UsageError(f"similarity is a share from 0 to 1, as 0.1 or 10%, not {given!r}.")


def describe_split(how: str, pieces: int | None, similarity: float | None) -> str:
    """Return the words that follow "given to the workers"."""
    if how == "pathological":
        return f"in pieces of the samples sorted by label, {pieces or USUAL_PIECES} for each"
    if how == "similarity":
        return f"with the similarity {100 * (similarity or 0):g} %: that share at random, and the rest by label"
    return _IN_WORDS[how]


def _sort_by_label(y: np.ndarray, rows: np.ndarray) -> np.ndarray:
    return rows[np.argsort(y[rows], kind="stable")]


def _deal_pieces(rows: np.ndarray, n: int, each: int, rng: np.random.Generator) -> list[np.ndarray]:
    if n * each > len(rows):
        raise UsageError(f"{n} workers with {each} pieces each need {n * each} samples, but there are {len(rows)}.")
    pieces = np.array_split(rows, n * each)
    return [np.concatenate([pieces[k] for k in own]) for own in rng.permutation(n * each).reshape(n, each)]


def _deal_with_similarity(y: np.ndarray, shuffled: np.ndarray, n: int, similarity: float) -> list[np.ndarray]:
    ends = np.cumsum([len(part) for part in np.array_split(shuffled, n)])
    random_ends = np.round(similarity * ends).astype(int)
    *at_random, rest = np.split(shuffled, random_ends)
    by_label = np.split(_sort_by_label(y, rest), (ends - random_ends)[:-1])
    return [np.concatenate(parts) for parts in zip(at_random, by_label, strict=True)]


def _dirichlet(y: np.ndarray, order: np.ndarray, n: int, alpha: float, rng: np.random.Generator) -> list[np.ndarray]:
    parts: list[list[np.ndarray]] = [[] for _ in range(n)]
    for label in np.unique(y):
        mine = order[y[order] == label]
        shares = rng.dirichlet(np.full(n, alpha))
        if not np.all(np.isfinite(shares)):  # every gamma draw underflowed: the limit is one worker
            shares = np.eye(n)[rng.integers(n)]
        cuts = np.round(np.cumsum(shares)[:-1] * len(mine)).astype(int)
        for part, chunk in zip(parts, np.split(mine, cuts), strict=True):
            part.append(chunk)
    dealt = [np.concatenate(part) for part in parts]
    for i in range(n):
        if len(dealt[i]) == 0:
            richest = int(np.argmax([len(part) for part in dealt]))
            dealt[i], dealt[richest] = dealt[richest][-1:], dealt[richest][:-1]
    return dealt

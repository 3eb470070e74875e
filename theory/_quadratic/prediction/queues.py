"""The errors over time (the *responses*) of a linear round that mostly moves a queue of delayed vectors along.

Squaring its matrix costs the cube of the delay.  But an item of a queue is only an earlier value of another coordinate.
``_chains`` finds these copies, so that a round costs a few products for any delay.  The second moments have a low rank,
so ``_factor`` writes them as sums of a few outer products.  Each such vector, on each curvature (a *node*), is one
*lane* of a compiled recurrence, whose *tape* keeps the earlier values.
"""

import itertools

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.theory._quadratic.prediction.curve import RECORDS, Responses, responses
from verify_rates.theory._quadratic.prediction.maps import Map, OfCovariances

with later():
    from verify_rates.theory._quadratic.prediction import tapes

FEWEST_COORDINATES = 32  # below, squaring is about as fast
PRODUCTS_OF_SQUARING = 10  # a whole run by squaring costs as much as so many products here, times the size cubed
NO_PIVOT = 1e-14  # of a variance; the rest is rounding


def cheapest_responses(round_: Map, start: np.ndarray, rows: np.ndarray) -> Responses:
    """Those of :func:`.curve.responses`.  A run that becomes very long goes on by squaring."""
    done = 0
    if isinstance(round_, OfCovariances) and round_.step.shape[-1] >= FEWEST_COORDINATES and round_.step.size:
        for item in _round_by_round(round_, start, rows):
            done += 1
            yield item
    yield from itertools.islice(responses(round_, start, rows), done, None)


def _round_by_round(round_: Map, start: np.ndarray, rows: np.ndarray) -> Responses:
    """A lane follows one column of a factor on one node.  ``owners`` adds the lanes of the start and of a source."""
    count, size = rows.shape[-2:]
    step = round_.step.reshape(-1, size, size)
    rows = rows.reshape(-1, count, size)
    moments = [one.reshape(step.shape) for one in (start, *round_.added)]
    if not all(np.isfinite(one.diagonal(axis1=1, axis2=2)).all() for one in moments):
        return
    factors = [_factor(one) for one in moments]
    columns = [column for factor in factors for column in factor]
    if not columns:
        return
    owners = np.repeat(np.eye(len(factors)), [len(factor) * len(step) for factor in factors], axis=1)
    heads, chain, lag = _chains(step)
    forms = np.concatenate([step[:, heads], rows], axis=1)
    targets, sources = np.nonzero(forms.any(axis=0))
    terms = np.column_stack([targets, chain[sources], lag[sources]])
    weights = np.tile(forms[:, targets, sources].T, len(columns)).copy()
    tape = np.zeros((1 << int(lag.max() + 1).bit_length(), len(heads) + count, owners.shape[1]))
    tape[-lag, chain] = np.concatenate(columns).T
    total = np.zeros((count, owners.shape[1]))
    first, end = 0, 1
    while end * len(terms) <= PRODUCTS_OF_SQUARING * size**3:
        stride = max(1, first // RECORDS)
        times = np.arange(first, end, stride, dtype=float)
        squares, sums = np.zeros((2, len(times), *total.shape))
        tapes.advance(tape, terms, weights, first, stride, total, squares, sums)
        yield times, np.concatenate([squares @ owners[:1].T, sums @ owners[1:].T], axis=-1).transpose(2, 0, 1)
        first, end = end, 2 * end


def _factor(covariances: np.ndarray) -> list[np.ndarray]:
    """Columns (nodes, m) whose outer products add up to the covariances (nodes, m, m), by Cholesky's method."""
    variances = covariances.diagonal(axis1=1, axis2=2)
    columns: list[np.ndarray] = []
    for place in np.flatnonzero(variances.any(axis=0)):
        rest = covariances[:, place] - sum(column * column[:, place, None] for column in columns)
        has_pivot = rest[:, place] > NO_PIVOT * np.abs(variances[:, place])
        if has_pivot.any():
            columns.append(rest / np.sqrt(np.where(has_pivot, rest[:, place], np.inf))[:, None])
    return columns


def _chains(step: np.ndarray) -> tuple[list[int], np.ndarray, np.ndarray]:
    """The coordinates that are computed.  Coordinate i is ``heads[chain[i]]`` as it was ``lag[i]`` rounds ago."""
    is_used = step.any(axis=0)
    places, sources = np.arange(step.shape[-1]), is_used.argmax(axis=1)
    is_copy = (is_used.sum(axis=1) == 1) & (step[:, places, sources] == 1).all(axis=0)
    copy_of = dict(zip(sources[is_copy].tolist(), places[is_copy].tolist(), strict=True))
    heads: list[int] = []
    chain, lag = np.full((2, len(places)), -1)
    for head in np.argsort(is_copy, kind="stable").tolist():
        place: int | None = head
        age = 0
        while place is not None and chain[place] < 0:
            chain[place] = len(heads)
            lag[place] = age
            place = copy_of.get(place)
            age += 1
        if age:
            heads.append(head)
    return heads, chain, lag

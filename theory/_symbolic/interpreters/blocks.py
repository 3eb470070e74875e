"""From the past of the unknowns to Gram blocks.

Write a random vector as its expectation plus one term for each draw: the change of its conditional mean when that draw
becomes known.  The terms are orthogonal.  So the expected inner products are a sum of Gram matrices: one of the settled
means, one of the settled deviations, and one for each draw.  A draw lives in its own block alone, and any other unknown
in the blocks of the draws that it has seen.  Independence then needs no equalities.

In the block of a draw of the workers, means have the weight 1/n and deviations the weight 1 - 1/n.  An unknown that has
seen only its own worker's part of that draw has one column for both.  A communicated one has two columns.
"""

import math
from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import NamedTuple

import numpy as np
import scipy.sparse as sp

from verify_rates.theory._sdp.cones import triangle, triangle_size
from verify_rates.theory._symbolic.interpreters.draw_dependence import Origin, Past
from verify_rates.theory._symbolic.vectors.algebra import DEVIATION, MEAN, ONE

ABSENT = -1


class Block(NamedTuple):
    """One Gram matrix.  A column stands for a mean, a deviation, or both, times its scale."""

    places: np.ndarray  # (2, order): among the kept means and the kept deviations, or ABSENT
    scales: np.ndarray  # (order,) powers of 2, so that all columns weigh about the same
    weights: tuple[Fraction, Fraction]  # of the products of means, and of deviations

    @property
    def order(self) -> int:
        """The number of columns."""
        return len(self.scales)

    def coordinates(self, over_kept: Sequence[np.ndarray]) -> np.ndarray:
        """(2, vectors, order): the means and the deviations of vectors over the columns."""
        sides = np.zeros((2, len(over_kept[MEAN]), self.order))
        for side, rows, places in zip(sides, over_kept, self.places, strict=True):
            side[:, places != ABSENT] = rows[:, places[places != ABSENT]]
        return sides * self.scales


def with_twins(past: Past, used: Sequence[set[int]]) -> list[set[int]]:
    """The means and deviations in use, and the other side of every unknown whose two sides share a column."""
    origins = [past.origins[side][k] for side in (MEAN, DEVIATION) for k in used[side]]
    twins = [origin for origin in origins if origin.seen.is_local]
    means = {origin.mean for origin in twins if origin.mean is not None}
    deviations = {origin.deviation for origin in twins if origin.deviation is not None}
    return [used[MEAN] | means, used[DEVIATION] | deviations]


class _Kept(NamedTuple):
    """A mean or a deviation that occurs, with its place among the kept ones."""

    side: int
    place: int
    origin: Origin

    def depends_on(self, draw: int) -> bool:
        """A draw depends on itself alone, and any other unknown on the draws that it has seen."""
        if self.origin.draw is None:
            return self.origin.seen.own > draw
        return self.origin.draw == draw


def gram_blocks(
    past: Past, n: int, kept: Sequence[Sequence[int] | np.ndarray], spread: set[int] | None = None
) -> list[Block]:
    """The settled means, the settled deviations, and one block for each draw.

    ``kept`` holds the numbers of the means and of the deviations that occur.  ``spread`` holds those deviations whose
    products matter; it affects the scales only.
    """
    unknowns = [
        _Kept(side, place, past.origins[side][k]) for side in (MEAN, DEVIATION) for place, k in enumerate(kept[side])
    ]
    settled = [unknown for unknown in unknowns if unknown.origin.draw is None]
    blocks = [_shared_block([unknown for unknown in settled if unknown.side == side]) for side in (MEAN, DEVIATION)]
    heavy = [place for place, k in enumerate(kept[DEVIATION]) if spread is None or k in spread]
    for number, draw in enumerate(past.draws):
        members = [unknown for unknown in unknowns if unknown.depends_on(number)]
        blocks.append(_shared_block(members) if draw.shared else _workers_block(members, number, n, heavy))
    return blocks


def at_both_ends(blocks: Sequence[Block], weight_range: Sequence[Fraction]) -> list[Block]:
    """With weights, the block of a draw of the workers comes twice: each end of their range stands for 1/n."""
    low, high = ((weight, 1 - weight) for weight in weight_range)
    of_workers = [block for block in blocks if block.weights != (ONE, ONE)]
    first = [block if block.weights == (ONE, ONE) else block._replace(weights=high) for block in blocks]
    return [*first, *(block._replace(weights=low) for block in of_workers)]


def _places(members: list[_Kept], one_column: Callable[[Origin], bool]) -> np.ndarray:
    """See :attr:`Block.places`.  ``one_column`` says whether both sides of an unknown share their column."""
    columns: dict[tuple[Origin, int], list[int]] = {}
    for side, place, origin in members:
        column = columns.setdefault((origin, MEAN if one_column(origin) else side), [ABSENT, ABSENT])
        column[side] = place
    return np.array(list(columns.values()), int).reshape(-1, 2).T


def _shared_block(members: list[_Kept]) -> Block:
    places = _places(members, lambda origin: False)
    return Block(places, np.ones(places.shape[1]), (ONE, ONE))


def _workers_block(members: list[_Kept], draw: int, n: int, heavy: list[int]) -> Block:
    """A column without a heavy deviation has the weight 1/n only, so it is stretched by about the root of n."""
    places = _places(members, lambda origin: origin.seen.everyone <= draw)
    stretch = 2.0 ** round(math.log2(n) / 2)
    scales = np.where(np.isin(places[DEVIATION], heavy), 1.0, stretch)
    return Block(places, scales, (Fraction(1, n), 1 - Fraction(1, n)))


class _Transfer(NamedTuple):
    """Products of kept means, or of kept deviations, and the entries of one block that they add to."""

    sources: np.ndarray
    targets: np.ndarray
    scales: np.ndarray
    weight: Fraction


class Lift:
    """Rewrites rows on the expected products of the kept means and deviations as rows on the blocks."""

    def __init__(self, blocks: Sequence[Block], counts: Sequence[int]) -> None:
        first_sources = (0, triangle_size(counts[MEAN]))
        first_target = 0
        self.terms: list[_Transfer] = []
        for block in blocks:
            i, j = triangle(block.order)
            scales = block.scales[i] * block.scales[j]
            for first_source, places, weight in zip(first_sources, block.places, block.weights, strict=True):
                low = np.minimum(places[i], places[j])
                high = np.maximum(places[i], places[j])
                present = np.flatnonzero(low != ABSENT)
                sources = first_source + high * (high + 1) // 2 + low
                self.terms.append(_Transfer(sources[present], first_target + present, scales[present], weight))
            first_target += len(i)
        rows = np.concatenate([term.sources for term in self.terms])
        columns = np.concatenate([term.targets for term in self.terms])
        entries = np.concatenate([term.scales * float(term.weight) for term in self.terms])
        self.matrix = sp.csr_array((entries, (rows, columns)), (sum(map(triangle_size, counts)), first_target))

    def __call__(
        self, rows: np.ndarray | sp.csr_array, number: Callable[..., object] = float
    ) -> np.ndarray | sp.csr_array:
        """The rows on the blocks.  ``number`` makes an entry of a fraction."""
        if number is float:
            return rows @ self.matrix
        lifted = np.full((len(rows), self.matrix.shape[1]), number(0), object)
        for sources, targets, scales, weight in self.terms:
            lifted[:, targets] += rows[:, sources] * (scales.astype(object) * number(weight))
        return lifted

"""Long queues, of which the Lyapunov function V reads one square for each item and a few weighted sums.

With the delay tau, the state holds a *queue* of tau messages y_j.  All their products would give V about tau^2/2
weights.  From tau = 9 on, V has instead the form of Lyapunov and Krasovskii,

    V = (a form in the other vectors) + sum_j w_j |y_j|^2 + (products of the other vectors with a few sums of the y_j).

The w_j are piecewise affine in j, with bends at the *knots*.  Each sum has the weights of a hat function around one
knot.  For example, tau = 17 has the knots 0, 7, 12, 15 and 16, so five numbers give all w_j.

``QueuedRound._items`` picks the y_j, which may be partial sums of the messages.  ``_directions`` gives each an unknown
of its own, so that the matrices stay sparse.  ``knots`` and ``sums`` follow.  Beyond tau = 64, see ``queue_sums.py``.
"""

import itertools
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import ClassVar

from verify_rates.theory._lyapunov.rounds.states import ReachedRound
from verify_rates.theory._symbolic.scripts.places import Spans
from verify_rates.theory._symbolic.scripts.random_round import NOTHING
from verify_rates.theory._symbolic.scripts.script import (
    deviations,
    means,
)
from verify_rates.theory._symbolic.vectors.algebra import (
    ONE,
    Vec,
    echelon,
    unshared,
)

SUMS_FROM = 9  # items of a queue from which V reads one square for each, and no products
PIECES = 4  # of such a queue; on each the weights of V are affine in the item's place


@dataclass(frozen=True)
class QueuedRound(ReachedRound):
    """A round, and the vectors that V reads along its queues."""

    may_sum: ClassVar[bool] = True

    @property
    def sums_queues(self) -> bool:
        """Whether V has the form of Lyapunov and Krasovskii: a weighted sum of squares along the queue."""
        return self.may_sum and self.tau >= SUMS_FROM and not self.item_by_item

    @cached_property
    def _summed_queues(self) -> list[list[int]]:
        """The places of each queue that V sums."""
        names = [name for name, kind in self.method.kinds.items() if kind.is_queue and self.sums_queues]
        queues = [[k for k, field in enumerate(self.names) if field == name] for name in names]
        return [queue for queue in queues if self.heard.issuperset(queue)]

    @cached_property
    def _items(self) -> list[list[Vec]]:
        """For each summed queue and each side, the vectors whose squares V reads.

        Where the virtual model holds the queue, they lead to it from the coming models.  The errors of a compressor
        cancel in these sums, whereas the items themselves are as large as the error memory.
        """
        places = [unshared(v) for v in self._writer().places]
        moves = self._less_start(places, self._centre(places))
        lists = []
        for queue, (side, span) in itertools.product(
            self._summed_queues, zip((means, deviations), self.spans, strict=True)
        ):
            if not all(any(k in direction for direction in span) for k in queue):
                continue
            items = [side(moves[k]) for k in queue]
            weight, *others = {self.virtual.get(k, 0) for k in queue}
            if side is means and weight and not others:
                items = list(itertools.accumulate(items[:-1], initial=means(moves[self.model]) / weight))
            lists.append(items)
        return lists

    @cached_property
    def _directions(self) -> Spans:
        """Another basis of the spans, in which each square of a queue has an unknown of its own."""
        if not self._items:
            return self.spans
        bases: Spans = ([], [])
        for side, (span, basis) in enumerate(zip(self.spans, bases, strict=True)):
            items = [v.sides[side] for v in itertools.chain(*self._items)]
            rows = []
            for direction in span:
                moved = (sum(v.get(k + 1, 0) * c for k, c in direction.items()) for v in items)
                rows.append({j - len(items): c for j, c in enumerate(moved) if c} | direction)
            basis += [{k: c for k, c in row.items() if k >= 0} for row in echelon(rows).values()]
        return bases

    @property
    def knots(self) -> list[int]:
        """The ends of a queue's pieces.  These are shorter towards the newest item, where the weights bend most."""
        last = self.tau - 1
        return sorted({last - round(last * (k / PIECES) ** 2) for k in range(PIECES + 1)})

    @cached_property
    def sums(self) -> list[Vec]:
        """Of the squared vectors, with the weights of a hat around each knot.  V multiplies them by other features."""
        sums = []
        knots = self.knots
        for items, (k, knot) in itertools.product(self._items, enumerate(knots)):
            hat = {knot: ONE}
            for end in knots[max(0, k - 1) : k + 2]:
                hat |= {j: Fraction(j - end, knot - end) for j in range(min(end, knot) + 1, max(end, knot))}
            sums.append(sum((c * items[j] for j, c in hat.items()), NOTHING))
        return sums

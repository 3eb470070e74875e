"""The numbers of local steps that a plan tries by default.

While a method with overlap waits for the link, a round lasts as long as its transfer, whatever H is.  So further local
steps are free until they hide the link, and cost their full time from there on.  The best H often lies at this kink.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence

from verify_rates.theory._planning.rows import Row
from verify_rates.theory._planning.step_times import Network
from verify_rates.theory._planning.utilisation import ALL_THE_TIME, least_length

RowsAt = Callable[[Sequence[int]], Iterable[Row]]  # the rows of some methods for these values of H


def with_hiding_lengths(rows_at: RowsAt, lengths: Sequence[int], network: Network, longest: int) -> Iterator[Row]:
    """The rows for the rising ``lengths``, and for each kind those with the least H that hides the link.

    This H replaces the next shorter one but the first, whose rounds take as long and do less work.
    """
    rows = list(rows_at(lengths))
    for kind in dict.fromkeys(row.kind for row in rows):
        same_kind = [row for row in rows if row.kind == kind]

        def of_length(H: int, kind: object = kind) -> list[Row]:
            return [row for row in rows_at([H]) if row.kind == kind]

        hiding = _hiding_length(same_kind, of_length, network, longest)
        if hiding is None or hiding in lengths:
            yield from same_kind
            continue
        replaced = max((H for H in lengths[1:] if hiding > H), default=None)
        yield from (row for row in same_kind if row.hyper["H"] != replaced)
        yield from of_length(hiding)


def _hiding_length(
    rows: Sequence[Row], of_length: Callable[[int], list[Row]], network: Network, longest: int
) -> int | None:
    """None if the rows have one H, if they never wait, or if they wait with every H up to ``longest``."""
    by_length = {row.hyper.get("H"): row for row in rows}
    if len(by_length) < 2 or rows[0].is_streamed or not network.compute:  # a streamed row fits its delay instead
        return None

    def waits(row: Row) -> bool:
        return network.compute < ALL_THE_TIME * network.seconds_per_step(row)

    def hides(H: int) -> bool:
        return any(not waits(row) for row in of_length(H)[:1])

    waiting = list(filter(waits, by_length.values()))
    if not waiting:
        return None
    last = waiting[-1]
    steps_in_its_round = last.hyper["H"] * network.seconds_per_step(last) / network.compute
    is_hidden_somewhere = len(waiting) < len(by_length) or hides(longest)
    return least_length(hides, min(steps_in_its_round, longest)) if is_hidden_somewhere else None

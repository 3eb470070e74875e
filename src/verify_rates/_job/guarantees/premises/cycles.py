"""The pace of tasks that repeat for ever is that of the slowest cycle among their waits.

A short run cannot stand in for that cycle.  A queue lets gradients run ahead of a slower link for many steps.
"""

from collections.abc import Sequence
from typing import NamedTuple

from verify_rates.errors import Unsupported

MARGIN = 1 + 1e-9  # so that rounding cannot make the slowest cycle seem slower than itself


class Wait(NamedTuple):
    """A task starts at least so many seconds after the one that stands so many places before it."""

    places: int
    seconds: float


def seconds_of_period(period: Sequence[set[Wait]], following: Sequence[set[Wait]]) -> float:
    """Return the mean length of a period in the long run, from the waits of each task in two late ones."""
    # Both periods may wait for the same early task, such as a message that was sent only once.
    repeated = list(map(set.intersection, period, following))
    early = [{Wait(places + len(period), seconds) for places, seconds in waits} for waits in period]
    if len(period) != len(following) or any(map(set.difference, following, repeated, early)):
        raise Unsupported("tasks that do not repeat")
    pace = 0.0
    while cycle := _cycle_slower_than(MARGIN * pace, repeated):
        pace = len(period) * sum(wait.seconds for wait in cycle) / sum(wait.places for wait in cycle)
    return pace


def _cycle_slower_than(pace: float, period: Sequence[set[Wait]]) -> list[Wait]:
    """Bellman and Ford: try to start each task once in so many seconds.  Only a slower cycle delays them for ever."""
    count = len(period)
    starts, causes = [0.0] * count, dict[int, Wait]()
    while True:
        delayed = None
        for place, waits in enumerate(period):
            for wait in waits:
                periods, earlier = divmod(place - wait.places, count)
                if (start := starts[earlier] + wait.seconds + periods * pace) > starts[place]:
                    starts[place], causes[place], delayed = start, wait, place
        if delayed is None:
            return []

        path: dict[int, Wait] = {}
        while delayed in causes and delayed not in path:
            path[delayed] = causes[delayed]
            delayed = (delayed - causes[delayed].places) % count
        if delayed in path:
            return list(path.values())[list(path).index(delayed) :]

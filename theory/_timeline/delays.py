"""The delays of a time line, in steps."""

from bisect import bisect_left
from collections.abc import Iterable

from verify_rates.theory._timeline.tasks.simulate import Event

ROUNDING = 1e-12  # relative; a step that waits for a message begins at its arrival


def delays_in(events: Iterable[Event]) -> list[int]:
    """For each step, the number of later steps that some worker begins before its messages have arrived."""
    begins: dict[int, float] = {}
    arrivals: dict[int, float] = {}
    for event in events:
        if event.word == "grad":
            begins[event.step] = min(event.start, begins.get(event.step, event.start))
        elif event.stream != "compute":
            arrivals[event.step] = max(event.arrives, arrivals.get(event.step, 0.0))
    steps = sorted(begins)
    moments = [begins[t] for t in steps]
    return [max(0, bisect_left(moments, arrivals.get(t, 0.0) * (1 - ROUNDING)) - k - 1) for k, t in enumerate(steps)]

"""Name some of a sweep's networks and tasks in its headline."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping, Sequence

from verify_rates._guarantees.grid import Place
from verify_rates._guarantees.sweep.record import Record
from verify_rates._support.lists import join_with_and


def in_order(groups: Mapping[Place, Sequence[Record]]) -> list[Place]:
    """Sort the places by their numbers, so that a range of them means what it says."""
    return sorted(groups, key=lambda place: [groups[place][0].setting.number(name) or 0 for name, _ in place])


def is_box(some: Collection[Place]) -> bool:
    """Return whether these places are all combinations of their values."""
    return len(some) == math.prod(len(set(values)) for values in zip(*some, strict=True))


def name_places(some: Collection[Place], places: Sequence[Place]) -> str:
    """Return a phrase such as " at latency=10ms to 1s"; nothing for all.  Those that form no box are only counted."""
    if len(some) == len(places):
        return ""
    if not is_box(some):
        return f" in {len(some)} of {len(places)} cases"
    spans = []
    for meant, every in zip(zip(*some, strict=True), zip(*places, strict=True), strict=True):
        order = list(dict.fromkeys(every))
        indices = [index for index, pair in enumerate(order) if pair in meant]
        values = [order[index][1] for index in indices]
        is_range = 2 < len(values) == indices[-1] - indices[0] + 1 and all(value[0].isdigit() for value in values)
        if len(values) < len(order):
            spans.append(f"{order[0][0]}={f'{values[0]} to {values[-1]}' if is_range else join_with_and(values)}")
    return f" at {', '.join(spans)}"

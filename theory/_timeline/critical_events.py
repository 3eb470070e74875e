"""The events of a time line that lie on its limiting cycle, so that a chart can mark them.

The tasks of a round wait for each other, and the slowest cycle of these waits sets the time of a round.  An event is
one task in one simulated round.  ``walk_on_cycle`` matches events with tasks, and follows the cycle back from the last
round for as long as each event starts exactly when the one before it allows.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from verify_rates.theory._timeline.graph import EventGraph
from verify_rates.theory._timeline.tasks.simulate import Event

TIGHT = 1e-9  # relative rounding of a sum of a few thousand times
Label = tuple[str, str, int, int]  # word, stream, worker and step


class _Wait(NamedTuple):
    """What a task on the cycle waits for."""

    task: int
    seconds: float
    rounds_ago: int


def walk_on_cycle(graph: EventGraph, events: Sequence[Event], steps_per_round: int) -> list[int]:
    """The numbers of the events along the limiting cycle, in order of time.

    Each event starts as soon as the previous one allows.
    The list is empty if the events do not reach the steady state.
    """
    edges = graph.edges()
    waits = {}
    for edge in graph.pace().edges:
        source, target, seconds, tokens, _ = edges[edge]
        waits[target] = _Wait(source, seconds, tokens)
    task_labels = _numbered([(task.word, *task.stream, task.step) for task in graph.tasks])
    task_of = {label: task for task, label in enumerate(task_labels)}
    event_of: dict[tuple[int, int], int] = {}  # by task and round
    event_labels = _numbered([(e.word, e.stream, e.worker, e.step) for e in events])
    for number, ((word, stream, worker, step), repeat) in enumerate(event_labels):
        turn, step_in_round = divmod(step, steps_per_round)
        label = (word, stream, worker, step_in_round), repeat
        if label in task_of:
            event_of[task_of[label], turn] = number
    latest = {task: max((turn for i, turn in event_of if i == task), default=-1) for task in waits}
    walks = [_back(events, event_of, waits, task, turn) for task, turn in latest.items() if turn >= 0]
    longest = max(walks, key=len, default=[])
    return longest[::-1] if len(longest) > 1 else []


def _back(
    events: Sequence[Event], event_of: Mapping[tuple[int, int], int], waits: Mapping[int, _Wait], task: int, turn: int
) -> list[int]:
    """Walk backwards along the cycle for as long as there is no slack between the events."""
    walk = [event_of[task, turn]]
    while True:
        task, seconds, rounds_ago = waits[task]
        turn -= rounds_ago
        before = event_of.get((task, turn))
        if before is None:
            return walk
        start = events[walk[-1]].start
        if abs(start - events[before].start - seconds) > TIGHT * start:
            return walk
        walk.append(before)


def _numbered(labels: Sequence[Label]) -> list[tuple[Label, int]]:
    """Each label with the number of equal labels before it."""
    so_far: Counter[Label] = Counter()
    numbered = []
    for label in labels:
        numbered.append((label, so_far[label]))
        so_far[label] += 1
    return numbered

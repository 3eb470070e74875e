"""The graph of the tasks of one round, with the local steps H and the delay tau as symbols ("letters").

Gradients that follow each other on a processor (a "stream"), with nothing between them, are one task with several
"copies".  The round then has the same tasks and edges for every H and tau.  Only the copies, and the rounds that an
edge spans (its "tokens"), depend on the letters, and they do so linearly.  So every cycle has a ratio of seconds to
tokens in the letters, and a round lasts as long as the largest of them.

``lettered_round`` finds the slopes from neighbouring values, and tests them at small and at far ones.  So samples
decide whether the step keeps to its pattern.
"""

import itertools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

import numpy as np

from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._timeline.formulas import simple_cycles
from verify_rates.theory._timeline.question import Costs, TimeQuestion
from verify_rates.theory._timeline.tasks.cycles import cycle_ratio
from verify_rates.theory._timeline.tasks.periods import period_steps
from verify_rates.theory._timeline.tasks.rounds import Task, periodic_tasks

BASE = {"H": 6, "tau": 3}  # the round is read here, and one further in each letter
LEAST = {"H": 1, "tau": 0}
FAR = ({"H": 13, "tau": 17}, {"H": 60, "tau": 5})  # the pattern must hold here too
SMALL = 3  # so many of the least values of a letter may be special
MOST_TASKS = 500  # in a longer round, listing the cycles takes longer than finding the slowest one


class Edge(NamedTuple):
    """A task waits for another: for its result, or only for its stream."""

    source: int
    target: int
    arrives: bool


class _Read(NamedTuple):
    """A round at numbers.  ``counts`` are its steps, the copies of each task, and the rounds that each edge spans."""

    tasks: tuple[Task, ...]
    edges: tuple[Edge, ...]
    counts: tuple[Fraction, ...]


@dataclass(frozen=True)
class LetteredRound:
    """Every count is ``constant + sum of slope*letter``.

    Attributes
    ----------
    tasks : each with one copy, and without its edges.
    least : for each letter, the value from which on the round has this form.
    """

    tasks: tuple[Task, ...]
    edges: tuple[Edge, ...]
    constant: tuple[Fraction, ...]
    slopes: Mapping[str, tuple[Fraction, ...]]
    least: Mapping[str, int]

    def counts[Amount](
        self, values: Mapping[str, Amount], kind: type = Fraction
    ) -> tuple[Amount, list[Amount], list[Amount]]:
        """The steps, the copies of each task and the tokens of each edge, at numbers, arrays or symbols."""
        counts = [kind(count) for count in self.constant]
        for name, slopes in self.slopes.items():
            counts = [count + kind(slope) * values[name] for count, slope in zip(counts, slopes, strict=True)]
        return counts[0], counts[1 : 1 + len(self.tasks)], counts[1 + len(self.tasks) :]

    @cached_property
    def cycles(self) -> list[list[int]] | None:
        return simple_cycles(len(self.tasks), [edge[:2] for edge in self.edges])

    def seconds_per_step(self, costs: Costs, values: Mapping[str, np.ndarray]) -> np.ndarray:
        """At arrays of the letters' values."""
        steps, copies, tokens = self.counts(values, float)
        times = []
        for source, _, arrives in self.edges:
            task = self.tasks[source]
            cost = costs(task.word, task.stream, task.load, task.copies)
            times.append((sum(cost) if arrives else cost.occupies) * copies[source])
        if len(self.tasks) > MOST_TASKS or self.cycles is None:
            numbers = np.array(np.broadcast_arrays(*times, *tokens), dtype=float)
            return np.apply_along_axis(lambda each: self._largest_ratio(*each), 0, numbers) / steps
        ratios = [sum(times[e] for e in cycle) / sum(tokens[e] for e in cycle) for cycle in self.cycles]
        return np.max(np.broadcast_arrays(*ratios), axis=0) / steps

    def _largest_ratio(self, *times_and_tokens: float) -> float:
        sources, targets, _ = zip(*self.edges, strict=True)
        times, tokens = np.split(np.array(times_and_tokens), 2)
        return cycle_ratio(len(self.tasks), sources, targets, times.tolist(), tokens.astype(int).tolist()).ratio


def lettered_round(question: TimeQuestion, letters: Sequence[str]) -> LetteredRound:
    """The round of a question for all values of these letters.  Unsupported if it has no one form."""
    base = {name: BASE[name] for name in letters}
    first = _read(question, base)
    if not first.edges:
        raise UsageError("the method computes and sends nothing, so nothing sets its pace.")
    no_form = Unsupported(
        f"the time line of {question.method.name} in {' and '.join(letters)}: "
        "its tasks change with them in more than their number; give values for all parameters"
    )
    slopes = {}
    constant = np.array(first.counts)
    for name in letters:
        further = _read(question, base | {name: base[name] + 1})
        if further[:2] != first[:2]:
            raise no_form
        slopes[name] = tuple(np.array(further.counts) - np.array(first.counts))
        constant = constant - base[name] * np.array(slopes[name])
    pattern = LetteredRound(first.tasks, first.edges, tuple(constant), slopes, {})

    def holds(values: Mapping[str, int]) -> bool:
        steps, copies, tokens = pattern.counts(values)
        try:
            return _read(question, values) == (first.tasks, first.edges, (steps, *copies, *tokens))
        except UsageError:  # the method does not take these values
            return False

    if letters and not all(holds({name: far[name] for name in letters}) for far in FAR):
        raise no_form
    small = list(itertools.product(*(range(LEAST[name], LEAST[name] + SMALL + 1) for name in letters)))
    special = [point for point in small if letters and not holds(dict(zip(letters, point, strict=True)))]
    for least in sorted(small, key=sum):
        if not any(np.all(np.array(point) >= least) for point in special):
            return LetteredRound(
                first.tasks, first.edges, tuple(constant), slopes, dict(zip(letters, least, strict=True))
            )
    raise no_form


def _read(question: TimeQuestion, values: Mapping[str, int]) -> _Read:
    hyper = question.method.hypers(**question.hyper._asdict() | dict(values))
    tasks = periodic_tasks(question.method, hyper, question.workers)
    waits = _waits(tasks)
    joined = _joined(tasks, waits)
    heads = [joined.index(group) for group in range(max(joined, default=-1) + 1)]
    copies = [Fraction(0)] * len(heads)
    for task, group in zip(tasks, joined, strict=True):
        copies[group] += Fraction(task.copies) if task.word == "grad" else 1
    spans = sorted(
        (Edge(joined[source], group, arrives), Fraction(ago))
        for group, head in enumerate(heads)
        for source, ago, arrives in waits[head]
    )
    bare = (tasks[head]._replace(step=0, after=frozenset(), behind=()) for head in heads)
    return _Read(
        tasks=tuple(task._replace(copies=1) if task.word == "grad" else task for task in bare),
        edges=tuple(edge for edge, _ in spans),
        counts=(Fraction(period_steps(question.method, hyper)), *copies, *(ago for _, ago in spans)),
    )


def _waits(tasks: Sequence[Task]) -> list[set[tuple[int, int, bool]]]:
    """For each task: (task, rounds ago, whether it needs the result).

    A computation has no latency, so on its own stream the order says it all.
    """
    waits = []
    for task in tasks:
        results = {(j, ago) for j, ago in task.after if task.load or tasks[j].stream != task.stream}
        streams = set(task.behind) - results
        waits.append({(*wait, True) for wait in results} | {(*wait, False) for wait in streams})
    return waits


def _joined(tasks: Sequence[Task], waits: Sequence[set[tuple[int, int, bool]]]) -> list[int]:
    """The group of each task.  A gradient joins the one before it if it waits for nothing new and alone needs it."""
    followers: list[set[int]] = [set() for _ in tasks]
    for i, own in enumerate(waits):
        for j, _, _ in own:
            followers[j].add(i)
    groups: list[int] = []
    heads: list[int] = []
    for i, task in enumerate(tasks):
        j, ago = task.behind[0] if task.behind else (i, 1)
        follows = task.word == tasks[j].word == "grad" and ago == 0 and followers[j] == {i}
        if follows and waits[i] - {(j, 0, False)} <= waits[heads[groups[j]]]:
            groups.append(groups[j])
        else:
            groups.append(len(heads))
            heads.append(i)
    return groups

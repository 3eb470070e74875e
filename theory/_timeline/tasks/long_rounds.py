"""The time line of very many local steps, from a short round in which one local step stands for many.

A round of a million steps is too long to list its tasks.  ``short_round`` reads two short ones, and cuts each into
"stretches" of steps with equal costs.  Their lengths are extended linearly to the long round, and samples of its steps
must confirm that.  ``ShortRound.stretched`` then lets the middle gradient of a stretch last as long as all that were
left out.
"""

from collections.abc import Sequence
from itertools import groupby
from typing import NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.solvers.method import Method
from verify_rates.theory._timeline.tasks.periods import LATER, costs_at
from verify_rates.theory._timeline.tasks.rounds import Task

LONG = 5_000  # a whole number above this is shortened
_STRIDE = 120  # short rounds differ from the long one by multiples of this, so that most divisions of H keep their rest
_MARGIN = 2  # equal steps on both sides of the one that is stretched

Values = dict[str, float]


class _Stretch(NamedTuple):
    """Equal steps in a row."""

    costs: list[object]
    length: int


class ShortRound(NamedTuple):
    """``hyper`` makes a short round.  Its step t stands for ``counts[t]`` steps of the long one."""

    hyper: Values
    counts: tuple[int, ...]

    def stretched(self, tasks: Sequence[Task]) -> list[Task] | None:
        """The tasks of the long round; None unless every step that stands for many is one gradient
        after the last one.
        """
        if not all(_is_plain(tasks, step) for step, count in enumerate(self.counts) if count > 1):
            return None
        firsts = [sum(self.counts[:step]) for step in range(len(self.counts))]
        return [task._replace(step=firsts[task.step], copies=task.copies * self.counts[task.step]) for task in tasks]

    @property
    def true_steps(self) -> int:
        """How many of the first steps are those of the long round."""
        return next(step for step, count in enumerate(self.counts) if count > 1)


def _is_plain(tasks: Sequence[Task], step: int) -> bool:
    """Whether a step is only gradients, waits for nothing new on other streams,
    and has no other stream waiting for it.
    """

    def foreign(task: Task) -> set[tuple[int, int]]:
        return {(place, ago) for place, ago in task.after if tasks[place].stream != task.stream}

    for task in tasks:
        if task.step == step and (
            task.word != "grad" or any(foreign(task) - foreign(tasks[k]) for k, _ in task.behind)
        ):
            return False
        if any(tasks[place].step == step for place, _ in foreign(task)):
            return False
    return True


def short_round(method: Method, hyper: Values) -> ShortRound | None:
    """Shorten the one long parameter, if the stretches of equal steps grow in proportion to it.  Samples decide it."""
    names = [
        name
        for name, value in hyper.items()
        if isinstance(value, int) and value > LONG and name not in ("tau", "warmup")
    ]
    if len(names) != 1 or method._pass_batches > 1:  # the share of its passes may depend on the length
        return None
    (name,) = names
    long = int(hyper[name])
    tau = int(hyper.get("tau", 0))
    short = long % _STRIDE + _STRIDE * (1 + tau // 4)
    if short > LONG or method.rounds(method.hyper(**hyper)) != long:
        return None
    try:
        first, second = (_stretches(method, hyper | {name: length}, length) for length in (short, short + _STRIDE))
    except Unsupported:
        return None
    if [stretch.costs for stretch in first] != [stretch.costs for stretch in second]:
        return None
    counts: list[int] = []
    long_round = []
    for before, after in zip(first, second, strict=True):
        added = (after.length - before.length) * ((long - short) // _STRIDE)
        if added < 0 or (added and before.length <= 2 * (tau + _MARGIN)):
            return None
        own = [1] * before.length
        own[before.length // 2] += added
        counts += own
        long_round.append(before._replace(length=before.length + added))
    return ShortRound(hyper | {name: short}, tuple(counts)) if _is_followed(method, hyper, long_round) else None


def _stretches(method: Method, hyper: Values, steps: int) -> list[_Stretch]:
    """The steps of the second round, as the first may be special."""
    h = method.hyper(**hyper)
    costs = (costs_at(method, h, steps + t) for t in range(steps))
    return [_Stretch(cost, len(list(equal))) for cost, equal in groupby(costs)]


def _is_followed(method: Method, hyper: Values, stretches: Sequence[_Stretch]) -> bool:
    """Whether the method has these costs at both ends of every stretch,
    and at steps within it that mark other periods.
    """
    h = method.hyper(**hyper)
    steps = sum(stretch.length for stretch in stretches)
    round_numbers = [digit * 10**power + shift for power in range(2, 10) for digit in (1, 2, 5) for shift in (-1, 0)]
    powers_of_two = [2**power + shift for power in range(7, 30) for shift in (-1, 0)]
    marks = [*LATER, *round_numbers, *powers_of_two]
    begin = 0
    for stretch in stretches:
        end = begin + stretch.length
        times = [steps + begin, steps + end - 1, 3 * steps + end - 1]
        times += [t for mark in marks for t in (mark, steps + mark) if t >= steps and begin <= t % steps < end]
        times += [mark for mark in marks if 0 < mark < steps and begin < mark < end - 1 and stretch.length > _STRIDE]
        if any(costs_at(method, h, t) != stretch.costs for t in times):
            return False
        begin = end
    return True

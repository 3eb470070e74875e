"""Time lines on fairly shared links, where k transfers under way each get 1/k of the bandwidth.

The time of a transfer then depends on the others, so no cycle of tasks gives the time of a round, and there is no
formula.  ``shared_time_line`` simulates the tasks of 64 rounds, and doubles that number until the rounds' lengths
repeat.  If they have not done so after 1024 rounds, it takes the mean over the second half.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from pathlib import Path
from typing import Any, Unpack

import numpy as np

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported
from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers.method import Method
from verify_rates.theory._notation.result_base import Told
from verify_rates.theory._timeline.graph import EventGraph, steps_shown
from verify_rates.theory._timeline.question import Costs, asked, takes
from verify_rates.theory._timeline.tasks.chrome import write
from verify_rates.theory._timeline.tasks.periods import period_steps
from verify_rates.theory._timeline.tasks.rounds import Task
from verify_rates.theory._timeline.tasks.simulate import Event
from verify_rates.theory._timeline.tasks.transfers import Transfer, play_fair

with later():
    from matplotlib.figure import Figure

RULE = "transfers under way share the link equally; a result arrives a latency after its last byte"
REASON = (
    "a fairly shared link is no max-plus system: "
    "it has no cycle that sets the pace and no closed form, so this is an event simulation"
)
ROUNDS, MOST_ROUNDS = 64, 1024  # simulated rounds
LONGEST = 32  # rounds of the longest pattern that is searched
RTOL = 1e-9  # relative to the time of a round: moments are sums of at most some thousands of times


@dataclass(frozen=True)
class SharedTimeLine(Told):
    """Pace of a method whose transfers share their link.

    Attributes
    ----------
    seconds_per_step, seconds_per_round : the mean over the repeating pattern, or else over the second half of the run.
    steps_per_round : steps of one communication round.
    at_fifo : seconds per step if the link served one transfer after the other.
    rounds : simulated rounds.
    repeats : rounds of the pattern that was seen to repeat, 0 for none.
    link, formula_reason : the rule of the link, and why there is no formula.
    inputs : what was asked, in SI units.
    events : the first tasks as they run (seconds).
    """

    method: str
    seconds_per_step: float
    seconds_per_round: float
    steps_per_round: int
    at_fifo: float
    rounds: int
    repeats: int
    inputs: dict[str, Any]
    events: tuple[Event, ...] = field(repr=False)
    link: str = RULE
    formula: None = None
    formula_reason: str = REASON

    def __str__(self) -> str:
        seen = (
            f"the second half repeats every {self.repeats}"
            if self.repeats
            else "no pattern repeats, so this is a mean over the second half"
        )
        return "\n".join(
            [
                f"{self.method}: {self.seconds_per_step:.6g} s per step, {self.seconds_per_round:.6g} s per round",
                f"first in, first out: {self.at_fifo:.6g} s per step",
                f"simulated: {self.rounds} rounds; {seen}",
                f"formula: {self.formula_reason}",
                f"link: {self.link}",
            ]
        )

    def to_html(self, path: str | Path) -> None:
        """Raise Unsupported, because the page needs a limiting cycle."""
        raise Unsupported("an interactive page of a time line without a cycle; plot and to_chrome show its events")

    def to_chrome(self, path: str | Path) -> None:
        """Write the events as Chrome trace JSON; transfers that share the link lie side by side, a thread each."""
        lanes: list[float] = []
        events = []
        for e in sorted(self.events, key=lambda e: e.start):
            if e.word not in ("mean", "gossip", "broadcast"):
                events.append(e)
                continue
            lane = next((i for i, end in enumerate(lanes) if end <= e.start), len(lanes))
            lanes[lane : lane + 1] = [e.end]
            events.append(e._replace(stream=f"{e.stream} {lane}"))
        write(path, events, about={"method": self.method, **self.inputs})

    def plot(self, path: str | Path | None = None, **style: Unpack[views._Style]) -> Figure:
        """Gantt chart of the events, no walk marked.  It is also written to ``path`` if given."""
        return views.figure(self, path, style=style)


@takes(asked, "exact", "apart", "link")
def shared_time_line(
    method: str | Method, hyper: Any = None, *, steps: int | None = None, **given: Any
) -> SharedTimeLine:
    """The time line of a method whose transfers under way share their link; arguments as in
    :func:`verify_rates.timeline`.

    Mathematics: a transfer begins when its input is ready and moves at ``bandwidth`` over the number of transfers under
    way on its link; compute streams stay first in, first out.

    Guarantee: the events are exact up to rounding.  The pace is an estimate unless a pattern repeats;
    ``repeats`` tells which.

    Errors: Unsupported with a collective (it uses many links), UsageError for bad input.

    >>> shared_time_line("gd", compute=1, latency=2, bandwidth=8, size=4).seconds_per_step
    7.0
    """
    q = asked(method, hyper, link="fifo", **given)
    found, h, costs = q.method, q.hyper, q.costs
    if q.carried or q.workers.carriers:
        raise Unsupported(
            "collectives on fairly shared links: a time line shares one link, they use many; "
            "vr.collective(..., link='fair') plays one"
        )
    check_kinds(found, h)
    per_round = period_steps(found, h)
    shown = steps_shown(steps, per_round, int(getattr(h, "tau", 0)))
    fifo = EventGraph(q.tasks, costs).pace().ratio
    rounds = ROUNDS
    while True:
        events, ends = _played(q.tasks, costs, rounds, per_round)
        repeats = _pattern(np.diff(ends))
        if (repeats or rounds >= MOST_ROUNDS) and len(ends) > rounds // 2:
            break
        rounds *= 2
    pace = float(ends[-1] - ends[-1 - repeats]) / repeats if repeats else _mean_gap(ends)
    constants = {k: v for k, v in h._asdict().items() if k != "gamma"}
    return SharedTimeLine(
        method=found.name,
        seconds_per_step=pace / per_round,
        seconds_per_round=pace,
        steps_per_round=per_round,
        at_fifo=float(fifo) / per_round,
        rounds=rounds,
        repeats=repeats,
        inputs=q.inputs | {"hyper": constants, "workers": len(q.workers.neighbours), "link": "fair"},
        events=tuple(e for e in events if e.step < shown),
    )


def _played(tasks: Sequence[Task], costs: Costs, rounds: int, per_round: int) -> tuple[list[Event], np.ndarray]:
    """The events of ``rounds`` rounds, and the end of each round.

    Only rounds that end before the last one starts are counted.
    Later ones would share the link with rounds that are not simulated.
    """
    made: list[Transfer] = []
    places = {stream: place for place, stream in enumerate(dict.fromkeys(task.stream for task in tasks))}
    gossiping = {task.stream for task in tasks if task.word == "gossip"}
    for r in range(rounds):
        for task in tasks:
            place = places[task.stream]
            held = {task.stream, *gossiping} if task.word == "mean" else {task.stream}  # an average needs all links
            after = tuple((r - ago) * len(tasks) + j for j, ago in sorted(task.after) if r >= ago)
            pair = (
                (len(made), -1) if task.load else (place, place)
            )  # compute streams are queues; every transfer is a pair of its own
            made.append(Transfer(*pair, Fraction(1), r, after, tuple(sorted(held)), 0))
    cost = [costs(t.word, t.stream, t.load, t.copies) for t in tasks] * rounds
    played = play_fair(made, [c.occupies for c in cost], [c.later for c in cost])
    steps = [r * per_round + t.step for r in range(rounds) for t in tasks]
    moments = zip(played.start, played.end, played.arrives, strict=True)
    events = [
        Event(t.word, *t.stream, step, *when) for t, step, when in zip([*tasks] * rounds, steps, moments, strict=True)
    ]
    ends = np.maximum.accumulate(np.array(played.arrives).reshape(rounds, len(tasks)).max(axis=1))
    return events, ends[ends <= min(played.start[-len(tasks) :])]


def _mean_gap(ends: np.ndarray) -> float:
    """The mean time of a round in the second half.

    It averages many windows, so that the phase of a pattern matters little.
    """
    tail = ends[len(ends) // 2 :]
    apart = len(tail) // 2
    return float(np.mean(tail[apart : 2 * apart] - tail[:apart])) / apart


def _pattern(gaps: np.ndarray) -> int:
    """The shortest period of the gaps in the second half, or 0.  It must repeat at least twice."""
    tail = gaps[len(gaps) // 2 :]
    limit = RTOL * float(gaps.max(initial=0.0))
    for length in range(1, min(LONGEST, len(tail) // 3) + 1):
        if (abs(tail[length:] - tail[:-length]) <= limit).all():
            return length
    return 0

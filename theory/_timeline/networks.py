"""Time lines on a network whose bandwidth and latency change over time, as a given trace says.

No round need repeat there, so the steps are simulated.  ``_TraceWorld`` starts each gradient or transfer when its input
is ready and its processor or link (its "stream") is free.  A transfer ends when the trace has carried its bits.
``run_along`` follows the waits back from the last result, and splits the time into computing, transfers and latency.
``seconds_along`` gives the seconds alone, for long runs from any start.
"""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates._support.outputs import write_file
from verify_rates.errors import whole
from verify_rates.solvers._tracing.horizon import within_its_steps
from verify_rates.solvers.method import Method
from verify_rates.theory._measurements.traces import Trace
from verify_rates.theory._notation.result_base import Told
from verify_rates.theory._timeline.delays import delays_in
from verify_rates.theory._timeline.question import Costs, asked, takes
from verify_rates.theory._timeline.tasks.events import Stream, Work
from verify_rates.theory._timeline.tasks.on_trace import NO_BITS, Program, seconds_of
from verify_rates.theory._timeline.tasks.simulate import ClockWorld, Event

with later():
    from verify_rates.theory._timeline.line import timeline
    from verify_rates.theory._timeline.tasks.chrome import write

FIXED = ("exact", "apart", "latency", "bandwidth", "link")  # arguments of a time line that a trace replaces


class _Moment(NamedTuple):
    """A time, and the event that it waits for."""

    time: Any
    event: int = -1


@dataclass
class _TraceWorld(ClockWorld):
    """Clocks with FIFO links that follow a trace.  Each event records the event that it last waited for."""

    trace: Trace | None = None
    after: list[int] = field(default_factory=list)  # per event the one it waited for, -1 for none
    idle: dict[Stream, _Moment] = field(default_factory=dict)  # when each stream became free, and its last event

    def queue(self, work: Work, ready: Any) -> Any:
        assert self.trace is not None and isinstance(self.cost, Costs)
        word, stream, load, copies, also = work
        held = (stream, *also)
        start, before = max(ready, *(self.idle.get(s, _Moment(0)) for s in held))
        if load is None or load.local:
            occupies, later = self.cost(word, stream, load, copies)
            end = start + occupies
            arrives = end + later
        else:
            end = self.trace.transfer(start, copies * self.cost.bits(load))
            arrives = end + self.trace.latency_at(end)
        number = len(self.events)
        self.idle |= dict.fromkeys(held, _Moment(end, number))
        self.events.append(Event(word, *stream, self.step, start, end, arrives))
        self.after.append(before)
        return _Moment(arrives, number)


def _played(method: str | Method, hyper: Any, trace: Trace, steps: int, **given: Any) -> _TraceWorld:
    """The world after the first steps.  Each transfer of a collective follows the trace, except within a node."""
    steps = whole(steps, "steps")
    mean: dict[str, Any] = {
        "latency": trace.mean_latency,
        "bandwidth": trace.mean_bandwidth,
    }  # for the checks; transfers follow the trace
    q = asked(method, hyper, **mean, **given).with_fixed_group().by_transfers()
    found, h, costs = q.method, q.hyper, q.costs
    world = _TraceWorld(q.workers, cost=costs, trace=trace)
    s = world.start(found, h, _Moment(0))
    for t in range(steps):
        world.step = t
        s = world.step_of(found, s, h, t)
    return world


def seconds_along(program: Program, costs: Costs, trace: Trace, start: float, steps: int) -> np.ndarray:
    """(steps + 1,) the seconds of the first 0, 1, 2, ... steps, for a run that begins at this time of the trace."""

    def cost_of(work: Work) -> tuple[float, float, float]:
        if work.load is None or work.load.local:
            return NO_BITS, *costs(work.word, work.stream, work.load, work.copies)
        return work.copies * costs.bits(work.load), 0.0, 0.0

    table = np.array([cost_of(work) for work in program.works], float).reshape(-1, 3)
    return seconds_of(program, table, trace._rows, costs.blocking, float(start), steps)


@dataclass(frozen=True)
class AlongTrace(Told):
    """The first steps of a method along a trace.

    Attributes
    ----------
    seconds : when the last result arrives.
    seconds_per_step : seconds / steps, including the filling of the pipeline.
    at_mean : steady seconds per step on a link that keeps the trace's mean bandwidth and mean latency.
    shares : seconds of compute, transfer and latency on the critical path.
    walk : numbers of the events on that path.
    events : all tasks, as in a time line.
    """

    method: str
    steps: int
    seconds: float
    seconds_per_step: float
    at_mean: float
    shares: dict[str, float]
    walk: tuple[int, ...] = field(repr=False)
    events: tuple[Event, ...] = field(repr=False)

    @property
    def delays(self) -> list[int]:
        """For each step, by how many steps its message is late.  ``simulate`` takes this list."""
        return delays_in(self.events)

    def to_chrome(self, path: str | Path) -> None:
        """Write the events as Chrome trace JSON for Perfetto (compressed for ``.gz``),
        with arrows along the path that ends last.
        """
        write(path, self.events, walk=self.walk, about={"method": self.method})

    def to_html(self, path: str | Path) -> None:
        """Write a Gantt chart as one interactive HTML page that needs no network."""
        write_file(path, views.page(self))

    def __str__(self) -> str:
        pace = f"{self.steps} steps in {self.seconds:.6g} s, {self.seconds_per_step:.6g} s per step"
        parts = (
            ", ".join(f"{name} {share / self.seconds:.1%}" for name, share in self.shares.items())
            if self.seconds
            else "nothing"
        )
        return (
            f"{self.method}: {pace}\nat the mean bandwidth and latency: {self.at_mean:.6g} s per step\n"
            f"its last result waited for: {parts}"
        )


@takes(asked, *FIXED)
@within_its_steps
def run_along(method: str | Method, hyper: Any, trace: Trace, *, steps: int, **given: Any) -> AlongTrace:
    """The time of a run on links whose bandwidth and latency follow a trace.

    Parameters
    ----------
    method, hyper : a method or its name, and a dictionary of its hyper-parameters.
    trace : the link over time, from :func:`verify_rates.read_trace` or :func:`verify_rates.outage`.
    steps : the number of steps.
    compute, size : the seconds of a gradient and the bytes of a vector, or texts such as "50ms" and "400MB".
    n, compressor, bytes_share, encode, topology, collective, buckets, backward, value_bits, sampled, shapes : as
        for :func:`verify_rates.timeline`.

    Returns
    -------
    An ``AlongTrace``.  It has the ``seconds`` of the run, its ``seconds_per_step``, and ``at_mean``: the seconds per
    step on a link that keeps the mean of the trace.

    Examples
    --------
    >>> import verify_rates as vr
    >>> link = vr.outage("8Mbit/s", start="1s", duration="5s")
    >>> vr.run_along("gd", {}, link, steps=4, compute="0s", size="1MB").seconds
    9.0
    """
    world = _played(method, hyper, trace, steps, **given)
    mean = timeline(method, hyper, latency=trace.mean_latency, bandwidth=trace.mean_bandwidth, steps=1, **given)
    walk, events = _last(world), world.events
    shares = {"compute": 0.0, "transfer": 0.0, "latency": 0.0}
    for i, then in zip(walk, [*(events[j].start for j in walk[1:]), events[walk[-1]].arrives], strict=True):
        shares["transfer" if events[i].stream in ("link", "node", "group") else "compute"] += float(
            events[i].end - events[i].start
        )
        shares["latency"] += float(then - events[i].end)
    seconds = float(events[walk[-1]].arrives)
    return AlongTrace(
        mean.method, steps, seconds, seconds / steps, mean.seconds_per_step, shares, tuple(walk), tuple(events)
    )


def _last(world: _TraceWorld) -> list[int]:
    """The events on the path that ends last, in order of time."""
    path = [max(range(len(world.events)), key=lambda i: world.events[i].arrives)]
    while (before := world.after[path[-1]]) >= 0:
        path.append(before)
    return path[::-1]

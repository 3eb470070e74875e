"""Pipeline parallelism: the time of one training step under the schedules GPipe and 1F1B."""

from collections import defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import accumulate
from pathlib import Path
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, found, whole
from verify_rates.theory._notation import units
from verify_rates.theory._notation.result_base import Told
from verify_rates.theory._timeline.tasks.simulate import Event

with later():
    from verify_rates.theory._timeline.tasks.chrome import write

MOST_PASSES = 100_000  # stages times micro-batches
FORWARD, BACKWARD = 1, -1
# schedule -> forward passes that a stage runs ahead, from the number of stages after it and of micro-batches
SCHEDULES: dict[str, Callable[[int, int], int]] = {"gpipe": lambda after, m: m, "1f1b": min}


@dataclass(frozen=True)
class PipelineTime(Told):
    """One step.

    The stages wait for the share ``idle`` of it.  A stage holds at most ``kept`` micro-batches of activations.
    """

    schedule: str
    seconds: float
    idle: float
    kept: int
    events: tuple[Event, ...] = field(repr=False)

    def to_chrome(self, path: str | Path) -> None:
        """Write the events as a Chrome trace for Perfetto."""
        write(path, self.events, walk=(), about={"schedule": self.schedule})

    def __str__(self) -> str:
        memory = f"A stage holds the activations of up to {self.kept} micro-batches."
        return f"{self.schedule}: {self.seconds:.6g} s per step. The stages wait {self.idle:.1%} of the time.\n{memory}"


def pipeline(
    schedule: str = "1f1b",
    *,
    stages: int,
    micro_batches: int,
    forward: Any,
    size: Any,
    latency: Any,
    bandwidth: Any,
    backward: Any = None,
) -> PipelineTime:
    """Seconds from the first forward pass to the last backward pass.

    Every stage runs its passes in the order of the schedule.
    Transfers run beside computing, one after another in each direction.

    Parameters
    ----------
    schedule : "gpipe" (Huang et al. 2019) or "1f1b" (PipeDream-Flush, Narayanan et al. 2021).
    stages : the number of pipeline stages.
    forward, backward : seconds of one micro-batch on one stage, or a list with one time a stage.
        By default backward takes twice as long.
    size : bytes of the activations of one micro-batch between two stages; their gradient has the same size.
    latency, bandwidth : of the link between two stages, in seconds and bit/s, or lists with one value for each link.
    micro_batches : the number of micro-batches in a step.

    Returns
    -------
    A ``PipelineTime``.  It has the ``seconds`` of a step, the share ``idle`` of it in which the stages wait, and the
    most micro-batches of activations that a stage has ``kept``.

    Examples
    --------
    >>> import verify_rates as vr
    >>> vr.pipeline("gpipe", stages=4, micro_batches=8, forward=1, size=1, latency=0, bandwidth=16).seconds
    36.0
    """
    schedule, p, m = (
        found(schedule, SCHEDULES, "schedule"),
        whole(stages, "stages"),
        whole(micro_batches, "micro_batches"),
    )
    if p * m > MOST_PASSES:
        raise UsageError(f"stages times micro-batches must be at most {MOST_PASSES}, not {p * m}.")
    takes = {FORWARD: _each(forward, p, "forward", units.seconds)}
    takes[BACKWARD] = (
        [2 * t for t in takes[FORWARD]] if backward is None else _each(backward, p, "backward", units.seconds)
    )
    bits, late = 8 * units.size_bytes(size, "size"), _each(latency, p - 1, "latency", units.seconds)
    tx = [bits / rate for rate in _each(bandwidth, p - 1, "bandwidth", units.bits_per_second)]
    orders = [_order(SCHEDULES[schedule](p - 1 - stage, m), m) for stage in range(p)]
    kept = max(accumulate(way for way, _ in orders[0]))
    there = {(stage, way, k): 0.0 for stage, way in ((0, FORWARD), (p - 1, BACKWARD)) for k in range(m)}
    free, events, woken = defaultdict[Any, float](float), [], [0]

    def run(word: str, stream: str, stage: int, k: int, ready: float, seconds: float, later: float = 0.0) -> float:
        start = max(ready, free[stream, stage])
        end = free[stream, stage] = start + seconds
        events.append(Event(word, stream, stage, k, start, end, end + later))
        return end + later

    while woken:
        stage = woken.pop()
        while orders[stage] and (stage, *orders[stage][0]) in there:
            way, k = orders[stage].popleft()
            end = run(
                "forward" if way == FORWARD else "backward",
                "compute",
                stage,
                k,
                there[stage, way, k],
                takes[way][stage],
            )
            if 0 <= (to := stage + way) < p:
                there[to, way, k] = run("send", f"to {to}", stage, k, end, tx[min(stage, to)], late[min(stage, to)])
                woken.append(to)
    seconds, busy = free["compute", 0], m * sum(takes[FORWARD] + takes[BACKWARD]) / p
    return PipelineTime(schedule, seconds, max(0.0, 1 - busy / seconds) if seconds else 0.0, kept, tuple(events))


def _order(ahead: int, m: int) -> deque[tuple[int, int]]:
    return deque((way, k) for i in range(m + ahead) for way, k in ((FORWARD, i), (BACKWARD, i - ahead)) if 0 <= k < m)


def _each(value: Any, count: int, name: str, read: Callable[[Any, str], float]) -> list[float]:
    values = [read(v, name) for v in (value if isinstance(value, (list, tuple)) else [value])]
    if len(values) not in (1, count):
        raise UsageError(f"{name} needs one value or {count} values, not {len(values)}.")
    return values * count if len(values) == 1 else values

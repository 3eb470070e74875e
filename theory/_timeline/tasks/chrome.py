"""Write time lines as Chrome trace JSON, for Perfetto and chrome://tracing.

The writer uses only the part of the format that all viewers show:

1. Complete events of a thread must nest. So every stream and every direction of a link gets its own thread.
2. Latencies overlap, so they are asynchronous events. Their ids are local;
   a global id would be shown away from its worker.
3. ``ts`` and ``dur`` are microseconds, rounded to nanoseconds.
   A viewer that truncates must not shift them, or neighbours would overlap.
4. Processes and threads have distinct positive numbers, because 0 is a machine's idle task. Metadata gives their names.
"""

import gzip
import json
import math
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from typing import Any

from verify_rates._support.outputs import write_file
from verify_rates.theory._timeline.tasks.simulate import Event

NANOSECONDS = 10**9


def trace_of(
    events: Sequence[Event], *, walk: Sequence[int] = (), about: dict[str, Any] | None = None
) -> dict[str, Any]:
    """Events as the JSON object of a Chrome trace.

    Parameters
    ----------
    events : of a time line, or along a bandwidth trace.
    walk : numbers of events between which arrows (flows) are drawn, such as the walk that sets the pace.
    about : the content of ``otherData``.

    >>> made = trace_of([Event("grad", "compute", 0, 0, 0.0, 1e-6, 1e-6)])
    >>> made["traceEvents"][-1]["ph"], made["traceEvents"][-1]["ts"], made["traceEvents"][-1]["dur"]
    ('X', 0.0, 1.0)
    """
    workers = {worker: i for i, worker in enumerate(sorted({e.worker for e in events}), start=1)}
    keys = sorted({(e.worker, e.stream) for e in events})
    places = {
        key: {"pid": workers[key[0]], "tid": len(workers) + i} for i, key in enumerate(keys, start=1)
    }  # no tid equals a pid
    named = []
    for (worker, stream), at in places.items():
        named += [*_named("process", at, f"worker {worker}", workers[worker]), *_named("thread", at, stream, at["tid"])]
    timed: list[dict[str, Any]] = []
    for i, e in enumerate(events):
        at = places[e.worker, e.stream]
        args = {"step": e.step, "worker": e.worker, "arrives_us": _micro(_nano(e.arrives)), "sets_the_pace": i in walk}
        start, end, arrives = _nano(e.start), _nano(e.end), _nano(e.arrives)
        timed.append(
            {
                "name": e.word,
                "cat": e.stream,
                "ph": "X",
                "ts": _micro(start),
                "dur": _micro(end - start),
                **at,
                "args": args,
            }
        )
        if arrives > end:
            flight = {"name": f"{e.word} under way", "cat": "latency", "id2": {"local": f"{i + 1:#x}"}, **at}
            timed += [
                {**flight, "ph": "b", "ts": _micro(end), "args": {"step": e.step}},
                {**flight, "ph": "e", "ts": _micro(arrives)},
            ]
    timed += _arrows(events, walk, places)
    timed.sort(key=lambda e: e["ts"])
    return {
        "traceEvents": named + timed,
        "displayTimeUnit": "ms",
        "otherData": {"generator": "verify-rates", **(about or {})},
    }


def _named(what: str, at: dict[str, int], name: str, order: int) -> list[dict[str, Any]]:
    given = {"ph": "M", "ts": 0, **at}
    index = {"name": f"{what}_sort_index", "args": {"sort_index": order}}
    return [{"name": f"{what}_name", "args": {"name": name}, **given}, {**index, **given}]


def _arrows(
    events: Sequence[Event], walk: Sequence[int], places: dict[tuple[int, str], dict[str, int]]
) -> list[dict[str, Any]]:
    """Flows between consecutive events.  A flow cannot attach to an event of duration 0."""
    out = []
    for number, (i, j) in enumerate(pairwise(walk), start=1):
        ends = events[i], events[j]
        if all(_nano(e.end) > _nano(e.start) for e in ends):
            for phase, e in zip("sf", ends, strict=True):
                arrow = {
                    "name": "sets the pace",
                    "cat": "cycle",
                    "ph": phase,
                    "id": number,
                    "ts": _micro(_nano(e.start)),
                }
                out.append({**arrow, **places[e.worker, e.stream], **({"bp": "e"} if phase == "f" else {})})
    return out


def _nano(seconds: Any) -> int:
    return round(seconds * NANOSECONDS)


def _micro(nano: int) -> float:
    """Microseconds that give ``nano`` again when they are multiplied by 1000 and truncated."""
    value = nano / 1000
    return value if int(value * 1000) >= nano else math.nextafter(value, math.inf)


def write(
    path: str | Path, events: Sequence[Event], *, walk: Sequence[int] = (), about: dict[str, Any] | None = None
) -> None:
    """Write :func:`trace_of` to a file, compressed where its name ends in ``.gz``."""
    text = json.dumps(trace_of(events, walk=walk, about=about), allow_nan=False).encode()
    write_file(path, gzip.compress(text, mtime=0) if Path(path).suffix == ".gz" else text)

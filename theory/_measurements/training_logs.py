"""The time of a step from a table: a column of durations, or the clock of a training log."""

import re
from collections import defaultdict
from itertools import pairwise
from statistics import median_low
from typing import NamedTuple

import numpy as np

from verify_rates._support.textfiles import Text
from verify_rates.errors import UsageError
from verify_rates.theory._measurements.clocks import may_be_serial_days, read_clocks
from verify_rates.theory._measurements.tables import Column, Table, decimal_mark, find_table, no_table, number

SECONDS = Column("seconds", "((step|compute) )?(time|duration)|", "time")
OF_WHOM = (Column("worker", "worker|rank", needed=False), Column("stream", "stream", needed=False))
# wandb puts the name of the run before a column.  Its own _step counts the calls of log, so global_step comes first.
STEPS = tuple(Column("step", pattern) for pattern in ("(.*[ /])?global step", "(.* )?step|iter(ation)?", "steps"))
# These are read as texts: they may be dates, and the tools that write them name no unit.
CLOCKS = tuple(
    Column("clock", pattern)
    for pattern in ("wall ?(clock )?time", "(.* )?runtime", "relative time( process| wall)?", "(.* )?time ?stamp")
)
ABSOLUTE_CLOCKS = (CLOCKS[0], CLOCKS[-1])  # the others count from the start of a run
ELAPSED = Column("elapsed", "elapsed|(elapsed|total|wall( clock)?|run|relative) ?time|time elapsed", "time")
ELAPSED_AS_TEXT = Column("elapsed", f"({ELAPSED.pattern})( (in )?[a-z]+)?")  # finds it, whatever its cells hold
LEAST_RISES = 7  # independent durations rise so often in a row with probability 1/40320
LEAST_DOUBTFUL_RISES = 3
RISING_SHARE = 0.9  # of the rows of a clock; it may be reset when a run resumes
GROWTH = 3  # a clock that starts with the run grows by more than this factor; a machine that heats up does not
DATE = 1e6  # seconds; a larger reading is a date
DATE_IN_MILLISECONDS = 1e11  # a larger time stamp would lie beyond the year 5000
PAUSE_FACTOR, SHORTEST_PAUSE = 10, 600  # a pause makes steps so much slower than usual, and lasts so many seconds
WAITS = "the clock of a log also runs while a step communicates, evaluates or saves, so computing may be faster."

Stream = tuple[str, str]  # a worker and one of its streams


class ClockAtStep(NamedTuple):
    """The clock after a step.  Without a column of steps, every row is one."""

    step: float
    seconds: float


class Span(NamedTuple):
    """From one reading to the next."""

    steps: float
    seconds: float

    @property
    def per_step(self) -> float:
        """Seconds."""
        return self.seconds / self.steps


class Durations(NamedTuple):
    """Seconds a step, the rule in words, and doubts."""

    seconds: dict[Stream, list[float]]
    rule: str
    doubts: tuple[str, ...] = ()


def durations_in(file: Text) -> Durations:
    """A column that is named as a duration counts first, then a clock."""
    file = file._replace(text=re.sub(r"__(MIN|MAX)\b", r"__\1IMUM", file.text))  # wandb's; MIN would be minutes
    column = _column_to_read(file)
    if column in CLOCKS:
        return _of_clock(file, column)
    table = find_table(file, (column, *OF_WHOM))
    if table is None:
        raise no_table(file, (SECONDS,), ", or a clock such as TensorBoard's Wall time or wandb's _runtime")
    seconds = _by_stream(table, column)
    header = table.headers[column.name]
    if not re.search("step|compute|duration", header, re.IGNORECASE) and all(map(_is_clock, seconds.values())):
        return _of_clock(file, column)
    only_rises = all(_rises(part) == len(part) - 1 >= LEAST_DOUBTFUL_RISES for part in seconds.values())
    doubt = f"the column {header!r} only rises; if it is a clock in seconds, call it wall time."
    return Durations(seconds, "one for each row", (doubt,) * only_rises)


def _column_to_read(file: Text) -> Column:
    """A clock, if the table has no column of seconds beside it."""
    for clock in (*CLOCKS, ELAPSED_AS_TEXT):
        if table := find_table(file, (clock, SECONDS._replace(needed=False))):
            column = clock if clock in CLOCKS else ELAPSED
            return SECONDS if SECONDS.name in table.headers else column
    return SECONDS


def _stream(row: dict[str, str]) -> Stream:
    return row.get("worker") or "0", row.get("stream") or "compute"


def _by_stream(table: Table, column: Column) -> dict[Stream, list[float]]:
    seconds = defaultdict(list)
    for _, row in table.rows:
        seconds[_stream(row)].append(row[column.name])
    return seconds


def _rises(seconds: list[float]) -> int:
    return sum(later > earlier for earlier, later in pairwise(seconds))


def _is_clock(seconds: list[float]) -> bool:
    if len(seconds) > 1 and min(seconds) > DATE:
        return True
    rises = _rises(seconds)
    return rises >= max(LEAST_RISES, RISING_SHARE * (len(seconds) - 1)) and max(seconds) > GROWTH * min(seconds)


def _of_clock(file: Text, clock: Column) -> Durations:
    with_steps = (find_table(file, (clock, steps, *OF_WHOM)) for steps in STEPS)
    table = next(filter(None, with_steps), None) or find_table(file, (clock, *OF_WHOM))
    assert table is not None  # its clock was found
    header = table.headers[clock.name]
    by_stream = {stream: _oldest_first(readings) for stream, readings in _readings(file, table, clock).items()}
    if any(map(_often_goes_back, by_stream.values())):
        raise UsageError(f"{file.path}: {header!r} often goes back; sort the rows, or call the column duration_s.")
    spans = {stream: _spans(readings) for stream, readings in by_stream.items()}
    pauses = {stream: _pauses(own) for stream, own in spans.items()}
    left_out = {stream: set(own) for stream, own in pauses.items()}
    seconds = {stream: [one.per_step for one in own if one not in left_out[stream]] for stream, own in spans.items()}
    if not any(seconds.values()):
        raise UsageError(f"{file.path}: the time of a step needs two rows in which {header!r} and the steps rise.")
    doubts = [WAITS]
    if longest := max(pauses.values(), key=len):
        count, hours = len(longest), sum(span.seconds for span in longest) / 3600
        were = "one pause was" if count == 1 else f"{count} pauses were"
        doubts.append(f"{were} left out ({hours:.3g} hours), as when a job stops and is resumed.")
    if clock not in CLOCKS:
        doubts.append(f"the column {header!r} is read as a clock; if it holds durations, call it duration.")
    if "step" not in table.headers:
        return Durations(seconds, f"the differences of {header!r}, with one step a row", tuple(doubts))
    return Durations(seconds, f"the differences of {header!r} over those of {table.headers['step']!r}", tuple(doubts))


def _readings(file: Text, table: Table, clock: Column) -> dict[Stream, list[ClockAtStep]]:
    rows = [(line, row) for line, row in table.rows if row[clock.name] != "" and row.get("step") != ""]
    texts = [(line, row[name]) for line, row in rows for name in ("clock", "step") if name in row]
    mark = decimal_mark(file, texts, ",")
    dates = read_clocks(file, ((line, row["clock"]) for line, row in rows if "clock" in row))

    def value(line: int, name: str, cell: str) -> float:
        return number(file, line, cell, Column(name, name, "count"), "", mark)

    readings: dict[Stream, list[ClockAtStep]] = defaultdict(list)
    for line, row in rows:
        seconds = dates.get(row["clock"]) if clock in CLOCKS else row[clock.name]
        if seconds is None:
            seconds = value(line, table.headers["clock"], row["clock"])
            seconds /= 1000 if seconds > DATE_IN_MILLISECONDS else 1
        earlier = readings[_stream(row)]
        earlier.append(ClockAtStep(value(line, "step", row["step"]) if "step" in row else len(earlier), seconds))
    times = np.array([reading.seconds for own in readings.values() for reading in own])
    if clock in ABSOLUTE_CLOCKS and not dates and len(times) and may_be_serial_days(times):
        line, row = rows[0]
        why = f"{row['clock']} may be a spreadsheet's date; write dates, or call the column elapsed (s) or (days)."
        raise file.fault(line, why)
    return readings


def _oldest_first(readings: list[ClockAtStep]) -> list[ClockAtStep]:
    only_falls = all(later.seconds <= earlier.seconds for earlier, later in pairwise(readings))
    return readings[::-1] if only_falls else readings


def _often_goes_back(readings: list[ClockAtStep]) -> bool:
    falls = sum(later.seconds < earlier.seconds for earlier, later in pairwise(readings))
    return falls > (1 - RISING_SHARE) * len(readings)


def _spans(readings: list[ClockAtStep]) -> list[Span]:
    """Rows between which the clock or the count goes back, as after a restart, give none."""
    spans = [Span(later.step - earlier.step, later.seconds - earlier.seconds) for earlier, later in pairwise(readings)]
    return [span for span in spans if span.steps > 0 and span.seconds >= 0]


def _pauses(spans: list[Span]) -> list[Span]:
    usual = median_low([span.per_step for span in spans] or [0.0])
    slow = [span for span in spans if span.per_step > PAUSE_FACTOR * usual]
    return [span for span in slow if span.seconds - span.steps * usual > SHORTEST_PAUSE]

"""Bandwidth and latency over time: read from files, or made by models."""

import math
import os
import re
import statistics
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from inspect import Parameter, signature
from itertools import accumulate, groupby, pairwise
from pathlib import Path
from typing import Any, NamedTuple, TypeGuard, Unpack

import numpy as np

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates._support.outputs import write_file
from verify_rates._support.plain_data import Plain
from verify_rates._support.textfiles import Text, read_text
from verify_rates.errors import UsageError, nearest, quoted
from verify_rates.solvers._data_paths import without_options
from verify_rates.solvers._inputs.value_lists import split_list
from verify_rates.solvers._specs import split_spec
from verify_rates.theory._measurements import links, logs
from verify_rates.theory._measurements.iperf import iperf
from verify_rates.theory._measurements.tables import (
    Column,
    Table,
    _is_comment,
    decimal_mark,
    find_table,
    no_table,
    number,
)
from verify_rates.theory._notation import units

with later():
    from matplotlib.figure import Figure
    from pandas import DataFrame

TIME, UNTIL, BANDWIDTH, LATENCY = "time_s", "until_s", "bandwidth_bit_per_s", "latency_s"
COLUMNS = (
    Column(TIME, "t|(date ?)?time|time ?stamp|start|elapsed|", "time", least="", takes_clock=True),
    links.BANDWIDTH,
    links.COLUMNS[2]._replace(needed=False),
    Column(UNTIL, "until|end", "time", needed=False, least="", takes_clock=True),
)
# The options of a file that name a column, and its unit.
_OPTIONS = {TIME: ("time", "time_unit"), BANDWIDTH: ("bandwidth", "unit"), LATENCY: ("latency", "latency_unit")}
_SETBACK_SECONDS, _RARE = 1.0, 0.01  # of a clock that is corrected; the share is of the rows and of their duration
_BARE_NUMBER = re.compile(r"[-+\d.,eE]*\d")
_DIRECTION = "((dl|ul|(down|up)(link|load)?) )?"
_MOST_OF_PENSIEVE = 1e9  # bit/s; a median above it suggests that the file is not in Mbit/s
QUANTILES = (0.05, 0.25, 0.5, 0.75, 0.95)

GAP = 2.0  # without the column until_s, an interval longer than this many medians is a gap
SEAM = 0.1  # of an interval of iperf; a shorter pause before the next one is the jitter of its clock

ROUNDING = 1e-12  # relative: moments are sums of at most some thousands of times

NEVER = 1e12  # seconds after which a single outage would repeat

GAPS = {
    "hold": "held at the values before",
    "zero": "taken as outages",
    "error": "refused",
}


@dataclass(frozen=True)
class Trace(Plain):
    """Bandwidth and latency of a link over time, each held until the next row; after the last row it starts again.

    Attributes
    ----------
    times : (m,) seconds, from 0, increasing.
    bandwidth : (m,) bit/s; 0 is an outage, in which a transfer waits.
    latency : (m,) seconds.
    period : seconds after which the trace repeats; more than the last of ``times``.
    note : how it was read, where it comes from a file.
    doubts : what its file leaves open, such as gaps.

    Numbers may be fractions: everything is then computed exactly.

    Errors: UsageError where there are no rows, times do not increase, or the link never carries anything.

    >>> Trace((0, 1), (8, 0), (0.5, 0.5), 3).transfer(0.5, 8)
    3.5
    """

    times: tuple[Any, ...]
    bandwidth: tuple[Any, ...]
    latency: tuple[Any, ...]
    period: Any
    note: str = field(default="", compare=False)
    doubts: tuple[str, ...] = field(default=(), compare=False)

    def __post_init__(self) -> None:
        if not self.times or not len(self.times) == len(self.bandwidth) == len(self.latency):
            raise UsageError("a trace needs at least one row, and a bandwidth and a latency for each.")
        numbers = [*self.times, *self.bandwidth, *self.latency, self.period]
        if not all(math.isfinite(v) and v >= 0 for v in numbers):
            raise UsageError("times, bandwidths and latencies of a trace must be finite and at least 0.")
        if self.times[0] != 0 or any(b <= a for a, b in zip(self.times, (*self.times[1:], self.period), strict=True)):
            raise UsageError(
                "the times of a trace must start at 0 and increase, and its period come after the last of them."
            )
        if not any(self.bandwidth):
            raise UsageError("the bandwidth of this trace is 0 throughout: nothing would ever arrive.")

    @cached_property
    def _carried(self) -> list[Any]:
        """Bits that pass from 0 to the start of every piece, and to the end of the period."""
        ends = (*self.times[1:], self.period)
        return [0, *accumulate(r * (b - a) for a, b, r in zip(self.times, ends, self.bandwidth, strict=True))]

    def _piece(self, t: Any) -> tuple[Any, int]:
        """The number of whole periods before t, and the row at t.

        A time within rounding of a row's start belongs to that row.
        """
        t = t + _rounding(t)
        turns = t // self.period
        return turns, max(0, bisect_right(self.times, t - turns * self.period) - 1)

    def carried(self, t: Any) -> Any:
        """Bits that the link can have sent by time t."""
        turns, k = self._piece(t)
        return (
            turns * self._carried[-1] + self._carried[k] + self.bandwidth[k] * (t - turns * self.period - self.times[k])
        )

    def transfer(self, start: Any, bits: Any) -> Any:
        """The end of a transfer of ``bits`` from ``start``: the first t with carried(t) - carried(start) = bits.

        Exact over changes of the bandwidth during the transfer.
        """
        if bits <= 0:
            return start
        turns, k = self._piece(start)
        inside, loose = max(start - turns * self.period, self.times[k]), _rounding(bits)
        for piece in range(k, len(self.times)):  # usually few; whole periods are skipped below
            end = self.times[piece + 1] if piece + 1 < len(self.times) else self.period
            rate = self.bandwidth[piece]
            left = rate * (end - inside)
            if rate and bits <= left + loose + rate * _rounding(start):
                return turns * self.period + inside + bits / rate
            bits, inside = bits - left, end
        whole = -(-(bits - loose) // self._carried[-1]) - 1  # periods that end before the last bit
        bits, turns = bits - whole * self._carried[-1], turns + 1 + whole
        piece = next(i for i, sum_ in enumerate(self._carried[1:]) if sum_ >= bits - loose)
        return turns * self.period + self.times[piece] + (bits - self._carried[piece]) / self.bandwidth[piece]

    def bandwidth_at(self, t: float) -> float:
        """The bandwidth at time t."""
        return self.bandwidth[self._piece(t)[1]]

    @cached_property
    def _rows(self) -> np.ndarray:
        """(4, m + 1) the times, the bits carried by then, the bandwidths and the latencies; the period comes last."""
        return np.array([(*self.times, self.period), self._carried, (*self.bandwidth, 0), (*self.latency, 0)], float)

    def latency_at(self, t: Any) -> Any:
        """The latency of what is sent at time t."""
        return self.latency[self._piece(t)[1]]

    @property
    def mean_bandwidth(self) -> float:
        """The average over time, in bit/s."""
        return float(self._carried[-1]) / float(self.period)

    @property
    def mean_latency(self) -> float:
        """Average over time."""
        return float(sum(v * hold for v, hold in zip(self.latency, self.holds, strict=True))) / float(self.period)

    @property
    def holds(self) -> list[Any]:
        """(m,) seconds that every row holds."""
        return [b - a for a, b in pairwise((*self.times, self.period))]

    def summary(self) -> dict[str, Any]:
        """Statistics of the trace.  Means, quantiles and the standard deviation are weighted by time.

        >>> found = Trace((0, 3), (8, 0), (0.5, 0.1), 4).summary()
        >>> found["mean_bandwidth"], found["zero_share"], found["bandwidth_quantiles"]["50%"]
        (6.0, 0.25, 8.0)
        """
        holds, rates = self.holds, self.bandwidth
        mean, total = self.mean_bandwidth, float(self.period)
        off = [hold if rate == 0 else 0 for hold, rate in zip(holds, rates, strict=True)]
        longest = max(accumulate(off, lambda run, hold: run + hold if hold else 0))
        spread = sum((float(r) - mean) ** 2 * float(h) for r, h in zip(rates, holds, strict=True)) / total
        return {
            "rows": len(self.times),
            "duration": total,
            "mean_bandwidth": mean,
            "bandwidth_std": math.sqrt(spread),
            "bandwidth_min": float(min(rates)),
            "bandwidth_max": float(max(rates)),
            "bandwidth_quantiles": _quantiles(rates, holds),
            "zero_rows": sum(rate == 0 for rate in rates),
            "zero_share": float(sum(off)) / total,
            "longest_outage": float(longest),
            "longest_interval": float(max(holds)),
            "mean_latency": self.mean_latency,
            "latency_min": float(min(self.latency)),
            "latency_max": float(max(self.latency)),
            "note": self.note,
        }

    def __str__(self) -> str:
        s = self.summary()
        shares = ", ".join(f"{q} {rate / 1e6:.4g}" for q, rate in s["bandwidth_quantiles"].items())
        ends = f"{s['bandwidth_min'] / 1e6:.4g} to {s['bandwidth_max'] / 1e6:.4g}"
        told = [
            f"bandwidth in Mbit/s: mean {s['mean_bandwidth'] / 1e6:.4g}, "
            f"standard deviation {s['bandwidth_std'] / 1e6:.4g}, {ends}",
            f"{s['rows']} rows, {s['duration']:.6g} s, then again from the start; "
            f"the longest row holds {s['longest_interval']:.4g} s",
            f"quantiles over time: {shares}",
            f"nothing passes {s['zero_share']:.2%} of the time, {s['longest_outage']:.4g} s at a stretch at most",
            f"latency: mean {s['mean_latency']:.6g} s, {s['latency_min']:.6g} to {s['latency_max']:.6g}",
        ]
        return "\n".join([*told, self.note] if self.note else told)

    def plot(self, path: str | Path | None = None, **style: Unpack[views._Style]) -> Figure:
        """Bandwidth and latency over time, outages shaded; also written to ``path`` if given."""
        return views.figure(self, path, style=style)


def _rounding(value: Any) -> Any:
    """The rounding error allowed in a float.  An outage that starts exactly at a transfer's end must not delay it."""
    return ROUNDING * value if isinstance(value, float) else 0


def _quantiles(values: Sequence[Any], holds: Sequence[Any]) -> dict[str, float]:
    """Quantiles of the values, weighted by time."""
    order = sorted(range(len(values)), key=lambda i: values[i])
    passed = list(accumulate(holds[i] for i in order))
    return {
        f"{q:.0%}": float(values[order[min(bisect_left(passed, q * passed[-1]), len(order) - 1)]]) for q in QUANTILES
    }


def constant(bandwidth: Any, latency: Any = 0.0) -> Trace:
    """A link that does not vary.

    >>> constant("8bit/s", "1s").transfer(2.0, 16)
    4.0
    """
    return Trace((0,), (units.bits_per_second(bandwidth),), (units.seconds(latency, "a latency"),), 1)


def periodic(high: Any, low: Any, period: Any, share: float = 0.5, latency: Any = 0.0) -> Trace:
    """A square wave: the high bandwidth for ``share`` of each period, then the low one.

    >>> periodic("2Mbit/s", "1Mbit/s", "4s").mean_bandwidth
    1500000.0
    """
    length, wait = units.seconds(period, "a period"), units.seconds(latency, "a latency")
    if not 0 < share < 1:
        raise UsageError(f"the share of the high bandwidth lies strictly between 0 and 1, not {share!r}.")
    return Trace((0, share * length), (units.bits_per_second(high), units.bits_per_second(low)), (wait, wait), length)


def outage(bandwidth: Any, start: Any, duration: Any, latency: Any = 0.0) -> Trace:
    """A link that fails once.  A transfer waits during the outage and then goes on; nothing is sent twice.

    Parameters
    ----------
    bandwidth : before and after the outage, in bit/s, or a text such as "1Gbit/s".
    start, duration : of the outage, in seconds, or texts such as "5s".
    latency : in seconds, at all times.

    Returns
    -------
    A ``Trace``, which :func:`verify_rates.run_along` takes.

    Examples
    --------
    >>> import verify_rates as vr
    >>> link = vr.outage("8bit/s", start="1s", duration="5s")
    >>> link.transfer(0.0, 16)  # when 16 bits are through
    7.0
    """
    rate, down = units.bits_per_second(bandwidth), units.seconds(start, "the start of an outage")
    up = down + units.seconds(duration, "the duration of an outage")
    rows = {0.0: rate, down: 0.0, up: rate}
    return Trace(tuple(rows), tuple(rows.values()), (units.seconds(latency, "a latency"),) * len(rows), up + NEVER)


def markov(levels: Sequence[Any], stay: Any, length: int, seed: int = 0, latency: Any = 0.0) -> Trace:
    """A Markov chain on bandwidths (0 is an outage): every second it keeps its level with probability ``1 - 1/stay``,
    else draws another.

    >>> sorted(set(markov(["1Mbit/s", "10Mbit/s"], "5s", 100).bandwidth))
    [1000000.0, 10000000.0]
    """
    rates, mean = (
        [0.0 if v in (0, "0") else units.bits_per_second(v) for v in levels],
        units.seconds(stay, "a mean stay"),
    )
    if len(rates) < 2 or mean < 1 or length < 1:
        raise UsageError(
            "a Markov trace needs at least two levels, a mean stay of at least 1s and a length of at least 1."
        )
    rng, wait = np.random.default_rng(seed), units.seconds(latency, "a latency")
    state, found = int(rng.integers(len(rates))), []
    for _ in range(length):
        found.append(rates[state])
        if rng.random() < 1 / mean:
            state = (state + int(rng.integers(1, len(rates)))) % len(rates)
    return Trace(tuple(range(length)), tuple(found), (wait,) * length, length)


def measured_like(mean: Any, spread: float, memory: Any, length: int, seed: int = 0, latency: Any = 0.0) -> Trace:
    """Bandwidths that look measured: log-normal, with standard deviation ``spread`` and correlation
    time ``memory`` of the logarithm.

    >>> round(measured_like("10Mbit/s", 0.5, "20s", 100_000).mean_bandwidth / 1e7, 1)
    1.0
    """
    rate, tail = units.bits_per_second(mean), units.seconds(memory, "a correlation time")
    if not (math.isfinite(spread) and spread >= 0 and tail > 0 and length >= 1):
        raise UsageError(
            "a measured-like trace needs a spread of at least 0, "
            "a positive correlation time and a length of at least 1."
        )
    rng, wait, keep = np.random.default_rng(seed), units.seconds(latency, "a latency"), math.exp(-1 / tail)
    x, found = rng.standard_normal(), []
    for _ in range(length):
        found.append(rate * math.exp(spread * x - spread**2 / 2))
        x = keep * x + math.sqrt(1 - keep**2) * rng.standard_normal()
    return Trace(tuple(range(length)), tuple(found), (wait,) * length, length)


def resampled(trace: Trace, length: Any, block: Any = "10s", seed: int = 0) -> Trace:
    """A new trace made of random stretches of a measured one (stationary bootstrap).

    Bandwidths, latencies and outages are as frequent as measured (in expectation),
    and as correlated over times shorter than ``block``.

    Parameters
    ----------
    length : seconds of the new trace.
    block : mean length of a stretch.

    Source: Politis and Romano 1994 (JASA 89).

    >>> square = periodic("2Mbit/s", "1Mbit/s", "4s")
    >>> round(resampled(square, "4000s").mean_bandwidth / square.mean_bandwidth, 1)
    1.0
    """
    whole, mean = units.seconds(length, "a length"), units.seconds(block, "a mean stretch")
    if whole <= 0 or mean <= 0:
        raise UsageError("a resampled trace needs a positive length and a positive mean stretch.")
    rng, at, ends = np.random.default_rng(seed), 0.0, (*trace.times[1:], trace.period)
    rows: dict[float, tuple[Any, Any]] = {}  # a piece too short for the clock is replaced by the next
    while at < whole:
        inside = float(rng.uniform(0, float(trace.period)))
        piece, end = trace._piece(inside)[1], min(whole, at + float(rng.exponential(mean)))
        while at < end:
            rows[at] = trace.bandwidth[piece], trace.latency[piece]
            at = min(end, at + float(ends[piece]) - inside)
            piece = (piece + 1) % len(ends)
            inside = float(trace.times[piece])
    bandwidth, waits = zip(*rows.values(), strict=True)
    return Trace(tuple(rows), bandwidth, waits, whole, f"resampled in stretches of {mean:g} s")


def read_trace(path: str | Path | DataFrame, latency: Any = 0.0, *, gaps: str = "hold") -> Trace:
    r"""A trace from iperf, mahimahi or Pensieve, or a table ``time_s,bandwidth_bit_per_s[,latency_s][,until_s]``.

    Times are shifted to start at 0; after the last row it repeats.
    A row holds until ``until_s``, or else until the next row.
    Without ``until_s``, the last row holds for the median interval, and an interval longer than two medians is a gap.

    Parameters
    ----------
    path : the file.  Options may follow its name, as in ``"drive.csv(bandwidth=DL_bitrate, unit=kbit/s)"``:
        ``time``, ``bandwidth`` and ``latency`` name columns; ``time_unit``, ``unit`` and ``latency_unit`` their units.
        A DataFrame is read like its CSV file, and may have the times as its index.
    latency : in seconds, for all rows if the file has no such column.
    gaps : "hold" (the values before go on), "zero" (nothing passes) or "error";
        the trace's ``note`` records what was done.

    Returns
    -------
    A ``Trace`` with the ``times`` and the ``latency`` in seconds, and the ``bandwidth`` in bit/s.

    Raises
    ------
    UsageError naming the line of a value that is not a number, negative, or out of order.

    Examples
    --------
    >>> import pathlib, tempfile
    >>> import verify_rates as vr
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     file = pathlib.Path(folder) / "link.csv"
    ...     _ = file.write_text("time_s,bandwidth_bit_per_s\n0,100\n1,300\n")
    ...     link = vr.read_trace(file)
    >>> link.bandwidth, link.mean_bandwidth
    ((100.0, 300.0), 200.0)
    """
    wait = units.seconds(latency, "a latency")
    if gaps not in GAPS:
        raise nearest(str(gaps), GAPS, "rule for gaps")
    if is_frame(path):
        return _of_frame(path, wait, gaps)
    if not isinstance(path, str | os.PathLike):
        raise UsageError(f"a trace is read from a file or a DataFrame, not from {quoted(path)}.")
    name, options = without_options(str(path))
    file = read_text(str(name), "trace")
    if not options and (trace := _of_log(file, wait, gaps)):
        return trace
    columns = _columns(file, options)
    if table := find_table(file, columns):
        return _of_table(file, table, wait, gaps)
    if named := [column.header for column in columns if column.header]:
        raise _lacking_column(file, columns, named)
    if trace := _of_pensieve(file, columns, wait):
        return trace
    others = "; 'FILE(time=NAME, bandwidth=NAME)' names other columns; iperf, mahimahi and Pensieve are read too"
    raise no_table(file, COLUMNS, others)


def _lacking_column(file: Text, columns: Sequence[Column], named: Sequence[str]) -> UsageError:
    """Blame the columns that the user has named only if the file lacks them."""
    lacking = next((one for one in columns if one.needed and not one.header), None)
    if lacking and find_table(file, [one._replace(kind="text") for one in columns if one.header]):
        advice = f"name it too, as in 'FILE({lacking.header_option}=NAME)'"
        return UsageError(f"it is unclear which column of {file.path} holds the {lacking.header_option}; {advice}.")
    return file.refusal(f"{file.path} has no table of times and bandwidths with {' and '.join(map(repr, named))}.")


def is_frame(given: object) -> TypeGuard[DataFrame]:
    return hasattr(given, "columns") and hasattr(given, "to_csv")


def _of_frame(frame: DataFrame, wait: float, gaps: str) -> Trace:
    has_time_column = any(COLUMNS[0].unit_in(str(name)) is not None for name in frame.columns)
    if not has_time_column and (frame.index.name is not None or frame.index.dtype.kind in "mM"):
        frame = frame.rename_axis("time" if frame.index.dtype.kind in "mM" else frame.index.name).reset_index()
    frame = frame.copy()
    for name in frame.select_dtypes("timedelta"):
        frame[name] = frame[name].dt.total_seconds().astype(str) + " s"
    text = frame.to_csv(index=False, lineterminator="\n", date_format="%Y-%m-%d %H:%M:%S.%f%z")
    file = Text("the DataFrame", "trace", text)
    if table := find_table(file, COLUMNS):
        return _of_table(file, table, wait, gaps)
    raise no_table(file, COLUMNS, "; rename its columns, as to 'time (s)' and 'bandwidth (Mbit/s)'")


def _columns(file: Text, options: Mapping[str, object]) -> list[Column]:
    """Return the columns with the headers and units that the user has given."""
    known = [option for pair in _OPTIONS.values() for option in pair]
    for option in sorted(options.keys() - known):
        raise nearest(option, known, "option of a trace")
    columns = []
    for usual in COLUMNS:
        header_option, unit_option = _OPTIONS.get(usual.name, ("", ""))
        header, unit = str(options.get(header_option, "")), str(options.get(unit_option, ""))
        if unit and units.factor(unit, usual.kind) is None:
            example = "kbit/s or MB/s" if usual.kind == "rate" else "s or ms"
            raise UsageError(f"{unit_option} must be a unit such as {example}, not {unit!r}.")
        column = usual._replace(header=header, unit=unit, header_option=header_option, unit_option=unit_option)
        if column.name == BANDWIDTH and re.search(r"\bspeed\b", file.text, re.IGNORECASE):
            # Beside a column such as DL_bitrate, the speed is a vehicle's.  Both then match, so the user is asked.
            column = column._replace(pattern=f"{_DIRECTION}({column.pattern})")
        columns.append(column._replace(needed=column.needed or bool(header)))
    return columns


class _Row(NamedTuple):
    """``place`` is where a file has it, and ``until`` its end, if the file names one."""

    place: str
    time: float
    bandwidth: float
    latency: float
    until: float | None


def trace_in(file: Text, wait: float, gaps: str) -> Trace | None:
    """The trace in a text; None for a file of another kind."""
    if trace := _of_log(file, wait, gaps):
        return trace
    table = find_table(file, COLUMNS)
    return _of_table(file, table, wait, gaps) if table else None


def _of_log(file: Text, wait: float, gaps: str) -> Trace | None:
    log = iperf(file) or logs.mahimahi(file)
    if log is None:
        return None
    trace = _of_rows(list(_rows_of_log(log, file, wait)), gaps)
    notes = [f"in all {log.bandwidth:.6g} bit/s: {log.measured}", *([trace.note] if trace.doubts else []), *log.doubts]
    return replace(trace, note="; ".join(notes), doubts=(*trace.doubts, *log.doubts))


def _of_pensieve(file: Text, columns: Sequence[Column], wait: float) -> Trace | None:
    """Read two columns without a header: seconds, and the Mbit/s of the interval that ends then."""
    for separator in ("\t", ";", r"\s+", ","):
        lines = [(line, list(filter(None, cells))) for line, cells in file.rows(separator) if not _is_comment(cells)]
        pairs = sum(len(cells) == 2 and all(map(_BARE_NUMBER.fullmatch, cells)) for _, cells in lines)
        if pairs > max(1, len(lines) / 2) and any(map(_BARE_NUMBER.fullmatch, lines[0][1])):
            break
    else:
        return None
    time, bandwidth, *_ = columns
    time_unit, unit = time.unit or "s", bandwidth.unit or "Mbit/s"
    mark = decimal_mark(file, ((line, cell) for line, cells in lines for cell in cells), separator)
    ends = []
    for line, cells in lines:
        if len(cells) != 2:
            raise file.fault(line, f"a trace in Pensieve's format has two numbers in each line, not {len(cells)}.")
        end = number(file, line, cells[0], time, time_unit, mark)
        rate = number(file, line, cells[1], bandwidth, unit, mark)
        ends.append(_Row(f"{file.path}, line {line}", end, rate, wait, None))
    ends = _in_order(ends)

    advice = "other units are given as in 'FILE(unit=kbit/s, time_unit=ms)'"
    if not bandwidth.unit and statistics.median(row.bandwidth for row in ends) > _MOST_OF_PENSIEVE:
        raise UsageError(f"{file.path} has no header, and its rates seem too large for Pensieve's Mbit/s; {advice}.")
    rows = [row._replace(time=before.time, until=row.time) for before, row in pairwise(ends) if before.time < row.time]
    if not rows:
        raise UsageError(f"{file.path}: all rows have the same time, so the trace has no length.")
    note = f"the trace has no header, and is read in Pensieve's format: {time_unit}, and {unit} up to that time"
    trace = replace(_of_rows(rows, "hold"), note=note)
    return trace if bandwidth.unit else replace(trace, note=f"{note}; {advice}", doubts=(f"{note}; {advice}",))


def _of_table(file: Text, table: Table, wait: float, gaps: str) -> Trace:
    ways = 2 if re.search(links.ROUND_TRIP, table.headers.get(LATENCY, "").lower()) else 1
    rows = [
        _Row(
            f"{file.path}, line {line}", row[TIME], row[BANDWIDTH], row.get(LATENCY, wait * ways) / ways, row.get(UNTIL)
        )
        for line, row in table.rows
    ]
    rows = _in_order(rows)
    merged = [_mean_row(list(alike)) for _, alike in groupby(rows, key=lambda row: (row.time, row.until))]
    trace = _of_rows(merged, gaps)
    if len(merged) == len(rows):
        return trace
    doubt = f"rows of the trace that have the same time are averaged, which leaves {len(merged)} of {len(rows)}"
    return replace(trace, note=f"{trace.note}; {doubt}", doubts=(*trace.doubts, doubt))


def _in_order(rows: Sequence[_Row]) -> list[_Row]:
    """Sort the rows if a clock was set back a little now and then; refuse any other disorder."""
    setbacks = [(row, before.time - row.time) for before, row in pairwise(rows) if row.time < before.time]
    slight = min(_SETBACK_SECONDS, _RARE * (rows[-1].time - rows[0].time))
    for row, seconds in setbacks:
        if seconds > slight or len(setbacks) > _RARE * len(rows):
            advice = "sort the rows, or give each its full date"
            raise UsageError(f"{row.place}: the time goes back by {seconds:g} s; {advice}.")
    return sorted(rows, key=lambda row: row.time)


def _mean_row(rows: Sequence[_Row]) -> _Row:
    bandwidth = statistics.fmean(row.bandwidth for row in rows)
    return rows[0]._replace(bandwidth=bandwidth, latency=statistics.fmean(row.latency for row in rows))


def _rows_of_log(log: logs.MeasuredLink, file: Text, wait: float) -> Iterator[_Row]:
    """An interval that ends at about the start of the next one ends there."""
    starts = [start for start, _, _ in log.intervals]
    for (start, end, rate), then in zip(log.intervals, [*starts[1:], math.inf], strict=True):
        if then <= start:
            raise UsageError(
                f"{file.path}: after {start:g} s, an interval begins at {then:g} s; keep one run of iperf."
            )
        yield _Row(str(file.path), start, rate, wait, then if then - end < SEAM * (end - start) else end)


def _of_rows(found: Sequence[_Row], gaps: str) -> Trace:
    """From rows in the order of time."""
    first, times = found[0].time, [row.time for row in found]
    usual = statistics.median_high(b - a for a, b in pairwise(times)) if len(times) > 1 else 1.0
    rows: list[tuple[float, float, float]] = []
    holes = []
    for (place, time, rate, waits, until), then in zip(found, [*times[1:], math.inf], strict=True):
        if until is not None and not time < until <= then:
            raise UsageError(f"{place}: until_s must come after {time:g} and not after the next row, not {until:g}.")
        rows.append((time - first, rate, waits))
        end = until if until is not None else time + usual if then - time > GAP * usual else then
        if end < then < math.inf:
            holes.append((place, end, then))
            if gaps == "zero":
                rows.append((end - first, 0.0, waits))
    if holes and gaps == "error":
        place, end, then = holes[0]
        more = f" ({len(holes)} gaps in all)" if len(holes) > 1 else ""
        raise UsageError(
            f"{place}: nothing is known from {end:g} s to {then:g} s{more}; choose gaps='hold' or gaps='zero'."
        )
    last = found[-1]
    period = (last.time + usual if last.until is None else last.until) - first
    moments, bandwidth, latencies = zip(*rows, strict=True)
    if not holes:
        return Trace(moments, bandwidth, latencies, period, "no gaps")
    kind = "gaps" if last.until is not None else f"intervals of more than {GAP:g} medians of {usual:g} s"
    missing = sum(then - end for _, end, then in holes)
    note = f"{len(holes)} {kind}, {missing:g} s beyond what is known, are {GAPS[gaps]}"
    doubt = f"gaps between its rows make up {missing:.4g} s of the trace, and are {GAPS[gaps]}"
    return Trace(moments, bandwidth, latencies, period, note, (doubt,))


def write_trace(path: str | Path, trace: Trace) -> None:
    """Write a CSV file that :func:`read_trace` reads as the same trace.  Fractions become floats.

    Parameters
    ----------
    path : the file to write.
    trace : the link over time.

    Returns
    -------
    None.

    Examples
    --------
    >>> import pathlib, tempfile
    >>> import verify_rates as vr
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     file = pathlib.Path(folder) / "link.csv"
    ...     vr.write_trace(file, vr.outage("8bit/s", start="1s", duration="5s"))
    ...     vr.read_trace(file).times
    (0.0, 1.0, 6.0)
    """
    ends = (*trace.times[1:], trace.period)
    rows = [
        [repr(float(v)) for v in row] for row in zip(trace.times, ends, trace.bandwidth, trace.latency, strict=True)
    ]
    write_file(path, "".join(",".join(row) + "\n" for row in [[TIME, UNTIL, BANDWIDTH, LATENCY], *rows]))


def generate(spec: str) -> Trace:
    """A trace from a text: ``periodic(high=.., low=.., period=..)``, ``markov(levels=..|.., stay=.., length=..)``,
    ``measured_like(mean=.., spread=.., memory=.., length=..)``, or ``measured_like(FILE, length=.., block=..)``,
    a file resampled.

    Errors: UsageError for an unknown name or parameter and for one that is missing.

    >>> generate("periodic(high=2Mbit/s, low=1Mbit/s, period=4s)").mean_bandwidth
    1500000.0
    """
    name, given, named = split_spec(spec, "trace")
    makers: dict[str, Callable[..., Trace]] = {"periodic": periodic, "markov": markov, "measured_like": measured_like}
    if name not in makers:
        raise nearest(name, makers, "kind of trace")
    start: list[Any] = []
    make = makers[name]
    if given:
        if name != "measured_like" or len(given) > 1:
            raise UsageError(
                f"{given[0]!r} in {spec!r} is not of the form key=value, as in periodic(high=2Mbit/s, low=1Mbit/s, "
                "period=4s)."
            )
        make, start = resampled, [read_trace(given[0])]
    known = dict(list(signature(make).parameters.items())[len(start) :])
    for key in named:
        if key not in known:
            raise nearest(key, known, f"parameter of {name}")
    lacking = [k for k, v in known.items() if v.default is Parameter.empty and k not in named]
    if lacking:
        raise UsageError(f"{name} needs {', '.join(lacking)}.")
    return make(*start, **{key: _parameter(make, key, text) for key, text in named.items()})


def _parameter(make: Callable[..., Trace], key: str, text: str) -> Any:
    """Levels are a list, counts and shares are numbers; the rest is text with its unit."""
    kind = {"seed": int, "share": float, "spread": float, **({} if make is resampled else {"length": int})}.get(key)
    if key == "levels":
        return split_list(text, key)
    try:
        return kind(text) if kind else text
    except ValueError:
        raise UsageError(f"{key} must be {'an integer' if kind is int else 'a number'}, not {text!r}.") from None

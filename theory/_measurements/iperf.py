"""The output of iperf 2 and 3, as text or JSON."""

import json
import math
import re
import statistics
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import groupby, pairwise
from typing import NamedTuple

from verify_rates._support.textfiles import Text
from verify_rates.errors import UsageError
from verify_rates.theory._measurements.logs import Interval, MeasuredLink
from verify_rates.theory._notation import units

_FULL_LOSS = 0.01  # a share of lost datagrams from which the link, not the sender, has set the rate
_AT_THE_CAP = 0.95  # a rate within this share of --bitrate was set by that option
_BUFFERED = 0.02  # if the sender's mean is above the receiver's by this share, its buffer shapes the intervals
_GROWTH = 1.5  # of the rate from the first third of a run to the last; TCP's slow start doubles it in each round trip
_LATE = 1.25  # if the last part of a run is so much faster than its mean, the start has spoilt the mean
_LINE = re.compile(  # a title or a time stamp may stand before it
    r"\[ *(?P<back>\*?)(?P<stream>\d+|SUM)\](?:\[(?P<role>[TR]X)-[CS]\])? +(?P<start>\d+\.\d+) *- "
    r"*(?P<end>\d+\.\d+) +sec +\S+ +\w+ +(?P<rate>\d+\.?\d*) "
    r"+(?P<prefix>[KMGT]?)(?P<unit>bits|Bytes)/sec(?P<rest>.*)"
)
_RETRANSMITS = re.compile(r" +(\d+)(?: +[\d.]+ \w?Bytes)? *")  # the columns Retr and Cwnd of a sender
_LOSS = re.compile(r"(\d+) */ *(\d+) +\([\d.e+-]+%\)")


class _Direction(NamedTuple):
    """What iperf says about one direction.  Rates are in bit/s."""

    intervals: list[Interval]
    received: float | None
    udp: bool = False
    loss: float | None = None  # the share of datagrams
    cap: float = math.inf  # the option --bitrate
    retransmits: Mapping[float, int] | None = None  # of a TCP sender, by the start of the interval


def iperf(file: Text) -> MeasuredLink | None:
    """The rate that the receiver got, and the rate in every interval.  Of two directions the slower one counts."""
    is_json = '"bits_per_second":' in file.text or '"intervals":' in file.text
    directions = _from_json(file) if is_json else _from_text(file)
    readings = [_reading(file, direction) for direction in directions if direction.intervals]
    if len(readings) < 2:
        return readings[0] if readings else None
    rates = [reading.bandwidth or 0.0 for reading in readings]
    slower = readings[rates.index(min(rates))]
    there, back = (units.with_prefix(rate, "bit/s") for rate in rates)
    return replace(slower, measured=f"{slower.measured}, in the slower of two directions ({there} and {back})")


def _reading(file: Text, direction: _Direction) -> MeasuredLink:
    intervals, received = direction.intervals, direction.received
    if any(later[0] <= earlier[0] for earlier, later in pairwise(intervals)):
        raise UsageError(f"{file.path} holds several runs of iperf; give one run.")
    if not all(math.isfinite(v) and v >= 0 for row in (*intervals, (received or 0,)) for v in row):
        raise UsageError(f"{file.path}: the times and rates of iperf must be finite and at least 0.")
    mean = _mean_rate(intervals)
    if received == 0 and not direction.udp:  # an old iperf3 prints 0 for the other side
        received = None
    rate = mean if received is None else received
    doubts = _doubts(direction, rate)
    has_pauses = bool(direction.retransmits) and not all(sent for *_, sent in intervals)
    is_buffered = not direction.udp and (has_pauses or mean > (1 + _BUFFERED) * rate)
    if is_buffered:
        intervals = _without_waits_for_buffer(intervals, direction.retransmits or {})
        doubts += (
            "the intervals are the sender's writes into its buffer, which show the link only roughly; "
            "iperf3 --get-server-output adds those of the receiver.",
        )
    if (is_buffered or (direction.loss or 0) >= _FULL_LOSS) and mean > rate:  # more was sent than has arrived
        intervals = [(start, end, sent * rate / mean) for start, end, sent in intervals]
    measured = "the mean rate of iperf's intervals" if received is None else "the rate that the receiver of iperf got"
    return MeasuredLink(measured, bandwidth=rate, doubts=doubts, intervals=tuple(intervals))


def _mean_rate(intervals: Sequence[Interval]) -> float:
    return statistics.fmean([rate for *_, rate in intervals], [end - start for start, end, _ in intervals])


def _without_waits_for_buffer(intervals: Sequence[Interval], retransmits: Mapping[float, int]) -> list[Interval]:
    """Spread each write over the pause that follows it.  A pause with retransmissions may be an outage, and stays."""
    spread: list[Interval] = []
    for is_pause, group in groupby(intervals, key=lambda interval: interval[2] == 0):
        stretch = list(group)
        if is_pause and spread and all(retransmits.get(start) == 0 for start, _, _ in stretch):
            stretch.insert(0, spread.pop())
            rate = _mean_rate(stretch)
            stretch = [(start, end, rate) for start, end, _ in stretch]
        spread += stretch
    return spread


def _with_server(client: _Direction, server: _Direction) -> _Direction:
    """Prefer the intervals of a server that has received the data."""
    if client.received is None:
        return client if server.received is None else server
    if server.intervals and server.received is not None and not server.retransmits:
        return client._replace(intervals=server.intervals, retransmits=None)
    return client


def _doubts(direction: _Direction, rate: float) -> tuple[str, ...]:
    shown = units.with_prefix(rate, "bit/s")
    if direction.udp and direction.loss is None:
        return (f"{shown} is the rate at which UDP was sent; the file does not say how much arrived.",)
    if direction.udp and (direction.loss or 0) < _FULL_LOSS:
        return (
            f"{shown} is the sender's set rate of UDP (-b), as hardly anything was lost; it is only a lower bound.",
        )
    if rate >= _AT_THE_CAP * direction.cap:
        return (f"{shown} is the sender's set rate (-b); it is only a lower bound.",)
    return () if direction.udp else _slow_start(direction.intervals)


def _slow_start(intervals: Sequence[Interval]) -> tuple[str, ...]:
    """Compare the thirds of a run, as a sender on a long link writes in bursts.  Its first write fills a buffer."""
    third = (len(intervals) - 1) // 3
    if not third:
        return ()
    first, last = _mean_rate(intervals[1 : 1 + third]), _mean_rate(intervals[-third:])
    if last <= max(_GROWTH * first, _LATE * _mean_rate(intervals)):
        return ()
    shown = units.with_prefix(float(f"{last:.3g}"), "bit/s")
    return (
        f"the rate rises to {shown} in the last third, as in TCP's slow start, so the link may be much faster; "
        "measure longer, without the start and with several streams (iperf3 -t 60 -O 30 -P 4).",
    )


def _from_text(file: Text) -> list[_Direction]:
    own, _, of_server = file.text.partition("Server output:")
    lines = list(_LINE.finditer(own))
    back = [line for line in lines if line["back"] or line["role"] == "RX"]
    there = [line for line in lines if not line["back"] and line["role"] != "RX"]
    if any(line["back"] for line in back):  # iperf 2 adds up both directions in its sums
        there = [line for line in there if line["stream"] != "SUM"]
    directions = [_direction(part, own) for part in (there, back) if part]
    if len(directions) == 1 and of_server and "Reverse mode" not in own:
        return [_with_server(directions[0], _direction(list(_LINE.finditer(of_server)), of_server))]
    return directions


def _direction(lines: Sequence[re.Match[str]], text: str) -> _Direction:
    """Read the lines of one direction; those of parallel streams count by their sums."""
    intervals: list[Interval] = []
    received, loss, has_summary = None, None, False
    is_version_2 = re.search("(UDP|TCP) port|Server Report", text) is not None
    intervals_are_received = False
    retransmits = {}
    for line in [line for line in lines if line["stream"] == "SUM"] or lines:
        start, end, rate, rest = float(line["start"]), float(line["end"]), _rate(line), line["rest"]
        if "omitted" in rest or "sender" in rest or end <= start:
            continue
        counted = _LOSS.search(rest)
        lost = min(1.0, int(counted[1]) / max(1, int(counted[2]))) if counted else None
        spans_all = bool(intervals) and start == 0 and end >= intervals[-1][1]
        reports = lost is not None and start == 0 and "Server Report" in text
        is_summary = "receiver" in rest or spans_all or reports
        if not is_summary or received is not None:
            intervals.append((start, end, rate))
            if resent := _RETRANSMITS.fullmatch(rest):
                retransmits[start] = int(resent[1])
            intervals_are_received = lost is not None
            loss = loss if lost is None else max(loss or 0.0, lost)
            continue
        if has_summary and not reports and "receiver" not in rest:
            intervals.append((start, end, rate))  # of another stream or run
        has_summary, loss = True, loss if lost is None else lost
        intervals = intervals or [(start, end, rate)]
        if "receiver" in rest or (lost is not None and is_version_2):
            received = rate
        elif lost is not None and not intervals_are_received:  # before 3.2, iperf3 prints the sender's rate here
            received = rate * (1 - lost)
    udp = loss is not None or re.search("UDP|[Dd]atagrams", text) is not None
    return _Direction(intervals, received, udp, loss, retransmits=retransmits)


def _rate(line: re.Match[str]) -> float:
    binary = "i" if line["prefix"] and line["unit"] == "Bytes" else ""  # iperf counts bytes in powers of 1024
    return float(line["rate"]) * float(units.factor(f"{line['prefix']}{binary}{line['unit']}/s", "rate") or 1)


def _from_json(file: Text) -> list[_Direction]:
    try:
        if re.match(r'\s*\{"event"', file.text):  # --json-stream
            events = [json.loads(line) for _, line in file.lines()]
            run = {event["event"]: event["data"] for event in events}
            run["intervals"] = [event["data"] for event in events if event["event"] == "interval"]
        else:
            run = json.loads(file.text[max(0, file.text.find("{")) :])  # warnings may come first
        asked, end = run.get("start", {}).get("test_start", {}), run.get("end", {})
        cap = float(asked.get("target_bitrate") or math.inf) * float(asked.get("num_streams", 1))
        both_ways = any("sum_bidir_reverse" in interval for interval in run["intervals"])
        server_receives = not (both_ways or asked.get("reverse"))
        of_server = run.get("server_output_json", {}).get("intervals") if server_receives else None
        directions = []
        for suffix in ("", "_bidir_reverse") if both_ways else ("",):
            sums = [interval["sum" + suffix] for interval in of_server or run["intervals"]]
            rows = [
                (float(s["start"]), float(s["end"]), float(s["bits_per_second"])) for s in sums if not s.get("omitted")
            ]
            datagrams, receiver = end.get("sum" + suffix, {}), end.get("sum_received" + suffix, {})
            percent = receiver.get("lost_percent", datagrams.get("lost_percent"))
            loss = None if percent is None else float(percent) / 100
            arrived = float(datagrams.get("bits_per_second", 0)) * (1 - (loss or 0))
            received = float(receiver.get("bits_per_second", arrived))
            udp = loss is not None or asked.get("protocol") == "UDP"
            rows = [row for row in rows if row[1] > row[0]]
            retransmits = {float(s["start"]): int(s["retransmits"]) for s in sums if "retransmits" in s}
            directions.append(_Direction(rows, received if received or loss else None, udp, loss, cap, retransmits))
        if server_receives and (text := run.get("server_output_text")):
            directions = [_with_server(directions[0], _direction(list(_LINE.finditer(text)), text))]
    except (json.JSONDecodeError, RecursionError) as error:
        raise UsageError(f"{file.path} is not valid JSON of one run of iperf3: {error}.") from None
    except KeyError, TypeError, ValueError, AttributeError, OverflowError:
        needs = "a sum with the numbers start, end and bits_per_second"
        raise UsageError(f"{file.path}: every interval of iperf3 needs {needs}.") from None
    if not directions[0].intervals:
        raise UsageError(f"{file.path}: iperf3 measured nothing ({run.get('error', 'there is no interval')}).")
    return directions

"""The output of measuring tools: ping, fping, osu_bw and mahimahi.  A reader returns None for another kind of file."""

import re
import statistics
from collections import Counter
from dataclasses import dataclass, field
from itertools import pairwise

from verify_rates._support.textfiles import Text
from verify_rates.errors import UsageError
from verify_rates.theory._measurements.links import Links
from verify_rates.theory._measurements.log_prefixes import unlabelled
from verify_rates.theory._measurements.ring_links import of_ring
from verify_rates.theory._notation import units
from verify_rates.theory._notation.result_base import Told

PACKET_BITS, BIN_MS = 8 * 1500, 100  # mahimahi: one line, and the interval in which lines are counted
LONGEST_MS = 86_400_000  # of a mahimahi trace: one day
MAX_LINE = 10_000  # characters that are read of a line of fping
_STILL_RISING = 1.1  # ratio of the rates at the two largest sizes
Interval = tuple[float, float, float]  # start, end, bit/s


@dataclass(frozen=True)
class MeasuredLink(Told):
    """The one-way latency in seconds and the bandwidth in bit/s.  A value that the file lacks is None.

    For a table of places they are the worst of all links, and ``places`` has each link.
    """

    measured: str
    latency: float | None = None
    bandwidth: float | None = None
    doubts: tuple[str, ...] = ()
    intervals: tuple[Interval, ...] = field(default=(), repr=False)
    places: Links | None = field(default=None, repr=False, compare=False)
    ring_ranks: int = field(default=0, repr=False)  # as in a `Fit`

    def link(self) -> dict[str, float]:
        """The known values, as arguments of a time line or a plan."""
        known = {k: v for k, v in (("latency", self.latency), ("bandwidth", self.bandwidth)) if v is not None}
        return of_ring(known, self.ring_ranks)

    def to_dict(self) -> dict[str, object]:
        """Plain data."""
        link = {"latency": self.latency, "bandwidth": self.bandwidth}
        slowest = {"slowest": self.places.slowest_links()} if self.places else {}
        return link | slowest | {"measured": self.measured, "doubts": list(self.doubts)}

    def __str__(self) -> str:
        lines = [link_in_words(self.latency, self.bandwidth)]
        slowest = self.places.slowest_links() if self.places else {}
        if len(set(slowest.values())) == 1:
            lines[0] += f": the slowest link, {slowest['latency']}"
        elif slowest:
            lines[0] += ": the worst of two links"
            lines.append(f"largest latency: {slowest['latency']}; least bandwidth: {slowest['bandwidth']}")
        if self.latency is None:
            lines.append("latency: not in this file (ping measures it)")
        if self.bandwidth is None:
            lines.append("bandwidth: not in this file (iperf3 measures it)")
        return "\n".join([*lines, f"measured: {self.measured}", *(f"doubt: {doubt}" for doubt in self.doubts)])


def link_in_words(latency: float | None, bandwidth: float | None) -> str:
    """The known values.

    >>> link_in_words(0.05, 1e9)
    'latency 0.05 s, bandwidth 1 Gbit/s'
    """
    parts = [] if latency is None else [f"latency {latency:.6g} s"]
    if bandwidth is not None:
        parts.append(f"bandwidth {units.with_prefix(bandwidth, 'bit/s')}")
    return ", ".join(parts)


# Ping counts milliseconds in every language.  The letters of another code page are misread, but they are no ASCII.
_TIME = re.compile(
    r"(?<!seq)(?<!ttl)([=<]) ?(\d{1,9}(?:[.,]\d+)?) ?(?:ms(?:ec)?\b|m(?= TTL)|\S{0,3}[^\0-\x7f]\S{0,5}(?= TTL|$))"
)
_REPLY = re.compile(r"ttl ?=|seq ?=|[\da-f] ?: \S+ ?[=<] ?\d+ ?\S+$", re.IGNORECASE)  # Windows shows no TTL for IPv6


def ping(file: Text) -> MeasuredLink | None:
    """The ping of Linux, BusyBox, macOS or Windows, in any language: the latency is half the mean round trip."""
    lines = [line for _, line in file.lines() if _REPLY.search(line) and "DUP" not in line and _TIME.search(line)]
    replies = [_TIME.findall(line)[-1] for line in lines]
    hosts = set(re.findall(r"^(?:PING|Pinging) (\S+) .*bytes", file.text, re.MULTILINE))
    summarised = set(re.findall(r"--- (\S+) ping6? statistics", file.text))
    senders = {found[0] for line in lines if (found := re.findall(r"(?<![\d.])\d{1,3}(?:\.\d{1,3}){3}", line)[-1:])}
    if (count := max(len(hosts), len(senders), len(summarised))) > 1:
        raise UsageError(f"{file.path} holds pings to {count} hosts; give one file for each link.")
    means = re.findall(r"min/avg/max\S* = [\d.,]+/(\d{1,9}(?:[.,]\d+)?)/", file.text)
    if not means and not replies:
        if hosts:
            raise UsageError(f"{file.path} holds a ping without any reply, so it gives no latency.")
        return None
    times = means if len(means) == 1 or not replies else [time for _, time in replies]
    round_trip = statistics.fmean(float(time.replace(",", ".")) for time in times) / 1000
    doubts = []
    if any(sign == "<" for sign, _ in replies):
        doubts.append("some round trips are only known to be below 1 ms; they count as 1 ms.")
    losses = re.findall(r"(?:, |\()(\d[\d.,]*) ?%", file.text)
    doubts += [f"{lost} % of the packets were lost." for lost in losses if lost.strip("0.,")]
    return MeasuredLink("round trips by ping; the latency is half their mean", round_trip / 2, doubts=tuple(doubts))


_FPING = re.compile(r"(?<!\S)(\S+) +: (xmt/rcv/%loss = .*|\[\d+\], .*)")
_FPING_TIMES = re.compile(r"(\S+) +: ((?:\d+\.\d+|-)(?: (?:\d+\.\d+|-))+)")  # of fping -C


def _fping(file: Text) -> MeasuredLink | None:
    """The slowest host of fping.  A host's summary counts, or else its single replies."""
    if " : " not in file.text:
        return None
    replies: dict[str, list[float]] = {}
    summaries: dict[str, list[float]] = {}
    lossy = {}
    lines = (line[:MAX_LINE] for _, line in file.lines())
    for told in filter(None, (_FPING.search(line) or _FPING_TIMES.fullmatch(line) for line in lines)):
        host, result = told.groups()
        if result.startswith("["):
            replies.setdefault(host, []).extend(map(float, re.findall(r"bytes, (\d+(?:\.\d+)?) ms", result)))
        else:
            means = r"min/avg/max = [\d.]+/(\d+(?:\.\d+)?)/" if result.startswith("xmt") else r"\d+\.\d+"
            summaries[host] = list(map(float, re.findall(means, result)))
        lossy[host] = bool(re.search(r"[ /][1-9]\d*%|-", result))
    if not lossy:
        return None
    round_trips = {host: statistics.fmean(times) / 1000 for host, times in (replies | summaries).items() if times}
    if not round_trips:
        raise UsageError(f"{file.path} holds a ping without any reply, so it gives no latency.")
    slowest = max(round_trips, key=round_trips.__getitem__)
    doubts = [
        f"packets to {host} were lost." if host in round_trips else f"{host} never replied, and is left out."
        for host in lossy
        if lossy[host] or host not in round_trips
    ]
    to = f" to {slowest}, the slowest of {len(lossy)} hosts" * (len(lossy) > 1)
    what = f"round trips by fping{to}; the latency is half their mean"
    return MeasuredLink(what, round_trips[slowest] / 2, doubts=tuple(doubts))


def osu_bandwidth(file: Text) -> MeasuredLink | None:
    """osu_bw and osu_bibw: the rate of the longest messages.  Many are under way at once, so no latency follows."""
    titles = re.findall(r"# OSU \S+ (Bi-Directional )?Bandwidth Test", file.text)
    if not titles:
        return None
    if len(titles) > 1:
        raise UsageError(f"{file.path} holds {len(titles)} runs of the OSU benchmarks; give one run.")
    if not re.search(r"# Size\s+(Bi-)?Bandwidth \(MB/s\)", file.text):
        raise UsageError(f"{file.path} lacks the columns of osu_bw, which are Size and Bandwidth (MB/s).")
    file = unlabelled(file, re.compile("# Size"))
    printed = re.findall(r"^ *(\d{1,15})[ \t]+(\d{1,15}\.\d+)(?!\S)", file.text, re.MULTILINE)
    if not printed:
        raise UsageError(f"{file.path} holds the header of osu_bw, but no results.")
    rates = [(float(size), 8e6 * float(megabytes)) for size, megabytes in printed]
    return _of_longest_messages("osu_bibw" if titles[0] else "osu_bw", rates, both_ways=bool(titles[0]))


def _of_longest_messages(tool: str, by_size: list[tuple[float, float]], both_ways: bool) -> MeasuredLink:
    """The bandwidth of one direction, from pairs of bytes and bit/s."""
    rates = [rate for _, rate in sorted(by_size)]
    doubts = []
    if len(rates) == 1 or rates[-1] > _STILL_RISING * rates[-2]:
        doubts.append("longer messages may be faster still, so this is only a lower bound.")
    if both_ways:
        return MeasuredLink(
            f"half the rate of {tool}'s longest messages", bandwidth=rates[-1] / 2, doubts=tuple(doubts)
        )
    return MeasuredLink(f"the rate of {tool}'s longest messages", bandwidth=rates[-1], doubts=tuple(doubts))


def mahimahi(file: Text) -> MeasuredLink | None:
    """Every line is the millisecond in which one packet of 1500 bytes can pass."""
    if not re.match(r"\s*\d+ *(\n|$)", file.text):
        return None
    counts, last = Counter[int](), 0
    for line, text in file.lines():
        if not re.fullmatch(r"\d{1,9}", text) or not last <= int(text) <= LONGEST_MS:
            raise file.fault(
                line, f"a mahimahi trace holds whole milliseconds in rising order, up to one day, not {text[:60]!r}."
            )
        last = int(text)
        counts[max(0, last - 1) // BIN_MS] += 1
    if not last:
        raise UsageError(f"{file.path}: a mahimahi trace must last at least one millisecond.")
    ends = pairwise([*range(0, last, BIN_MS), last])
    rows = tuple((a / 1000, b / 1000, 1000 * PACKET_BITS * counts[k] / (b - a)) for k, (a, b) in enumerate(ends))
    what = f"a mahimahi trace of 1500 bytes a line, counted in intervals of {BIN_MS} ms"
    return MeasuredLink(what, bandwidth=1000 * PACKET_BITS * counts.total() / last, intervals=rows)

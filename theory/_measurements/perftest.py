"""The output of perftest, which measures InfiniBand and RoCE links: ib_write_bw, ib_write_lat and their siblings."""

import re
from collections.abc import Iterator

from verify_rates._support.textfiles import Text
from verify_rates.errors import UsageError
from verify_rates.theory._measurements.log_prefixes import unlabelled
from verify_rates.theory._measurements.logs import MeasuredLink, _of_longest_messages
from verify_rates.theory._measurements.nccl import Timings

HEADER = re.compile(r"#bytes[ \t]+#iterations[ \t]+(?:BW peak|t_min|t_avg).*")
BITS = {"Gb": 1e9, "MB": 8 * 2**20, "MiB": 8 * 2**20}  # a second; its MB are 2^20 bytes too
SHORT_MESSAGE = 4096  # bytes; a longer one takes noticeable time on the wire
NUMBER = r"\d{1,15}(?:\.\d+)?"


def perftest(file: Text) -> MeasuredLink | Timings | None:
    """A test of bandwidth, or of latency at one size, gives a reading.  Latencies of many sizes are to be fitted."""
    headers = HEADER.findall(file.text)
    if not headers:
        return None
    if len(headers) > 1:
        raise UsageError(f"{file.path} holds {len(headers)} runs of perftest; give one run, from one side.")
    names = re.findall(r"(?:BW )?[^\s\[]+(?:\[[^\]]*\])?", headers[0])
    file = unlabelled(file, HEADER)
    title, _, results = file.text.partition(headers[0])
    lines = [line.split() for line in results.splitlines()]
    rows = [cells for cells in lines if len(cells) > 2 and all(re.fullmatch(NUMBER, cell) for cell in cells)]
    column = next(_columns(names), None)
    if column is None or not rows or any(len(cells) <= column for cells in rows):
        raise UsageError(f"{file.path} holds the header of perftest, but no complete results.")
    values = [(float(cells[0]), float(cells[column])) for cells in rows]
    if not all(value for _, value in values):
        raise UsageError(f"{file.path} has a result of 0 under {names[column]}; measure longer messages.")
    read = _bandwidth if names[column].startswith("BW") else _latency
    return read(file, title, names[column].partition("[")[2].rstrip("]"), values)


def _columns(names: list[str]) -> Iterator[int]:
    """The places of the columns that may be read, the best first."""
    for wanted in ("BW average", "t_avg", "t_typical"):
        yield from (k for k, name in enumerate(names) if name.startswith(wanted))


def _bandwidth(file: Text, title: str, unit: str, values: list[tuple[float, float]]) -> MeasuredLink:
    bits = BITS.get(unit.partition("/")[0])
    if bits is None:
        raise UsageError(f"{file.path} gives its bandwidth in {unit!r}; perftest prints Gb/sec, MB/sec or MiB/sec.")
    rates = [(size, bits * rate) for size, rate in values]
    return _of_longest_messages("perftest", rates, both_ways="Bidirectional" in title)


def _latency(file: Text, title: str, unit: str, values: list[tuple[float, float]]) -> MeasuredLink | Timings:
    """perftest halves the round trip of a write or a send.  It does not for a read, whose bytes go one way only."""
    if unit != "usec":
        raise UsageError(f"{file.path} gives its times in {unit!r}; run perftest without -C.")
    times = [(size, micros / 1e6) for size, micros in values]
    if re.search(r"(Read|Atomic \w+) Latency Test", title):
        request = min(times)[1] / 2
        times = [(size, max(seconds - request, request)) for size, seconds in times]
    if len({size for size, _ in times}) >= 3:
        return Timings(times, "one_way")
    size, seconds = min(times)
    doubts = [f"this is the time of {size:g} bytes, so the latency is less."] * (size > SHORT_MESSAGE)
    return MeasuredLink("one way of perftest's shortest messages", latency=seconds, doubts=tuple(doubts))

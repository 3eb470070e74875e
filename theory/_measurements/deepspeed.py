"""The summary that DeepSpeed's ``comm.log_summary()`` prints: the times of a training run's collectives, by size."""

import re
from typing import NamedTuple

from verify_rates._support.textfiles import Text
from verify_rates.errors import UsageError
from verify_rates.theory._measurements.log_prefixes import unlabelled
from verify_rates.theory._measurements.nccl import Timings

HEADER = re.compile(r"Comm\. Op\s+Message Size\s+Count\s+Total Latency\(ms\)\s+Avg Latency\(ms\).*")
ROW = re.compile(r"(\d{1,15}(?:\.\d+)?) ?([KMGT]?)B\s+\d+\s+[\d.]+" + 3 * r"\s+(\d{1,15}(?:\.\d+)?)")
PREFIXES = ("", "K", "M", "G", "T")  # of 1024
# Ours, and how DeepSpeed's names begin.  Of a reduce-scatter it logs the input or the output, so that is not read.
OPERATIONS = {
    "all_reduce": ("all_reduce", "inference_all_reduce"),
    "all_gather": ("all_gather",),
    "all_to_all": ("all_to_all",),
    "broadcast": ("broadcast",),
    "send_recv": ("send", "recv"),
}
SHOW_RANKS = ("all_reduce", "all_gather", "all_to_all")  # their busbw is (n - 1)/n of their throughput
PRINTED = 0.005  # it prints two decimals
MAX_RANKS = 4096
STRAGGLERS = "DeepSpeed's times include the wait for slower ranks, so the link may be faster."


class Row(NamedTuple):
    """One size of one operation."""

    size: float  # bytes
    seconds: float
    throughput: float  # Gbit/s
    busbw: float


def deepspeed(file: Text, measured: str | None) -> Timings | None:
    """The operation that ``measured`` names, or else the one with the longest message.  None for another file."""
    if not HEADER.search(file.text):
        return None
    by_operation = _rows(unlabelled(file, HEADER))
    if not by_operation:
        raise UsageError(f"{file.path} holds a summary of DeepSpeed, but no times of {', '.join(OPERATIONS)}.")
    operation, _, ranks = (measured or "").partition(":")
    operation = operation or max(by_operation, key=lambda name: max(by_operation[name]).size)
    if operation not in by_operation:
        raise UsageError(f"{file.path} has no times of {operation} that can be read; it has {', '.join(by_operation)}.")
    rows = by_operation[operation]
    ranks = ranks or _ranks(file, operation, rows)
    shares = int(ranks) if operation == "all_gather" and ranks.isdecimal() else 1  # it logs the share of one rank
    doubts = [STRAGGLERS]
    if others := [name for name in by_operation if name != operation and not measured]:
        doubts.append(f"the times of {operation} were read; for another operation write {file.path}:{others[0]}.")
    return Timings([(shares * row.size, row.seconds) for row in rows], f"{operation}:{ranks}", tuple(doubts))


def _rows(file: Text) -> dict[str, list[Row]]:
    """Of the last summary, which includes the earlier ones."""
    summary = HEADER.split(file.text)[-1].partition("Breakdown with straggler effect")[0]
    rows: dict[str, list[Row]] = {}
    operation = None
    for line in map(str.strip, summary.splitlines()):
        if row := ROW.fullmatch(line):
            size = float(row[1]) * 1024 ** PREFIXES.index(row[2])
            milliseconds, throughput, busbw = map(float, row.groups()[2:])
            if operation and size and milliseconds:
                rows.setdefault(operation, []).append(Row(size, milliseconds / 1e3, throughput, busbw))
        elif re.fullmatch(r"\w+( \|.*)?", line):  # with debug, the caller follows the name
            operation = next((ours for ours, names in OPERATIONS.items() if line.startswith(names)), None)
    return rows


def _ranks(file: Text, operation: str, rows: list[Row]) -> str:
    if operation == "send_recv":
        return "2"
    row = max(rows, key=lambda row: row.throughput)
    fitting = [n for n in range(2, MAX_RANKS + 1) if abs(row.throughput * (n - 1) / n - row.busbw) <= 2 * PRINTED]
    if operation not in SHOW_RANKS or len(fitting) != 1:
        raise UsageError(f"{file.path} does not show the number of ranks; say it, as in {file.path}:{operation}:8.")
    return str(fitting[0])

"""Read the latencies, bandwidths and compression ratios of a comparison, and arrange them as one or two axes.

An axis is what a table or a figure of seconds runs along.  The latency "1ms:1s:4", for example, gives four networks
from 1 ms to 1 s with the same bandwidth, and every method is timed on each.  The compression ratio delta is the
fraction k/d of the entries that a sparsifier keeps.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from verify_rates._job.pricing.number_formats import format_quantity
from verify_rates._job.pricing.values import as_number, as_values
from verify_rates.errors import UsageError
from verify_rates.solvers._inputs.value_lists import read_list
from verify_rates.theory._measurements.nonlinear_links import BentBandwidth
from verify_rates.theory._notation import units

LATENCIES, BANDWIDTHS = "1ms:10s:5", "100Mbit/s:100Gbit/s:4"  # the default ranges
LATENCY, BANDWIDTH = "10ms", "10Gbit/s"  # the default values, beside a range of the other
MAX_POINTS = 100
WHOLE_NETWORKS = "guarantee takes whole networks, as in over={'network': {'LAN': {...}, 'WAN': {...}}}"

Amount = str | float
Range = Amount | Iterable[Amount]


class Link(NamedTuple):
    """One network of a comparison.  ``delta`` is None unless the user has fixed the compression ratio."""

    latency: float
    bandwidth: float
    delta: float | None = None


@dataclass(frozen=True)
class Axis:
    """What varies, and the values of the other two of latency, bandwidth and delta.  Delta may be left free."""

    name: str
    values: list[float]
    fixed: Mapping[str, float]

    def link_at(self, value: float) -> Link:
        return Link(**{**self.fixed, self.name: value})

    @property
    def links(self) -> list[Link]:
        return [self.link_at(value) for value in self.values]


def make_axes(latency: Range | None, bandwidth: Range | None, delta: Range | None) -> tuple[Axis, ...]:
    """Return an axis for the one quantity that has several values.

    If the latency and the bandwidth both have several, there are two axes, each at the other's middle value.  By
    default they both vary.

    >>> make_axes("1ms:1s:4", None, None)[0].values
    [0.001, 0.01, 0.1, 1.0]
    >>> [(axis.name, axis.fixed) for axis in make_axes(None, None, None)]
    [('latency', {'bandwidth': 10000000000.0}), ('bandwidth', {'latency': 0.01})]
    """
    given = {"latency": latency, "bandwidth": bandwidth, "delta": delta}
    parsed = {name: read_values(name, text) for name, text in given.items() if text is not None}
    fixed = {"latency": read_values("latency", LATENCY)[0], "bandwidth": read_values("bandwidth", BANDWIDTH)[0]}
    fixed |= {name: values[len(values) // 2] for name, values in parsed.items()}

    ranges = {name: values for name, values in parsed.items() if len(values) > 1}
    if "delta" in ranges and len(ranges) > 1:
        raise UsageError(f"{next(iter(ranges))} and delta are both ranges; give one of them a single value.")
    if not ranges and "latency" not in parsed:
        ranges["latency"] = read_values("latency", LATENCIES)
        if "bandwidth" not in parsed:
            ranges["bandwidth"] = read_values("bandwidth", BANDWIDTHS)
    if not ranges:
        # A single network still needs an axis.  A latency of 0, as fitted to a shaped link, cannot be one.
        name = "bandwidth" if fixed["latency"] == 0 else "latency"
        ranges[name] = [fixed[name]]

    axes = []
    for name, values in ranges.items():
        if values[0] == 0:
            raise UsageError(f"{name} lies on a logarithmic axis here, so it must be above 0.")
        axes.append(Axis(name, values, {other: value for other, value in fixed.items() if other != name}))
    return tuple(axes)


def warn_of_unpaired_lists(axes: Sequence[Axis]) -> Iterator[str]:
    """Equally many latencies and bandwidths may be meant as pairs, each of which is one network."""
    if len(axes) == 2 and len(axes[0].values) == len(axes[1].values):
        bandwidth = format_quantity("bandwidth", axes[0].fixed["bandwidth"])
        latency = format_quantity("latency", axes[1].fixed["latency"])
        yield (
            f"Warning: the lists are not paired: the latency varies at {bandwidth}, and the bandwidth at {latency}; "
            f"{WHOLE_NETWORKS}"
        )


def _read_delta(value: Amount, name: str) -> float:
    """Read a compression ratio, such as 0.1 or "10%"."""
    if isinstance(value, str) and value.strip().endswith("%"):
        delta = as_number(value.strip().removesuffix("%"), name) / 100
    else:
        delta = as_number(value, name)
    if not 0 < delta <= 1:
        raise UsageError(f"delta is the compression ratio k/d, above 0 and at most 1, not {value!r}.")
    return delta


READERS: dict[str, Callable[[Amount, str], float]] = {
    "latency": units.seconds,
    "bandwidth": units.bits_per_second,
    "delta": _read_delta,
}


def read_values(name: str, given: Range) -> list[float]:
    """Read one value, a list or a range of this quantity, and return the values in SI units and in rising order."""
    # A bandwidth that was fitted to measured transfers carries their table, which `float` would drop.
    if name == "bandwidth" and isinstance(given, BentBandwidth):
        return [given]
    read = READERS[name]
    if isinstance(given, str) and name != "delta" and re.fullmatch(r"\d+,\d+", given.strip()):
        raise UsageError(f"cannot read {name} {given!r}; write decimals with a point, and each value with its unit.")
    parts = read_list(given, name, lambda part: read(part, name)) if isinstance(given, str) else as_values(given, name)
    values = sorted({float(read(part, name)) for part in parts})
    if not 1 <= len(values) <= MAX_POINTS:
        raise UsageError(f"{name} takes 1 to {MAX_POINTS} values, not {len(values)}.")
    return values

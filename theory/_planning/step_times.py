"""The seconds of a step, for the exchanges of a plan on one network.

The *carrier* is the collective that carries out the averages, such as a ring.  H local steps without a message take as
long as one step with H batches, so only rounds of one step are timed.

``torch_optimizer`` rounds a vector on one core while it travels, so a rounded average takes at least that time.
"""

import math
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.method import _BuiltIn, get_method
from verify_rates.theory._notation import units
from verify_rates.theory._planning.rows import OF_DILOCO, ROUNDED, Compression, Row
from verify_rates.theory._time_complexity import step_price as prices
from verify_rates.theory._timeline.arguments import LinkValue, Size
from verify_rates.theory._timeline.exchange import Link, table, workers_of_a_region
from verify_rates.theory._timeline.question import _BACKWARD, USUAL_COLLECTIVE
from verify_rates.theory._timeline.transports import DIRECT, TRANSPORTS
from verify_rates.theory._timeline.wire_formats import WIRE_DTYPES, wire_bits

GATHER = "ring_all_gather"
ROUNDING_SECONDS = 7e-9  # of one core, to round and add up an entry; 8 bits often take less
DDP_BUCKET = 25 * 2**20  # bytes, by PyTorch's default


@dataclass(frozen=True)
class Hardware:
    """Workers, their links and their model.  Latency and bandwidth are numbers, texts or tables."""

    compute: float
    latency: LinkValue
    bandwidth: LinkValue
    size: Size
    n: int
    collective: str = USUAL_COLLECTIVE

    @property
    def slowest_link(self) -> Link:
        """The largest latency and the least bandwidth."""
        latency = table(self.latency, "latency", units.seconds)
        bandwidth = table(self.bandwidth, "bandwidth", units.bits_per_second)
        return Link(float(_between_workers(latency).max()), float(_between_workers(bandwidth).min()))

    def with_upgrade(self, bandwidth: float) -> Hardware:
        """A copy whose slowest links have this bandwidth, in both directions."""
        least, given = self.slowest_link.bandwidth, table(self.bandwidth, "bandwidth", units.bits_per_second)
        if bandwidth <= least:
            raise UsageError(f"an upgrade must be faster than the slowest link, {units.with_prefix(least, 'bit/s')}.")
        if not isinstance(given, np.ndarray):
            return replace(self, bandwidth=bandwidth)
        return replace(self, bandwidth=np.where(np.minimum(given, given.T) == least, given.clip(bandwidth), given))

    def seconds_per_step(self, row: Row) -> float:
        """In the steady state.  Compressed messages are summed by the collective or all-gathered, whichever is faster.
        A real exchange has its own rules.

        >>> Hardware(compute=1, latency=2, bandwidth=8, size=4, n=2).seconds_per_step(Row(1, 0, Compression.NONE))
        9.0
        """
        if row.compression in self._of_rounded:
            return self._of_rounded[row.compression].seconds_per_step(row._replace(compression=Compression.NONE))
        has_one_carrier = self.collective in TRANSPORTS or row.compression is Compression.NONE
        carriers = {self.collective} if has_one_carrier else {self.collective, GATHER}
        on_links = min(self._time_round(row, carrier) for carrier in carriers)
        rounding = self.rounding(row.compression)
        on_core = max(rounding, (rounding + row.H * self.compute) / (1 + row.tau))
        return max(on_links, on_core) / row.H

    def rounding(self, compression: Compression = Compression.NONE) -> float:
        """The seconds for which the direct exchange rounds a vector.  A quantiser takes at least as long."""
        is_rounded = self.bits in WIRE_DTYPES if compression is Compression.NONE else compression in ROUNDED
        return ROUNDING_SECONDS * self.entries if self.collective == DIRECT and is_rounded else 0.0

    @cached_property
    def travel(self) -> float:
        """The seconds for which the average of a whole vector is on the links."""
        return self._time_round(Row(1, 0, Compression.NONE), self.collective) - self.compute

    def seconds_with_ddp(self, accumulate: int) -> float:
        """Of a step with so many batches.  DDP sends during the last backward pass, but the last bucket follows it."""
        last_bucket = self.in_bits(self.bits, math.ceil(units.size_bytes(self.size) / DDP_BUCKET))
        return accumulate * self.compute + max(self.travel - _BACKWARD * self.compute, last_bucket.travel)

    @cached_property
    def _of_rounded(self) -> dict[Compression, Hardware]:
        """The same network with a model that is as long as a rounded one, where such numbers are all-reduced."""
        if self.collective in TRANSPORTS:
            return {Compression.BITS_8: self.in_bits(8)} if self.collective == DIRECT else {}
        # A ring would round at every hop.  Regions add their own updates first, as all pairs across them share a link.
        carrier = self.collective if workers_of_a_region(self.collective) > 1 else DIRECT
        sizes = {one: get_compressor(one.compressor(self.entries)).bits(self.entries) / 8 for one in ROUNDED}
        return {one: replace(self, size=size, collective=carrier) for one, size in sizes.items()}

    @cached_property
    def in_training(self) -> Hardware:
        """The same workers and links, with the exchange that ``torch_optimizer`` would use."""
        if self.collective in TRANSPORTS:
            bits = wire_bits(self.bits, self.collective)
            return self if bits == self.bits else self.in_bits(bits)
        direct = self._priced.replace(collective=self.collective).on_transport(DIRECT)
        return replace(self, bandwidth=direct.given["bandwidth"], collective=DIRECT)

    def in_bits(self, bits: int, fragments: int = 1) -> Hardware:
        """A copy whose model has numbers of this length, and is one of so many fragments."""
        return replace(self, size=units.ModelSize.of(math.ceil(self.entries / fragments), bits))

    @property
    def entries(self) -> int:
        """Of the model."""
        return math.ceil(units.size_bytes(self.size) / units.number_bytes(self.size))

    @property
    def bits(self) -> int:
        """Of a number of the model."""
        return round(8 * units.number_bytes(self.size))

    @cached_property
    def _priced(self) -> prices.StepPricer:
        size = units.ModelSize.of(self.entries, self.bits)
        return prices.StepPricer(
            compute=self.compute, latency=self.latency, bandwidth=self.bandwidth, size=size, n=self.n
        )

    def _time_round(self, row: Row, collective: str) -> float:
        compressor = row.compression.compressor(self.entries)
        network = self._priced.replace(compute=row.H * self.compute, compressor=compressor, collective=collective)
        hyper = {"H": 1, "alpha": 0.5, "beta": 0.5, "tau": row.tau, "compressed": OF_DILOCO[row.compression], "adam": 0}
        return network.seconds_at(get_method(_BuiltIn("diloco")), hyper)


def _between_workers(values: float | np.ndarray) -> np.ndarray:
    return values[~np.eye(len(values), dtype=bool)] if isinstance(values, np.ndarray) else np.array([values])

"""The two ways in which real training exchanges its vectors: the collectives "direct" and "gloo".

Both gather compressed messages, so a worker sends n - 1 of them.  Both all-reduce whole vectors, so it sends
2 (n - 1)/n of one.  Every worker takes the server's steps itself.  If the bytes take the time S, an average takes

    direct:  S + lat for a gather, and S + 2 lat for an all-reduce;
    gloo:    max(S + 2 lat, S/2 + 2 (n - 1) r lat).

"direct" is the exchange of ``torch_optimizer``, which sends straight to each reader.  "gloo" stands for all_gather and
all_reduce of torch.distributed.  These go round a ring, and every hop first waits for the reader to be ready.  One
segment waits while another is sent, and r counts the turns of such pairs.  No number here is fitted to a measurement.
"""

import math
from fractions import Fraction
from typing import NamedTuple

from verify_rates.theory._timeline.tasks.message_sizes import Load

DIRECT, GLOO = "direct", "gloo"
TRANSPORTS = {DIRECT: "the direct exchange of torch_optimizer", GLOO: "PyTorch's collectives on gloo"}
UPLOADS = "uploads"  # no real exchange, but the price of many papers: a server whose replies take no time
FASTEST_LINK = 10e9  # bit/s; the direct exchange keeps enough bytes under way to fill such a link at any latency
GLOO_HOP = 2  # latencies: the reader says that it is ready, and then the data travel
SEGMENT_BITS = 8 * 2**20  # at most, in gloo's all-reduce (allreduce.h)
LEAST_SEGMENTS = 2  # for each worker, in the same place
GLOO_THREADS = 2  # PyTorch runs so many collectives at once


class Duration(NamedTuple):
    """So many times the transfer of a load, and so many latencies."""

    transfers: Fraction
    latencies: int


class Transport(NamedTuple):
    """One of TRANSPORTS among n workers.  Sizes are in bits: ``bits`` of a load, and ``dense`` of a whole vector.

    ``coin`` is the probability with which the step's own coin lets a worker send.  "direct" leaves out zeros.

    >>> Transport("direct", 4).arrival(Load(0, dense=True), 64, 64)
    [Duration(transfers=Fraction(3, 2), latencies=2)]
    """

    name: str
    n: int
    is_blocking: bool = False
    coin: float = 1

    def packs(self, bits: float, dense: float) -> bool:
        """Whether a gather of such messages has fewer bytes than an all-reduce of whole vectors."""
        return self.n * bits < 2 * dense

    def gathers(self, load: Load, bits: float, dense: float) -> bool:
        """Whether the load goes as it is to each other worker."""
        is_pair = self.name == DIRECT and self.n == 2  # an all-reduce would have the same bytes, and two latencies
        return is_pair or load.one_by_one or (load.is_packed and self.packs(bits, dense * (load.part or 1)))

    def copies(self, load: Load, bits: float, dense: float) -> Fraction:
        """What the busiest worker sends for an average, as a multiple of the load."""
        if self.gathers(load, bits, dense):
            return (self.n - 1) * self._heads(load, among=self.n)
        unpacked = Fraction(dense * (load.part or 1)) / Fraction(bits) if load.is_packed else 1
        return Fraction(2 * (self.n - 1), self.n) * unpacked * self._heads(load, among=self.n)

    def mean_copies(self, load: Load, bits: float, dense: float) -> Fraction:
        """The same for an average worker.  In an all-reduce, one with tails still returns its piece of the sum."""
        share = self._heads(load, among=1) / self._heads(load, among=self.n)
        return self.copies(load, bits, dense) * (share if self.gathers(load, bits, dense) else (1 + share) / 2)

    def _heads(self, load: Load, among: int) -> Fraction:
        """The chance that one of so many workers has the load to send."""
        return Fraction(1) if load.chance == 1 else self.any_heads(among)

    def any_heads(self, among: int) -> Fraction:
        """The same for a load that follows the coins."""
        if self.name != DIRECT or self.coin == 1:
            return Fraction(1)
        return Fraction(f"{-math.expm1(among * math.log1p(-self.coin)):.6g}")  # it stands in formulas

    def hold(self, load: Load, bits: float, dense: float) -> list[Duration]:
        """An average holds the link for the longest of these times."""
        return self.arrival(load, bits, dense) if self.is_blocking else [Duration(self.copies(load, bits, dense), 0)]

    def arrival(self, load: Load, bits: float, dense: float) -> list[Duration]:
        """Its result is there after the longest of these times."""
        copies, gathers, others = self.copies(load, bits, dense), self.gathers(load, bits, dense), self.n - 1
        if self.name == DIRECT:
            phases = 1 if gathers else 2
            return [Duration(copies, phases * others if self.is_blocking else phases)]
        piece = copies * Fraction(bits) / (2 * others)
        turns = 1 if gathers else max(LEAST_SEGMENTS, math.ceil(piece / SEGMENT_BITS))
        return [Duration(copies, GLOO_HOP), Duration(copies / 2, GLOO_HOP * others * turns)]

"""How often to exchange, in how many bits, and with overlap or not.  The advice rests on the network alone.

Rare exchanges, short numbers and overlap all keep the workers busy, and each may cost steps.  So the advice is the
mildest way that keeps them busy with rounds of at most ``LONGEST_ROUND`` batches: waiting comes before overlap, and
more bits before fewer, with 4 bits last.  If every way needs longer rounds, it is the mildest of the quickest ones.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

LONGEST_ROUND = 32  # batches
NEARLY = 1.25  # times the shortest round; a harsher way must gain more than this
FEW_BITS = 4


@dataclass(frozen=True)
class Way:
    """A way to exchange: the bits of a number, with overlap or not, and the batches between two exchanges."""

    bits: int
    overlaps: bool
    batches: int


@dataclass(frozen=True)
class Advice:
    """A way to exchange, and what it gains.

    Attributes
    ----------
    batches, seconds : between two exchanges.
    share, plain_share : of the time spent computing; the second if workers wait for a whole vector after every batch.
    """

    batches: int
    seconds: float
    bits: int
    overlaps: bool
    share: float
    plain_share: float


@dataclass(frozen=True)
class Stage:
    """A way to exchange, and the share of the time that the workers then spend computing."""

    way: Way
    share: float


@dataclass(frozen=True)
class Reordering:
    """What another order of the ring would gain.

    Attributes
    ----------
    places : in that order.
    way : it uses the ring, and keeps the workers busy in that order.
    batches_as_given : what the same bits and overlap need in the given order.
    advised_bits : those of the advice, which uses no ring.
    """

    places: tuple[str, ...]
    way: Way
    batches_as_given: int
    advised_bits: int


def mildest(ways: Sequence[Way]) -> Way | None:
    """The one that is advised, of ways that have just enough batches to keep the workers busy.

    >>> mildest([Way(16, False, 305), Way(16, True, 34), Way(8, True, 18), Way(4, True, 10)])
    Way(bits=8, overlaps=True, batches=18)
    >>> mildest([Way(16, True, 110), Way(8, True, 105), Way(4, True, 100)]).bits  # the latency decides
    16
    """
    if not ways:
        return None
    shortest = min(way.batches for way in ways)
    longest = max(LONGEST_ROUND, NEARLY * shortest)
    return min((way for way in ways if way.batches <= longest), key=_harshness)


def _harshness(way: Way) -> tuple[bool, bool, int]:
    return way.bits <= FEW_BITS, way.overlaps, -way.bits

"""How often to exchange, in how many bits, and with overlap or not.  The advice rests on the network alone.

Where DDP keeps the workers busy, it stays.  On a somewhat slower link, a few local steps make up for the wait, and
plain averaging does best.  On any other, the workers go on for the tau steps that an average travels, and then mix it
into their weights.  A round has max(16, 2 tau) steps.
The model then travels in fragments, one after the other, and each is late by only its own time on the way.
docs/reference/planner.md has the runs on which this rests.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

SHORT_ROUND = 8  # with fewer local steps, the outer momentum and Adam's together are unstable on a parabola
LEAST_OVERLAPPED_ROUND = 16  # local steps
LONGEST_ROUND = 32  # batches, if the workers wait; beyond it fewer bits are preferred
FRAGMENTS = (1, 2, 4, 8, 16)
SHORT_DELAY = 2  # steps; further fragments could gain only one
NEARLY = 1.25  # times the shortest round; a harsher way must gain more than this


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
    delay : the batches that a worker computes while the average of a fragment travels.
    fragments : the parts of the model, which are sent in turn.
    keeps_ddp : the gradients of every step are averaged by PyTorch's DDP.
    """

    batches: int
    seconds: float
    bits: int
    overlaps: bool
    share: float
    plain_share: float
    delay: int = 0
    fragments: int = 1
    keeps_ddp: bool = False

    @property
    def message(self) -> str:
        """What is sent, in words."""
        return f"{self.bits} bits" + f" and {self.fragments} fragments" * (self.fragments > 1)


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


def choose_way(ways: Sequence[Way], accumulate: int = 1) -> Way | None:
    """The one that is advised, of ways that have just enough batches to keep the workers busy.

    >>> choose_way([Way(16, False, 305), Way(16, True, 34), Way(8, True, 18)])
    Way(bits=8, overlaps=True, batches=18)
    >>> choose_way([Way(16, True, 110), Way(8, True, 105)]).bits  # the latency decides
    16
    >>> choose_way([Way(32, False, 12), Way(16, False, 6), Way(16, True, 1)])
    Way(bits=16, overlaps=False, batches=6)
    """
    brief_waits = [way for way in ways if not way.overlaps and way.batches < SHORT_ROUND * accumulate]
    candidates = brief_waits or [way for way in ways if way.overlaps] or ways
    if not candidates:
        return None
    longest = NEARLY * min(way.batches for way in candidates)
    if not candidates[0].overlaps:
        longest = max(longest, LONGEST_ROUND)
    return max((way for way in candidates if way.batches <= longest), key=lambda way: way.bits)


def with_whole_round(way: Way, accumulate: int, delay_of: Callable[[int], int]) -> tuple[Way, int]:
    """Lengthen an overlapped round, so that the link is idle for half of it, and choose the number of fragments.

    ``delay_of`` gives the delay in so many fragments.  Each must arrive before the next one leaves, as torchft demands.

    >>> with_whole_round(Way(8, True, 15), 1, lambda fragments: -(-15 // fragments))
    (Way(bits=8, overlaps=True, batches=32), 8)
    """
    batches = max(LEAST_OVERLAPPED_ROUND * accumulate, 2 * way.batches)
    fitting = [count for count in FRAGMENTS if count * (delay_of(count) + accumulate) <= batches]
    fragments = min(fitting, key=lambda count: max(delay_of(count), SHORT_DELAY * accumulate))
    multiple = fragments * accumulate
    return replace(way, batches=multiple * round(batches / multiple)), fragments

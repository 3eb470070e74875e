"""The share of the time that workers spend computing.  It needs no assumption on the function that is minimised."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache

from verify_rates.theory._choose.layout import Table
from verify_rates.theory._choose.pace import Network
from verify_rates.theory._choose.rows import AVERAGING, ROUNDED, Compression, _diloco
from verify_rates.theory._letters import units

HALF = 16  # bits; a model with longer numbers is also timed with these
MOSTLY = 0.9
ALL_THE_TIME = 1 - 1e-9  # up to rounding
MAX_LENGTH = 10**9  # of a round; a search for the least one ends there


@dataclass(frozen=True)
class Exchange:
    """One way to average the models.

    Attributes
    ----------
    message : what is sent, such as "8 bits".
    overlaps : the workers go on computing, and apply the average one round late.
    shares : of the time spent computing, for each H of the plan.
    mostly_from, hidden_from : the least H with a share of 90 %, and of 100 %; None if there is none.
    """

    message: str
    overlaps: bool
    shares: tuple[float, ...]
    mostly_from: int | None
    hidden_from: int | None


@dataclass(frozen=True)
class Utilisation:
    """The exchanges, with their shares at these numbers of local steps."""

    lengths: tuple[int, ...]
    exchanges: tuple[Exchange, ...]

    def blocks(self) -> Iterator[str | Table]:
        """The table with its heading.  It has one line for each message."""
        yield "Time spent computing, without / with overlap, for any model of this size (H local steps in a round):"
        waiting = [exchange for exchange in self.exchanges if not exchange.overlaps]
        overlapping = [exchange for exchange in self.exchanges if exchange.overlaps]
        header = ["message", *(f"H = {H}" for H in self.lengths), "90 % from H", "overlap hides the link from"]
        yield Table(header, list(map(_cells, waiting, overlapping)))


def _cells(waiting: Exchange, overlapping: Exchange) -> list[str]:
    pairs = zip(waiting.shares, overlapping.shares, strict=True)
    shares = [f"{percent(without).removesuffix(' %')} / {percent(with_overlap)}" for without, with_overlap in pairs]
    mostly = f"{waiting.mostly_from or 'never'} / {overlapping.mostly_from or 'never'}"
    hidden = f"H = {overlapping.hidden_from}" if overlapping.hidden_from else "never"
    return [waiting.message, *shares, mostly, hidden]


def percent(share: float) -> str:
    """Rounded down, so that 100 % means a hidden link.

    >>> percent(0.9996), percent(1 - 1e-12), percent(0.0396)
    ('99 %', '100 %', '3.9 %')
    """
    tenths = math.floor(1000 * share / ALL_THE_TIME)
    return f"{tenths // 10} %" if tenths >= 100 else f"{tenths / 10:g} %"


def utilisation(network: Network, lengths: Sequence[int]) -> Utilisation:
    """For the model's own numbers, for shorter ones and for top-k, each without and with overlap."""
    shorter = [one for one in ROUNDED if (one.bits or 0) < network.bits]
    messages = {f"{network.bits} bits": (network, Compression.NONE)}
    if network.bits > HALF:
        halved = replace(network, size=units.model_bytes(network.size) * HALF / network.bits)
        messages[f"{HALF} bits"] = halved, Compression.NONE
    messages |= {str(one): (network, one) for one in (*shorter, Compression.TOP_K)}
    exchanges = (
        _exchange(message, *carried, overlaps, lengths)
        for overlaps in (False, True)
        for message, carried in messages.items()
    )
    return Utilisation(tuple(lengths), tuple(exchanges))


def _exchange(
    message: str, network: Network, compression: Compression, overlaps: bool, lengths: Sequence[int]
) -> Exchange:
    @cache
    def seconds(H: int) -> float:
        return network.seconds_per_step(_diloco(H, AVERAGING, int(overlaps), compression))

    def share(H: int) -> float:
        return min(1.0, network.compute / seconds(H)) if seconds(H) else 1.0

    if not network.compute:
        return Exchange(message, overlaps, tuple(map(share, lengths)), None, None)
    steps_a_round = seconds(1) / network.compute  # the time of the shortest round, in steps
    if overlaps:
        mostly = least_length(lambda H: share(H) >= MOSTLY * ALL_THE_TIME, MOSTLY * steps_a_round)
        hidden = least_length(lambda H: share(H) >= ALL_THE_TIME, steps_a_round)
    else:
        mostly = least_length(lambda H: share(H) >= MOSTLY * ALL_THE_TIME, (steps_a_round - 1) * MOSTLY / (1 - MOSTLY))
        hidden = 1 if share(1) >= ALL_THE_TIME else None
    return Exchange(message, overlaps, tuple(map(share, lengths)), mostly, hidden)


def least_length(suffices: Callable[[int], bool], guess: float) -> int | None:
    """The least H that suffices.  A right guess takes two time lines."""
    high = max(1, math.ceil(min(guess, MAX_LENGTH) * ALL_THE_TIME))
    low = high - 1
    while not suffices(high):
        if high >= MAX_LENGTH:
            return None
        low, high = high, 2 * high
    if low and suffices(low):
        low, high = 0, low
    while high - low > 1:
        middle = (low + high) // 2
        low, high = (low, middle) if suffices(middle) else (middle, high)
    return high

"""The share of the time that workers spend computing.  It needs no assumption on the function that is minimised.

The share is the compute time of a batch over the seconds of a step.  If H local steps take c each and their average
takes T, that is about ``H c/(H c + T)``.  With *overlap* the workers compute during the transfer, so the share reaches
1 at about ``H = T/c``: the link is *hidden*.  ``utilisation`` times each kind of message without and with overlap,
finds the least H for a share of 90 % and of 100 %, and advises one way to exchange.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import pairwise, permutations

import numpy as np

from verify_rates._support.screen import Table, paragraphs, wrapped
from verify_rates.theory._choose.advice import Advice, Way, mildest
from verify_rates.theory._choose.layout import duration
from verify_rates.theory._choose.pace import TWICE_ROUNDED, Network
from verify_rates.theory._choose.rows import AVERAGING, ROUNDED, Compression, _diloco
from verify_rates.theory._letters import units
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._timeline.exchange import table

HALF = 16  # bits; a model with longer numbers is also timed with these
MOSTLY = 0.9
ALL_THE_TIME = 1 - 1e-9  # up to rounding
MOST_COLUMNS = 5  # of shares, in the short answer
MAX_LENGTH = 10**9  # of a round; a search for the least one ends there
RING = "ring"
MOST_REORDERED = 8  # places; all their rings are tried
WORTH_REORDERING = 1.25  # gain in the least bandwidth of the ring

Carried = tuple[Network, Compression]  # a message, as its time is computed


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
    """The exchanges, with their shares at these numbers of local steps.

    Attributes
    ----------
    advice : how often to exchange, in how many bits, and with overlap or not; None if no way keeps the workers busy.
    scope : the model and the network for which all this holds, in words.
    """

    lengths: tuple[int, ...]
    exchanges: tuple[Exchange, ...]
    advice: Advice | None = None
    scope: str = ""

    def __str__(self) -> str:
        """The advice, and the table on which it rests."""
        heading = "Time spent computing, without / with overlap, by the batches between two exchanges:"
        return paragraphs(_in_words(self.advice), [heading, str(self._short_table()), wrapped(self.scope)])

    def _short_table(self) -> Table:
        columns = range(0, len(self.lengths), math.ceil(len(self.lengths) / MOST_COLUMNS))
        rows = []
        for waiting, overlapping in self._pairs():
            message, *shares = _cells(waiting, overlapping)
            rows.append([message, *(shares[k] for k in columns), str(overlapping.hidden_from or "never")])
        return Table(["message", *(str(self.lengths[k]) for k in columns), "overlap hides it from"], rows)

    def _pairs(self) -> Iterator[tuple[Exchange, Exchange]]:
        """Each message without and with overlap."""
        waiting = [exchange for exchange in self.exchanges if not exchange.overlaps]
        return zip(waiting, (exchange for exchange in self.exchanges if exchange.overlaps), strict=True)

    def blocks(self) -> Iterator[str | Table]:
        """The table with its heading.  It has one line for each message."""
        yield "Time spent computing, without / with overlap, for any model of this size (H local steps in a round):"
        header = ["message", *(f"H = {H}" for H in self.lengths), "90 % from H", "overlap hides the link from"]
        yield Table(header, [_cells(*pair) for pair in self._pairs()])


def _in_words(advice: Advice | None) -> Iterator[str]:
    if advice is None:
        yield "The workers mostly wait for the network, however rarely they exchange."
        return
    often = "after every batch" if advice.batches == 1 else f"every {advice.batches:,} batches"
    meanwhile = "keep computing meanwhile" if advice.overlaps else "wait for the average"
    yield f"Exchange {often} ({duration(advice.seconds)}), in {advice.bits} bits, and {meanwhile}."
    plain = f", against {percent(advice.plain_share)} with a plain average after every batch"
    yield f"Workers then compute {percent(advice.share)} of the time{plain * (advice.plain_share < advice.share)}."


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


def utilisation(
    network: Network,
    lengths: Sequence[int],
    *,
    may_overlap: bool = True,
    least_batches: int = 1,
    places: Sequence[str] = (),
) -> Utilisation:
    """For the model's own numbers, for shorter ones and for top-k, each without and with overlap.

    The advised round is a multiple of ``least_batches``.  ``places`` are the names of the workers.
    """
    shorter = [one for one in ROUNDED if (one.bits or 0) < network.bits]
    messages = {f"{network.bits} bits": (network, Compression.NONE)}
    if network.bits > HALF:
        halved = replace(network, size=units.model_bytes(network.size) * HALF / network.bits)
        messages[f"{HALF} bits"] = halved, Compression.NONE
    messages |= {str(one): (network, one) for one in (*shorter, Compression.TOP_K)}
    exchanges = tuple(
        _exchange(message, *carried, overlaps, lengths)
        for overlaps in (False, True)
        for message, carried in messages.items()
    )
    allowed = [exchange for exchange in exchanges if may_overlap or not exchange.overlaps]
    advice = _advice(messages, allowed, least_batches)
    return Utilisation(tuple(lengths), exchanges, advice, _scope(network, places))


def _advice(messages: Mapping[str, Carried], exchanges: Sequence[Exchange], least_batches: int) -> Advice | None:
    """Top-k is never advised, as its cost in steps depends most on the model."""
    ways = {}
    for exchange in exchanges:
        least = exchange.hidden_from if exchange.overlaps else exchange.mostly_from
        if least and exchange.message != Compression.TOP_K:
            bits = int(exchange.message.removesuffix(" bits"))
            batches = least_batches * math.ceil(least / least_batches)
            ways[Way(bits, exchange.overlaps, batches)] = messages[exchange.message]
    if (way := mildest(list(ways))) is None:
        return None
    whole, *_ = messages.values()
    network, _ = whole
    seconds, plain = _seconds(*ways[way], way.overlaps, way.batches), _seconds(*whole, False, 1)
    share, plain_share = (min(1.0, network.compute / step) for step in (seconds, plain))
    return Advice(way.batches, way.batches * seconds, way.bits, way.overlaps, share, plain_share)


def _scope(network: Network, places: Sequence[str]) -> str:
    size = units.with_prefix(units.model_bytes(network.size), "B")
    where = f"in {listed(list(places))}" if places else f"on {network.n} workers"
    return (
        f"This holds for any {size} model with {duration(network.compute)} a batch {where}, "
        f"if compressing takes no time. {' '.join([_how_averaged(network), *_thin_links(network, places)])}"
    )


def _how_averaged(network: Network) -> str:
    if network.collective == TWICE_ROUNDED:
        return "Averages go directly between all pairs."
    way = "go round a ring" if network.collective == RING else f"use the collective {network.collective}"
    return f"Averages {way}, but in 8 or 4 bits directly between all pairs."


def _thin_links(network: Network, places: Sequence[str]) -> Iterator[str]:
    """The link with the least bandwidth, and an order of the places whose ring avoids the thin ones."""
    bandwidth = table(network.bandwidth, "bandwidth", units.bits_per_second)
    if len(places) < 3 or not isinstance(bandwidth, np.ndarray):
        return
    links = {pair: float(bandwidth[pair]) for pair in permutations(range(len(places)), 2)}
    thinnest = min(links, key=links.__getitem__)
    if links[thinnest] == max(links.values()):
        return
    start, end = (places[k] for k in thinnest)
    yield f"The thinnest link is {start} to {end} ({_rate(links[thinnest])})."
    if network.collective != RING or len(places) > MOST_REORDERED:
        return

    def least(ring: Sequence[int]) -> float:
        return min(links[pair] for pair in pairwise([*ring, ring[0]]))

    rings = [(0, *others) for others in permutations(range(1, len(places)))]
    given, best = rings[0], max(rings, key=least)
    if least(best) >= WORTH_REORDERING * least(given):
        order = ", ".join(places[k] for k in best)
        gain = f"from {_rate(least(given))} to {_rate(least(best))}"
        yield f"The order {order} would raise the ring's least bandwidth {gain}."


def _rate(bandwidth: float) -> str:
    return units.with_prefix(float(f"{bandwidth:.3g}"), "bit/s")


def _seconds(network: Network, compression: Compression, overlaps: bool, H: int) -> float:
    """Of a step, in rounds of H steps."""
    return network.seconds_per_step(_diloco(H, AVERAGING, int(overlaps), compression))


def _exchange(
    message: str, network: Network, compression: Compression, overlaps: bool, lengths: Sequence[int]
) -> Exchange:
    seconds = cache(partial(_seconds, network, compression, overlaps))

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

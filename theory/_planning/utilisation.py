"""The share of the time that workers spend computing.  It needs no assumption on the function that is minimised.

The share is the compute time of a batch over the seconds of a step.  If H local steps take c each and their average
takes T, that is about ``H c/(H c + T)``.  With *overlap* the workers compute during the transfer, so the share reaches
1 at about ``H = T/c``: the link is *hidden*.  ``utilisation`` times each kind of message without and with overlap,
finds the least H for a share of 90 % and of 100 %, and advises one way to exchange.  The advice is always for the
exchange of ``torch_optimizer``, so that it can be run.  The table is for the collective that the user has named.
"""

import math
from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from decimal import ROUND_FLOOR
from functools import cache, partial
from itertools import pairwise, permutations
from pathlib import Path
from typing import Unpack

import numpy as np

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates._support.screen import COLUMNS, Table, paragraphs, wrapped
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.theory._notation import units
from verify_rates.theory._planning.advice import Advice, Reordering, Stage, Way, choose_way, with_whole_round
from verify_rates.theory._planning.layout import _rounded, duration, every, in_batches
from verify_rates.theory._planning.outlook import Outlook
from verify_rates.theory._planning.rows import ROUNDED, Compression, Row
from verify_rates.theory._planning.step_times import Hardware
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._timeline.exchange import table, workers_of_a_region
from verify_rates.theory._timeline.transports import DIRECT, TRANSPORTS
from verify_rates.theory._timeline.wire_formats import WIRE_DTYPES, wire_bits

with later():
    from matplotlib.figure import Figure

HALF = 16  # bits; a model with longer numbers is also timed with these
MOSTLY = 0.9
ALL_THE_TIME = 1 - 1e-9  # up to rounding
MOST_COLUMNS = 5  # of shares, in the short answer
MAX_LENGTH = 10**9  # of a round; a search for the least one ends there
RING = "ring"
MOST_REORDERED = 8  # places; all their rings are tried
WORTH_REORDERING = 1.25  # gain in the least bandwidth of the ring

Carried = tuple[Hardware, Compression]  # a message, as its time is computed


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
    ways : for each number of bits, without and with overlap, the fewest batches that keep the workers busy.
    stages : from a full exchange after every batch to the advice, with one change at a time.
    reordering : what another order of the ring would gain; None if no better one was found.
    outlook : the time and the traffic of a whole training with the advice.
    """

    lengths: tuple[int, ...]
    exchanges: tuple[Exchange, ...]
    advice: Advice | None = None
    scope: str = ""
    ways: tuple[Way, ...] = ()
    stages: tuple[Stage, ...] = ()
    reordering: Reordering | None = None
    outlook: Outlook | None = None

    def __str__(self) -> str:
        """The advice, and the table on which it rests."""
        heading = "Share of the time spent computing, without / with overlap (computing during an exchange):"
        return paragraphs(map(wrapped, self._sentences()), [heading, self._short_table(), wrapped(self.scope)])

    def plot(self, path: str | Path | None = None, **style: Unpack[views._Style]) -> Figure:
        """The advice, what each part of it gains, and its alternatives; also written to ``path`` if given."""
        return views.figure(self, path, style=style)

    def _sentences(self) -> Iterator[str]:
        """The advice, its gain, and that of another order of the ring."""
        advice = self.advice
        if advice is None:
            yield "The workers mostly wait for the network, however rarely they exchange updates."
            return
        if advice.keeps_ddp:
            yield "Keep DDP: on these links, it keeps the workers busy."
            yield f"They compute {percent(advice.share)} of the time, so local steps could save little."
            yield from self.outlook.sentences() if self.outlook else ()
            return
        meanwhile = "keep computing meanwhile" if advice.overlaps else "wait for them to arrive"
        interval = f"{every(advice.batches)} ({duration(advice.seconds)})"
        yield f"Exchange updates {interval}, in {advice.message}, and {meanwhile}."
        plain = f"; waiting for a full exchange after each batch gives {percent(advice.plain_share)}"
        is_gain = percent(advice.plain_share) != percent(advice.share)
        yield f"Workers then compute {percent(advice.share)} of the time{plain * is_gain}."
        yield from self.outlook.sentences() if self.outlook else ()
        if not advice.overlaps and advice.batches > 1 and any(way.overlaps for way in self.ways):
            yield "Overlap would save the wait, but we avoid it, since late updates need longer rounds."
        if self.reordering:
            yield _gain_in_words(self.reordering)

    def _short_table(self) -> str:
        """It has the numbers that save time, and leaves out columns of shares until it fits the screen."""
        pairs = [pair for pair in self._pairs() if pair[0].message != Compression.TOP_K]
        pairs[1:] = [pair for longer, pair in pairwise(pairs) if pair[0].shares > longer[0].shares]
        for stride in range(math.ceil(len(self.lengths) / MOST_COLUMNS), len(self.lengths) + 1):
            rows = []
            for waiting, overlapping in pairs:
                message, *shares, _, _ = _cells(waiting, overlapping)
                hidden = in_batches(overlapping.hidden_from) if overlapping.hidden_from else "never"
                rows.append([f"in {message}", *shares[::stride], hidden])
            text = str(Table(["exchange every", *map(in_batches, self.lengths[::stride]), "100 % from"], rows))
            if max(map(len, text.splitlines())) <= COLUMNS:
                break
        return text

    def _pairs(self) -> Iterator[tuple[Exchange, Exchange]]:
        """Each message without and with overlap."""
        waiting = [exchange for exchange in self.exchanges if not exchange.overlaps]
        return zip(waiting, (exchange for exchange in self.exchanges if exchange.overlaps), strict=True)

    def blocks(self) -> Iterator[str | Table]:
        """The table with its heading.  It has one line for each message."""
        yield "Time spent computing, without / with overlap, for any model of this size (H local steps in a round):"
        header = ["message", *(f"H = {H}" for H in self.lengths), "90 % from H", "overlap hides the link from"]
        yield Table(header, [_cells(*pair) for pair in self._pairs()])


def _gain_in_words(reordering: Reordering) -> str:
    way = reordering.way
    how = f"in {way.bits} bits{'' if way.overlaps else ' without overlap'}"
    gain = f"{how} {every(way.batches)} instead of every {reordering.batches_as_given:,}"
    return f"In the order {', '.join(reordering.places)}, a ring could exchange {gain}."


def _cells(waiting: Exchange, overlapping: Exchange) -> list[str]:
    pairs = zip(waiting.shares, overlapping.shares, strict=True)
    shares = [f"{percent(without).removesuffix(' %')} / {percent(with_overlap)}" for without, with_overlap in pairs]
    mostly = f"{waiting.mostly_from or 'never'} / {overlapping.mostly_from or 'never'}"
    hidden = f"H = {overlapping.hidden_from}" if overlapping.hidden_from else "never"
    return [waiting.message, *shares, mostly, hidden]


def percent(share: float) -> str:
    """Rounded down, so that 100 % means a hidden link.

    >>> percent(0.9996), percent(1 - 1e-12), percent(0.0396), percent(0.00058)
    ('99 %', '100 %', '3.9 %', '0.05 %')
    """
    if 0 < share < 0.001 * ALL_THE_TIME:
        return f"{_rounded(100 * share, ROUND_FLOOR, 1)} %"
    tenths = math.floor(1000 * share / ALL_THE_TIME)
    return f"{tenths // 10} %" if tenths >= 100 else f"{tenths / 10:g} %"


def utilisation(
    network: Hardware,
    lengths: Sequence[int],
    *,
    may_overlap: bool = True,
    least_batches: int = 1,
    places: Sequence[str] = (),
) -> Utilisation:
    """For the model's own numbers, for shorter ones and for top-k, each without and with overlap.

    The advised round is a multiple of ``least_batches``.  ``places`` are the names of the workers.
    """
    messages = _messages(network)
    exchanges = tuple(
        _exchange(message, *carried, overlaps, lengths)
        for overlaps in (False, True)
        for message, carried in messages.items()
    )
    if network.in_training is not network:
        messages = _messages(network.in_training)
    ways = _ways(network.in_training, messages, may_overlap, least_batches)
    shares = Utilisation(tuple(lengths), exchanges, scope=_scope(network, places), ways=ways)
    if (shortest := choose_way(ways, least_batches)) is None:
        return shares
    if with_ddp := _keeping_ddp(network.in_training, least_batches):
        return replace(shares, advice=with_ddp)

    @cache
    def delay_of(fragments: int) -> int:
        fragment = network.in_training.in_bits(shortest.bits, fragments)
        return _busy_from(fragment, Compression.NONE, True, least_batches) or shortest.batches

    way, fragments = with_whole_round(shortest, least_batches, delay_of) if shortest.overlaps else (shortest, 1)
    plain = Way(network.in_training.bits, False, 1)
    changes = dict.fromkeys([plain, replace(plain, batches=way.batches), replace(way, overlaps=False), way])
    seconds = {one: _seconds(*messages[f"{one.bits} bits"], one.overlaps, one.batches) for one in changes}
    stages = tuple(Stage(one, min(1.0, network.compute / step)) for one, step in seconds.items())
    advice = Advice(way.batches, way.batches * seconds[way], way.bits, way.overlaps, stages[-1].share, stages[0].share)
    if way.overlaps:
        advice = replace(advice, delay=delay_of(fragments), fragments=fragments)
    reordering = _reordering(network, places, way, least_batches)
    return replace(shares, advice=advice, stages=stages, reordering=reordering)


def _keeping_ddp(network: Hardware, accumulate: int) -> Advice | None:
    """None unless DDP keeps the workers busy.  Where it does not, every other advice is faster."""
    seconds = network.seconds_with_ddp(accumulate)
    share, plain_share = accumulate * network.compute / seconds, network.compute / (network.compute + network.travel)
    if share < MOSTLY * ALL_THE_TIME:
        return None
    return Advice(accumulate, seconds, network.bits, False, share, plain_share, keeps_ddp=True)


def _messages(network: Hardware) -> dict[str, Carried]:
    """The model's own numbers, the shorter ones that its collective can carry, and top-k."""
    carried = [one for one in ROUNDED if one.bits and wire_bits(one.bits, network.collective) == one.bits]
    shorter = [one for one in carried if (one.bits or 0) < network.bits]
    messages = {f"{wire_bits(network.bits, network.collective)} bits": (network, Compression.NONE)}
    if network.bits > HALF:
        messages[f"{HALF} bits"] = network.in_bits(HALF), Compression.NONE
    return messages | {str(one): (network, one) for one in (*shorter, Compression.TOP_K)}


def _ways(network: Hardware, messages: dict[str, Carried], may_overlap: bool, least: int) -> tuple[Way, ...]:
    """For the formats of ``wire_dtype``, with multiples of ``least`` batches.

    A quantiser takes twice the memory and 8 times the CPU time, and the steps that top-k costs depend on the model.
    """
    formats = {wire_bits(bits, network.collective) for bits in WIRE_DTYPES if bits < network.bits}
    ways = []
    for bits in sorted({network.bits, *formats}, reverse=True):
        for overlaps in (False, True) if may_overlap else (False,):
            batches = _busy_from(*messages[f"{bits} bits"], overlaps, least)
            if batches:
                ways.append(Way(bits, overlaps, batches))
    return tuple(ways)


def _busy_from(network: Hardware, compression: Compression, overlaps: bool, least: int) -> int | None:
    """The shortest round that keeps the workers busy, among the multiples of ``least`` batches."""
    exchange = _exchange("", network, compression, overlaps, ())
    batches = exchange.hidden_from if overlaps else exchange.mostly_from
    return batches and least * math.ceil(batches / least)


def _reordering(network: Hardware, places: Sequence[str], advised: Way, least: int) -> Reordering | None:
    """The gain of the widest ring, for the advised bits or else for the fewest that go round a ring."""
    order = _widest_ring(network) if places else None
    if order is None:
        return None
    among = np.ix_(order, order)
    latency, bandwidth = (values[among] for values in _link_tables(network))
    bits = max(advised.bits, min(HALF, network.bits))
    rings = network, replace(network, latency=latency, bandwidth=bandwidth)
    before, after = (_busy_from(ring.in_bits(bits), Compression.NONE, advised.overlaps, least) for ring in rings)
    if before is None or after is None or after >= before:
        return None
    return Reordering(tuple(places[k] for k in order), Way(bits, advised.overlaps, after), before, advised.bits)


def _widest_ring(network: Hardware) -> tuple[int, ...] | None:
    """The order with the most bandwidth on its thinnest link, and then the least latency; None if it gains little."""
    if network.collective != RING or network.n > MOST_REORDERED:
        return None
    latency, bandwidth = (values.tolist() for values in _link_tables(network))

    def merit(ring: Sequence[int]) -> tuple[float, float]:
        links = list(pairwise([*ring, ring[0]]))
        return min(bandwidth[i][j] for i, j in links), -math.fsum(latency[i][j] for i, j in links)

    rings = [(0, *others) for others in permutations(range(1, network.n))]
    given, best = rings[0], max(rings, key=merit)
    return best if merit(best)[0] >= WORTH_REORDERING * merit(given)[0] else None


def _link_tables(network: Hardware) -> tuple[np.ndarray, np.ndarray]:
    """The latency and the bandwidth from each worker to each other one."""
    latency = table(network.latency, "latency", units.seconds)
    bandwidth = table(network.bandwidth, "bandwidth", units.bits_per_second)
    shape = network.n, network.n
    return np.broadcast_to(latency, shape), np.broadcast_to(bandwidth, shape)


def _scope(network: Hardware, places: Sequence[str]) -> str:
    size = units.with_prefix(units.size_bytes(network.size), "B")
    where = f"in {listed(list(places))}" if places else f"on {network.n} workers"
    model = f"any {size} model in {network.bits} bits that takes {duration(network.compute)} per batch {where}"
    holds = f"This holds for {model}, if compressing takes no time."
    if (rounded := network.in_bits(8)).rounding() > rounded.travel:
        holds = f"This holds for torch_optimizer and {model}. Rounding takes a core {duration(rounded.rounding())}."
    return " ".join([holds, _links_in_words(network, places), _how_averaged(network)]).rstrip()


def _links_in_words(network: Hardware, places: Sequence[str]) -> str:
    latency, bandwidth = network.slowest_link
    _, bandwidths = _link_tables(network)
    links = {pair: bandwidths[pair] for pair in permutations(range(len(places)), 2)}
    if len(set(links.values())) > 1:
        start, end = (places[k] for k in min(links, key=links.__getitem__))
        return f"The lowest bandwidth is {_rate(bandwidth)}, from {start} to {end}."
    delay = f"{1000 * latency:.3g} ms" if latency < 0.5 else duration(latency)
    at_least, at_most = (
        words * isinstance(values, np.ndarray | list | tuple)
        for words, values in (("at least ", network.bandwidth), ("at most ", network.latency))
    )
    return f"The links carry {at_least}{_rate(bandwidth)}, with a latency of {at_most}{delay}."


def _how_averaged(network: Hardware) -> str:
    """A table of links could suggest that a worker sends on all of its links at once."""
    in_turn = ", and a worker sends on one link at a time" * isinstance(network.bandwidth, np.ndarray | list | tuple)
    if network.collective in TRANSPORTS:
        transport = "the direct exchange" if network.collective == DIRECT else TRANSPORTS[network.collective]
        return f"Updates go by {transport}{in_turn}."
    advice = f"The advice is for {TRANSPORTS[DIRECT]}{in_turn}. Only the plan's table"
    if (region := workers_of_a_region(network.collective)) > 1:
        return f"Each region of {region} workers has one such link. {advice} lets a region add its updates first."
    return f"{advice} uses the collective {network.collective}, with an all-to-all for quantised updates."


def _rate(bandwidth: float) -> str:
    return units.with_prefix(round_to_digits(bandwidth, 3), "bit/s")


def _seconds(network: Hardware, compression: Compression, overlaps: bool, H: int) -> float:
    """Of a step, in rounds of H steps."""
    return network.seconds_per_step(Row(H, int(overlaps), compression))


def _exchange(
    message: str, network: Hardware, compression: Compression, overlaps: bool, lengths: Sequence[int]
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
    return bisect_left(range(high), True, low + 1, key=suffices)

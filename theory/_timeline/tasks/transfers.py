"""Build and simulate point-to-point transfers.

Every worker has an out side and an in side per kind of link (full duplex).  A transfer holds the out side of its sender
and the in side of its receiver at the same time, and arrives a latency later.

A collective is written as rounds of moves, each of which sends pieces of a vector.  ``Builder`` turns them into
transfers that know which earlier ones they wait for.  ``play`` times them first in, first out, and ``play_fair`` lets
them share the sides.  ``critical`` finds the chain of waits that ends last.
"""

import heapq
import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from typing import NamedTuple

from verify_rates.errors import UsageError

RULES = {
    "fifo": (
        "first in, first out on every side, in program order; "
        "a transfer holds both sides for bytes/bandwidth, arrives a latency later"
    ),
    "blocking": (
        "first in, first out on every side, in program order; "
        "a transfer holds both sides for bytes/bandwidth plus latency"
    ),
    "fair": (
        "every side shares its time equally among the transfers under way (max-min); "
        "transfers of one pair follow one another"
    ),
}
MOST_TRANSFERS = 200_000  # some seconds of work
MOST_PIECES = (
    5_000_000  # on all workers together; halving and doubling among 2048 stays below, which takes some seconds too
)
CROSS, LOCAL = 0, 1


class Move(NamedTuple):
    """Pieces ``first..last-1`` from one worker to another, which adds them to its own or replaces its own.

    ``only`` names the pieces if they are not consecutive; see :func:`scattered`.
    """

    source: int
    target: int
    first: int
    last: int
    adds: bool
    level: int = CROSS
    only: tuple[int, ...] = ()

    @property
    def pieces(self) -> Sequence[int]:
        return self.only or range(self.first, self.last)


def scattered(source: int, target: int, pieces: Iterable[int]) -> Move:
    """One message with arbitrary pieces, which replace those of the receiver."""
    return Move(source, target, 0, 0, False, only=tuple(pieces))


Side = tuple[str, int]


class Transfer(NamedTuple):
    """A move with its dependencies.  It waits for the arrival of ``after``, and holds the ``sides``."""

    source: int
    target: int
    share: Fraction  # of the size that was asked for
    round: int
    after: tuple[int, ...]
    sides: tuple[Side, ...]
    level: int
    summands: int = 1  # workers whose data are added up in what it carries


class Sent(NamedTuple):
    """A transfer that took place, in seconds from the start."""

    source: int
    target: int
    round: int
    bytes: float
    start: float
    end: float
    arrives: float


@dataclass
class Builder:
    """Turns rounds of moves into transfers, and tracks the pieces that every worker holds.

    A transfer waits for all earlier transfers that wrote the pieces which it sends.

    Parameters
    ----------
    held : (n, pieces) a bit set of the workers whose data are in each piece.
    weight : maps pieces and their number of summands to their share of the size.
    per_node : workers of one node, who share its two sides of the link between nodes.
    overlaps : whether a sum may hold a contribution twice (averages of averages).
    hubs, ports : the last ``hubs`` rows of ``held`` are servers or switches with ``ports`` links.
        Worker i uses link ``i % ports``.
    """

    held: list[list[int]]
    weight: Callable[[Sequence[int], int], Fraction]
    per_node: int = 1
    overlaps: bool = False
    hubs: int = 0
    ports: int = 1
    transfers: list[Transfer] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.writers: list[list[list[int]]] = [[[] for _ in row] for row in self.held]
        self.rounds = 0

    def together(self, moves: Iterable[Move]) -> None:
        """One round: every move carries what its sender held before it."""
        made = [(move, self._transfer(move), [self.held[move.source][p] for p in move.pieces]) for move in moves]
        for move, transfer, values in made:
            self._receive(move, values, len(self.transfers))
            self.transfers.append(transfer)
        self.rounds += 1
        if len(self.transfers) > MOST_TRANSFERS:
            raise UsageError(f"the collective has more than {MOST_TRANSFERS} transfers; take fewer workers or chunks.")

    def _transfer(self, move: Move) -> Transfer:
        own, at = self.writers[move.source], move.pieces
        after = sorted({t for p in at for t in own[p]})
        summed = max(self.held[move.source][p].bit_count() for p in at)
        share = self.weight(at, summed)
        sides = self._sides(move)
        return Transfer(move.source, move.target, share, self.rounds, tuple(after), sides, move.level, summed)

    def _sides(self, move: Move) -> tuple[Side, Side]:
        """The sender's out side and the receiver's in side.  Transfers between nodes use the sides of the nodes."""
        if move.level == CROSS and self.per_node > 1:
            return ("node", move.source // self.per_node), ("into node", move.target // self.per_node)
        return ("link", self._port(move.source, move.target)), ("into", self._port(move.target, move.source))

    def _port(self, own: int, other: int) -> int:
        return own if own < len(self.held) - self.hubs else own + other % self.ports * self.hubs

    def _receive(self, move: Move, values: list[int], number: int) -> None:
        own, writers = self.held[move.target], self.writers[move.target]
        for p, value in zip(move.pieces, values, strict=True):
            if not value:
                raise ArithmeticError(f"worker {move.source} sends piece {p} before it has it")
            if not move.adds:
                own[p], writers[p] = value, [number]
                continue
            if own[p] & value and not self.overlaps:
                raise ArithmeticError(f"piece {p} on worker {move.target} would hold a contribution twice")
            own[p] |= value
            writers[p] = [*writers[p], number]


# --- first in, first out ----------------------------------------------------------------------------------------------


class Played(NamedTuple):
    """The times of all transfers.

    ``cause`` is the transfer that delayed a start: True by its data, False by its sides.
    """

    start: list[float]
    end: list[float]
    arrives: list[float]
    cause: list[tuple[int, bool] | None]

    @property
    def seconds(self) -> float:
        return max(self.arrives)


def play(
    transfers: Sequence[Transfer],
    tx: Sequence[float],
    lat: Sequence[float],
    blocking: bool,
    ready: float | list[float] | tuple[float, ...] = 0,
    free: dict[Side, float] | None = None,
) -> Played:
    """Simulate FIFO transfers in program order.

    Among equal causes, data come before sides, and earlier transfers first.

    Parameters
    ----------
    tx, lat : seconds of every transfer, any numbers.
    ready : when the data are first ready: a moment, or one per worker.
    free : when every side is free; it is updated in place.

    >>> two = [Transfer(0, 1, Fraction(1), 0, (), (0, 3), 0), Transfer(1, 2, Fraction(1), 1, (0,), (2, 5), 0)]
    >>> play(two, [4, 4], [1, 1], blocking=False).arrives
    [5, 10]
    """
    free = {} if free is None else free
    holder: dict[Side, int] = {}
    made = Played([], [], [], [])
    for i, t in enumerate(transfers):
        start, cause = (ready[t.source] if isinstance(ready, (list, tuple)) else ready), None
        for j in t.after:
            if made.arrives[j] > start:
                start, cause = made.arrives[j], (j, True)
        for side in t.sides:
            if side in free and free[side] > start:
                start, cause = free[side], ((holder[side], False) if side in holder else None)
        end = start + tx[i] + lat[i] if blocking else start + tx[i]
        for side in t.sides:
            free[side], holder[side] = end, i
        made.start.append(start)
        made.end.append(end)
        made.arrives.append(end if blocking else end + lat[i])
        made.cause.append(cause)
    return made


def critical(played: Played) -> list[int]:
    """The critical path: the chain of causes that leads to the last arrival."""
    at: int | None = max(range(len(played.arrives)), key=lambda i: (played.arrives[i], -i))
    path = []
    while at is not None:
        path.append(at)
        cause = played.cause[at]
        at = cause[0] if cause else None
    return path[::-1]


def latency_on(path: Sequence[int], played: Played, lat: Sequence[float], blocking: bool) -> float:
    """How much of the time along a critical path is latency; the rest of it is bandwidth."""
    followed = [played.cause[j] for j in path[1:]]
    return sum(
        (lat[i] for i, cause in zip(path, [*followed, None], strict=True) if blocking or cause is None or cause[1]),
        0 * lat[0],
    )


# --- fair sharing -----------------------------------------------------------------------------------------------------


def play_fair(transfers: Sequence[Transfer], tx: Sequence[float], lat: Sequence[float]) -> Played:
    """Simulate max-min fair sharing.  A transfer starts as soon as its data are ready.

    Mathematics: a transfer under way has a share ``s <= 1`` of its sides' time and moves at ``s * bandwidth``; the
    shares are the max-min fair ones among those with a sum of at most 1 on every side.  Transfers of one directed pair
    follow one another.  No max-plus system:
    there is no closed form, and a longer transfer may make the whole shorter.

    >>> two = [Transfer(1, 0, Fraction(1), 0, (), (2, 1), 0), Transfer(2, 0, Fraction(1), 0, (), (4, 1), 0)]
    >>> play_fair(two, [4, 2], [1, 1]).arrives
    [7.0, 5.0]
    """
    return _Sharing(transfers, tx, lat).run()


class _Sharing:
    def __init__(self, transfers: Sequence[Transfer], tx: Sequence[float], lat: Sequence[float]) -> None:
        self.transfers, self.tx, self.lat = transfers, tx, lat
        self.waits = [len(t.after) for t in transfers]
        self.followers: dict[int, list[int]] = defaultdict(list)
        m = len(transfers)
        self.made = Played([0.0] * m, [0.0] * m, [0.0] * m, [None] * m)
        self.next: dict[int, int] = {}
        last: dict[tuple[int, int], int] = {}
        for i, t in enumerate(transfers):
            for j in t.after:
                self.followers[j].append(i)
            if (t.source, t.target) in last:
                self.waits[i] += 1
                self.next[last[t.source, t.target]] = i
            last[t.source, t.target] = i

    def run(self) -> Played:
        now = 0.0
        left: dict[int, float] = {}
        coming = [(0.0, i) for i, waits in enumerate(self.waits) if not waits]
        while left or coming:
            share = self._shares(left) if left else {}
            soonest = min((now + left[i] / share[i] for i in left), default=math.inf)
            then = min(soonest, coming[0][0] if coming else math.inf)
            done = [i for i in left if now + left[i] / share[i] <= then]
            for i in left:
                left[i] = max(0.0, left[i] - (then - now) * share[i])
            now = then
            for i in done:
                del left[i]
                self._finish(i, now, coming)
            while coming and coming[0][0] <= now:
                _, i = heapq.heappop(coming)
                self.made.start[i] = now
                left[i] = float(self.tx[i])
        return self.made

    def _finish(self, i: int, now: float, coming: list[tuple[float, int]]) -> None:
        self.made.end[i], self.made.arrives[i] = now, now + float(self.lat[i])
        freed = [(j, self.made.arrives[i], True) for j in self.followers[i]]
        if i in self.next:
            freed.append((self.next[i], now, False))
        for j, moment, arrived in freed:
            self.waits[j] -= 1
            if moment > self.made.start[j] or self.made.cause[j] is None:  # the latest cause so far
                self.made.start[j], self.made.cause[j] = max(moment, self.made.start[j]), (i, arrived)
            if not self.waits[j]:
                heapq.heappush(coming, (max(self.made.start[j], now), j))

    def _shares(self, under_way: Iterable[int]) -> dict[int, float]:
        """Max-min fair shares: split the most crowded side equally, then repeat with the other transfers."""
        open_, users = set(under_way), defaultdict[Side, set[int]](set)
        room: dict[Side, float] = defaultdict(lambda: 1.0)
        for i in open_:
            for side in self.transfers[i].sides:
                users[side].add(i)
        share: dict[int, float] = {}
        while open_:
            tight = min((side for side in users if users[side]), key=lambda s: (room[s] / len(users[s]), s))
            fair = room[tight] / len(users[tight])
            for i in sorted(users[tight]):
                share[i] = fair
                open_.discard(i)
                for side in self.transfers[i].sides:
                    if side != tight:
                        room[side] -= fair
                        users[side].discard(i)
            users[tight] = set()
        return share

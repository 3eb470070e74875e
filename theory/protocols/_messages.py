"""Simulate collectives message by message, with data and clocks.
The checks compare the papers' formulas with the results.

:mod:`verify_rates.theory._timeline.collectives.algorithms` defines who sends which pieces to whom.
A message of ``w`` words occupies the ports of its sender and its receiver for ``alpha + w*beta``.
A rank may send one message and receive another at the same time.  All times are exact if the numbers are Fractions.
Symbols also work if the ranks are alike.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from itertools import pairwise
from typing import Any

from verify_rates.errors import UsageError
from verify_rates.theory._timeline.collectives.algorithms import binomial, get_algorithm


@dataclass
class RankClocks:
    """The clocks of ``n`` ranks.

    Attributes
    ----------
    n : ranks.
    alpha, beta : seconds per message and seconds per word.
    add : seconds to add a message to the local data, as a function of its words.
    clock : the current time of each rank.
    words, messages : the words and the messages that each rank has sent.
    """

    n: int
    alpha: Any
    beta: Any
    add: Callable[[Any], Any] = lambda words: 0
    clock: list[Any] = field(default_factory=list)
    words: list[Any] = field(default_factory=list)
    messages: list[int] = field(default_factory=list)

    def __post_init__(self) -> None:
        if self.n < 1:
            raise UsageError(f"n must be at least 1, not {self.n!r}.")
        self.clock, self.words, self.messages = ([0] * self.n for _ in range(3))

    @property
    def seconds(self) -> Any:
        """When the last rank is done."""
        return latest(self.clock)

    def together(self, messages: Sequence[tuple[int, int, Any]], adds: bool = False) -> None:
        """Send the messages ``(from, to, words)`` at the same time.
        Each rank sends at most one and receives at most one.
        """
        for side in (0, 1):
            ranks = [m[side] for m in messages]
            if len(set(ranks)) < len(ranks):
                raise UsageError("a port carries one message at a time.")
        ends: dict[int, list[Any]] = {}
        for source, target, words in messages:
            end = (
                latest([self.clock[source], self.clock[target]])
                + self.alpha
                + words * self.beta
                + (self.add(words) if adds else 0)
            )
            self.words[source] += words
            self.messages[source] += 1
            for rank in (source, target):
                ends.setdefault(rank, []).append(end)
        for rank, moments in ends.items():
            self.clock[rank] = latest(moments)


def latest(moments: Sequence[Any]) -> Any:
    """Return the maximum.  Symbols are allowed if they are all equal."""
    return moments[0] if len(set(moments)) == 1 else max(moments)


def pieces(d: int, n: int) -> list[range]:
    """d entries in n consecutive pieces whose lengths differ by at most one."""
    ends = [d * i // n for i in range(n + 1)]
    return [range(a, b) for a, b in pairwise(ends)]


def carry(
    net: RankClocks, name: str, held: Sequence[Sequence[Any]], words: Callable[[Sequence[Any]], Any] = len
) -> list[list[Any]]:
    """Run the named collective, and return what every rank holds at the end.

    Parameters
    ----------
    held : the entries of each rank, in as many pieces as the collective has.
    words : the size of a message, as a function of its entries.

    >>> net = RankClocks(4, alpha=1, beta=1)
    >>> carry(net, "recursive_doubling", [[1], [2], [3], [4]]), net.seconds
    ([[10], [10], [10], [10]], 4)
    """
    found = get_algorithm(name)
    own, parts = [list(row) for row in held], pieces(len(held[0]), found.pieces(net.n, **found.options))
    for moves in found.rounds(net.n, **found.options):
        sent = [(m, own[m.source][parts[m.first].start : parts[m.last - 1].stop]) for m in moves]
        net.together([(m.source, m.target, words(values)) for m, values in sent], adds=any(m.adds for m, _ in sent))
        for m, values in sent:
            at = slice(parts[m.first].start, parts[m.last - 1].stop)
            own[m.target][at] = [a + b for a, b in zip(own[m.target][at], values, strict=True)] if m.adds else values
    return own


def ring_all_reduce(net: RankClocks, vectors: Sequence[Sequence[Any]]) -> list[list[Any]]:
    """Sum over the ranks by reduce-scatter and all-gather on a ring; chunks differ by at most one word.

    >>> net = RankClocks(2, alpha=1, beta=1)
    >>> ring_all_reduce(net, [[1, 2], [3, 4]]), net.seconds
    ([[4, 6], [4, 6]], 4)
    """
    return carry(net, "ring", vectors)


def ring_numbers(n: int, d: int) -> Fraction:
    """Run a ring all-reduce of d numbers.  Return how many numbers a worker sends on average.

    >>> ring_numbers(4, 10)
    Fraction(15, 1)
    """
    net, vectors = RankClocks(n, 0, 0), [[n**i * (j + 1) for j in range(d)] for i in range(n)]
    assert all(row == [sum(column) for column in zip(*vectors, strict=True)] for row in ring_all_reduce(net, vectors))
    return Fraction(sum(net.words), n)


def ring_share(name: str, n: int) -> Fraction:
    """The share of the whole vector that rank 0 receives in a collective of n pieces, counted over its messages."""
    return Fraction(sum(m.last - m.first for moves in get_algorithm(name).rounds(n) for m in moves if m.target == 0), n)


def all_gather(net: RankClocks, items: Sequence[list[Any]], width: int) -> list[list[Any]]:
    """Give every rank all items by recursive doubling.  An item has ``width`` words.

    >>> net = RankClocks(4, alpha=1, beta=1)
    >>> all_gather(net, [["a"], ["b"], ["c"], ["d"]], 1)[2], net.seconds
    (['a', 'b', 'c', 'd'], 5)
    """
    held = [[item if i == j else [] for j in range(net.n)] for i, item in enumerate(items)]
    gathered = carry(net, "doubling_all_gather", held, lambda values: width * sum(map(len, values)))
    return [[x for part in row for x in part] for row in gathered]


def tree_reduce(
    net: RankClocks, items: Sequence[Any], merge: Callable[[Any, Any], Any], words: Callable[[Any], int]
) -> Any:
    """Binomial tree to rank 0: in round r a rank whose number is a multiple of 2**(r+1) merges what its partner sends.

    >>> net = RankClocks(4, alpha=1, beta=0)
    >>> tree_reduce(net, [1, 2, 3, 4], lambda a, b: a + b, lambda v: 1), net.seconds
    (10, 2)
    """
    _power_of_two(net.n)
    held = list(items)
    for pairs in binomial(net.n):
        net.together([(source, target, words(held[source])) for source, target in pairs])
        for source, target in pairs:
            held[target] = merge(held[target], held[source])
    return held[0]


def broadcast(net: RankClocks, words: int) -> None:
    """Binomial tree from rank 0.

    >>> net = RankClocks(8, alpha=1, beta=1)
    >>> broadcast(net, 4), net.seconds
    (None, 15)
    """
    _power_of_two(net.n)
    carry(net, "broadcast", [[0]] * net.n, lambda values: words)


def _power_of_two(n: int) -> None:
    if n & (n - 1):
        raise UsageError(f"the number of ranks must be a power of two here, not {n}.")

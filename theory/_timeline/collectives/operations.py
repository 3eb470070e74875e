"""What a collective must achieve.  A new operation is one entry of ``GOALS``."""

from collections.abc import Callable
from fractions import Fraction
from typing import NamedTuple

Held = list[list[int]]  # for every worker and piece: the workers whose data are in it, as bits


class Goal(NamedTuple):
    """An operation among n workers."""

    bus: Callable[[int], Fraction]  # bus bandwidth over algorithm bandwidth (nccl-tests, PERFORMANCE.md)
    done: Callable[
        [Held, int], bool
    ]  # whether the workers have their results; the second argument has the bits of all workers
    has: Callable[[int, int], bool] = lambda worker, piece: True  # at the start


def _one(n: int) -> Fraction:
    return Fraction(1)


def _others(n: int) -> Fraction:
    return Fraction(n - 1, n)


GOALS = {
    "all_reduce": Goal(lambda n: 2 * _others(n), lambda held, everyone: all(set(row) == {everyone} for row in held)),
    "all_gather": Goal(
        _others, lambda held, _: all(mask == 1 << p for row in held for p, mask in enumerate(row)), lambda i, p: i == p
    ),
    "reduce_scatter": Goal(
        _others, lambda held, everyone: all(everyone in line for line in (*held, *zip(*held, strict=True)))
    ),
    "reduce": Goal(_one, lambda held, everyone: set(held[0]) == {everyone}),
    "broadcast": Goal(_one, lambda held, _: all(all(row) for row in held), lambda i, p: i == 0),
    # piece p of worker i is meant for worker i + p
    "all_to_all": Goal(
        _others,
        lambda held, _: all(m == 1 << (i - p) % len(held) for i, row in enumerate(held) for p, m in enumerate(row)),
    ),
    "exchange": Goal(_one, lambda held, _: True),
}

"""A local search along one line, such as that of the logarithm of a step size."""

from collections.abc import Callable, Iterable


def climbed(
    is_better: Callable[[float, float], bool], place: float, strides: Iterable[float], ends: tuple[float, float]
) -> float:
    """Move by each stride, and then against it, for as long as ``is_better(next place, place)``.

    >>> climbed(lambda a, b: abs(a - 2.6) < abs(b - 2.6), 0.0, (1, 0.5), ends=(-8, 8))
    2.5
    """
    for stride in strides:
        for move in (stride, -stride):
            while ends[0] <= place + move <= ends[1] and is_better(place + move, place):
                place += move
    return place


def surveyed(
    is_better: Callable[[float, float], bool], place: float, stride: float, reach: int, ends: tuple[float, float]
) -> float:
    """Return the best place on a grid, which grows until it has ``reach`` worse places on each side of the best.

    Unlike a climb, this crosses flat stretches.

    >>> surveyed(lambda a, b: (a == 6) > (b == 6), 0, stride=2, reach=3, ends=(-8, 8))
    6
    """
    best = place
    for move in (stride, -stride):
        other = place + move
        while ends[0] <= other <= ends[1] and abs(other - best) <= reach * stride:
            if is_better(other, best):
                best = other
            other += move
    return best

"""Run a step function on functions of one variable.

Fractions stay exact, so a reader can check a counterexample by hand.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.method import get_method
from verify_rates.solvers.words import Kind, World

with later():
    import numpy as np

Map = Callable[[Any], Any]


@dataclass
class Line(World):
    """A shared value is a number, and a per-worker value is an array of numbers. Gossip is the exact average."""

    slopes: Sequence[Map]
    compressor: Map
    reading = "a run on a line"

    def grad(self, x: Any) -> Any:
        return np.array([slope(at) for slope, at in zip(self.slopes, self.spread(x), strict=True)], object)

    def mean(self, v: Any) -> Any:
        return sum(v) / len(v)

    def spread(self, v: Any) -> Any:
        return np.full(len(self.slopes), v, object)

    def gossip(self, v: Any) -> Any:
        return self.spread(self.mean(v))

    def compress(self, v: Any) -> Any:
        return np.array([self.compressor(entry) for entry in v], object)

    def delay(self, q: tuple[Any, ...], v: Any) -> tuple[tuple[Any, ...], Any]:
        arrived, *waiting = (*q, v)
        return tuple(waiting), arrived


def run_on_line(
    name: str, hyper: Mapping[str, Any], slopes: Sequence[Map], start: Any, steps: int, compressor: Map = lambda v: v
) -> list[Any]:
    """All states of a run. ``slopes`` are the workers' derivatives, and ``start`` is a number or a state.

    >>> run_on_line("gd", {"gamma": 0.5}, [lambda x: x], 1.0, 2)[-1].x
    0.25
    """
    method, world = get_method(name), Line(slopes, compressor)

    def zeros(kind: Kind) -> Any:
        zero = 0 if kind in (Kind.SHARED, Kind.SHARED_QUEUE) else world.spread(0)
        return (zero,) * hyper.get("tau", 0) if kind.is_queue else zero

    if not isinstance(start, method.state):
        start = method.initial(world, start, zeros)
    states = [start]
    for t in range(steps):
        states.append(method.step(states[-1], world, method.hyper(**hyper), t))
    return states

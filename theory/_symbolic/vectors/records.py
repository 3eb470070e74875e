"""The types of what a user defines: states, hyper-parameters, measures and steps."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from verify_rates.solvers.words import Kind

type State = NamedTuple  # a field is a vector, or a queue of vectors
type Hyper = NamedTuple  # a field is a number, a list of numbers, or a function of t
# A step and a measure run in every world, on that world's own vectors and scalars.
type Step = Callable[..., State]
type Measure = Callable[..., Any]
type PlainData = dict[str, Any]  # what JSON holds


def across_states[Value](merge: Callable[[Sequence[Value]], Value], states: Sequence[State]) -> State:
    """The state in which every vector merges the vectors that these states have in its place."""

    def field(values: tuple[Any, ...]) -> object:
        if isinstance(values[0], tuple):  # a queue
            return tuple(map(merge, zip(*values, strict=True)))
        return merge(values)

    return states[0]._make(map(field, zip(*states, strict=True)))


SHARED_KINDS = (Kind.SHARED, Kind.SHARED_QUEUE)


def delay_of(hyper: Hyper) -> int:
    """The length of a method's queues."""
    return int(getattr(hyper, "tau", 0))

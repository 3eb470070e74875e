"""The values that travel between checks and whose entries users define.  Their types are open."""

from collections.abc import Callable
from typing import Any

Values = dict[str, Any]  # letters at a point: numbers and schedules, and a topology, groups or a problem
Arguments = dict[str, Any]  # the keyword arguments of a worst case, or what a run is made of
Json = dict[str, Any]  # plain data, as it is stored
Numbers = dict[str, float]
Progress = Callable[[Json], None]  # it is told of events
Fields = Any  # a method's own NamedTuple: its state, or its hyper-parameters
Measure = Callable[..., Any]  # it gives a float, a form or a symbol, as the world does


class NotApplicable(Exception):
    """A claim's assumption fails at a parameter point; the message says which."""

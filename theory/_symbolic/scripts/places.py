"""A state as a list of places, and the states that the scripts of a round reach.  Rates and formulas share both.

A *place* holds one vector: a field of the state, or one item of a queue.  A proof need not hold for all contents of the
places, but only for those that runs reach.  Gradient tracking, for example, keeps the mean of its trackers equal to the
mean of its last gradients.

Such linear relations are found as *spans*: the directions in which a state can differ from a first state at the same
mean model.  There is one span for the means over the workers, and one for the deviations from them.  ``Places.spans``
begins with the first rounds.  It then runs a round from any state of the spans (``_after_a_round``), and adds the new
directions (``_widened``), until none appears.
"""

import abc
from collections.abc import Iterable, Sequence
from functools import cached_property

from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind
from verify_rates.theory._symbolic.scripts.random_round import NOTHING, RandomRound
from verify_rates.theory._symbolic.scripts.script import Oracle, Script, means
from verify_rates.theory._symbolic.vectors.algebra import Coefficients, Vec, echelon, transposed
from verify_rates.theory._symbolic.vectors.records import State

Spans = tuple[list[Coefficients], list[Coefficients]]  # directions of the means and of the deviations, over the places


def names_of(method: Method, tau: int) -> list[str]:
    """The field of each place: the fields in order, and one place for each item of a queue."""
    return [name for name, kind in method.kinds.items() for _ in range(tau if kind.is_queue else 1)]


def are_shared(method: Method, names: Sequence[str]) -> list[bool]:
    """For each place, whether all workers hold one vector."""
    return [method.kinds[name] in (Kind.SHARED, Kind.SHARED_QUEUE) for name in names]


def state_of[Content](method: Method, names: Sequence[str], places: Sequence[Content]) -> State:
    """The method's state with these contents."""
    fields: dict[str, object] = {}
    for name, kind in method.kinds.items():
        own = tuple(v for field, v in zip(names, places, strict=True) if field == name)
        fields[name] = own if kind.is_queue else own[0]
    return method.state(**fields)


class Places(abc.ABC):
    """The places of a method, and the directions in which its rounds can move a first state."""

    copies: tuple[str, ...] = ()  # fields that follow the model, although they start at 0

    @property
    @abc.abstractmethod
    def method(self) -> Method:
        """The method as the proof reads it."""

    @property
    @abc.abstractmethod
    def tau(self) -> int:
        """The length of every queue."""

    @abc.abstractmethod
    def world(self) -> RandomRound:
        """A new world in which the scripts can run."""

    @abc.abstractmethod
    def ends(self, origin: Vec, places: Sequence[Vec], answer: Oracle) -> list[list[Vec]]:
        """The places after a round, for each outcome."""

    @abc.abstractmethod
    def _beginnings(self) -> Iterable[Sequence[Script]]:
        """The steps of the first rounds that differ from the later ones, for each outcome."""

    @cached_property
    def names(self) -> list[str]:
        """The field of each place."""
        return names_of(self.method, self.tau)

    @cached_property
    def start(self) -> list[int]:
        """1 for the places that hold a point, and 0 for the others.  See :meth:`begun` for how they start."""
        return [int(name in self.method.start or name in self.copies) for name in self.names]

    @property
    def model(self) -> int:
        """The place of x."""
        return self.names.index("x")

    def first_state(self, x: Vec) -> list[Vec]:
        """The state in which all points are x, and all else is 0."""
        return [x if starts else NOTHING for starts in self.start]

    def begun(self, x: Vec, zero: Vec = NOTHING) -> list[Vec]:
        """The state of a run that starts at x.  Its copies of the model start at the point ``zero``."""
        return [zero if name in self.copies else v for name, v in zip(self.names, self.first_state(x), strict=True)]

    def _moved(self, world: RandomRound, spans: Spans, x: Vec) -> list[Vec]:
        """The first state at x, moved by any combination of the directions."""
        places = self.first_state(x)
        for of_means, span in zip((True, False), spans, strict=True):
            for direction in span:
                move = world.unknown(mean=of_means, deviation=not of_means)
                for k, c in direction.items():
                    places[k] += c * move
        return places

    def _less_start(self, places: Sequence[Vec], x: Vec) -> list[Vec]:
        return [v - at_start for v, at_start in zip(places, self.first_state(x), strict=True)]

    @cached_property
    def spans(self) -> Spans:
        """The directions in which a state of a run can differ from a first state at its own mean model."""
        spans: Spans = ([], [])
        for steps in self._beginnings():
            world = self.world()
            places = first = self.begun(world.unknown(deviation=False))
            for step in steps:
                places = world.run(step, places)
            spans = self._widened(spans, [first, places])
        while True:
            wider = self._after_a_round(spans)
            if wider == spans:
                return spans
            spans = wider

    def _after_a_round(self, spans: Spans) -> Spans:
        world = self.world()
        places = self._moved(world, spans, world.unknown(deviation=False))
        return self._widened(spans, self.ends(world.origin, places, world.answer))

    def _widened(self, spans: Spans, ends: Iterable[Sequence[Vec]]) -> Spans:
        of_means, of_deviations = map(list, spans)
        for end in ends:
            moves = self._less_start(end, means(end[self.model]))
            of_means += transposed([v.mean for v in moves])
            of_deviations += transposed([v.dev for v in moves])
        return list(echelon(of_means).values()), list(echelon(of_deviations).values())

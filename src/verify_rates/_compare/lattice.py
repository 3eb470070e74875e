"""The choices of delta, H and tau, their seconds a step, and the search for the fastest on one network."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from verify_rates.errors import UsageError
from verify_rates.solvers.method import Method
from verify_rates.theory._seconds.network import Network

COUNTS = tuple(2**power for power in range(11))  # the choices of H, of tau, and of 1/delta
GAIN = 0.97  # another choice is better if it needs less than this share of the seconds


class Choice(NamedTuple):
    """The values that are tuned beside the step size; None where the method has none."""

    delta: float | None = None
    H: float | None = None
    tau: float | None = None

    @classmethod
    def of(cls, settings: Mapping[str, float]) -> Choice:
        return cls(*(settings.get(name) for name in cls._fields))

    @property
    def settings(self) -> dict[str, float]:
        return {name: value for name, value in self._asdict().items() if value is not None}

    def is_as_mild_as(self, other: Choice) -> bool:
        """Whether it sends as much, as often and as promptly."""
        sends_as_much = (self.delta or 1) >= (other.delta or 1)
        return sends_as_much and (self.H or 1) <= (other.H or 1) and (self.tau or 0) <= (other.tau or 0)


class Link(NamedTuple):
    """One network of a comparison.  ``delta`` is None unless the user has fixed the share."""

    latency: float
    bandwidth: float
    delta: float | None = None


Steps = Callable[[Choice, float], float]  # of a choice; it may say inf where they exceed the second argument


class Paces:
    """The seconds of a step of one method.  ``complete`` adds its other hyper-parameters to a choice."""

    def __init__(self, method: Method, network: Network, complete: Callable[[Choice], Mapping[str, float]]) -> None:
        self._method = method
        self._first = network
        self._complete = complete
        self.refusal: UsageError | None = None  # the first
        self._networks: dict[Link, Network] = {}
        self._seconds: dict[tuple[Link, Choice], float] = {}

    def network(self, link: Link) -> Network:
        if link not in self._networks:
            self._networks[link] = self._first.replace(latency=link.latency, bandwidth=link.bandwidth)
        return self._networks[link]

    def __call__(self, link: Link, choice: Choice) -> float:
        """They are inf for values that the method refuses, such as fewer local steps than parts."""
        if (link, choice) not in self._seconds:
            try:
                seconds = self.network(link).seconds_per_step(self._method, self._complete(choice))
            except UsageError as refusal:
                self.refusal = self.refusal or refusal
                seconds = math.inf
            self._seconds[link, choice] = float(seconds)
        return self._seconds[link, choice]


class CountedPaces(Paces):
    """For messages whose length depends on the data.

    A choice that has not run yet is timed by its own delta, or else like the latest one.
    """

    def __init__(self, method: Method, network: Network, complete: Callable[[Choice], Mapping[str, float]]) -> None:
        super().__init__(method, network, complete)
        self.shares: dict[Choice, float] = {}  # of the entries that the runs have sent

    def __call__(self, link: Link, choice: Choice) -> float:
        latest = next(reversed(self.shares.values()), 1.0)
        return super().__call__(link, choice._replace(delta=self.shares.get(choice, choice.delta or latest)))


class Lattice:
    """All choices on one network.  ``values`` lists those of each setting, the mildest first."""

    def __init__(self, values: Mapping[str, list[float]], paces: Paces, link: Link) -> None:
        self.values = values
        self._paces = paces
        self._link = link
        places = sorted(itertools.product(*(range(len(each)) for each in values.values())), key=sum)
        self._places = {self._choice_at(place): place for place in places}

    def __contains__(self, choice: Choice) -> bool:
        return choice in self._places

    def pace(self, choice: Choice) -> float:
        return self._paces(self._link, choice)

    @property
    def mildest(self) -> Choice:
        """The first choice that the method takes.  If the time line refuses all, its reason is raised."""
        for choice in self._places:
            if self.pace(choice) < math.inf:
                return choice
        raise self._paces.refusal or UsageError("a step takes no finite time on this network.")

    def best_of(self, steps: Mapping[Choice, float]) -> Choice | None:
        """The fastest among choices whose steps are known; None if none arrives."""
        arriving = [choice for choice in steps if choice in self and steps[choice] < math.inf]
        return min(arriving, key=lambda choice: steps[choice] * self.pace(choice), default=None)

    def descend(self, steps_of: Steps, known: Mapping[Choice, float], starts: Iterable[Choice]) -> Choice:
        """A local search.  ``known`` has the steps that are found so far, and ``steps_of`` adds to it.

        A harsher choice is taken to need at least the steps of a milder one.  It is left out if even these cannot win.
        """
        waiting = [choice for choice in (*starts, self.best_of(known)) if choice is not None and choice in self]
        best = waiting[0]
        least = math.inf
        tried = set()
        while waiting:
            before = least
            for choice in waiting:
                if choice in tried or math.isinf(self.pace(choice)):
                    continue
                tried.add(choice)
                most = GAIN * least / self.pace(choice)
                milder = [known[one] for one in known if one.is_as_mild_as(choice) and known[one] < math.inf]
                if choice not in known and max(milder, default=0) >= most:
                    continue
                if (steps := steps_of(choice, most)) < most:
                    best, least = choice, steps * self.pace(choice)
            waiting = self.around(best) if least < before else []
        return best

    def _choice_at(self, place: tuple[int, ...]) -> Choice:
        return Choice.of({name: each[index] for (name, each), index in zip(self.values.items(), place, strict=True)})

    def around(self, choice: Choice) -> list[Choice]:
        """Its neighbours, also the diagonal ones: a shorter message and a longer delay may gain only together."""
        here = self._places[choice]
        return [other for other, there in self._places.items() if 0 < math.dist(here, there) < 2]

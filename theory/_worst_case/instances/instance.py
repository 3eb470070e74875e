"""The problem on which a method reaches its worst case, as data that can be replayed, drawn and stored.

An ``Instance`` holds the start, every point with its gradient and value, and every compressed message.  ``replay``
checks these data against the assumptions.  It then runs the method's own step function in a *world* that answers each
operation (*word*), such as ``grad``, from the record, and returns the measure.  So it confirms a lower bound without
any solver.  ``function`` extends a worker's points to a function that can be evaluated anywhere.
"""

import json
from copy import deepcopy
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Unpack

import numpy as np

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, nearest
from verify_rates.solvers._hyper.client_optimiser import for_client
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.words import of_each_worker
from verify_rates.theory._symbolic.interpreters.steps import branches, taken
from verify_rates.theory._symbolic.reachable.invariants import Start
from verify_rates.theory._symbolic.vectors.algebra import DEVIATION
from verify_rates.theory._symbolic.vectors.records import PlainData, State
from verify_rates.theory._symbolic.vectors.statement_names import _NamedMethod
from verify_rates.theory._worst_case.instances.interpolant import Interpolant, interpolant
from verify_rates.theory._worst_case.instances.random_replay import RandomReplay
from verify_rates.theory._worst_case.instances.recording import Recording
from verify_rates.theory._worst_case.instances.replay import ReplayWorld
from verify_rates.theory._worst_case.instances.unpacking import numbers_of

with later():
    from matplotlib.figure import Figure

REQUIRED_FIELDS = ("statement", "start", "optimum", "points", "answers", "f_star", "value")
OPTIONAL_FIELDS = ("draws", "random", "others", "found", "modes", "flat", "picked", "minorants", "outcomes")
SHOWN_WORKERS = 8  # that a replay spells out unless it is asked for more


@dataclass(frozen=True)
class Instance(Recording, views.Typeset):
    """A problem instance that can be replayed, drawn and stored.  :class:`.recording.Recording` explains its fields."""

    def _world(self, n: int | None) -> ReplayWorld:
        reading = RandomReplay if self.outcomes else ReplayWorld
        return reading(self, self.shown(n))

    def shown(self, n: int | None = None) -> list[int]:
        """How many workers of every group a replay spells out.

        It is n if given.  Otherwise it is the stated number, but at most ``SHOWN_WORKERS``, because the same record is
        an instance for larger numbers.
        """
        numbers = numbers_of(self.statement)
        if numbers == [self.statement["n"]] and not self.outcomes:
            return [self._shown_alike(n)]
        if n not in (None, sum(numbers)):
            raise UsageError(f"this instance is for {sum(numbers)} workers, not for {n}.")
        if n and not self.outcomes:
            return numbers
        return [min(number, SHOWN_WORKERS) for number in numbers]

    def _shown_alike(self, n: int | None) -> int:
        """The same where all workers are of one kind, so that other numbers than the stated one may do."""
        stated = self.statement["n"]
        least = max(2 * len(self.modes), 1 if stated == 1 else 2)
        if stated != "any" and self._shares_a_function_at_own_points:
            least = stated  # fewer workers would lie too far apart for one function
        if n is None:
            return least if stated == "any" else max(least, min(int(stated), SHOWN_WORKERS))
        if (n == 1) != (stated == 1):
            workers = "one worker" if stated == 1 else "two workers or more"
            raise UsageError(f"this instance is for {workers}, not for {n}.")
        if n < least:
            raise UsageError(f"this instance is for {least} workers or more, not for {n}.")
        return n

    @property
    def _shares_a_function_at_own_points(self) -> bool:
        shared = (points for name, points in self.others.items() if not of_each_worker(name))
        return any(np.any(point["x"][DEVIATION]) for points in shared for point in points)

    def replay(self, method: str | Method | None = None, n: int | None = None) -> float:
        """Execute the step function on the recorded arrays and return the measure it reaches.

        The world answers with the recorded gradients and compressed messages after checking that the method asks at the
        recorded places, and checks the recorded data against the class, the compressor and the initial condition.

        Raises
        ------
        UsageError : the method asks elsewhere, or the record violates an assumption by more than rounding.
        """
        name = self.statement["method"]
        if not method and isinstance(name, _NamedMethod):  # a stored instance has only the name
            method = name.thing
        method = for_client(get_method(method or name), self.statement["hyper"])
        if set(self.start) != set(method.kinds):
            raise UsageError(
                f"this instance belongs to another method than {method.name}: the fields of the state differ."
            )
        world = self._world(n)
        start = method.state(**{name: world.state(stored, method.kinds[name]) for name, stored in self.start.items()})
        if self.statement["start"] == Start.STANDARD:
            _check_start(method, start)
        world.verify()

        hyper = method.hypers(**self.statement["hyper"])
        measure = self.measure or get_measure(self.statement["measure"])
        on_copies = _on_copies(method)
        samples = world.choices()
        expectations = np.zeros(1)  # of every state that "best" compares, or of the one value
        for sample in samples:
            world.begin(sample)
            for chance, states in branches(on_copies, hyper, world, start, self.statement["steps"], many=True):
                values: np.ndarray = taken(self.statement["take"], measure, states, world, hyper, np.array)
                expectations = expectations + float(chance) * np.array(values, float) / len(samples)
        world.check_initial(self.initial or self.statement["initial"], states, hyper)
        world.check_maps()
        return float(expectations.min())

    def function(self, worker: int = 0, n: int | None = None, of: str = "") -> Interpolant:
        """The function of one worker, or the one named ``of``, to be evaluated anywhere.

        It is the largest of its class through its points.

        Errors
        ------
        UsageError for a worker that there is not; Unsupported for classes without a formula between points.

        Example
        -------
        >>> from verify_rates.theory._worst_case.solve import worst_case
        >>> f = worst_case("gd", {"gamma": 1.0}, steps=2, n=1).instance.function()
        >>> f.x.shape == f.g.shape, bool(abs(f(f.x[1]) - f.f[1]) < 1e-7)
        (True, True)
        """
        world = self._world(n)
        if not 0 <= worker < world.n:
            raise UsageError(f"there are {world.n} workers, 0 to {world.n - 1}; not {worker}.")
        name = of or world.own
        if name not in world.told:
            raise nearest(name, world.told, "function")
        owners = [worker] if world.of_each(name) else range(world.n)
        function = interpolant(*world.constants(name, worker), *world.met(name, owners))
        return replace(function, flat=world.random) if self.flat else function

    def mixing(self, n: int | None = None) -> np.ndarray | None:
        """The matrix by which its workers mix, (n, n); None where they do not, or where no mixing changes anything.

        >>> from verify_rates.theory._worst_case.solve import worst_case
        >>> worst_case("gossip_sgd", {"gamma": 0.5}, steps=2, mixing=(0, 0.5), zeta2_star=1).instance.mixing().round(9)
        array([[0.75, 0.25],
               [0.25, 0.75]])
        """
        return self._world(n).W

    def plot(
        self,
        worker: int | str | Path = 0,
        n: int | None = None,
        *,
        path: str | Path | None = None,
        **style: Unpack[views._Style],
    ) -> Figure:
        """A matplotlib figure of a worker's function with its points.

        It shows a curve, or level sets in the plane that fits the points best.
        """
        if isinstance(worker, str | Path):  # every other plot takes its path first
            return views.figure(self, 0, n, worker, style=style)
        return views.figure(self, worker, n, path, style=style)

    def _repr_pretty_(self, printer: views.Printer, cycle: bool) -> None:
        printer.text(f"<Instance on which {self.statement['method']} reaches {self.value:.6g}>")

    def to_dict(self) -> PlainData:
        """Plain data."""
        present = [name for name in OPTIONAL_FIELDS if getattr(self, name)]
        return {name: getattr(self, name) for name in (*REQUIRED_FIELDS, *present)}

    def to_json(self, **options: Any) -> str:
        """The same as JSON; :meth:`from_dict` reads it back."""
        return json.dumps(self.to_dict(), allow_nan=False, **options)

    @staticmethod
    def from_dict(data: PlainData) -> Instance:
        """An instance written by :meth:`to_dict`."""
        try:
            present = [name for name in OPTIONAL_FIELDS if name in data]
            return Instance(**{name: data[name] for name in (*REQUIRED_FIELDS, *present)})
        except KeyError, TypeError:
            raise UsageError("this is not a worst-case instance written by verify-rates.") from None


@dataclass(frozen=True)
class _Copies:
    """A world whose words return copies."""

    world: ReplayWorld

    def __getattr__(self, name: str) -> object:
        word = getattr(self.world, name)
        if not callable(word):
            return word
        return lambda *arguments: deepcopy(word(*arguments))


def _on_copies(method: Method) -> Method:
    """The method on copies of all vectors.  A step that changes one in place then leaves the record as it is."""
    return replace(method, step=lambda s, w, h, t: method.step(deepcopy(s), _Copies(w), h, t))


def _check_start(method: Method, start: State) -> None:
    """Iterates at one point, everything else zero, as a run starts; UsageError otherwise."""
    x0 = np.atleast_2d(getattr(start, method.start[0]))[0]
    for name, field in start._asdict().items():
        expected = x0 if name in method.start else 0
        vectors = field if isinstance(field, tuple) else (field,)
        if any(np.any(v != expected) for v in vectors):
            raise UsageError(
                "the recorded instance does not start as a run starts: iterates at one point, everything else zero."
            )

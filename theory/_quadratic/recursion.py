"""A step on quadratics as a linear recursion.  Transfer matrices and moments both rest on it.

On one eigenvector of the Hessian, a linear step is ``z <- A z + b c + B noise``.  There are two such recursions: one
for the workers' means, where the constant c is x*, and one for a worker's deviation from them, where c is its gradient
at x*.  z has a coordinate for each field of the method's state, and tau of them for a queue.  The compressor multiplies
by ``share``, and gossip multiplies the deviations by an eigenvalue of the mixing matrix.

``Recursion._step`` runs the step function on linear forms, and ``_rows`` reads A, b and B from the result.
``round_of_means`` composes the steps of a round, and takes equal steps by repeated squaring.
"""

import itertools
import math
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property, partial

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._step_inspection import _kind_of_step, repeats
from verify_rates.solvers._tracing.graph import Hyper, State
from verify_rates.solvers.method import Method, at, is_schedule
from verify_rates.solvers.words import Kind
from verify_rates.theory._quadratic.forms import OFFSET, STAR, Form, QuadraticWorld

with later():
    import sympy as sp


# A curvature, a share and a mixing at which different steps have different matrices.
GENERIC = (1 / math.pi, 1 / math.e, math.log(2))
type Entry = float | np.ndarray | sp.Expr  # of a matrix; an array has one value for each curvature
Rows = list[list[Entry]]
Noisy = tuple[np.ndarray, np.ndarray]  # the matrix of some steps, and the covariance that they add


def doubled[Steps](joined: Callable[[Steps, Steps], Steps], steps: Steps, count: int) -> Steps:
    """So many of these steps in a row, by at most 2 log2(count) joins of an earlier and a later part."""
    if count == 1:
        return steps
    half = doubled(joined, steps, count // 2)
    return joined(joined(half, half), steps) if count % 2 else joined(half, half)


def _joined(first: Noisy, second: Noisy) -> Noisy:
    (step, noise), (later, added) = first, second
    return later @ step, later @ noise @ later.mT + added


def repeated(step: np.ndarray, noise: np.ndarray, count: int) -> Noisy:
    """So many noisy steps in a row.  Both arrays may be stacks of matrices."""
    return doubled(_joined, (step, noise), count)


@dataclass(frozen=True)
class Recursion:
    """The fields are those of :class:`.transfer.Quadratic`."""

    method: Method
    hyper: Hyper
    share: float | sp.Expr = 1
    period: int = 1

    @cached_property
    def coordinates(self) -> tuple[str, ...]:
        """Coordinates of the means: the fields, queues entry by entry (oldest first)."""
        return tuple(name for field_ in self.method.kinds for name in self._names(field_))

    @cached_property
    def deviations(self) -> tuple[str, ...]:
        """Coordinates of the deviations: the per-worker fields."""
        own = (Kind.PER_WORKER, Kind.PER_WORKER_QUEUE)
        return tuple(name for field_, kind in self.method.kinds.items() if kind in own for name in self._names(field_))

    def _names(self, field_: str) -> tuple[str, ...]:
        if not self.method.kinds[field_].is_queue:
            return (field_,)
        return tuple(f"{field_}[{i}]" for i in range(getattr(self.hyper, "tau", 0)))

    def _state(self) -> State:
        def value(field_: str, kind: Kind) -> Form | tuple[Form, ...]:
            shared = kind in (Kind.SHARED, Kind.SHARED_QUEUE)
            forms = tuple(Form({name: 1}, None if shared else {name: 1}) for name in self._names(field_))
            return forms if kind.is_queue else forms[0]

        return self.method.state(**{f: value(f, k) for f, k in self.method.kinds.items()})

    def _step(self, t: int, lam: Entry, share: Entry, mixing: Entry, hyper: Hyper) -> tuple[dict[str, Form], int]:
        world = QuadraticWorld(lam=lam, share=share, mixing=mixing)
        return self.step_in(world, at(hyper, t), t), world.calls

    def step_in(self, world: QuadraticWorld, hyper: Hyper, t: int) -> dict[str, Form]:
        """Return each coordinate of the next state as a linear form."""
        new = self.method.step(self._state(), world, hyper, t)
        values: dict[str, Form] = {}
        for field_ in self.method.kinds:
            made = getattr(new, field_)
            values.update(zip(self._names(field_), made if isinstance(made, tuple) else (made,), strict=True))
        return values

    def _rows(self, values: dict[str, Form], calls: int, part: str) -> tuple[Rows, Rows, Rows]:
        names, constant = (self.coordinates, STAR) if part == "mean" else (self.deviations, OFFSET)
        noise = [f"noise[{i}]" for i in range(calls)]
        rows = [getattr(values[name], part) for name in names]
        A, b, B = ([[row.get(k, 0) for k in keys] for row in rows] for keys in (names, (constant,), noise))
        return A, b, B

    @cached_property
    def _repeats(self) -> bool:
        """Whether every round has the same matrices."""
        if any(map(is_schedule, self.hyper)):
            return False
        return repeats(self.method, self.hyper, lambda t: self._step(t, *GENERIC, self.hyper), self.period)

    @property
    def start_of_means(self) -> np.ndarray:
        """The coordinates of the means at the start, where the model is 1."""
        return np.array([float(name.partition("[")[0] in self.method.start) for name in self.coordinates])

    def round_of_means(self, curvatures: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """For each curvature, the matrix of the first round and the covariance that noise of variance 1 adds in it."""
        size = len(self.coordinates)
        transition = np.tile(np.eye(size), (len(curvatures), 1, 1))
        covariance = np.zeros_like(transition)
        for _, run in itertools.groupby(range(self.period), partial(_kind_of_step, self.method, self.hyper)):
            t, *alike = run
            values, calls = self._step(t, curvatures, float(self.share), 1.0, self.hyper)
            of_state, _, of_noise = self._rows(values, calls, "mean")
            entries = np.zeros((len(curvatures), size, size + calls))
            for i, j in np.ndindex(*entries.shape[1:]):
                entries[:, i, j] = of_state[i][j] if j < size else of_noise[i][j - size]
            step, noise = np.split(entries, [size], axis=2)
            power, added = repeated(step, noise @ noise.mT, 1 + len(alike))
            transition = power @ transition
            covariance = power @ covariance @ power.mT + added
        return transition, covariance

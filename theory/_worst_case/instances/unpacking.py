"""From the data of an instance to the arrays of the workers that a replay spells out.

An instance stores each vector once for all workers, as a mean m and a deviation q.  ``Unpacked.array`` gives worker i
the vector ``(m, q ⊗ u_i)``, where the u_i are the corners of a regular simplex: unit vectors that add up to 0.  So two
workers get (m, q) and (m, -q).  The deviations cancel in the mean, and every worker has the same inner products.  With
gossip, each eigenvalue of the mixing matrix (a *mode*) has its own coordinates of q and its own u_i.

``Unpacked`` holds all points and messages in this form, and ``_find`` looks a point up.  The checks of a record and the
replay build on it.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers.words import Kind, World, of_each_worker
from verify_rates.theory._symbolic.assumptions.classes import FunctionClass, get_class
from verify_rates.theory._symbolic.assumptions.mixing import exact_matrix, is_matrix
from verify_rates.theory._symbolic.interpreters.modes import circulant, places
from verify_rates.theory._symbolic.vectors.records import PlainData
from verify_rates.theory._worst_case.instances.recording import Recording, StoredVector

# The recorded vectors are products of an eigenvector matrix of order K and coordinates.  So a replayed point or
# inequality may be off by some K roundings of 1.1e-16, relative to the largest number in play, squares included.
REPLAY_RTOL = 1e-10

type Field = np.ndarray | tuple[Field, ...]  # of a state


class StatedFunction(NamedTuple):
    """The name of a class, with its constants."""

    class_name: str
    L: float
    mu: float

    @property
    def functions(self) -> FunctionClass:
        """The class."""
        return get_class(self.class_name)


class RecordedPoint(NamedTuple):
    """A point of a function.  That of a minorant may lie up to eps below the function."""

    x: np.ndarray  # (workers, dimension)
    g: np.ndarray
    f: np.ndarray  # one value, or one for every kind of workers
    eps: float = 0.0


class RecordedMessage(NamedTuple):
    """A vector v and its compressed message m."""

    v: np.ndarray
    m: np.ndarray
    shared: bool


class _View(NamedTuple):
    """What the workers see of so many coordinates of a deviation."""

    coordinates: int
    corners: np.ndarray  # (workers, directions)


def functions_of(statement: PlainData) -> tuple[dict[str, StatedFunction], list[str]]:
    """The class, L and mu of every function by name, and the names of the functions in the objective."""
    terms = statement["functions"]
    if isinstance(terms, str):
        return {"f": StatedFunction(terms, statement["L"], statement["mu"])}, ["f"]
    stated = {name: _stated(term) for name, term in terms.items() if name != "objective"}
    return stated, list(terms["objective"])


def _stated(term: PlainData) -> StatedFunction:
    mu = term.get("mu", 0.0)
    any_unit = max(1.0, 2 * mu)  # of the gradients of a class without L
    return StatedFunction(term["class"], term.get("L", any_unit), mu)


def simplex(n: int) -> np.ndarray:
    """n unit vectors in dimension n-1 that sum to zero (n = 2: plus and minus 1)."""
    if n == 1:
        return np.zeros((1, 0))
    values, vectors = np.linalg.eigh(np.eye(n) - 1 / n)
    return vectors[:, values > 0.5] * np.sqrt(n / (n - 1))


def numbers_of(statement: PlainData) -> list[Any]:
    """The number of workers in every group, which may be "any".  A worker that is kept apart is a group of one."""
    if statement.get("groups"):
        return [group["n"] for group in statement["groups"]]
    return [1] * statement["n"] if statement.get("apart") else [statement["n"]]


def largest_entry(array: np.ndarray) -> float:
    """In absolute value; 0 of an empty array."""
    return float(np.abs(array).max(initial=0))


class Unpacked(World):
    """A record in arrays.  A per-worker vector has the shape (n, d), and a shared one (d,).

    Attributes
    ----------
    kind, weights : the group of every worker that is spelled out, and its weight in a mean.
    shares : of the groups among all workers.
    W : the mixing matrix, where one is known.
    told, objective, own : the functions by name, the names of those in the objective, and that of the first.
    parts, minorants : the points of every function.
    scale : the largest entry of any point.
    largest : of the products and values that the run has read.  It is the scale of the run's conditions.
    """

    def __init__(self, instance: Recording, shown: Sequence[int]) -> None:
        self.instance = instance
        self.statement = instance.statement
        self.n = sum(shown)
        self.kind = np.repeat(np.arange(len(shown)), shown)
        numbers = numbers_of(self.statement)
        self.shares = np.array(numbers, float) / sum(numbers) if len(numbers) > 1 else np.ones(1)
        self.weights = np.repeat(self.shares / shown, shown)
        self.W = self._matrix()
        self.views = self._views_of_modes() if instance.modes else [self._view_of_simplices(shown)]

        self.told, self.objective = functions_of(self.statement)
        self.own = next(iter(self.told))
        stored = {self.own: instance.points} | instance.others
        if set(stored) != set(self.told):
            raise UsageError("the recorded instance has points of other functions than its statement names.")
        self.parts = {name: [self._point(p["x"], p["g"], p["f"]) for p in points] for name, points in stored.items()}
        self.points = self.parts[self.own]
        self.minorants = {
            name: [self._point(x, g, f, eps) for x, g, f, eps in minorants]
            for name, minorants in instance.minorants.items()
        }
        self.answers = [
            RecordedMessage(self.array(answer["v"]), self.array(answer["m"]), answer.get("shared", False))
            for answer in instance.answers
        ]
        self.draws = [self.array(z) for z in instance.draws]
        self.scale = max([1e-300, *(largest_entry(point.x) for point in self.all_points)])
        self.largest = 0.0

    def _matrix(self) -> np.ndarray | None:
        """The stated mixing matrix, or one with the known eigenvalues."""
        mixing = self.statement["mixing"]
        if is_matrix(mixing):
            return np.array(exact_matrix(mixing, self.n), float)
        eigenvalues = [value for value, _ in self.instance.modes]
        if not eigenvalues and mixing and mixing[0] == mixing[1]:
            eigenvalues = [mixing[0]]
        return circulant(self.n, eigenvalues) if eigenvalues and self.n > 1 else None

    def _view_of_simplices(self, shown: Sequence[int]) -> _View:
        corners = np.zeros((self.n, max(shown) - 1))
        for group, count in enumerate(shown):
            corners[self.kind == group, : count - 1] = simplex(count)
        _, deviation_size = self.instance.dimension
        return _View(deviation_size, corners)

    def _views_of_modes(self) -> list[_View]:
        eigenvalues, counts = zip(*self.instance.modes, strict=True)
        low, high = self.statement["mixing"]
        _, deviation_size = self.instance.dimension
        outside = min(eigenvalues) < low - REPLAY_RTOL or max(eigenvalues) > high + REPLAY_RTOL
        if outside or sum(counts) != deviation_size:
            raise UsageError(
                "the recorded instance has other eigenvalues of its mixing matrix than its statement allows."
            )
        return list(map(_View, counts, places(self.n, len(counts))))

    # --- vectors -----------------------------------------------------------------------------------------------------

    def array(self, parts: StoredVector) -> np.ndarray:
        """Every worker's vector, (n, d), from mean and deviation: of all workers, or of every kind."""
        mean, deviation = map(self._for_every_worker, parts)
        pieces = np.split(deviation, np.cumsum([view.coordinates for view in self.views])[:-1], axis=1)
        seen = [
            np.einsum("nq,nu->nqu", piece, view.corners).reshape(self.n, -1)
            for piece, view in zip(pieces, self.views, strict=True)
        ]
        return np.hstack([mean, *seen])

    def _for_every_worker(self, side: Sequence[object]) -> np.ndarray:
        rows = np.atleast_2d(np.asarray(side, float))
        if len(rows) not in (1, len(self.shares)):
            raise UsageError(
                f"the recorded instance has a vector of {len(rows)} kinds of workers; there are {len(self.shares)}."
            )
        return rows[self.kind if len(rows) > 1 else np.zeros_like(self.kind)]

    def _point(self, x: StoredVector, g: StoredVector, f: float | list[float], eps: float = 0.0) -> RecordedPoint:
        return RecordedPoint(self.array(x), self.array(g), np.atleast_1d(f), eps)

    def state(self, parts: StoredVector, kind: Kind) -> Field:
        """A state field of that kind."""
        if kind.is_queue:
            return tuple(self.state(item, kind.item) for item in parts)
        return self.array(parts)[0] if kind is Kind.SHARED else self.array(parts)

    def _rows(self, v: np.ndarray) -> np.ndarray:
        """The vector as a per-worker one."""
        return np.tile(v, (self.n, 1)) if v.ndim == 1 else v

    def _near(self, a: np.ndarray, b: np.ndarray) -> bool:
        return largest_entry(a - b) <= REPLAY_RTOL * max(self.scale, largest_entry(b))

    @property
    def random(self) -> np.ndarray:
        """Which coordinates are random."""
        p, q = self.instance.dimension
        of_mean = np.arange(p) >= p - self.instance.random
        of_deviation = np.arange(q) >= q - self.instance.random
        directions = [view.corners.shape[1] for view in self.views for _ in range(view.coordinates)]
        return np.concatenate([of_mean, np.repeat(of_deviation, directions or 0)])

    def optimum(self) -> np.ndarray:
        return self.array(self.instance.optimum or [])[0]

    def inner(self, a: np.ndarray, b: np.ndarray) -> float:
        terms = self._rows(a) * self._rows(b)
        self.largest = max(self.largest, float(self.weights @ np.abs(terms).sum(axis=1)))
        return float(self.weights @ terms.sum(axis=1))

    def sqnorm(self, v: np.ndarray) -> float:
        return self.inner(v, v)

    # --- functions ---------------------------------------------------------------------------------------------------

    @property
    def all_points(self) -> list[RecordedPoint]:
        """The points of all functions."""
        return [point for points in self.parts.values() for point in points]

    def _find(self, x: np.ndarray, of: str = "") -> RecordedPoint:
        """The recorded point of a function at x."""
        rows = self._rows(x)
        nearest = min(self.parts[of or self.own], key=lambda point: largest_entry(point.x - rows), default=None)
        if nearest is None or not self._near(nearest.x, rows):
            raise not_recorded("evaluates a gradient where the instance recorded none")
        return nearest

    def constants(self, name: str, worker: int) -> StatedFunction:
        """Class, L and mu of a worker's function, or of one that all share."""
        groups = self.statement.get("groups")
        if not groups:
            return self.told[name]
        group = groups[self.kind[worker]]
        return self.told[name]._replace(L=group["L"], mu=group["mu"])

    def of_each(self, name: str) -> bool:
        """Whether every worker has its own function of that name."""
        return name == self.own or of_each_worker(name)

    def met(self, name: str, workers: Sequence[int]) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """The points of these workers, with the function's gradients and values.

        A shared point comes once, and minorants come first.
        """
        x, g, f = [], [], []
        for point in self.minorants.get(name, []) + self.parts[name]:
            workers_differ = np.ptp([point.x, point.g], axis=1).any()
            for i in workers if workers_differ else workers[:1]:
                x.append(point.x[i])
                g.append(point.g[i])
                f.append(point.f[self.kind[i] if len(point.f) > 1 else 0])
        return np.array(x), np.array(g), np.array(f)


def not_recorded(action: str) -> UsageError:
    """The error for a method that leaves the record."""
    return UsageError(f"the method {action}; it belongs to another method or setting.")

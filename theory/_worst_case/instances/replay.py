"""Answer the operations of a step from a recorded worst case.

A step function calls operations (*words*), such as ``grad``, ``compress`` and ``mean``, on a *world*.  ``ReplayWorld``
is the world of an instance, in NumPy arrays: (n, d) for a vector of each worker, and (d,) for a shared one.
``grad(x)`` looks x up among the recorded points, and ``compress(v)`` returns the next recorded message if v is its
input.  A question that the record does not hold raises a UsageError.  Means, delays and gossip are computed.

The caller enumerates chance: ``choices`` lists the samples of workers, ``script`` says how the shared coins are to
fall, and ``tosses`` notes how they fell, with the probabilities.
"""

import itertools
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from typing import SupportsFloat

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers._step_inspection import excess
from verify_rates.solvers.words import of_each_worker
from verify_rates.theory._symbolic.assumptions.classes import Linear
from verify_rates.theory._worst_case.instances.record_checks import CheckedRecord, Pair, violation
from verify_rates.theory._worst_case.instances.recording import Recording
from verify_rates.theory._worst_case.instances.unpacking import REPLAY_RTOL, largest_entry, not_recorded

# A search ends where the gradient is orthogonal to its directions,
# up to what the solver leaves of equalities between small vectors.
SEARCH_RTOL = 1e-8

Queue = tuple[np.ndarray, ...]


def _like(v: np.ndarray, rows: np.ndarray) -> np.ndarray:
    """The rows as a shared vector if v is one."""
    return rows[0] if v.ndim == 1 else rows


class ReplayWorld(CheckedRecord):
    """The words on NumPy arrays, with recorded answers.

    Attributes
    ----------
    script, tosses : as in a world of symbols.
    sent, drawn : the numbers of messages and of noise vectors that the run has used.
    drawing : a step is under way, not a measure.
    chosen : the workers that take part; None: all do.
    """

    reading = "a replay"

    def __init__(self, instance: Recording, shown: Sequence[int]) -> None:
        super().__init__(instance, shown)
        self.script: tuple[bool, ...] = ()
        self.tosses: list[tuple[float, bool]] = []
        self.sent = 0
        self.drawn = 0
        self.drawing = False
        self.chosen: list[int] | None = None
        self.found = [(self.array(start), self.array(end)) for start, end in instance.found]
        self.unread_picks = map(self.array, instance.picked)
        self.unread_minorants = {name: iter(minorants) for name, minorants in self.minorants.items()}

    @property
    def delta(self) -> float:
        return self.statement["compressor"]["delta"]

    def choices(self) -> list[list[int] | None]:
        """Every set of workers that may take part; None: all do."""
        sampled = self.statement.get("sampled")
        if sampled in (None, self.statement["n"]):
            return [None]
        if sampled > self.n:
            raise UsageError(f"this instance draws {sampled} workers, so a replay needs more than {self.n}.")
        return [list(workers) for workers in itertools.combinations(range(self.n), sampled)]

    def begin(self, chosen: list[int] | None) -> None:
        """Start a run in which these workers take part."""
        self.chosen = chosen
        self.sent = 0
        self.drawn = 0

    # --- gradients and values ----------------------------------------------------------------------------------------

    def full_grad(self, x: np.ndarray) -> np.ndarray:
        return self._find(x).g

    def grad(self, x: np.ndarray) -> np.ndarray:
        g = self.full_grad(x)
        if not (self.drawing and self.draws):
            return g
        self.drawn += 1
        return g + self.draws[self.drawn - 1]

    def grad_of(self, x: np.ndarray, of: str) -> np.ndarray:
        g = self._find(x, of).g
        return g.mean(axis=0) if x.ndim == 1 and not of_each_worker(of) else g

    def epsilon_subgradient(self, x: np.ndarray, of: str) -> tuple[np.ndarray, float]:
        minorant = next(self.unread_minorants.get(of, iter(())), None)
        if minorant is None or not self._near(minorant.x[0], x):
            raise not_recorded("asks for a subgradient that the instance did not record")
        return minorant.g[0], minorant.eps

    def gap(self, x: np.ndarray) -> float:
        terms = [self.told[name] for name in self.objective]
        random = np.where(self.random, x, 0.0)
        if random.any() and not all(term.functions.bends for term in terms):
            raise UsageError("the recorded instance has values at random points, which nothing bounds in its class.")
        settled_gap = sum(self.gap_of(x - random, name) for name in self.objective)
        curvature = sum(term.mu if self.instance.flat else term.L for term in terms)
        return settled_gap + curvature / 2 * self.sqnorm(random)

    def gap_of(self, x: np.ndarray, of: str) -> float:
        floor = self._infimum if self.instance.optimum is None else self._find(self.optimum(), of).f
        gaps = self._find(x, of).f - floor
        self.largest = max(self.largest, largest_entry(gaps))
        return float(self.shares @ gaps if len(gaps) > 1 else gaps[0])

    @cached_property
    def _infimum(self) -> float:
        """The recorded infimum, lowered if a gradient step from some point would go below it."""
        stated = self.constants(self.own, 0)
        infimum = self.instance.f_star
        for point in self.points:
            descent = self.sqnorm(point.g) / (2 * stated.L) if stated.functions.smooth else 0.0
            infimum = min(infimum, float(self.shares @ point.f) - descent)
        return infimum

    # --- implicit steps and searches ---------------------------------------------------------------------------------

    def prox(self, v: np.ndarray, gamma: SupportsFloat) -> np.ndarray:
        rows = self._rows(v)
        starts = [point.x + float(gamma) * point.g for point in self.points]
        k = int(np.argmin([largest_entry(start - rows) for start in starts]))
        if not self._near(starts[k], rows):
            raise not_recorded("takes a proximal step that the instance did not record")
        return _like(v, self.points[k].x)

    def prox_of(self, v: np.ndarray, gamma: SupportsFloat, of: str, error: SupportsFloat) -> np.ndarray:
        return self.implicit(v, 1, {of or self.own: gamma}, error)

    def implicit(
        self, v: np.ndarray, a: SupportsFloat, weights: Mapping[str, SupportsFloat], error: SupportsFloat = 0.0
    ) -> np.ndarray:
        rows = self._rows(v)
        for start, x in self.found:
            if self._near(start, rows) and self._solves(x, rows, float(a), weights, float(error)):
                return _like(v, x)
        raise not_recorded("takes an implicit step that the instance did not record")

    def _solves(
        self, x: np.ndarray, v: np.ndarray, a: float, weights: Mapping[str, SupportsFloat], error: float
    ) -> bool:
        """Whether ``a x + sum_k weights[k] g_k(x) = v`` up to the error allowed."""
        try:
            terms = [a * x, *(float(weight) * self._find(x, name).g for name, weight in weights.items())]
        except UsageError:
            return False
        rounding = REPLAY_RTOL * max(np.linalg.norm(term) for term in (*terms, v))
        return bool(np.linalg.norm(sum(terms) - v) <= error * np.linalg.norm(x - v) + rounding)

    def line_search(self, x: np.ndarray, directions: Iterable[np.ndarray | Queue]) -> np.ndarray:
        spanning = np.vstack([direction for direction in directions if len(direction)])  # a queue gives several rows
        for start, end in self.found:
            move = end[0] - x
            g = self._find(end).g[0]
            factors, *_ = np.linalg.lstsq(spanning.T, move, rcond=None)
            sizes = np.linalg.norm(g) * np.linalg.norm(spanning, axis=1)
            is_orthogonal = np.all(np.abs(spanning @ g) <= SEARCH_RTOL * sizes)
            if is_orthogonal and self._near(start[0], x) and self._near(spanning.T @ factors, move):
                return end[0]
        raise not_recorded("makes a search that the instance did not record")

    # --- stated conditions and linear maps ---------------------------------------------------------------------------

    def free(self, v: np.ndarray) -> np.ndarray:
        picked = next(self.unread_picks, None)
        if picked is None:
            raise not_recorded("asks for a vector that the instance did not record")
        return _like(v, picked)

    def require(self, a: np.ndarray, relation: str, b: np.ndarray) -> None:
        difference = excess(a, relation, b)
        of_points = max((np.sum(point.x**2) for point in self.all_points), default=0.0)
        of_gradients = max((np.sum(point.g**2) for point in self.all_points), default=0.0)
        if np.ndim(difference):
            holds = self.sqnorm(difference) <= REPLAY_RTOL**2 * max(of_points, of_gradients, np.sum(np.square(a)))
        else:
            size = max(min(of_points, of_gradients), self.largest, abs(a), abs(b))
            holds = bool((abs(difference) if relation == "==" else difference) <= REPLAY_RTOL * size)
        if not holds:
            raise violation("a condition that the method requires")

    def require_in(self, x: np.ndarray, of: str) -> None:
        self._find(x, of)

    def apply(self, v: np.ndarray, of: str) -> np.ndarray:
        return self._mapped(v, self.images.setdefault(of, []))

    def adjoint(self, v: np.ndarray, of: str) -> np.ndarray:
        linear = self.told[of].functions.linear
        if linear is Linear.ANY:
            return self._mapped(v, self.adjoints.setdefault(of, []))
        return self.apply(-v if linear is Linear.SKEW else v, of)

    def _mapped(self, v: np.ndarray, pairs: list[Pair]) -> np.ndarray:
        image = self.free(v)
        pairs.append((v.ravel(), image.ravel()))
        return image

    def part(self, v: np.ndarray, k: int, count: int) -> np.ndarray:
        dimension = v.shape[-1]
        return np.where(np.arange(dimension) * count // dimension == k, v, 0.0)

    # --- communication -----------------------------------------------------------------------------------------------

    def mean(self, v: np.ndarray) -> np.ndarray:
        if self.drawing and self.chosen is not None:
            return v[self.chosen].mean(axis=0)
        return self.weights @ v

    def consensus(self, x: np.ndarray) -> np.ndarray:
        return x if x.ndim == 1 else self.weights @ x

    def spread(self, v: np.ndarray) -> np.ndarray:
        return self._rows(v)

    def compress(self, v: np.ndarray) -> np.ndarray:
        if self.sent < len(self.answers):
            recorded = self.answers[self.sent]
            scale = max(largest_entry(answer.v) for answer in self.answers)
            of_this_link = "downlink" not in self.statement or recorded.shared == (v.ndim == 1)
            if of_this_link and largest_entry(recorded.v - self._rows(v)) <= REPLAY_RTOL * scale:
                self.sent += 1
                return _like(v, recorded.m)
        compressor = self.class_of_compressor(shared=v.ndim == 1)
        is_lossless = compressor.get("delta") == 1 or 0 in (compressor.get("Delta2"), compressor.get("omega"))
        if is_lossless or not v.any():
            return v
        raise not_recorded("compresses a vector that the instance did not record")

    def gossip(self, v: np.ndarray) -> np.ndarray:
        if self.W is not None:
            return self.W @ v
        if not self._near(v, self._rows(self.weights @ v)):  # equal vectors stay as they are
            self.refuse("gossip", "a spectrum alone gives no matrix to replay")
        return v

    def delay(self, q: Queue, v: np.ndarray) -> tuple[Queue, np.ndarray]:
        if not q:
            return q, v
        return (*q[1:], v), q[0]

    def sample(self, v: np.ndarray, p: float) -> np.ndarray:
        return v * float(p) if p in (0, 1) else super().sample(v, p)

    def each(self, p: float, a: np.ndarray, b: np.ndarray) -> np.ndarray:
        return (a if p else b) if p in (0, 1) else super().each(p, a, b)

    def chance(self, p: float) -> bool:
        if p in (0, 1):
            return p == 1
        k = len(self.tosses)
        outcome = self.script[k] if k < len(self.script) else True
        self.tosses.append((p if outcome else 1 - p, outcome))
        return outcome

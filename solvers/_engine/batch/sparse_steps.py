"""Steps of SGD and its linear relatives on wide sparse data, in far less than d operations each.

The batches of a few steps touch few columns.  In all others the gradient is ``lam x``, so a linear step acts on each of
them by the same small matrix.  ``take_steps`` runs the step on the touched columns and on unit vectors, which give that
matrix, and then updates the rest at once.  The states agree with those of a plain run up to rounding.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import cast

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.arrays import ArrayState, ArrayWorld, world_of
from verify_rates.solvers._engine.batch.lanes import Stepper, Tick
from verify_rates.solvers._engine.batched_measures import LinearModel
from verify_rates.solvers._engine.plan import Plan, Seed
from verify_rates.solvers._inputs.problem_kinds import without_scales
from verify_rates.solvers._tracing.graph import NUMBER, Graph
from verify_rates.solvers._worker_weights import has_weights, weights_of
from verify_rates.solvers.words import Kind

with later():
    from scipy import sparse

MOST_VECTORS = 16  # of a state; the matrix has their square as entries
COLUMNS_AN_ENTRY = 3  # the data have so many times more columns than the batches of a stretch have entries
_LINEAR = {"field", "test", "pin", "grad", "mean", "delay", "item", "neg"}


def stretch_of(plan: Plan, graphs: list[Graph]) -> int:
    """Return how many steps to take at once; 0 if the job does not suit."""
    problem = cast(LinearModel, plan.problem)
    if not problem._stays_sparse or problem.bounded or plan.size > MOST_VECTORS * plan.d:
        return 0
    if problem._outputs > 1 or not all(_is_linear(graph) and _reads_one_mean(graph) for graph in graphs):
        return 0
    entries = plan.n * problem.batch * max(1, problem.A.size / len(problem.y))
    return int(plan.d / (COLUMNS_AN_ENTRY * entries))


def _is_linear(graph: Graph) -> bool:
    for node in graph.nodes:
        numbers = [graph.nodes[k].type is NUMBER for k in node.args]
        is_sum = node.op in ("add", "sub") and not any(numbers)
        is_multiple = (node.op == "mul" and any(numbers)) or (node.op == "truediv" and numbers[1])
        if not (node.type is NUMBER or node.op in _LINEAR or is_sum or is_multiple):
            return False
    return True


def _reads_one_mean(graph: Graph) -> bool:
    """Whether the only per-worker value is one gradient, and only ``mean`` reads it."""
    local = [k for k, node in enumerate(graph.nodes) if node.type in (Kind.PER_WORKER, Kind.PER_WORKER_QUEUE)]
    if [graph.nodes[k].op for k in local] != ["grad"]:
        return False
    return all(node.op == "mean" for node in graph.nodes if local[0] in node.args)


@dataclass
class _NarrowWorld(ArrayWorld):
    """The mean gradient is that of one batch of all workers' samples, so ``grad`` returns it as a single row."""

    batches: Iterator[tuple[sparse.csr_array, np.ndarray]] = field(kw_only=True)

    def grad(self, x: np.ndarray) -> np.ndarray:
        problem = cast(LinearModel, self.problem)
        A, y = next(self.batches)
        slopes = problem._slopes(A @ x, y, np)
        if has_weights(weighted := without_scales(self.problem)):  # a batch lists its samples worker by worker
            slopes = slopes * np.repeat(weights_of(weighted), len(slopes) // weighted.n)
        gradient = A.T @ (slopes / (self.problem.n * problem.batch))
        gradient += problem.lam * x
        return gradient[None]

    def mean(self, v: np.ndarray) -> np.ndarray:
        return v[0]


class SparseStepper(Stepper):
    """One cell, whose seeds lie end to end in each vector.  It takes so many steps at once."""

    def __init__(self, plan: Plan, seeds: Sequence[Seed], stretch: int) -> None:
        self.plan, self.stretch = plan, stretch
        worlds = [world_of(plan, seed) for seed in seeds]
        self.world, self.gens = worlds[0], [world.gens for world in worlds]
        self.state = plan.method.state(*(np.tile(start, len(seeds)) for start in plan.split(plan.start()).values()))

    def advance(self, stop: int, tick: Tick = None) -> None:
        problem, w = cast(LinearModel, self.plan.problem), self.world
        while steps := min(self.stretch, stop - w.t):
            draws = np.array([[gen.random((steps, problem.batch)) for gen in gens] for gens in self.gens])
            self.state = take_steps(self.plan, w, self.state, problem._rows_of(draws.transpose(2, 1, 0, 3)))
            w.t += steps
            if tick:
                tick(w.t)

    def field(self, name: str) -> np.ndarray:
        v = getattr(self.state, name)
        return v.reshape(*v.shape[:-1], len(self.gens), 1, 1, self.plan.d)

    @property
    def sent(self) -> list[float]:
        return [0.0] * len(self.gens)


def take_steps(plan: Plan, world: ArrayWorld, state: ArrayState, rows: np.ndarray) -> ArrayState:
    """Return the state after one step for each of the batches, (steps, n, seeds, batch).  The seeds lie end to end."""
    problem = cast(LinearModel, plan.problem)
    steps, _, seeds, _ = rows.shape
    fields = [np.atleast_2d(one) for one in state if one.size]
    vectors = fields[0] if len(fields) == 1 else np.vstack(fields)

    samples = cast(sparse.csr_array, problem.A[rows.ravel()])
    shifts = np.broadcast_to(plan.d * np.arange(seeds)[:, None], rows.shape)
    touched, columns = _renumber(samples.indices + np.repeat(shifts, np.diff(samples.indptr)), seeds * plan.d)

    def batch_of(step: int) -> tuple[sparse.csr_array, np.ndarray]:
        height = rows[step].size
        ends = samples.indptr[step * height : (step + 1) * height + 1]
        parts = samples.data[ends[0] : ends[-1]], columns[ends[0] : ends[-1]], ends - ends[0]
        return sparse.csr_array(parts, shape=(height, len(touched) + len(vectors))), problem.y[rows[step].ravel()]

    narrow = _as_state(np.hstack([vectors.take(touched, axis=1), np.eye(len(vectors))]), like=state)
    w = _NarrowWorld(plan.problem, [], world.shared, early=world.early, batches=map(batch_of, range(steps)))
    for t in range(world.t, world.t + steps):
        w.t = t
        narrow = w.step(plan.method, narrow, plan.hyper(t))

    moved, matrix = np.hsplit(np.vstack(list(narrow)), [len(touched)])
    vectors = matrix * vectors if len(matrix) == 1 else matrix @ vectors  # BLAS is slow for a single number
    for vector, entries in zip(vectors, moved, strict=True):
        vector[touched] = entries
    return _as_state(vectors, like=state)


def _renumber(places: np.ndarray, size: int) -> tuple[np.ndarray, np.ndarray]:
    """Return what ``np.unique`` does with ``return_inverse``, but without sorting."""
    is_used = np.zeros(size, bool)
    is_used[places] = True
    used = np.flatnonzero(is_used)
    numbers = np.empty(size, np.int32)
    numbers[used] = np.arange(len(used))
    return used, numbers[places]


def _as_state(vectors: np.ndarray, like: ArrayState) -> ArrayState:
    parts = np.split(vectors, np.cumsum([len(np.atleast_2d(one)) for one in like])[:-1])
    return like._make(part[0] if one.ndim == 1 else part for part, one in zip(parts, like, strict=True))

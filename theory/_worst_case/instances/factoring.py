"""From a solver's point to an instance: factor the Gram matrices into vectors, and record the run with them.

A solver gives the inner products G of the unknown vectors.  Any X with ``G = X X'`` gives them coordinates, one vector
a row.  ``SolvedRun.root`` takes X from the eigenvectors of G.  A worker's vector is the *mean* over the workers plus
its own *deviation*, and each of the two has its Gram matrix; a run with many random draws has one more for each draw.
A ``_Frame`` joins their factors.  ``record`` writes the start, and every point, gradient and message of the run, in
these coordinates, as an ``Instance``.
"""

import math
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np

from verify_rates.theory._sdp.conic import Conic
from verify_rates.theory._sdp.verified_bounds import grams
from verify_rates.theory._symbolic.assembly import Assembler
from verify_rates.theory._symbolic.interpreters.initial_conditions import Initial
from verify_rates.theory._symbolic.interpreters.noise import RandomWorld
from verify_rates.theory._symbolic.interpreters.points import Answer
from verify_rates.theory._symbolic.interpreters.separate_workers import Apart
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import MEAN, Form, Vec
from verify_rates.theory._symbolic.vectors.records import Measure, PlainData, State
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory._worst_case.instances.outcomes import FAIR, SETTLED

NEGLIGIBLE_SHARE = 3e-15  # of the largest eigenvalue of a Gram matrix: some ten roundings


class SolvedRun(NamedTuple):
    """A run on symbols, and values for its unknowns."""

    world: PepWorld
    conic: Conic | None  # None for the instance at rest
    builder: Assembler
    z: np.ndarray
    first: State

    @property
    def radius2(self) -> float:
        """The squared unit of positions."""
        return self.conic.radius2 if self.conic else 1.0

    def root(self, G: np.ndarray) -> np.ndarray:
        """Vectors, one a row and in the problem's own units, whose products are in the Gram matrix."""
        if not G.size:
            return np.zeros((0, 0))
        sizes = np.sqrt(G.diagonal().clip(1.0))  # long vectors must not drown the others
        values, vectors = np.linalg.eigh(G / np.outer(sizes, sizes))
        kept = values > NEGLIGIBLE_SHARE * values.max(initial=0.0)
        return np.sqrt(self.radius2) * sizes[:, None] * vectors[:, kept] * np.sqrt(values[kept])

    def root_among(self, G: np.ndarray, chosen: np.ndarray) -> np.ndarray:
        """The same for some of the vectors.  The others are 0."""
        return chosen[:, None] * self.root(_among(G, chosen))

    def value(self, form: Form) -> float:
        """A scalar in the problem's own units."""
        return float(self.builder.form(form) @ self.z * self.radius2) + float(form.const)


class _Frame(NamedTuple):
    """The coordinates of a vector's mean and deviation, and the fields of an instance that explain them."""

    coordinates: Callable[[Vec], list[list[float]]]
    layout: PlainData


def record(
    solved: tuple[Any, ...],
    statement: PlainData,
    value: float,
    corners: int | None = None,
    *,
    measure: Measure | None = None,
    initial: Initial | None = None,
) -> Instance:
    """The instance of a :class:`SolvedRun`.  ``corners`` are those of every draw, where each has a block."""
    run = SolvedRun(*solved)
    world = run.world
    matrices = grams(run.conic, run.z) if run.conic else [np.zeros((k, k)) for k in run.builder.orders]
    frame = _frame_of_blocks(run, matrices, corners) if len(matrices) > SETTLED else _frame(run, *matrices)
    has_draws = bool(world.weights or world.past.draws)

    def plain(v: Vec | Apart | tuple[Vec, ...]) -> list[Any]:
        if isinstance(v, tuple):
            return [plain(item) for item in v]
        if isinstance(v, Apart):  # both sides get a row for every kind of workers
            return [list(rows) for rows in zip(*map(plain, v.each), strict=True)]
        return frame.coordinates(v)

    def plain_point(x: Vec, g: Vec, f: Form | list[Form]) -> PlainData:
        height = list(map(run.value, f)) if isinstance(f, list) else run.value(f)
        return {"x": plain(x), "g": plain(g), "f": height}

    def plain_answer(answer: Answer) -> PlainData:
        vectors: PlainData = {"v": plain(answer.v), "m": plain(answer.m)}
        links_differ = has_draws or world.setting.downlink is not None
        return vectors | {"shared": True} if links_differ and answer.v.shared else vectors

    points = {name: [plain_point(*point) for point in met] for name, met in world.met.items()}
    own_points = points.pop(next(iter(points)))
    minorants = {
        name: [[plain(x), plain(g), run.value(f), run.value(eps)] for x, g, f, eps in part.minorants]
        for name, part in world.parts.items()
        if part.minorants
    }
    return Instance(
        statement=statement,
        start={name: plain(field) for name, field in run.first._asdict().items()},
        optimum=plain(world.minimiser) if world.centred else None,
        points=own_points,
        answers=list(map(plain_answer, world.messages)),
        f_star=run.value(world.f_star),
        value=value,
        draws=list(map(plain, world.draws)),
        others=points,
        found=list(map(plain, world.found)),
        flat=world.flat,
        measure=measure,
        initial=initial,
        picked=list(map(plain, world.picked)),
        minorants=minorants,
        **frame.layout,
    )


def _among(G: np.ndarray, chosen: np.ndarray) -> np.ndarray:
    return np.where(chosen[:, None] & chosen, G, 0.0)


def _frame(run: SolvedRun, G: np.ndarray, D: np.ndarray) -> _Frame:
    """Coordinates without draws, or with those of one step.  The random coordinates come last."""
    world = run.world
    builder = run.builder
    is_random = np.isin(builder.kept[MEAN], list(world.weights))  # their products with the others do not count
    random = run.root(_among(G, is_random))
    means = _in_equal_blocks(run, G) if world.setting.blocks > 1 else run.root(_among(G, ~is_random))
    if not means.size:
        means = np.zeros((len(G), 1))
    eigenvalues = world.setting.eigenvalues
    by_mode = [run.root_among(D, builder.modes == mode) for mode in range(max(1, len(eigenvalues)))]
    roots = means, np.hstack(by_mode)

    def coordinates(v: Vec) -> list[list[float]]:
        sides = [(rows[0] @ root).tolist() for rows, root in zip(builder.coordinates([v]), roots, strict=True)]
        if isinstance(world, RandomWorld) and is_random.any():
            for side, row in zip(sides, world.random_coordinates(v, builder), strict=True):
                side += (row @ random).tolist()
        return sides

    modes = [[float(value), root.shape[1]] for value, root in zip(eigenvalues, by_mode, strict=False)]
    return _Frame(coordinates, {"random": random.shape[1], "modes": modes})


def _in_equal_blocks(run: SolvedRun, G: np.ndarray) -> np.ndarray:
    """The root of G in consecutive blocks of coordinates of equal length, as a run has them."""
    pieces = [run.root_among(G, run.builder.blocks == block) for block in range(run.world.setting.blocks)]
    length = max(1, *(piece.shape[1] for piece in pieces))
    return np.hstack([np.pad(piece, ((0, 0), (0, length - piece.shape[1]))) for piece in pieces])


def _frame_of_blocks(run: SolvedRun, matrices: list[np.ndarray], corners: int | None) -> _Frame:
    """Coordinates of a run with many draws: the settled ones, and then those of every draw."""
    roots = [root if root.size else np.zeros((len(root), 1)) for root in map(run.root, matrices)]

    def coordinates(v: Vec) -> list[list[float]]:
        over_kept = run.builder.coordinates([v])
        sides: list[list[float]] = [[], []]
        for number, (block, root) in enumerate(zip(run.builder.gram_blocks, roots, strict=True)):
            for side, (row,) in enumerate(block.coordinates(over_kept) @ root):
                if number == side or number >= SETTLED:  # a settled block belongs to one side
                    sides[side] += (math.sqrt(block.weights[side]) * row).tolist()
        return sides

    of_draws = zip(run.world.past.draws, roots[SETTLED:], strict=True)
    draws = [draw._asdict() | {"size": root.shape[1]} for draw, root in of_draws]
    return _Frame(coordinates, {"outcomes": {"corners": corners or FAIR, "draws": draws}})

"""Linear steps on a quadratic, as maps of the second moments of the state.

The state is split by *nodes*, which are curvatures, and by *blocks*: the workers' mean, and their deviations from it.
Without coins (random choices, such as a sample of workers), a step maps the moments P of each node and block to
``A P A' + Q``.  With coins it is a general linear map of all second moments of a node.  That is exact too, but far
larger.

Q is kept apart for each *source* of noise, at the strength 1.  The sources are the noise at x* and the *channels*, such
as a compressor, whose true strength is the expected square of their input.  A *reading* is one step as linear forms,
for one outcome of its shared coins.  ``Layout`` turns it into a matrix.  ``Blocks`` (without coins) or ``AllMoments``
(with them) makes a ``Map`` of that, and ``Map.then`` and ``Map.times`` compose maps.
"""

import abc
from dataclasses import dataclass
from functools import cached_property
from typing import Self

import numpy as np

from verify_rates.theory._quadratic.forms import OFFSET, STAR, Form
from verify_rates.theory._quadratic.prediction.linear_step import FIXED, POINTS, Setup, StepOnModel
from verify_rates.theory._quadratic.recursion import doubled

CONSTANTS = (OFFSET, STAR)


@dataclass(frozen=True)
class Map(abc.ABC):
    """Some steps: their matrix, and the moments that each source adds in them at the strength 1."""

    step: np.ndarray
    added: np.ndarray

    @abc.abstractmethod
    def moved(self, moments: np.ndarray) -> np.ndarray:
        """What becomes of these moments, without the sources."""

    @abc.abstractmethod
    def read(self, rows: np.ndarray, moments: np.ndarray) -> np.ndarray:
        """The value of each row, summed over all nodes and blocks.  ``rows @ step`` reads it before the steps."""

    def times(self, count: int) -> Self:
        """So many of these in a row."""
        return doubled(type(self).then, self, count)

    def then(self, later: Self) -> Self:
        return type(self)(later.step @ self.step, later.moved(self.added) + later.added)


class OfCovariances(Map):
    """The moments are matrices, (nodes, blocks, m, m).  A row is a linear form, and its square is read."""

    def moved(self, moments: np.ndarray) -> np.ndarray:
        return self.step @ moments @ np.ascontiguousarray(self.step.mT)

    def read(self, rows: np.ndarray, moments: np.ndarray) -> np.ndarray:
        return np.einsum("...nbrm,nbrm->...r", rows @ moments, rows)


class OfMoments(Map):
    """The moments of all blocks are one column, (nodes, 1, moments, 1)."""

    def moved(self, moments: np.ndarray) -> np.ndarray:
        return self.step @ moments

    def read(self, rows: np.ndarray, moments: np.ndarray) -> np.ndarray:
        return (rows @ moments).sum(axis=(-4, -3, -1))


class Layout:
    """The coordinates of a run: the constants, the fields, the channels' inputs, and last the sum of the points."""

    def __init__(self, setup: Setup, readings: list[StepOnModel]) -> None:
        self.setup = setup
        self.channels = {name: weights for reading in readings for name, weights in reading.channels.items()}
        self.sources = (FIXED, *self.channels)
        self.names = (*CONSTANTS, *setup.recursion.coordinates, *self.channels, POINTS)
        self.shape = (len(setup.modes.curvatures), len(setup.modes.mixing))
        own = {name for reading in readings for name in reading.channels if reading.values[name].dev is not None}
        self.deviations = {OFFSET, *setup.recursion.deviations, *own}
        self.has_coins = any(reading.coins or reading.tosses for reading in readings)
        self.hears_deviations = bool(own)

    def rows(self, reading: StepOnModel, forms: list[Form]) -> np.ndarray:
        """(nodes + 1, blocks, forms, coordinates and draws)"""
        columns = {name: place for place, name in enumerate((*self.names, *reading.draws))}
        rows = np.zeros((self.shape[0] + 1, self.shape[1], len(forms), len(columns)))
        for place, form in enumerate(forms):
            for name, coefficient in form.mean.items():
                rows[:, :1, place, columns[name]] = coefficient
            for name, coefficient in (form.dev or {}).items():
                rows[:, 1:, place, columns[name]] = coefficient
        return rows

    def matrix(self, reading: StepOnModel) -> np.ndarray:
        """The rows of all coordinates after the step."""
        return self.rows(reading, [reading.values.get(name) or Form({name: 1}, {name: 1}) for name in self.names])

    def variances(self, reading: StepOnModel) -> np.ndarray:
        """(sources, nodes, blocks, draws)"""
        variances = np.zeros((len(self.sources), *self.shape, len(reading.draws)))
        for place, by_source in enumerate(reading.draws.values()):
            for source, variance in by_source.items():
                variances[self.sources.index(source), ..., place] = variance
        return variances

    def places(self, of_deviations: bool) -> np.ndarray:
        """The coordinates that have second moments in the mean, or in the deviations."""
        return np.flatnonzero([name in self.deviations or not of_deviations for name in self.names[:-1]])

    @cached_property
    def whole(self) -> Part:
        """All second moments in one part."""
        return AllMoments(self) if self.has_coins else Blocks(self, slice(None), self.places(False))

    @cached_property
    def parts(self) -> list[Part]:
        """The parts of the second moments that evolve apart, and that bear on the error."""
        if self.has_coins:
            return [self.whole]
        mean, deviations = Blocks(self, slice(1), self.places(False)), Blocks(self, slice(1, None), self.places(True))
        return [mean, deviations] if self.hears_deviations else [mean]


Branches = list[tuple[StepOnModel, np.ndarray]]  # of a step, each with its matrix


@dataclass(frozen=True)
class Blocks:
    """Some blocks of a run without coins."""

    layout: Layout
    blocks: slice
    places: np.ndarray

    def moments(self, covariances: np.ndarray) -> np.ndarray:
        """This part of the covariances of all coordinates."""
        return np.ascontiguousarray(covariances[:, self.blocks][..., self.places[:, None], self.places])

    def rows(self, weights: np.ndarray) -> np.ndarray:
        """The rows that read weighted squares.  Each weights one coordinate: (nodes, blocks, rows, coordinates)."""
        return np.sqrt(weights[:, self.blocks][..., self.places])

    def square(self, form: np.ndarray, moments: np.ndarray) -> np.ndarray:
        """(nodes,) the expected square of a linear form, (nodes, blocks, coordinates)."""
        form = form[:, self.blocks][..., self.places]
        return np.einsum("nbi,nbij,nbj->n", form, moments, form)

    def map(self, branches: Branches) -> Map:
        ((reading, matrix),) = branches
        draws = matrix[:-1, self.blocks, self.places, len(self.layout.names) :]
        variances = self.layout.variances(reading)[:, :, self.blocks, None]
        return OfCovariances(self.moments(matrix[:-1]), draws * variances @ draws.mT)


class AllMoments:
    """All blocks of a run with coins.  Of a channel's input only the square is needed."""

    def __init__(self, layout: Layout) -> None:
        self.layout = layout
        fields = len(layout.names) - len(layout.channels) - 1
        pairs = [
            (block, left, right)
            for block in range(layout.shape[1])
            for places in [layout.places(block > 0)]
            for left in places
            for right in places
            if left == right or left < right < fields
        ]
        self.block, self.left, self.right = np.array(pairs).T

    def moments(self, covariances: np.ndarray) -> np.ndarray:
        return covariances[..., self.block, self.left, self.right][..., None, :, None]

    def rows(self, weights: np.ndarray) -> np.ndarray:
        return (weights.swapaxes(1, 2)[..., self.block, self.left] * (self.left == self.right))[:, None]

    def square(self, form: np.ndarray, moments: np.ndarray) -> np.ndarray:
        products = form[:, self.block, self.left] * form[:, self.block, self.right]
        return (products * moments[:, 0, :, 0]) @ np.where(self.left == self.right, 1, 2)

    def map(self, branches: Branches) -> Map:
        after = sum(reading.odds * self._after(reading, matrix[:-1]) for reading, matrix in branches)
        of_moments, of_sources = np.split(self.moments(np.asarray(after)), [len(self.block)])
        return OfMoments(np.ascontiguousarray(np.moveaxis(of_moments[..., 0], 0, -1)), of_sources)

    def _after(self, reading: StepOnModel, matrix: np.ndarray) -> np.ndarray:
        """The covariances that each moment, and then each source, leaves after the step."""
        layout, count, columns = self.layout, len(self.block), matrix.shape[-1]
        before = np.zeros((count + len(layout.sources), *layout.shape, columns, columns))
        before[np.arange(count), :, self.block, self.left, self.right] = 1
        before[np.arange(count), :, self.block, self.right, self.left] = 1
        draws = np.arange(len(layout.names), columns)
        before[count:, :, :, draws, draws] = layout.variances(reading)
        for coins in reading.coins:
            places = draws[[name in coins.inputs for name in reading.draws]]
            inputs = layout.rows(reading, list(coins.inputs.values()))[:-1]
            tossed = np.einsum("ab,...bij->...aij", coins.transfer, inputs @ before @ inputs.mT)
            before[..., places[:, None], places] = tossed
        return matrix @ before @ np.ascontiguousarray(matrix.mT)


Part = Blocks | AllMoments

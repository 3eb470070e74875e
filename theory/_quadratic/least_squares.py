"""The exact expected error of a linear step on least squares, with minibatches, non-IID data and rand-k.

``moments.py`` treats each eigenvector of a common Hessian by itself.  Here the workers' Hessians differ, and the draws
couple all coordinates, so the same linear forms act on the mean and the covariance of the whole state.  The error of
each draw has the mean 0 given the past, and its covariance is affine in the second moments of its argument:

    a batch of b rows at x:  (mean_j E[(a_j'x - y_j)^2] a_j a_j' - E[g g'])/b,  g = mean_j (a_j'x - y_j) a_j
    rand-k of v:             p (1 - p) (d diag(S) - S)/(d - 1),                 p = k/d,  S = E[v v']

So the recursion is closed, at any learning rate.  It is computed in floating point, and certifies nothing.

A *slot* is one vector of length d: a shared field has one, and a per-worker field has n.  Within a step, each gradient
and each compressed message gets further slots.
"""

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

import numpy as np

from verify_rates.solvers.compressors.common import RandK
from verify_rates.solvers.method import at
from verify_rates.theory._quadratic.forms import Form, QuadraticWorld
from verify_rates.theory._quadratic.recursion import Recursion

# In multiplications of a matrix product that take as long.
WORK_PER_ENTRY = 100  # to fill and move one entry of the covariance
WORK_PER_SLOT = 1e6  # Python's overhead


@dataclass(frozen=True)
class Worker:
    """``f_i(x) = mean_j (a_j'x - y_j)^2/2 + lam/2 ||x||^2``, with a minibatch or additive noise of variance sigma2."""

    rows: np.ndarray
    targets: np.ndarray
    lam: float
    batch: int | None
    sigma2: float

    @cached_property
    def gram(self) -> np.ndarray:
        return self.rows.T @ self.rows / len(self.rows)

    @cached_property
    def hessian(self) -> np.ndarray:
        return self.gram + self.lam * np.eye(len(self.gram))

    def loss_gradient(self, x: np.ndarray) -> np.ndarray:
        return (self.rows @ x - self.targets) @ self.rows / len(self.rows)

    def noise(self, mean: np.ndarray, covariance: np.ndarray) -> np.ndarray:
        """Return the covariance of the gradient's noise, at a random point with these moments."""
        if self.batch is None:
            return self.sigma2 / len(mean) * np.eye(len(mean))
        rows, gradient = self.rows, self.loss_gradient(mean)
        squared_residuals = (rows @ mean - self.targets) ** 2 + np.einsum("ij,ij->i", rows @ covariance, rows)
        second_moment = (rows.T * squared_residuals) @ rows / len(rows)
        return (second_moment - np.outer(gradient, gradient) - self.gram @ covariance @ self.gram) / self.batch


class _Draw(NamedTuple):
    argument: Form
    is_gradient: bool
    is_shared: bool


@dataclass
class _DrawingWorld(QuadraticWorld):
    """Makes a new coordinate of each gradient and each compressed message."""

    draws: dict[str, _Draw] = field(default_factory=dict)

    reading = "the exact expectation"

    def _coordinate(self, draw: _Draw) -> Form:
        name = f"draw {len(self.draws)}"
        self.draws[name] = draw
        return Form({name: 1}, None if draw.is_shared else {name: 1})

    def grad(self, x: Form) -> Form:
        return self._coordinate(_Draw(x, is_gradient=True, is_shared=False))

    def compress(self, v: Form) -> Form:
        return self._coordinate(_Draw(v, is_gradient=False, is_shared=v.dev is None))


class _Step(NamedTuple):
    """The draws in their order, the next state, and the slots of all coordinates."""

    draws: dict[str, _Draw]
    state: dict[str, Form]
    slots: dict[str, range]
    size: int


class LeastSquaresMoments:
    """The moments of a method's state.  ``mixing`` is the symmetric matrix of gossip."""

    def __init__(self, recursion: Recursion, mixing: np.ndarray, uplink: RandK, downlink: RandK) -> None:
        self._recursion = recursion
        self._uplink, self._downlink = uplink, downlink
        self._n = len(mixing)
        values, vectors = np.linalg.eigh(mixing - 3 / self._n)  # the mean's eigenvalue goes to -2, below all others
        self._eigenvalues, self._deviations = values[1:], vectors[:, 1:]

    def cost(self, t: int, d: int, sampled_rows: int) -> tuple[float, int]:
        """Estimate the multiplications of step t, and count the entries of its covariance."""
        step = self._read_step(t)
        entries = (step.size * d) ** 2
        gradients = sum(draw.is_gradient for draw in step.draws.values())
        of_gradient = (self._n * step.size * d + 3 * sampled_rows) * d**2
        return entries * (step.size + WORK_PER_ENTRY) + gradients * of_gradient + WORK_PER_SLOT * step.size, entries

    def of_model(self, workers: Sequence[Worker], x0: np.ndarray) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        """Yield the expectation and the covariance of the workers' mean model, for t = 0, 1, ..."""
        first = self._read_step(0)
        copies = [len(first.slots[name]) for name in first.state]
        mean = np.outer(np.repeat(self._recursion.start_of_means, copies), x0)  # (slots, d)
        covariance = np.zeros(2 * mean.shape)  # (slots, d, slots, d)
        model = self._rows(Form({"x": 1}), first)[0, : len(mean)]
        for t in itertools.count():
            yield model @ mean, model @ np.tensordot(model, covariance, 1)
            mean, covariance = self._advance(self._read_step(t), workers, mean, covariance)

    def _read_step(self, t: int) -> _Step:
        recursion = self._recursion
        world = _DrawingWorld(lam=None, mixing=self._eigenvalues)
        state = recursion.step_in(world, at(recursion.hyper, t), t)
        copies = {name: self._n if name in recursion.deviations else 1 for name in state}
        copies |= {name: 1 if draw.is_shared else self._n for name, draw in world.draws.items()}
        ends = dict(zip(copies, itertools.accumulate(copies.values()), strict=True))
        slots = {name: range(end - copies[name], end) for name, end in ends.items()}
        return _Step(world.draws, state, slots, sum(copies.values()))

    def _rows(self, form: Form, step: _Step) -> np.ndarray:
        """Return each worker's value as a combination of the slots, (n, slots)."""
        rows = np.zeros((self._n, step.size))
        for name, coefficient in form.mean.items():
            rows[:, step.slots[name]] += coefficient / len(step.slots[name])
        for name, coefficient in (form.dev or {}).items():
            rows[:, step.slots[name]] += (self._deviations * coefficient) @ self._deviations.T
        return rows

    def _advance(
        self, step: _Step, workers: Sequence[Worker], mean: np.ndarray, covariance: np.ndarray
    ) -> tuple[np.ndarray, np.ndarray]:
        """Extend the moments by one draw after the other, and combine the slots into the next state."""
        room = [(0, step.size - len(mean)), (0, 0)]
        mean, covariance = np.pad(mean, room), np.pad(covariance, 2 * room)
        for name, draw in step.draws.items():
            self._add_draw(draw, step.slots[name], self._rows(draw.argument, step), workers, mean, covariance)
        rows = np.vstack([self._rows(form, step)[: len(step.slots[name])] for name, form in step.state.items()])
        covariance = rows @ np.tensordot(rows, covariance, 1)
        # Rounding leaves a skew part, which follows another recursion and need not decay.
        return rows @ mean, (covariance + covariance.transpose(2, 3, 0, 1)) / 2

    def _add_draw(
        self,
        draw: _Draw,
        slots: range,
        rows: np.ndarray,
        workers: Sequence[Worker],
        mean: np.ndarray,
        covariance: np.ndarray,
    ) -> None:
        """Fill these slots in place.  Each is an affine map of its argument, plus an error that is uncorrelated."""
        first = slots.start
        crosses = np.tensordot(rows[: len(slots), :first], covariance[:first], 1)  # of each argument with all slots
        for slot, row, cross, worker in zip(slots, rows, crosses, workers, strict=False):  # a shared draw has one slot
            cross[:, first:slot] = (row @ covariance[first:slot]).transpose(2, 0, 1)  # with the earlier workers' draws
            centre = row @ mean
            own = row @ cross
            if draw.is_gradient:
                mean[slot] = worker.loss_gradient(centre) + worker.lam * centre
                cross[:] = np.tensordot(worker.hessian, cross, 1)
                cross[:, slot] = worker.hessian @ own @ worker.hessian + worker.noise(centre, own)
            else:
                compressor = self._downlink if draw.is_shared else self._uplink
                gain, error = _rand_k(compressor, own + np.outer(centre, centre))
                mean[slot] = gain * centre
                cross[:] = gain * cross
                cross[:, slot] = gain**2 * own + error
            covariance[slot] = cross
            covariance[:, :, slot] = cross.transpose(1, 2, 0)


def _rand_k(compressor: RandK, second_moment: np.ndarray) -> tuple[float, np.ndarray]:
    """Return the factor c in ``E[C(v) | v] = c v``, and the covariance of ``C(v) - c v``."""
    d = len(second_moment)
    ratio = compressor.k / d
    scale = 1 / ratio if compressor.scaled else 1.0
    variance = scale**2 * ratio * (1 - ratio)
    return scale * ratio, variance * (d * np.diag(np.diag(second_moment)) - second_moment) / max(d - 1, 1)

"""Lets a method run on the same gradients that real code got, so that their points can be compared.

A script has the start and all gradients, whatever the iterates are.  ``Scripted`` hands them out in order, and records
where they were asked for.  ``ScriptedWorld`` carries out the method's operations ("words") as a run does, but with the
masks and the sampled workers of the code.
"""

from typing import cast

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers._conformance.loops import Key, Script, Word, Workers
from verify_rates.solvers._engine.arrays import ArrayWorld
from verify_rates.solvers._engine.plan import generators
from verify_rates.solvers.oracle import Compressor, Oracle

_HUGE = 2.0**100  # an argument so much larger makes the guard of a division vanish
_CLIPPING_GUARD = 1e-6  # that clip_grad_norm_ adds to the norm


class Scripted(Workers):
    """The script as a problem for the engine."""

    def grads(self, x: np.ndarray, *_: object) -> np.ndarray:
        t = self.done[0]
        self.done = [t + 1] * self.n
        self.points |= {Key(t, Word.GRAD, i): row for i, row in enumerate(np.array(np.broadcast_to(x, self.shape)))}
        return self.script.gradients[t].copy() if t < self.steps else np.zeros(self.shape)

    @property
    def shape(self) -> tuple[int, int]:
        return self.n, self.d


def mask_of(compressor: Compressor, d: int, step: int) -> np.ndarray:
    """The entries that all workers send after this gradient."""
    return compressor(np.ones((1, d)), [np.random.default_rng(max(step, 0))])[0] != 0


class ScriptedWorld(ArrayWorld):
    """The words on arrays, with the masks, the samples and the weights of the workers that the code had.

    Attributes
    ----------
    asked : (steps, n), the workers whose gradients the code used; None for all.
    examples : (n,), by which a mean weighs the workers; None for a plain mean.
    guarded : whether a division by a norm is guarded as in a run; otherwise it is as in PyTorch.
    rows : of the matrix as which the method has seen its model; None if it has not.
    """

    asked: np.ndarray | None = None
    examples: np.ndarray | None = None
    guarded = True
    rows: int | None = None

    def __init__(self, script: Script, compressor: Compressor | None, mixing: np.ndarray | None) -> None:
        self.workers = Scripted(script)
        super().__init__(cast(Oracle, self.workers), *generators(self.workers.n, 0, 0), compressor, mixing)

    def _taking_part(self) -> np.ndarray:
        w = self.workers
        return np.ones(w.n, bool) if self.asked is None else self.asked[np.clip(w.done[0] - 1, 0, w.steps - 1)]

    def grad_pair(self, x: np.ndarray, y: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        return self.grad(x), self.grad(y)

    def mean(self, v: np.ndarray) -> np.ndarray:
        if self.examples is None or v.ndim != 2:
            return super().mean(v)
        weights = self.examples / self.examples[self._taking_part()].mean()
        return super().mean(weights[:, None] * v)

    def each(self, p: float, a: np.ndarray, b: np.ndarray) -> np.ndarray:
        return np.where(self._taking_part()[:, None], a, b)

    def sample(self, v: np.ndarray, p: float) -> np.ndarray:
        return self.each(p, v, np.zeros_like(v))

    def masked(self, v: np.ndarray) -> np.ndarray:
        if self.compressor is None:
            raise UsageError("the method uses masked; give for example compressor='randk:16'.")
        return v * mask_of(self.compressor, self.workers.d, self.workers.done[0] - 1)

    def rescale(self, v: np.ndarray, low: float, high: float) -> np.ndarray:
        if self.guarded:
            return super().rescale(v, low, high)
        norm = np.linalg.norm(v, axis=-1, keepdims=True) + _CLIPPING_GUARD
        return v * np.clip(norm, low, high) / norm

    def newton_schulz(self, v: np.ndarray, rows: int) -> np.ndarray:
        self.rows = int(rows)
        return super().newton_schulz(v if self.guarded else _HUGE * v, rows)

    def orthogonalise(self, v: np.ndarray, rows: int, eps: float) -> np.ndarray:
        self.rows = int(rows)
        return super().orthogonalise(v, rows, eps)

    def low_rank_mean(self, v: np.ndarray, q: np.ndarray, rank: int, rows: int) -> tuple[np.ndarray, np.ndarray]:
        self.rows = int(rows)
        return super().low_rank_mean(v, q, rank, rows)

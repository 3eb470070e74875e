"""The losses that people plot.  They need no f*, and only a run can measure them."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    import numpy as np

    from verify_rates.solvers.oracle import Oracle


class HasHeldOut(Protocol):
    """A problem with held-out data."""

    def held_out_value(self, x: np.ndarray) -> float:
        """The loss on those data."""

    def compiled_held_out(self) -> Callable[..., float]:
        """A kernel of the signature VALUE, whose mean over the workers is that loss."""


class _State(Protocol):
    x: np.ndarray


class _Run(Protocol):
    def loss_at(self, x: np.ndarray, held_out: bool) -> float: ...


def loss(s: _State, w: _Run, h: object) -> float:
    """``f(x)`` (on all training data, at the mean model)."""
    return w.loss_at(s.x, held_out=False)


def held_out_loss(s: _State, w: _Run, h: object) -> float:
    """``f(x)`` (on the held-out data, at the mean model)."""
    return w.loss_at(s.x, held_out=True)


LOSSES: dict[str, Callable[..., float]] = {"loss": loss, "held_out_loss": held_out_loss}


def has_held_out(problem: Oracle) -> bool:
    """Whether the problem has held-out data."""
    return bool(getattr(problem, "has_held_out", False))


def usual_measure(problem: Oracle) -> str:
    """What a run records unless it is told otherwise."""
    if has_held_out(problem):
        return "held_out_loss"
    is_sum = hasattr(problem, "terms")
    return "function_gap" if is_sum or math.isfinite(problem.constants.f_star[0]) else "loss"

"""The solution of a sum, by generalised forward-backward splitting (Raguet, Fadili, Peyre 2013)."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from verify_rates.problems._sums.terms import Term

MOST_STEPS = 50_000
ACCEPTED = (
    1e-13  # the last move, relative to the size of the point; the iteration goes on while rounding lets it improve
)
PATIENCE = 50  # steps without improvement


class Zero(NamedTuple):
    """A point, and a (sub)gradient of every term there.  The weighted gradients add up to 0."""

    x: np.ndarray
    gradients: list[np.ndarray]


def zero_of(terms: Sequence[Term], weights: Sequence[float], start: np.ndarray) -> Zero | None:
    """A zero of the weighted sum of monotone terms; None where the iteration does not settle."""
    forward = [k for k, term in enumerate(terms) if term.within("cocoercive") and term.gradient]
    backward = sorted(
        (k for k in range(len(terms)) if k not in forward), key=lambda k: not terms[k].within("indicator")
    )
    gamma = 1 / (
        sum(c * term.L for c, term in zip(weights, terms, strict=True) if term.within("lipschitz_operator")) or 1.0
    )
    steps = [gamma * len(backward) * weights[k] for k in backward]
    accelerated = len(backward) <= 1 and all(term.value for term in terms)  # then this is FISTA with restarts
    z = last = np.tile(start, (max(len(backward), 1), 1))
    least, improved, restarted = math.inf, 0, 0
    for t in range(MOST_STEPS):
        x = z.mean(axis=0)
        v = 2 * x - z - gamma * sum(weights[k] * terms[k].grad(x) for k in forward)
        y = (
            np.array([terms[k].resolvent(row, step) for k, row, step in zip(backward, v, steps, strict=True)])
            if backward
            else v
        )
        move = np.abs(y - x).max() / (max(np.abs(v).max(), np.abs(x).max()) or 1.0)
        if not math.isfinite(move):
            return None
        if move < 0.9 * least:
            least, improved = move, t
        if move <= ACCEPTED and (not move or t > improved + PATIENCE):
            gradients = {k: (v[j] - y[j]) / steps[j] for j, k in enumerate(backward)} | {
                k: terms[k].grad(y[0]) for k in forward
            }
            return Zero(y[0], [gradients[k] for k in range(len(terms))])
        new = z + y - x
        if not accelerated or np.vdot(z - new, new - last) > 0:
            restarted = t
        z, last = new + (t - restarted) / (t - restarted + 3) * (new - last), new
    return None

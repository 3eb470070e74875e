"""The solution of a sum, by generalised forward-backward splitting (Raguet, Fadili, Peyre 2013)."""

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
ROUNDING = 1e-14  # of a value or a gradient, relative to the sizes from which it is computed
SHORT_STEP, SHORT_STEPS = 1e-6, 16  # each spans a few numbers in float32
SETTLED = 1e-9  # the relative error of an accepted point at the slowest rate that gets there


class Zero(NamedTuple):
    """A point, and a (sub)gradient of every term there.  The weighted gradients add up to 0."""

    x: np.ndarray
    gradients: list[np.ndarray]


def residual_of(terms: Sequence[Term], weights: Sequence[float], zero: Zero) -> float:
    """Return a bound on the length of the weighted gradients' sum at the point, with their rounding errors."""
    length = float(np.linalg.norm(zero.x))
    total, size = np.zeros_like(zero.x), 0.0
    for term, weight, found in zip(terms, weights, zero.gradients, strict=True):
        is_lipschitz = term.within("lipschitz_operator")
        gradient = term.gradient(zero.x) if is_lipschitz and term.gradient else found
        total += weight * gradient
        size += weight * (float(np.linalg.norm(gradient)) + (term.L if is_lipschitz else 1.0) * length)
    return float(np.linalg.norm(total)) + ROUNDING * size + rounding_of_format(terms, weights, zero.x)


def rounding_of_format(terms: Sequence[Term], weights: Sequence[float], x: np.ndarray) -> float:
    """Return the error of the weighted gradients near x, as far as a user's terms compute in a short format.

    A smooth function has next to no third differences, so these show its rounding.
    """
    move = SHORT_STEP * (1 + np.abs(x)) * np.random.default_rng(0).standard_normal(len(x))
    error = 0.0
    for term, weight in zip(terms, weights, strict=True):
        if (term.own or term.is_users_problem) and term.within("lipschitz_operator") and term.gradient:
            nearby = np.array([term.gradient(x + k * move) for k in range(1, SHORT_STEPS)])
            noise = float(np.median(np.linalg.norm(np.diff(nearby, 3, axis=0), axis=1)))  # a kink spoils only a few
            size = float(np.linalg.norm(nearby[0]) + term.L * (1 + np.linalg.norm(x)))
            error += weight * noise if noise > SETTLED * size else 0.0
    return error


def radius_of(terms: Sequence[Term], weights: Sequence[float], zero: Zero) -> float:
    """Return how far the point may be from a true zero.

    Strong monotonicity proves this, if at most one term has corners.  The subgradients of several such terms belong to
    slightly different points.  There, and without strong monotonicity, we must trust that the iteration has settled.
    """
    mu = sum(weight * term.mu for term, weight in zip(terms, weights, strict=True))
    radius = residual_of(terms, weights, zero) / mu if mu > 0 else 0.0
    is_proved = mu > 0 and sum(not term.within("lipschitz_operator") for term in terms) <= 1
    return radius if is_proved else max(radius, SETTLED * float(np.linalg.norm(zero.x)))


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
    least, improved, restarted, rounding = math.inf, 0, 0, 0.0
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
        is_stuck = t > improved + PATIENCE
        if t == improved + PATIENCE + 1 and move > ACCEPTED:
            rounding = gamma * rounding_of_format(terms, weights, x)
        if (move <= ACCEPTED and (not move or is_stuck)) or (is_stuck and np.linalg.norm(y - x) < rounding):
            gradients = {k: (v[j] - y[j]) / steps[j] for j, k in enumerate(backward)} | {
                k: terms[k].grad(y[0]) for k in forward
            }
            return Zero(y[0], [gradients[k] for k in range(len(terms))])
        new = z + y - x
        if not accelerated or np.vdot(z - new, new - last) > 0:
            restarted = t
        z, last = new + (t - restarted) / (t - restarted + 3) * (new - last), new
    return None

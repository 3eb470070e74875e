"""Steps with a small state, from the weights of linear code.

The state of a system of weights is a few future points, as they would be if all further answers were 0.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from fractions import Fraction
from functools import cache
from itertools import chain
from typing import NamedTuple

import numpy as np

from verify_rates.solvers.readers.loops import Word
from verify_rates.solvers.readers.weights import ROUNDING, TOLERANCE, Rows, Systems

LEAST_ROUNDS = 4  # that show a period
_MOST_UNITS = 33  # numbers without a simple fraction, and their inverses
Updates = dict[str, dict[str, Fraction]]  # the new fields and the compressed vector "p", from the old ones, g and c


class Step(NamedTuple):
    means: Updates
    deviations: Updates


class Steps:
    """The steps of two systems of weights.  Those from ``first`` on count as late: their states are full."""

    def __init__(self, systems: Systems, count: int) -> None:
        self.count = count
        self.first = count // 3
        sizes = [np.abs(row[1:]).max() for (_, word), row in systems.means.items() if word is Word.MODEL]
        scales = np.ones(1 + 2 * count)
        scales[0] = np.median([size for size in sizes if size] or 1.0)  # a larger start would hide small steps
        self.systems = Systems(*({key: row * scales for key, row in rows.items()} for rows in systems))
        self._units = [Fraction(1)]
        self._state = cache(self._state_of)
        self._step = cache(self._step_of)

    def between(self, start: int, end: int) -> list[Step]:
        return [self._step(t) for t in range(start, end)]

    def cycle(self) -> list[Step]:
        """The late steps of one period, beginning with a multiple of it; empty if they do not repeat."""
        periods = range(1, self.count // LEAST_ROUNDS + 1)
        period = next((p for p in periods if all(self._repeats(rows, p) for rows in self.systems)), 0)
        late = self.between(self.first, self.first + period)
        return [late[(t - self.first) % period] for t in range(period)]

    def _repeats(self, rows: Rows, period: int) -> bool:
        """Whether late answers have the same weights a period later, up to the last step."""
        late, shift = 1 + 2 * self.first, 2 * period
        for t in reversed(range(self.first, self.count - period + 1)):
            for word in Word if t + period < self.count else (Word.MODEL,):
                now, then = rows.get((t, word)), rows.get((t + period, word))
                if now is None or then is None:
                    if now is not then:
                        return False
                elif np.abs(now[late:-shift] - then[late + shift :]).max() > TOLERANCE * np.abs(now[1:]).max():
                    return False
        return True

    def workers_meet(self) -> bool:
        """Whether a late answer of one worker reaches the points at which another one takes gradients."""
        late = 1 + 2 * self.first
        means, deviations = self.systems
        keys = (key for key in means if key[1] is Word.GRAD)
        return any(
            np.abs(means[key] - deviations[key])[late:].max() > TOLERANCE * np.abs(means[key][1:]).max() for key in keys
        )

    def forgets_its_first_steps(self) -> bool:
        """Whether the late steps alone reach every state that all steps reach."""
        last = self.count - self.first
        return all(len(self._state_of(side, last, self.first)) == len(self._state(side, last)) for side in (0, 1))

    def _step_of(self, t: int) -> Step:
        return Step(self._updates(0, t), self._updates(1, t))

    def _state_of(self, side: int, t: int, skip: int = 0) -> dict[str, np.ndarray]:
        """The state before step t, as weights: the model x, the point y of the gradient,
        and as few more vectors as are needed.
        """
        rows = self.systems[side]
        past = np.r_[0, 1 + 2 * skip : 1 + 2 * t]
        x = rows[t, Word.MODEL][past]
        known = {"x": x, "y": rows.get((t, Word.GRAD), rows[t, Word.MODEL])[past]}
        future = [key for key in rows if key[0] >= t]
        moves = [rows[key][past] - (0 if key[1] is Word.COMPRESS else x) for key in future]
        # A momentum fades from later points, but their rounding does not.  So all weights of a point set its size.
        sizes = [np.abs(v).max() for v in known.values()] + [np.abs(rows[key][1:]).max() or 1.0 for key in future]
        more = [moves[k - 2] for k in _independent(np.array([*known.values(), *moves]), sizes) if k >= 2]
        state = {}
        for name, weights in (known | {f"{'uv'[side]}{k}": v for k, v in enumerate(more, 1)}).items():
            state[name] = np.zeros(1 + 2 * self.count)
            state[name][past] = weights
        return state

    def _updates(self, side: int, t: int) -> Updates:
        rows = self.systems[side]
        gradient, message = np.eye(2, 1 + 2 * self.count, 1 + 2 * t)
        old = self._state(side, t) | {"g": gradient, "c": message}
        names, vectors = list(old), np.array(list(old.values()))
        sizes = np.abs(vectors).max(axis=1)
        used = list(_independent(vectors, sizes))
        basis = vectors[used].T / sizes[used]
        compressed = {"p": rows[t, Word.COMPRESS]} if (t, Word.COMPRESS) in rows else {}
        updates = {}
        for name, row in (compressed | self._state(side, t + 1)).items():
            weights, slack = np.linalg.lstsq(basis, row)[0], ROUNDING * np.abs(row).max()
            exact = {
                names[k]: _simple(weight / sizes[k], slack / sizes[k], self._units)
                for k, weight in zip(used, weights, strict=True)
            }
            updates[name] = {source: weight for source, weight in exact.items() if weight}
        return updates


def _independent(vectors: np.ndarray, sizes: Sequence[float]) -> Iterator[int]:
    """The numbers of the vectors that the earlier ones do not span."""
    left = vectors.copy()
    for k, size in enumerate(sizes):
        if np.abs(v := left[k]).max() > TOLERANCE * size:
            left[k:] -= np.outer(left[k:] @ v, v / (v @ v))
            yield k


def _simple(value: float, slack: float, units: list[Fraction]) -> Fraction:
    """A simple fraction within the slack, or a simple multiple of an earlier number.

    A method rests at x* only by exact relations.
    """
    multiples = (unit * Fraction(value / unit).limit_denominator(10**4) for unit in units[:_MOST_UNITS])
    for fraction in chain([Fraction(0), Fraction(f"{value:.6g}")], multiples):
        if abs(fraction - value) <= slack:
            return fraction
    units += [Fraction(value), 1 / Fraction(value)]
    return Fraction(value)

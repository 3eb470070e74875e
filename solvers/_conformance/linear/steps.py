"""Steps with a small state, from the weights of linear code.

Every point of such code is a weighted sum of its "answers": the start, the gradients g and the compressed messages c.
There are two systems ("sides") of weights, for the workers' mean and for the deviations from it.  The state of a system
is a few future points, as they would be if all further answers were 0.  ``_spanning`` chooses them, ``_updates`` writes
the next state in terms of this one, and ``cycle`` finds the period of these steps.

Within a long round the state is instead that at the round's start, and what the local steps add to it.  The local steps
are then all equal and do not communicate, which the rate of a long round needs.  Fields that begin with u are shared,
those with v are deviations from the mean, and those with w are per worker.
"""

from collections.abc import Callable, Iterator, Sequence
from fractions import Fraction
from functools import cache, partial
from itertools import chain
from typing import NamedTuple

import numpy as np

from verify_rates.solvers._conformance.loops import Word
from verify_rates.solvers._conformance.weights import ROUNDING, TOLERANCE, Rows, Systems

LEAST_ROUNDS = 4  # that show a period
LONG_ROUND = 9  # steps, at least
_MOST_UNITS = 33  # numbers without a simple fraction, and their inverses
Updates = dict[str, dict[str, Fraction]]  # the new fields and the compressed vector "p", from the old ones, g and c
State = dict[str, np.ndarray]  # the weights of every field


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

    def between(self, start: int, end: int) -> list[Step]:
        return [self._step(t, self._state) for t in range(start, end)]

    def cycle(self) -> list[Step]:
        """The late steps of one period, beginning with a multiple of it; empty if they do not repeat."""
        periods = range(1, self.count // LEAST_ROUNDS + 1)
        period = next((p for p in periods if all(self._repeats(rows, p) for rows in self.systems)), 0)
        if period >= LONG_ROUND:
            self.first += -self.first % period
            state = cache(partial(self._state_in_a_round, period))
            return _without_idle_copies([self._step(self.first + t, state) for t in range(period)])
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

    def _step(self, t: int, state: Callable[[int, int], State]) -> Step:
        return Step(*(self._updates(side, t, state(side, t), state(side, t + 1)) for side in (0, 1)))

    def _state_of(self, side: int, t: int, skip: int = 0) -> State:
        return self._spanning(side, t, {}, "uv"[side], skip)

    def _state_in_a_round(self, period: int, side: int, t: int) -> State:
        start = self._state(side, t - t % period)
        if t % period == 0:
            return start
        kept = {"uv"[side] + name if name in "xy" else name: v for name, v in start.items()}
        return self._spanning(side, t, kept, "w")

    def _spanning(self, side: int, t: int, kept: State, letter: str, skip: int = 0) -> State:
        """The state before step t, as weights: the model x, the point y of the gradient, the ``kept`` vectors,
        and as few more as are needed.  Answers before step ``skip`` are left out.
        """
        rows = self.systems[side]
        past = np.r_[0, 1 + 2 * skip : 1 + 2 * t]
        x = rows[t, Word.MODEL][past]
        known = {"x": x, "y": rows.get((t, Word.GRAD), rows[t, Word.MODEL])[past]}
        known |= {name: v[past] for name, v in kept.items()}
        future = [key for key in rows if key[0] >= t]
        moves = [rows[key][past] - (0 if key[1] is Word.COMPRESS else x) for key in future]
        # A momentum fades from later points, but their rounding does not.  So all weights of a point set its size.
        sizes = [np.abs(v).max() for v in known.values()] + [np.abs(rows[key][1:]).max() or 1.0 for key in future]
        needed = list(_independent(np.array([*known.values(), *moves]), sizes))
        chosen = {name: v for k, (name, v) in enumerate(known.items()) if name in "xy" or k in needed}
        more = [moves[k - len(known)] for k in needed if k >= len(known)]
        state = {}
        for name, weights in (chosen | {f"{letter}{k}": v for k, v in enumerate(more, 1)}).items():
            state[name] = np.zeros(1 + 2 * self.count)
            state[name][past] = weights
        return state

    def _updates(self, side: int, t: int, before: State, after: State) -> Updates:
        rows = self.systems[side]
        gradient, message = np.eye(2, 1 + 2 * self.count, 1 + 2 * t)
        old = before | {"g": gradient, "c": message}
        names, vectors = list(old), np.array(list(old.values()))
        sizes = np.abs(vectors).max(axis=1)
        used = list(_independent(vectors, sizes))
        basis = vectors[used].T / sizes[used]
        compressed = {"p": rows[t, Word.COMPRESS]} if (t, Word.COMPRESS) in rows else {}
        updates = {}
        for name, row in (compressed | after).items():
            weights, slack = np.linalg.lstsq(basis, row)[0], ROUNDING * np.abs(row).max()
            exact = {
                names[k]: _simple(weight / sizes[k], slack / sizes[k], self._units)
                for k, weight in zip(used, weights, strict=True)
            }
            updates[name] = {source: weight for source, weight in exact.items() if weight}
        return updates


def _without_idle_copies(steps: list[Step]) -> list[Step]:
    """A copy of the round's first model is not needed if no other field reads it."""
    sides = [updates for step in steps for updates in step]
    read = {source for updates in sides for name, terms in updates.items() for source in terms if source != name}
    idle = {"ux", "uy", "vx", "vy"} - read
    return [Step(*({k: terms for k, terms in updates.items() if k not in idle} for updates in step)) for step in steps]


def _independent(vectors: np.ndarray, sizes: Sequence[float] | np.ndarray) -> Iterator[int]:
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

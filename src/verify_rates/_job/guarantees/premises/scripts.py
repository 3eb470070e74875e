"""Which script of a certificate stands for step t, and the values of its vectors on arrays."""

from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import NamedTuple, cast

import numpy as np

from verify_rates._job.guarantees.premises.certificate import as_number
from verify_rates._support.lazy_imports import later
from verify_rates.theory._symbolic.vectors.records import PlainData

with later():
    from verify_rates.proofs_check._checker.algebra.formulas import value_of

RTOL = 1e-7  # of the terms of a vector; a step may divide a difference by a small number
ATOL = 1e-12  # beside gradients of the size 1

Combination = Sequence[tuple[int, str]]  # registers, each with its factor


class Way(NamedTuple):
    """One way in which a step can go.  Its probability is None if no coin of the step alone decides it."""

    script: PlainData
    probability: float | None = None

    @property
    def words(self) -> set[str]:
        return {word for word, *_ in self.script["calls"]}


class Rounds:
    """The steps of the first rounds, and of the equal ones that follow."""

    def __init__(self, fields: PlainData) -> None:
        self._fields, self._steps = fields, fields["steps"]
        self._first, self._beginnings = fields.get("first", []), len(fields.get("first coins", ["1"]))
        self.first_steps = len(self._first) // self._beginnings
        self._outcomes = len(fields["coins"]) if "coins" in fields else fields.get("choices", 1)
        self._repeated, self._count = 0, 1  # one script may stand for many steps
        if "run" in fields:
            self._repeated, self._count = fields["run"]["step"], fields["run"]["count"]
        elif "summed" in fields:
            self._count = int(fields["summed"][0]) - 1
        self.period = len(self._steps) // self._outcomes + self._count - 1

    @property
    def words(self) -> set[str]:
        return set().union(*(Way(script).words for script in (*self._first, *self._steps)))

    @property
    def is_random(self) -> bool:
        return max(self._outcomes, self._beginnings) > 1

    def ways_of(self, t: int) -> list[Way]:
        if t < self.first_steps:
            return list(map(Way, self._first[t :: self.first_steps]))
        if "coins" in self._fields:
            return list(map(Way, self._steps, map(as_number, self._fields["coins"])))
        place = (t - self.first_steps) % self.period
        if place >= self._repeated:
            place = max(self._repeated, place - self._count + 1)
        probability = None if "choices" in self._fields else 1.0
        return [Way(script, probability) for script in self._steps[place :: len(self._steps) // self._outcomes]]

    def letters_at(self, t: int) -> dict[str, Fraction]:
        """Return the values in which the scripts and the hyper-parameters of a schedule are written."""
        if "shift" not in self._fields:
            return {}
        shift = Fraction(self._fields["shift"])
        return {"t": Fraction(t), "u0": shift / (t // self.period + shift)}


class Value(NamedTuple):
    """A shared vector (d,) or the workers' vectors (n, d), and the size of the terms from which it was added up."""

    rows: np.ndarray
    size: float

    @property
    def tolerance(self) -> float:
        return RTOL * self.size + ATOL

    def equals(self, other: np.ndarray) -> bool:
        return bool(np.abs(self.rows - other).max() <= self.tolerance)


class Registers:
    """x*, the places of the state, and the results of the calls so far.

    ``shares`` are the weights of a mean.  If the bound ``is_pooled``, its one worker holds that mean of the real ones.
    """

    def __init__(self, letters: Mapping[str, Fraction], shares: np.ndarray | None, *, is_pooled: bool) -> None:
        self._letters, self._shares, self._is_pooled = letters, shares, is_pooled
        self._sides: list[tuple[np.ndarray, np.ndarray | None]] = []
        self._sizes: list[float] = []

    def __len__(self) -> int:
        return len(self._sides)

    def append(self, rows: np.ndarray) -> None:
        mean = rows if rows.ndim == 1 else np.average(rows, axis=0, weights=self._shares)
        rows = mean if self._is_pooled else rows
        self._sides.append((mean, None if rows.ndim == 1 else rows - mean))
        self._sizes.append(float(np.abs(rows).max()))

    def number(self, text: str) -> float:
        return float(cast(Fraction, value_of(text, dict(self._letters)))) if self._letters else as_number(text)

    def read(self, vector: Sequence[Combination]) -> Value:
        """A vector combines the registers' means, and their deviations from these."""
        rows, size = np.zeros_like(self._sides[0][0]), 0.0
        for side, combination in enumerate(vector):
            for register, text in combination:
                factor, part = self.number(text), self._sides[register][side]
                size += abs(factor) * self._sizes[register]
                rows = rows if part is None else rows + factor * part
        return Value(rows, size)

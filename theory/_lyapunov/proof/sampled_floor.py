"""The floor with sampled workers on the quadratics ``c/2 ||x - x*||^2 + <b_i, x>``, where the b_i add up to 0.

The *floor* is the limit of E||x_k - x*||^2.  No bound can have a smaller one.  The b_i are the workers' gradients at
x*, and zeta2 is their mean square.  For example, gradient descent on s of n workers, drawn without replacement, has

    floor = gamma^2 zeta2 (n - s)/(s (n - 1)) / (1 - (1 - gamma c)^2).

The workers are exchangeable, so the second moments of the means and those of the deviations follow a linear recursion,
whatever n is.  Compressors and gossip are left out here: the first may be the identity, and the second is not read.

``SampledQuadratic._step`` takes these moments through one step, and ``_add_sample`` adds the variance of a sample.
``_map`` gives the matrix of a round, and ``_limit`` squares it until the distance settles.
"""

import itertools
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from verify_rates.theory._lyapunov.rounds.scripted_round import Outcome, ScriptedRound
from verify_rates.theory._symbolic.scripts.script import COMPRESSIONS, GRADIENTS, OWN, SAMPLES, Call, Script, Word
from verify_rates.theory._symbolic.vectors.algebra import Vec

WORDS = frozenset({Word.GRAD, Word.FULL_GRAD, Word.PROX, *COMPRESSIONS, *SAMPLES})
MAX_PLACES = 10
MAX_DOUBLINGS = 24  # of the rounds; more would let the rounding grow
SETTLED = 1e-7  # a floor that twice the rounds change by less than this share is the limit
ALLOWANCE = 1e-5  # it is then lowered by this share
NEGLIGIBLE = 1e-9  # times the largest value on the way: the rounding of 0


class _SeenSample(Exception):
    """A sampled vector depends on that sample, so the second moments do not follow from each other."""


@dataclass(frozen=True)
class SampledQuadratic:
    """A state is a row: the moments of the means, then those of the deviations, each over the places and b; then 1."""

    round: ScriptedRound
    curvatures: Sequence[float]  # of every function

    @property
    def _size(self) -> int:
        return len(self.round.names) + 1

    def squared_distance(self) -> float:
        """The limit of ``E||x_k - x*||^2`` from the start x*; 0 where it is not known."""
        scripted = self.round
        words = {call.word for step in (*scripted.first_steps, *scripted.all_steps) for call in step.calls}
        if not words <= WORDS or scripted.setting.adversary or self._size > MAX_PLACES:
            return 0.0
        with np.errstate(all="ignore"):
            try:
                return self._limit(self._start() @ self._map(scripted.first_outcomes), self._map(scripted.outcomes))
            except _SeenSample:
                return 0.0

    def _start(self) -> np.ndarray:
        setting = self.round.setting
        limits = [limit for limit in (setting.zeta2_star, setting.zeta2_sup) if limit is not None]
        state = np.zeros(2 * self._size**2 + 1)
        state[-2:] = float(min(limits, default=0)), 1
        return state

    def _limit(self, state: np.ndarray, rounds: np.ndarray) -> float:
        model = self.round.model * (self._size + 1)
        distances = [0.0]
        for _ in range(MAX_DOUBLINGS):
            distances.append(float((state @ rounds)[model]))
            rounds = rounds @ rounds
            if distances[-1] < NEGLIGIBLE * max(distances):
                break
            if distances[-1] and abs(distances[-1] - distances[-2]) <= SETTLED * distances[-1]:
                return distances[-1] * (1 - ALLOWANCE)
        return 0.0

    def _map(self, outcomes: Sequence[Outcome]) -> np.ndarray:
        """The matrix that takes a state through these steps."""
        identity = np.eye(2 * self._size**2 + 1)
        expected = 0 * identity
        for probability, steps in outcomes:
            product = identity
            for _, equal_steps in itertools.groupby(steps, lambda step: step.key):
                first, *others = equal_steps
                product = product @ np.linalg.matrix_power(self._step(first, identity), 1 + len(others))
            expected += float(probability) * product
        return expected

    def _step(self, step: Script, states: np.ndarray) -> np.ndarray:
        """The columns are the places, b, and what each call draws.  A register has a row for each side."""
        size = self._size
        columns = np.eye(size + len(step.calls))
        moments = np.zeros((len(states), 2, len(columns), len(columns)))
        moments[:, :, :size, :size] = states[:, :-1].reshape(-1, 2, size, size)
        registers = [np.zeros((2, len(columns))), *(np.array([row, row]) for row in columns[: size - 1])]
        slope = np.array([0 * columns[size - 1], columns[size - 1]])
        sampled: dict[int, np.ndarray] = {}  # the arguments of the latest sample, by their columns
        for column, call in enumerate(step.calls, size):
            v = _rows(call.argument, registers)
            drawn = np.array([columns[column]] * 2)
            if call.word in SAMPLES:
                sampled = {column: v} if call.word is Word.SAMPLE else sampled | {column: v}
                self._add_sample(moments, sampled, column, float(call.p))
                registers.append(drawn)
                continue
            if call.word is Word.GRAD:
                moments[:, :, column, column] = float(self.round.setting.sigma2) * states[:, -1:] * self._shares
            registers.append(self._exactly(call, v, slope) + drawn * (call.word is Word.GRAD))
        after = np.stack([*(_rows(v, registers) for v in step.vectors), slope], axis=1)
        return np.hstack([(after @ moments @ after.mT).reshape(len(states), -1), states[:, -1:]])

    @property
    def _shares(self) -> np.ndarray:
        """Of the mean and of the deviations in the variance of independent draws."""
        n = self.round.setting.n or 1
        return np.array([1 / n, 1 - 1 / n])

    def _exactly(self, call: Call, v: np.ndarray, slope: np.ndarray) -> np.ndarray:
        curvature = self.curvatures[call.function]
        at_minimiser = slope * (call.function == OWN)
        if call.word in GRADIENTS:
            return curvature * v + at_minimiser
        if call.word is Word.PROX:
            return (v - float(call.step_size) * at_minimiser) / (1 + float(call.step_size) * curvature)
        return v

    def _add_sample(self, moments: np.ndarray, sampled: dict[int, np.ndarray], column: int, p: float) -> None:
        """The products of Z v with the images of the sample's earlier arguments, and with itself."""
        v = sampled[column]
        if v[:, min(sampled) :].any():
            raise _SeenSample
        n = self.round.setting.n or 1
        for other, u in sampled.items():
            products = p * (1 - p) * np.einsum("si,bsij,sj->bs", u, moments, v)
            total = products.sum(axis=1)
            of_means = products[:, 1] / (n - 1) if self.round.setting.sampled else total / n
            moments[:, :, column, other] = moments[:, :, other, column] = np.stack([of_means, total - of_means], axis=1)


def _rows(v: Vec, registers: Sequence[np.ndarray]) -> np.ndarray:
    rows = np.zeros_like(registers[0])
    for side, coefficients in enumerate(v.sides):
        for k, c in coefficients.items():
            rows[side] += float(c) * registers[k][side]
    return rows

"""What a long round does on quadratics.  No bound can be better, so this gives *lower ends* of its factor and floor.

On c/2 |x - x*|^2 a step is a matrix, and a run of equal steps is a power of it, here in doubles.  Half of the workers
have one curvature and the others another, around a common minimiser.  A state holds the means of its vectors (the
*places*) over the workers, and then half their differences between the two kinds.

For example, local gradient descent with the curvatures a and b multiplies the squared distance in a round by

    (((1 - gamma a)^H + (1 - gamma b)^H)/2)^2.

``PairedRound._step`` builds the matrix of a step and the covariance of its noise, and ``matrices`` those of a round.
``factor`` reads the slowest mode, and ``squared_distance`` sums the noise over the rounds.  ``LongQuadratics`` tries
several curvatures from mu to L, and keeps the slowest.  ``place_sizes`` gives ``long_round.py`` its units.
"""

import itertools
import math
from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property

import numpy as np
import scipy.linalg

from verify_rates.theory._lyapunov.long_rounds.long_phases import PhasedRound
from verify_rates.theory._lyapunov.proof.rate_on_quadratics import MAX_DOUBLINGS, ROUNDING, QuadraticRound, Quadratics
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._quadratic.recursion import repeated
from verify_rates.theory._symbolic.scripts.script import GRADIENTS, SAMPLES, Script, Word
from verify_rates.theory._symbolic.vectors.algebra import Vec

LEAST_RESIDUE = 1e-7  # a mode counts if the model holds so much of it after a start at the distance 1
EIGENVALUE_ERROR = 1e-7  # a double root keeps half of the digits
PAIRED_CURVATURES = 9  # tried from mu to L


@dataclass(frozen=True)
class PairedRound(QuadraticRound):
    """A round in which half of the workers have the curvature ``other``, if it is given."""

    round: PhasedRound
    other: Fraction | None = None

    def _step(self, script: Script) -> tuple[np.ndarray, np.ndarray]:
        """The matrix of a step, and the covariance that noises of variance 1 in the mean gradients add."""
        size, first = len(self.round.names), float(self.curvature)
        second = first if self.other is None else float(self.other)
        hessian = np.array([[first + second, first - second], [first - second, first + second]]) / 2
        inputs = np.eye(2 * size + len(script.calls))
        registers = np.zeros((1 + size + len(script.calls), 2, len(inputs)))
        registers[1 : 1 + size] = np.stack([inputs[:size], inputs[size : 2 * size]], axis=1)

        def value(v: Vec) -> np.ndarray:
            sides = np.zeros((2, len(inputs)))
            for side, coefficients in enumerate((v.mean, v.dev)):
                for k, c in coefficients.items():
                    sides[side] += float(c) * registers[k, side]
            return sides

        for k, (word, argument, *_) in enumerate(script.calls):
            answer = hessian @ value(argument) if word in GRADIENTS else value(argument)
            answer *= float(self.scaling_of(word))
            answer *= word not in SAMPLES  # its expectation is 0
            answer[0] += inputs[2 * size + k] * (word is Word.GRAD)
            registers[1 + size + k] = answer
        rows = np.stack([value(v) for v in script.vectors], axis=1).reshape(2 * size, -1)
        step, noise = np.split(rows, [2 * size], axis=1)
        return step, noise @ noise.T

    @cached_property
    def matrices(self) -> tuple[np.ndarray, np.ndarray]:
        """The same for a round."""
        whole = np.eye(2 * len(self.round.names))
        covariance = 0 * whole
        with np.errstate(all="ignore"):
            for script, count in self.round.runs:
                power, noise = repeated(*self._step(script), count)
                whole = power @ whole
                covariance = power @ covariance @ power.T + noise
        return whole, covariance

    @cached_property
    def _on_spans(self) -> tuple[np.ndarray, np.ndarray]:
        """An orthonormal basis of the states that runs reach, in the places that matter, and the round over it."""
        size = len(self.round.names)
        directions: list[list[float]] = [[*self.round.start, *[0] * size]]
        for side, span in enumerate(self.round.spans):
            directions += [[float(d.get(k - side * size, 0)) for k in range(2 * size)] for d in span]
        heard = np.array(directions, float) * [k % size in self.round.heard for k in range(2 * size)]
        heard = heard[heard.any(axis=1)]
        basis = scipy.linalg.orth(heard.T / np.linalg.norm(heard, axis=1))
        return basis, basis.T @ self.matrices[0] @ basis

    @cached_property
    def factor(self) -> float:
        """The factor of the squared distance in a run from the start: that of the slowest mode in the mean model."""
        if not np.isfinite(self.matrices[0]).all():
            return math.inf
        basis, matrix = self._on_spans
        roots, left, right = scipy.linalg.eig(matrix, left=True)
        start = self.round.start @ basis[: len(self.round.names)]
        residues = np.abs((basis[self.round.model] @ right) * (start @ left))
        radius = float(np.abs(roots)[residues > LEAST_RESIDUE].max(initial=0.0))
        return radius * radius * (1 - EIGENVALUE_ERROR)

    @property
    def moduli(self) -> np.ndarray:
        """Of the eigenvalues of a round."""
        if not np.isfinite(self.matrices[0]).all():
            return np.array([math.inf])
        return np.abs(np.linalg.eigvals(self._on_spans[1]))

    def squared_distance(self, take: Take) -> float:
        """What noise of variance 1 at every worker leaves of the squared distance between the rounds, at least."""
        with np.errstate(all="ignore"):
            _, covariance = repeated(*self.matrices, 2 ** (MAX_DOUBLINGS // 2))
        distance = float(covariance[self.round.model, self.round.model]) / (self.round.setting.n or 1)
        return distance * (1 - ROUNDING**0.5) if math.isfinite(distance) else 0.0


@dataclass(frozen=True)
class LongQuadratics(Quadratics):
    """The quadratics of a class.  Workers may have two different ones, which control variates feel."""

    round: PhasedRound

    @cached_property
    def _members(self) -> list[QuadraticRound]:
        return [PairedRound(self.round, c, scaling) for c in self.curvatures() for scaling in self._scalings()]

    @cached_property
    def _pairs(self) -> list[QuadraticRound]:
        setting = self.round.setting
        if setting.n == 1 or setting.zeta2_sup is not None or Word.GOSSIP in self.round.words:
            return []
        between = np.geomspace(float(setting.mu), float(setting.L), PAIRED_CURVATURES)[1:-1]
        curvatures = {setting.mu, setting.L} | {Fraction(f"{c:.2g}") for c in between}
        pairs = itertools.combinations(sorted(c for c in curvatures if setting.mu <= c <= setting.L), 2)
        return [PairedRound(self.round, first, other=second) for first, second in pairs]

    @cached_property
    def slowest(self) -> QuadraticRound:
        """The one with the largest factor.  A pair counts only if the workers can be halved, and it is stable."""
        alike = max(self._members, key=_factor)
        if not self._can_be_halved:
            return alike
        return max([alike, *(pair for pair in self._pairs if pair.factor < 1)], key=_factor)

    @property
    def disagreement(self) -> None:
        """The pairs show it."""
        return None

    slowest_agreement = disagreement

    @cached_property
    def state_factor(self) -> float:
        """The largest factor of a squared state.  No function that bounds the whole state falls faster.

        The matrices take gossip for the identity, and the spans may hold states that no run reaches.  In these two
        cases only runs from the start count.
        """
        if Word.GOSSIP in self.round.words or not self.round.run_ends_anywhere:
            return self.slowest.factor
        return _of_states([*self._members, *self._pairs * self._can_be_halved])

    @cached_property
    def likely_factor(self) -> float:
        """A factor that a Lyapunov function will hardly beat."""
        of_states = _of_states([*self._members, *self._pairs])
        return max(of_states if of_states < 1 - 2 * EIGENVALUE_ERROR else self.slowest.factor, self.left_out)

    @property
    def _can_be_halved(self) -> bool:
        return (self.round.setting.n or 2) % 2 == 0


def _of_states(members: Sequence[QuadraticRound]) -> float:
    radius = float(max(member.moduli.max() for member in members))
    return radius * radius * (1 - EIGENVALUE_ERROR)


def _factor(member: QuadraticRound) -> float:
    return member.factor


def place_sizes(scripted: PhasedRound) -> list[float]:
    """How large each place gets in the first steps and rounds from the distance 1, on the extreme quadratics."""
    setting, size = scripted.setting, len(scripted.names)
    start = np.array([*scripted.start, *[0] * size], float)
    states = []
    for other in (setting.mu, setting.L):
        member = PairedRound(scripted, setting.L, other=other)
        states.append(member._step(scripted.steps[0])[0] @ start)
        with np.errstate(all="ignore"):
            states += [np.linalg.matrix_power(member.matrices[0], k + 1) @ start for k in range(scripted.tau + 1)]
    return np.nan_to_num(np.abs(states), posinf=0).reshape(-1, size).max(axis=0).tolist()

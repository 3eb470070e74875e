"""Lower bounds on the factor rho in ``V(after a round) <= rho V(before)``.  There are two sources.

1. Quadratics.  On ``f(x) = c |x - x*|^2/2``, with a compressor that only scales, a round is a matrix.  No Lyapunov
   function V beats the square of an eigenvalue that shows in the iterates.  For gradient descent with gamma = 1/L and
   c = mu, that is ``(1 - mu/L)^2``.  With coins, the matrix is that of the second moments.
2. An *instance*: vectors and function values of one round that satisfy all assumptions.  V is linear in the inner
   products of some vectors and in some values, its *features*.  If these are rho times as large after the round, plus
   those of another possible state, then no V over these features has a smaller factor.

``on_quadratics`` tries a few curvatures, compressors and mixing eigenvalues (``_linear_worlds``), and takes the largest
``_factor``.  ``from_instance`` takes an instance from the dual of the search for V (``_instance``), and bisects for the
largest rho that it shows (``_largest_shown``).
"""

import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from fractions import Fraction

import numpy as np
import scipy.linalg

from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers.words import of_each_worker
from verify_rates.theory._lyapunov.numerical.descent import margin
from verify_rates.theory._lyapunov.numerical.programs import Posed, Round
from verify_rates.theory._sdp.backends import Raw
from verify_rates.theory._sdp.verified_bounds import ROUNDING, grams, lower
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.steps import branches, run
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.reachable.invariants import vectors_of
from verify_rates.theory._symbolic.vectors.algebra import Vec, exact, unshared
from verify_rates.theory._symbolic.vectors.records import State

# The lower end is sought this far below the upper end, relatively.  A strictly feasible instance needs room.
DISTANCES = (2e-7, 1e-6, 5e-6, 2e-5)
LONG_ROUND_DISTANCES = DISTANCES[2:]
LONG_ROUND_SLACK = 1e-9  # that an instance of a long round keeps in every inequality; it covers the solver's error
HALVINGS = 40
CURVATURE_COUNT = 9  # of the quadratics that are tried
EIGENVALUE_COUNT = 5  # of mixing matrices
LEAST_CURVATURE = 1e-9  # over L, where mu is 0
LEAST_SEEN_SHARE = 1e-6  # of the iterates in an eigenvector; less may be rounding of 0
ERROR_SAFETY = 10  # times the first-order rounding error of an eigenvalue
NOT_OF_TWO_QUADRATICS = frozenset({"prox", "prox_of", "grad_of", "gossip", "chance"})  # words


# --- an instance of one round ----------------------------------------------------------------------------------------


def from_instance(posed: Posed, V: np.ndarray, rate: float) -> float:
    """The largest rho at which one instance shows that no V over these features contracts faster.

    If the products of features after a round are rho times those before plus those of another state (with room for what
    V must control), then ``V(after) >= rho V(before)`` for every V that is nonnegative on states.
    """
    if not _features_decide(posed):
        return -math.inf
    for distance in LONG_ROUND_DISTANCES if posed.long else DISTANCES:
        z = _instance(posed, V, rate * (1 - distance))
        if z is None or not _shows(posed, z, 0.0):
            continue
        rho = _largest_shown(posed, z, rate)
        if rho > rate * (1 - 2 * distance):
            return rho
    return -math.inf


def _features_decide(posed: Posed) -> bool:
    """Whether the features alone decide what a state may be."""
    rows = np.vstack([posed.alone.A.toarray(), posed.measure])
    rest = rows - rows @ posed.to_state @ posed.state
    rest = rest - rest @ posed.untold @ posed.untold.T
    return not np.abs(rest).max(initial=0) > ROUNDING * len(rows) * np.abs(posed.to_state).max()


def _instance(posed: Posed, V: np.ndarray, rho: float) -> np.ndarray | None:
    """A strictly feasible instance near the one that stops every V from contracting by rho."""
    conic = posed.conic
    roomy = replace(posed, conic=replace(conic, b=conic.b - LONG_ROUND_SLACK)) if posed.long else posed
    choice = margin(roomy, rho, V @ posed.before).solve()
    if not choice.ok:
        return None
    z = choice.instances[0]
    z = z / max(np.trace(G) for G in grams(conic, z) if G.size)
    no_multipliers = [np.zeros(0)] * 3
    bound, z = lower(replace(conic, c=np.zeros_like(z)), Raw("solved", "", z, *no_multipliers), posed.inside)
    return z if bound.verified else None


def _largest_shown(posed: Posed, z: np.ndarray, rate: float) -> float:
    low, high = 0.0, rate
    for _ in range(HALVINGS):
        middle = (low + high) / 2
        if _shows(posed, z, middle):
            low = middle
        else:
            high = middle
    return low


def _shows(posed: Posed, z: np.ndarray, rho: float) -> bool:
    """Whether the instance shows that no V contracts faster than rho."""
    surplus = posed.after @ z - rho * posed.before @ z
    measure = posed.measure @ posed.to_state
    controlled = posed.control * float(measure @ surplus)  # V is at least this on the surplus
    of_reference = float(measure @ (posed.control * posed.reference))
    surplus = surplus + max(0.0, controlled / (1 - of_reference)) * posed.reference
    state = posed.roomiest_state(surplus)
    slack = ROUNDING * (1 + np.abs(posed.to_state) @ np.abs(surplus) + np.abs(state)).max()
    is_positive = all(np.linalg.eigvalsh(G)[0] > slack for G in posed.matrices(surplus) if G.size)
    return is_positive and float((posed.alone.A @ state).max(initial=-np.inf)) < -slack


# --- quadratics ------------------------------------------------------------------------------------------------------


@dataclass
class _Linear(PepWorld):
    """The words on ``curvature/2 ||x - x*||^2``, with a compressor that scales."""

    curvatures: dict[str, Fraction] = field(default_factory=dict)  # of each function
    scaling: float = 1.0

    def grad_of(self, x: Vec, of: str) -> Vec:
        g = self.curvatures[of] * (Vec(x.mean, x.dev) - self.minimiser)
        return Vec(g.mean, g.dev, x.shared and not of_each_worker(of))

    def grad(self, x: Vec) -> Vec:
        return self.grad_of(unshared(x), self.setting.name)

    full_grad = grad

    def prox_of(self, v: Vec, gamma: object, of: str, error: object) -> Vec:
        of = of or self.setting.name
        g = self.grad_of(v, of)
        step_size = exact(gamma)
        return v - step_size / (1 + step_size * self.curvatures[of]) * Vec(g.mean, g.dev, v.shared)

    def prox(self, v: Vec, gamma: object) -> Vec:
        return self.prox_of(v, gamma, "", 0)

    def compress(self, v: Vec) -> Vec:
        return self.scaling * v

    @property
    def stayed_linear(self) -> bool:
        """Any other word would have made a point."""
        return all(point.x is self.minimiser for part in self.parts.values() for point in part.points)


@dataclass
class _Uneven(_Linear):
    """Two workers with the curvatures ``curvature + half`` and ``curvature - half``.

    A deviation is half their difference.
    """

    half: Fraction = Fraction(0)

    def grad(self, x: Vec) -> Vec:
        return super().grad(x) + self.half * Vec(x.dev, x.mean, False)

    full_grad = grad


def _moved_by_deviations(one_round: Round) -> list[Vec]:
    """The mean iterates after a round of two different quadratics, as combinations of the deviations before it.

    A state whose iterates are at x* fits all functions.  If these quadratics move it away, every V with a finite factor
    is positive there.
    """
    question = one_round.question
    method = question.method
    setting = question.setting
    curvatures = _curvatures(setting, 2)
    words = check_kinds(method, question.hyper)
    if one_round.ahead or setting.others or not curvatures or not NOT_OF_TWO_QUADRATICS.isdisjoint(words):
        return []
    low, high = min(curvatures), max(curvatures)
    world = _Uneven(setting, curvatures={setting.name: (high + low) / 2}, half=(high - low) / 2)
    world.minimiser = Vec()
    of_deviations = replace(one_round.reached, spans=({}, one_round.reached.spans[1]))
    first = of_deviations.start(world, method, question.hyper, dict.fromkeys(method.kinds, 1.0))
    last = run(method, question.hyper, world, first, question.steps)[-1]
    return [Vec(dev=getattr(last, name).mean) for name in method.start]


def _curvatures(setting: Setting, count: int) -> set[Fraction]:
    """Curvatures of some quadratics in a class."""
    functions = setting.functions
    if functions.indicator or functions.lipschitz or functions.linear == "skew":
        return set()
    most = setting.L if functions.scales else 2 - setting.mu  # the L of a residual x - T x is only a unit
    least = setting.mu or exact(LEAST_CURVATURE) * most
    return {least, most, *map(exact, np.geomspace(float(least), float(most), count)[1:-1])}


def _linear_worlds(setting: Setting) -> Iterator[_Linear]:
    """A few quadratics, compressors and networks of the class."""
    parts = PepWorld(setting).parts
    count = 2 if setting.others else CURVATURE_COUNT
    of_each_function = itertools.product(*(_curvatures(part.setting, count) for part in parts.values()))
    loss = 0.0 if setting.delta is None else setting.loss  # C(v) = s v has ||C(v) - v||^2 = (1 - s)^2 ||v||^2
    low, high = setting.mixing or (Fraction(0), Fraction(0))
    eigenvalues = {low + (high - low) * Fraction(k, EIGENVALUE_COUNT - 1) for k in range(EIGENVALUE_COUNT)}
    for curvatures, scaling, eigenvalue in itertools.product(of_each_function, {1 - loss, 1.0, 1 + loss}, eigenvalues):
        one_mode = replace(setting, mixing=(eigenvalue, eigenvalue))
        yield _Linear(one_mode, curvatures=dict(zip(parts, curvatures, strict=True)), scaling=scaling)


def _in_words(world: _Linear, setting: Setting, side: str) -> str:
    text = "curvature " + " and ".join(f"{float(curvature):.4g}" for curvature in world.curvatures.values())
    if setting.delta is not None and setting.loss:
        text += f", the compressor C(v) = {world.scaling:.4g} v"
    if setting.mixing and world.setting.mixing and side == "dev":
        text += f", the mixing eigenvalue {float(world.setting.mixing[0]):.4g}"
    return text


def on_quadratics(asked: Round, hidden: bool = False) -> float:
    """The slowest factor on a few quadratics, compressors and networks; -inf if none is known.

    No Lyapunov function beats it.  It is a factor of the iterates.  With ``hidden`` it may be that of other fields that
    V must bound, such as control variates.
    """
    return slowest_of_quadratics(asked, hidden)[0]


def slowest_of_quadratics(asked: Round, hidden: bool) -> tuple[float, str]:
    """The factor of :func:`on_quadratics`, and its instance in words."""
    question = asked.question
    method = question.method
    if question.setting.groups or not asked.reached.rests:
        return -math.inf, ""
    moved = _moved_by_deviations(asked) if hidden else []
    slowest = -math.inf
    instance = ""
    for world in _linear_worlds(question.setting):
        first = asked.reached.start(world, method, question.hyper, dict.fromkeys(method.kinds, 1.0))
        outcomes = branches(method, question.hyper, world, first, question.steps)
        ends = [(float(probability), states[-1]) for probability, states in outcomes]
        if not world.stayed_linear:
            return -math.inf, ""
        shown = [*(getattr(first, name) for name in method.start), *moved]
        for side, span in zip(("mean", "dev"), asked.reached.spans, strict=True):
            factor = _factor(shown, world, first, ends, side, list(span))
            if factor > slowest:
                slowest = factor
                instance = _in_words(world, question.setting, side)
    return slowest, instance


def _factor(
    shown: list[Vec], world: PepWorld, first: State, ends: list[tuple[float, State]], side: str, places: list[int]
) -> float:
    """The largest factor of the squared means or deviations that reaches the vectors ``shown``, less its rounding."""
    in_state = {k for v in vectors_of(first) for k in getattr(v, side)}
    unknowns = sorted(in_state - getattr(world.minimiser, side).keys())
    if not places or len(unknowns) != len(places):
        return -math.inf

    def matrix(vectors: State | list[Vec]) -> np.ndarray:
        return np.array([[float(getattr(v, side).get(k, 0)) for k in unknowns] for v in vectors_of(vectors)])

    rounds = [(probability, np.linalg.solve(matrix(first)[places], matrix(end)[places])) for probability, end in ends]
    outputs = matrix(shown)
    if len(rounds) == 1:
        factor = _seen_radius(rounds[0][1], outputs) ** 2
    else:
        second_moments = np.sum([probability * np.kron(A, A) for probability, A in rounds], axis=0)
        factor = _seen_radius(second_moments, np.kron(outputs, outputs))
    return factor if factor > 0 else -math.inf


def _seen_radius(M: np.ndarray, outputs: np.ndarray) -> float:
    """The largest modulus of an eigenvalue whose eigenvector reaches the outputs, less its rounding; at least 0."""
    M, units = scipy.linalg.matrix_balance(M, permute=False)
    values, left, right = scipy.linalg.eig(M, left=True, right=True)
    alignment = np.maximum(np.abs(np.sum(left.conj() * right, axis=0)), 1e-300)  # one over the condition number
    error = len(M) * np.finfo(float).eps * np.linalg.norm(M) / alignment
    is_seen = np.linalg.norm(outputs @ units @ right, axis=0) > LEAST_SEEN_SHARE * np.linalg.norm(outputs @ units)
    return float((np.abs(values) - ERROR_SAFETY * error)[is_seen].max(initial=0.0))

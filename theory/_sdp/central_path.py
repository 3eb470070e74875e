"""An interior-point method for the semidefinite program of a worst case, in doubles with dense linear algebra.

On the *central path*, every primal slack times its multiplier equals one number mu, and the duality gap falls with mu.
``Path.step`` takes a Newton step along it, with Nesterov-Todd scaling and Mehrotra's corrector.  ``Path.follow`` goes
on until the relative gap is below a *width*.  ``repaired`` moves a solver's multipliers to a *face*: the program
without its unbounded vectors.

A general solver factors a matrix with a row for every unknown and for every inequality.  Here a step factors the
smaller of the two sides alone.  The last steps use a QR factorisation, so the points satisfy their equations to
rounding.  They also lie strictly inside the cones.
Nothing here is trusted: ``verified_bounds.py`` verifies the points.
"""

import contextlib
import math
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from verify_rates.theory._sdp.backends import Raw
from verify_rates.theory._sdp.cones import SQRT2, Cones, balancing, blocks_of, congruence, off_diagonal, smat, triangle
from verify_rates.theory._sdp.conic import Conic, dense
from verify_rates.theory._sdp.facial_reduction import Face
from verify_rates.theory._sdp.newton import Graph, Rows, turned
from verify_rates.theory._sdp.status import ClarabelStatus, SolveStatus
from verify_rates.theory._sdp.verified_bounds import ROUNDING, slacks

MAX_ITERATIONS = 70  # steps along the path
REPAIR_STEPS = 5  # steps that remove the dual residual
SCALAR_DEPTH = 3.0  # along the path, a scalar moves like one that lies this far inside a cone
LARGE_SCALAR_DEPTH = 100.0  # the same in a repair, and for the multipliers of equalities
START_SIZE = 0.3  # both points start at this multiple of the identity
DUAL_LAG = 0.3  # the dual residual falls no faster than this times the mean gap, which keeps unbounded vectors short
BORDER_MARGIN = 4 * ROUNDING  # the points keep this relative distance from the borders, so that they can be verified
MIN_GAP = 1e-16  # doubles resolve no smaller mean gap
STALLED_LENGTH = 0.02  # two shorter steps in a row end the path
MIN_ITERATIONS = 15  # but not before so many steps
NEAR_GAP = 0.1  # below this relative gap, the size of the point is watched
RUNAWAY_GROWTH = 5.0  # a point that then grows by this factor may run away
CORRECTOR_ENTRIES = (15_000, 60_000)  # of the rows; from here on a first and a second of Gondzio's correctors pay
CORRECTOR_REACH = 0.3  # a corrector tries a step that is this much longer
CORRECTOR_SPREAD = 2.0  # and wants products within this factor of their mean
AIMED_SHARE = 0.2  # of the wanted width: the gap at which steps aim
ENOUGH_SHARE = 0.5  # and the gap that is enough


class _Direction(NamedTuple):
    primal: np.ndarray
    dual: np.ndarray
    primal_reach: float  # the length at which the point would leave the cones, at most 2
    dual_reach: float

    @property
    def reach(self) -> float:
        return min(self.primal_reach, self.dual_reach)

    def lengths(self, beyond: float = 0.0) -> tuple[float, float]:
        """Of the longest primal and dual step, at most 1."""
        return min(1.0, self.primal_reach + beyond), min(1.0, self.dual_reach + beyond)


class Path:
    """A primal and a dual point, in coordinates in which they are the same diagonal point.

    A direction has five parts: the slacks of the equalities, of the inequalities and of the blocks of ``smat(P z)``,
    then the Gram matrices and the scalars.  The three parts in the middle lie in cones.
    """

    def __init__(self, conic: Conic) -> None:
        A, E, P = map(dense, conic.small)
        self.conic = conic
        self.e = len(E)
        self.m = len(A)
        self.gram = conic.gram_size
        self.sizes = abs(conic.A)
        self.blocks = blocks_of(P, conic.mixed)
        self.rows = np.vstack([E, A, *(-P[rows] for _, rows in self.blocks)])
        self.cones = Cones(self.m, [k for k, _ in self.blocks] + [k for k in conic.orders if k])
        self.inner = slice(self.e, len(self.rows) + self.gram)  # the parts that lie in cones
        parts = zip(conic.triangles, conic.orders, strict=True)
        self.grams = [(part, Rows(self.rows[:, part], k)) for part, k in parts if k]

        self.point = START_SIZE * self.cones.one
        self.scales = np.ones(self.m)  # the change of coordinates: of the numbers
        self.turns = [np.eye(k) for k in self.cones.orders]  # and of the matrices
        self.scalars = np.zeros(conic.c.size - self.gram)
        self.nu = np.zeros(self.e)
        self.grows = False
        self.primal_left = 1.0  # shares of the first residuals
        self.dual_left = 1.0
        self._locate()

    def _locate(self) -> None:
        """Find the unknowns z and the multipliers y of all rows."""
        pairs = zip(self.turns, self.cones.matrices(self.point), strict=True)
        triangles = [(R @ M @ R.T)[triangle(len(R))] for R, M in pairs]
        of_blocks = [S * off_diagonal(k, 2.0) for S, (k, _) in zip(triangles, self.blocks, strict=False)]
        self.z = np.concatenate([*triangles[len(self.blocks) :], self.scalars])
        self.y = np.concatenate([self.nu, self.point[: self.m] * self.scales, *of_blocks])
        self.gap = float(self.point @ self.point)
        self.mu = self.gap / self.cones.degree

    def raw(self) -> Raw:
        """The two points, as a solver tells them."""
        k = self.conic.mixed
        nu, lam, of_blocks = np.split(self.y, [self.e, self.e + self.m])
        S = np.zeros(self.conic.P.shape[0])
        S[[row for _, rows in self.blocks for row in rows]] = of_blocks
        return Raw(SolveStatus.SOLVED, ClarabelStatus.SOLVED.value, self.z, lam, nu, smat(S * off_diagonal(k, 0.5), k))

    def follow(self, width: float, lag: float = DUAL_LAG, most: int = MAX_ITERATIONS) -> Raw:
        """Go on until the relative gap is below the width, or until doubles give out.

        With a lag a small dual residual stays.
        The path also pauses, once, where the point keeps growing: the value may be a limit that no instance attains.
        """
        last_length = 1.0
        least_size = math.inf
        with _while_finite():
            for k in range(most):
                wanted_gap = max(width * abs(self.conic.c @ self.z), MIN_GAP * self.cones.degree)
                dual_is_done = lag or (k and self.dual_left < MIN_GAP)
                if self.gap < ENOUGH_SHARE * wanted_gap and self.primal_left < MIN_GAP and dual_is_done:
                    break
                if lag and not self.grows and self.gap < NEAR_GAP * wanted_gap / width:
                    size = self.conic.trace @ self.z
                    least_size = min(least_size, size)
                    if size > RUNAWAY_GROWTH * least_size:
                        self.grows = True
                        break
                length = self.step(AIMED_SHARE * wanted_gap, lag)
                if max(last_length, length) < STALLED_LENGTH and k > MIN_ITERATIONS:
                    break
                last_length = length
        return self.raw()

    def _system(self, free: float, margin: float) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """The rows, the primal slacks and the dual slacks, in the coordinates of the point."""
        rows = self.rows
        numbers = self.e + self.m  # the rows after these belong to blocks
        slack = -(rows @ self.z)
        slack[self.e : numbers] += self.conic.b - BORDER_MARGIN * (1 + self.sizes @ np.abs(self.z))
        dual = self.y @ rows - self.conic.c
        dual -= margin * max(1.0, np.abs(dual).max()) * self.conic.trace
        of_equalities = np.full(self.e, LARGE_SCALAR_DEPTH * free)
        scales = np.concatenate([of_equalities, self.scales, np.ones(len(rows) - numbers)])
        slack *= scales

        K = np.empty(rows.shape)
        for R, (part, own_rows) in zip(self.turns[len(self.blocks) :], self.grams, strict=True):
            dual[part] = turned(dual[None, part], R)
            own_rows.turn(R, scales, K[:, part])
        K[:, self.gram :] = free * scales[:, None] * rows[:, self.gram :]
        dual[self.gram :] *= free

        start = numbers
        for R in self.turns[: len(self.blocks)]:
            turn = off_diagonal(len(R), SQRT2)[:, None] * congruence(R.T)
            part = slice(start, start + len(turn))
            K[part] = turn @ K[part]
            slack[part] = turn @ slack[part]
            start = part.stop
        return K, slack, dual

    def _direction(self, graph: Graph, residuals: np.ndarray, target: np.ndarray, refined: bool = True) -> _Direction:
        """The primal and the dual direction that add up to the target and remove the residuals."""
        count = len(self.rows)
        total = np.zeros(len(residuals))
        total[self.inner] = target
        wanted = total - residuals
        of_unknowns, of_slacks = graph.nearest(wanted[count:], wanted[:count], refined)
        primal = np.concatenate([of_slacks + residuals[:count], of_unknowns])
        dual = total - primal
        return _Direction(primal, dual, self._reach(primal), self._reach(dual))

    def _reach(self, direction: np.ndarray) -> float:
        return -1 / min(self.cones.least(direction[self.inner], self.point), -0.5)

    def _points_after(self, direction: _Direction, a: float, b: float) -> tuple[np.ndarray, np.ndarray]:
        return self.point + a * direction.primal[self.inner], self.point + b * direction.dual[self.inner]

    def _centring(self, predictor: _Direction, correctors: int) -> float:
        """Mehrotra's sigma: the share of the gap that the step should leave."""
        a, b = predictor.lengths()
        primal, dual = self._points_after(predictor, a, b)
        predicted_share = min(1.0, max(0.0, primal @ dual / self.gap))
        exponent = max(3 if correctors else 2, 3 * min(a, b) ** 2)
        return predicted_share**exponent

    def _corrected(self, graph: Graph, residuals: np.ndarray, target: np.ndarray, correctors: int) -> _Direction:
        """The direction to the target, after those of Gondzio's correctors that allow a longer step."""
        direction = self._direction(graph, residuals, target)
        for _ in range(correctors):
            if direction.reach > 1 - CORRECTOR_REACH / 2:
                break
            product = self.cones.times(*self._points_after(direction, *direction.lengths(beyond=CORRECTOR_REACH)))
            target = target + self.cones.over(_towards_mean(self.cones, product), self.point)
            corrected = self._direction(graph, residuals, target)
            if math.prod(corrected.lengths()) < math.prod(direction.lengths()):
                break
            direction = corrected
        return direction

    def step(self, least: float, lag: float, primal: bool = True) -> float:
        """Take one step towards a gap of at least ``least``, and return its length.

        Without ``primal`` that residual is ignored.
        """
        cones = self.cones
        count = len(self.rows)
        free = (SCALAR_DEPTH if primal else LARGE_SCALAR_DEPTH) / math.sqrt(self.mu)
        K, slack, dual = self._system(free, 0.0 if lag else BORDER_MARGIN)
        correctors = sum(K.size > entries for entries in CORRECTOR_ENTRIES)
        graph = Graph(K)
        residuals = np.concatenate([slack, dual])
        residuals[self.inner] -= self.point
        if not primal:
            residuals[:count] = 0

        mu = least / cones.degree
        second_order = np.zeros(len(self.point))
        if primal and self.gap > ENOUGH_SHARE / AIMED_SHARE * least:
            predictor = self._direction(graph, residuals, -self.point, refined=False)
            mu = max(mu, self._centring(predictor, correctors) * self.gap / cones.degree)
            second_order = cones.times(predictor.primal[self.inner], predictor.dual[self.inner])
        dual_share = max(0.0, 1 - lag * mu / max(self.dual_left, MIN_GAP))  # of the residual, to be removed
        residuals[count:] *= dual_share
        target = cones.over(mu * cones.one - second_order, self.point) - self.point
        direction = self._corrected(graph, residuals, target, correctors)

        to_border = 0.85 + 0.13 * min(1.0, direction.reach)  # the share of the way
        a = min(1.0, to_border * direction.primal_reach)
        b = min(1.0, to_border * direction.dual_reach)
        self.scalars = self.scalars + a * free * direction.primal[self.inner.stop :]
        self.nu = self.nu + b * LARGE_SCALAR_DEPTH * free * direction.dual[: self.e]
        self.primal_left *= 1 - a
        self.dual_left *= 1 - b * dual_share
        self.move(*self._points_after(direction, a, b))
        return min(a, b)

    def move(self, p: np.ndarray, d: np.ndarray) -> None:
        """Go to a primal and a dual point."""
        m = self.m
        turns = []
        diagonals = [np.sqrt(p[:m] * d[:m])]
        for k, (P, D) in enumerate(zip(self.cones.matrices(p), self.cones.matrices(d), strict=True)):
            R, diagonal = balancing(D, P) if k < len(self.blocks) else balancing(P, D)
            turns.append(self.turns[k] @ R)
            diagonals.append(diagonal)
        self.turns = turns
        self.point = self.cones.diagonal(diagonals)
        self.scales = self.scales * np.sqrt(d[:m] / p[:m])
        self._locate()


def _towards_mean(cones: Cones, product: np.ndarray) -> np.ndarray:
    """The change that brings the eigenvalues of a product of two points near their mean."""
    mean = product @ cones.one / cones.degree

    def change(values: np.ndarray) -> np.ndarray:
        wanted = values.clip(mean / CORRECTOR_SPREAD, mean * CORRECTOR_SPREAD)
        return (wanted - values).clip(-CORRECTOR_SPREAD * mean)

    spectra = map(np.linalg.eigh, cones.matrices(product))
    return cones.point(change(product[: cones.m]), [U * change(values) @ U.T for values, U in spectra])


@contextlib.contextmanager
def _while_finite() -> Iterator[None]:
    with (
        contextlib.suppress(np.linalg.LinAlgError, FloatingPointError),
        np.errstate(over="raise", invalid="raise", divide="raise"),
    ):
        yield


def repaired(conic: Conic, face: Face, raw: Raw, mu: float) -> Raw:
    """Multipliers of the reduced program, near those that a solver found at the mean gap mu.

    Their bound is about as good.
    """
    least = mu / (1 + np.abs(raw.z).max())
    root_mu = math.sqrt(mu)
    path = Path(face.conic)
    matrices, _ = slacks(conic, raw.lam, raw.nu, raw.S)
    of_grams = [S[np.ix_(kept, kept)] for S, kept in zip(matrices, face.vectors, strict=True)]
    of_blocks = [smat(raw.S[triangle(conic.mixed)][rows], k) for k, rows in path.blocks]

    def turn(S: np.ndarray, is_block: bool) -> np.ndarray:
        """The coordinates in which S is a multiple of the identity."""
        eigenvalues, U = np.linalg.eigh(S)
        roots = np.sqrt(np.abs(eigenvalues).clip(least) / root_mu)
        return U * roots if is_block else U / roots

    with _while_finite():
        path.turns = [turn(S, is_block=True) for S in of_blocks] + [turn(S, is_block=False) for S in of_grams if S.size]
        path.scales = raw.lam[face.rows].clip(least) / root_mu
        path.nu = raw.nu
        centre = root_mu * path.cones.one
        path.move(centre, centre)
        for _ in range(REPAIR_STEPS):
            length = path.step(mu * path.cones.degree, 0.0, primal=False)
            if length < STALLED_LENGTH or not path.dual_left:
                break
    return path.raw()

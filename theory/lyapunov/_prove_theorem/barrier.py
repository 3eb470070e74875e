"""An interior-point method for many small matrices: their analytic centre, or a point near the least cost.

The solvers of a rate at numbers return an optimum.  Here the centre itself is wanted, with the scaling of every slack,
and each solve starts from the one before.  A group is an array (unknowns + 1, matrices, order, order), whose last slice
is the constant.  The directions are those of Nesterov and Todd, with Mehrotra's corrector.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from typing import NamedTuple

import numpy as np
from scipy.linalg import qr, solve_triangular

from verify_rates.theory.formulas.field import check_time

GAP = 0.03  # relative, of the cost
FIRST_SLACK = 1e3
MAX_STEPS = 90
MAX_STALLS = 6  # steps in a row that are shorter than STALL
STALL = 0.02
TO_BORDER = 0.9
RESIDUAL = 0.02  # over the least slack
OFF_CENTRE = 0.1
LEAST_CENTRING = 0.05
REGULARISATION = 1e-11
Groups = Sequence[np.ndarray]


class Iterate(NamedTuple):
    """The unknowns, and for each group R and v with ``R S R' = diag(v) = R^-T X R^-1`` for slacks S and duals X."""

    y: np.ndarray
    scalings: list[np.ndarray]
    values: list[np.ndarray]
    inverse_root: np.ndarray  # of the barrier's Hessian

    def slacks(self) -> list[np.ndarray]:
        """Of each group."""
        roots = [np.linalg.inv(R) * np.sqrt(v)[:, None, :] for R, v in zip(self.scalings, self.values, strict=True)]
        return [root @ turned(root) for root in roots]


def turned(matrices: np.ndarray) -> np.ndarray:
    """Their transposes."""
    return np.swapaxes(matrices, -1, -2)


def symmetric(triangles: np.ndarray) -> np.ndarray:
    """The matrices with these upper triangles."""
    return triangles + turned(np.triu(triangles, 1))


@cache
def _triangle(order: int) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    i, j = np.triu_indices(order)
    return i, j, np.where(i == j, 1, np.sqrt(2))


def _flat(groups: Groups) -> np.ndarray:
    parts = []
    for group in groups:
        i, j, weights = _triangle(group.shape[-1])
        parts.append((group[..., i, j] * weights).reshape(*group.shape[:-3], -1))
    return np.concatenate(parts, axis=-1)


def _diagonal(values: np.ndarray) -> np.ndarray:
    return values[:, :, None] * np.eye(values.shape[1])


class _Newton:
    """The linear system at one iterate, in the scaling where slacks and duals are equal and diagonal."""

    def __init__(self, groups: Groups, cost: np.ndarray, point: Iterate) -> None:
        self.values = point.values
        rows = _flat([R @ group @ turned(R) for R, group in zip(point.scalings, groups, strict=True)])
        self.A = rows[:-1]
        self.here = _flat(list(map(_diagonal, self.values)))
        self.gap = float(self.here @ self.here)
        self.mu = self.gap / sum(v.size for v in self.values)
        self.primal = point.y @ self.A + rows[-1] - self.here
        self.dual = cost - self.A @ self.here
        eye = np.eye(len(cost))
        norms = np.linalg.norm(self.A, axis=1) + np.finfo(float).tiny
        stacked = np.vstack([self.A.T / norms, REGULARISATION * eye])
        root = qr(stacked, mode="raw", overwrite_a=True, check_finite=False)[1]
        self.inverse_root = solve_triangular(root, eye, check_finite=False) / norms[:, None]

    @property
    def is_feasible(self) -> bool:
        return bool(np.abs(self.primal).max() < RESIDUAL * min(v.min() for v in self.values))

    @property
    def is_centred(self) -> bool:
        return all(np.abs(v**2 / self.mu - 1).max() < OFF_CENTRE for v in self.values)

    @property
    def dual_residual(self) -> float:
        return float(np.linalg.norm(self.dual @ self.inverse_root) / self.mu**0.5)

    def _matrices(self, vector: np.ndarray) -> list[np.ndarray]:
        groups = []
        first = 0
        for v in self.values:
            i, j, weights = _triangle(v.shape[1])
            group = np.zeros((*v.shape, v.shape[1]))
            group[:, i, j] = group[:, j, i] = vector[first : first + len(v) * len(i)].reshape(len(v), -1) / weights
            groups.append(group)
            first += len(v) * len(i)
        return groups

    def longest(self, move: Groups) -> float:
        """The length at which a move reaches the border."""
        scaled = (M / np.sqrt(v[:, :, None] * v[:, None, :]) for M, v in zip(move, self.values, strict=True))
        least = min((M if M.shape[-1] == 1 else np.linalg.eigvalsh(M)).min() for M in scaled)
        return float(1 / max(-least, REGULARISATION))

    def direction(self, aim: np.ndarray) -> tuple[np.ndarray, list[np.ndarray], list[np.ndarray]]:
        """The moves of the unknowns, the slacks and the duals, with one step of refinement."""
        dy = np.zeros(len(self.A))
        for _ in range(2):
            dy += self.inverse_root @ ((self.A @ (aim - self.primal - dy @ self.A) - self.dual) @ self.inverse_root)
        dS = dy @ self.A + self.primal
        return dy, self._matrices(dS), self._matrices(aim - dS)

    def centring(self, share: float = 1.0) -> np.ndarray:
        return _flat([_diagonal(share * self.mu / v - v) for v in self.values])

    def corrected(self) -> np.ndarray:
        _, dS, dX = self.direction(-self.here)
        share = max(LEAST_CENTRING, (1 - min(1, self.longest(dS), self.longest(dX))) ** 2)
        if share >= 1 / 2:
            return self.centring(share)
        moves = zip(self.values, dS, dX, strict=True)
        return self.centring(share) - _flat([(S @ X + X @ S) / (v[:, :, None] + v[:, None, :]) for v, S, X in moves])


def _first(groups: Groups, cost: np.ndarray | None, near: Iterate | None) -> Iterate:
    if near is None:
        values = [np.ones(group.shape[1:3]) for group in groups]
        scalings = [_diagonal(v) / np.sqrt(FIRST_SLACK) for v in values]
        return Iterate(np.zeros(len(groups[0]) - 1), scalings, values, np.zeros(0))
    if cost is None:
        return near
    widening = 10 * abs(cost @ near.y) / sum((v**2).sum() for v in near.values) or 1.0  # of the gap; the slacks stay
    scalings = [R * widening**0.25 for R in near.scalings]
    return near._replace(scalings=scalings, values=[v * widening**0.5 for v in near.values])


def _moved(point: Iterate, dy: np.ndarray, dS: Groups, dX: Groups) -> Iterate:
    scalings, values = [], []
    for R, v, S, X in zip(point.scalings, point.values, dS, dX, strict=True):
        of_slack = np.linalg.cholesky(_diagonal(v) + S)
        of_dual = np.linalg.cholesky(_diagonal(v) + X)
        if v.shape[1] == 1:
            U, singular = np.ones_like(S), (of_dual * of_slack)[:, 0]
        else:
            U, singular, _ = np.linalg.svd(turned(of_dual) @ of_slack)
        scalings.append(turned(U) @ turned(of_dual) @ R / np.sqrt(singular)[:, :, None])
        values.append(singular)
    return Iterate(point.y + dy, scalings, values, point.inverse_root)


def _walk(groups: Groups, cost: np.ndarray | None, point: Iterate, steps: int) -> Iterate | None:
    stalls = 0
    for _ in range(steps):
        check_time()
        newton = _Newton(groups, np.zeros(len(point.y)) if cost is None else cost, point)
        is_near = cost is None or (newton.gap < GAP * abs(cost @ point.y) and newton.dual_residual < 1)
        has_arrived = is_near and newton.is_feasible
        if has_arrived and newton.is_centred and (cost is not None or newton.dual_residual < OFF_CENTRE):
            return point._replace(inverse_root=newton.inverse_root * newton.mu**0.5)
        dy, dS, dX = newton.direction(newton.centring() if has_arrived else newton.corrected())
        primal_length, dual_length = (min(1, TO_BORDER * newton.longest(move)) for move in (dS, dX))
        stalls = stalls + 1 if primal_length < STALL else 0
        if stalls > MAX_STALLS or not np.isfinite(dy).all():
            break
        point = _moved(point, primal_length * dy, [primal_length * S for S in dS], [dual_length * X for X in dX])
    return None


def interior_point(
    groups: Groups, cost: np.ndarray | None = None, near: Iterate | None = None, steps: int = MAX_STEPS
) -> Iterate | None:
    """None if none is found."""
    try:
        with np.errstate(all="ignore"):
            return _walk(groups, cost, _first(groups, cost, near), steps)
    except np.linalg.LinAlgError:
        return None

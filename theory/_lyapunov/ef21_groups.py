"""EF21 with groups of workers of different smoothness: :func:`ef21_groups`.

Worker i of group j has a function with curvatures between mu_j and L_j, and any minimiser.  It keeps an estimate d_i of
its gradient g_i, and all workers compress with the same delta.  One step, with + for the values after it, is

    x+ = x - gamma mean_i d_i,    d_i+ = d_i + C(g_i+ - d_i).

The result is an interval for the least rho with ``V+ <= rho V``.  The Lyapunov function V is a quadratic form in the
mean gradient and in each group's mean error ``g - d``, plus multiples of the squared deviations of the errors from
these means.  So the program has three means and three deviations a group, however many workers there are.  For two
workers with L = 1, mu = 0.1, delta = 0.75 and gamma = 2/3.3, rho is 0.8848.

1. ``_lower`` searches linear instances in the plane.  A worker's gradient turns and scales displacements by a complex
   number in the disc with the diameter [mu_j, L_j], and its compressor by a c with ``|1 - c|^2 = 1 - delta``.  These
   satisfy the inequalities of every step, so no V beats their largest squared spectral radius.
2. ``_proved`` seeks a V for a slightly larger rho, with multipliers of the interpolation and compressor inequalities
   (``_Step``).  ``_verified`` tests its matrices in doubles.
"""

from __future__ import annotations

import math
import time
import warnings
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple, TypeVar

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, is_truth, whole
from verify_rates.problems.base import number
from verify_rates.solvers.method import _BuiltIn
from verify_rates.theory._notation.result_base import UNCHECKED, Told
from verify_rates.theory._sdp.verified_bounds import ROUNDING

with later():
    import cvxpy as cp
    from scipy.optimize import minimize

# The upper end is looked for this much above the lower one, relatively; the first that a verified V proves.
DISTANCES = (1e-6, 3e-6, 1e-5, 1e-4, 1e-3, 1e-2, 0.1, 1.0)
SOLVER_OPTIONS = {"tol_gap_abs": 1e-11, "tol_gap_rel": 1e-11, "tol_feas": 1e-11}
RANDOM_STARTS = 10  # of the search for the worst angles
Weights = TypeVar("Weights", np.ndarray, "cp.Variable")


class _Group(NamedTuple):
    """Workers that are alike."""

    n: int
    L: float
    mu: float


@dataclass(frozen=True)
class Groups(Told):
    """The contraction factor of EF21 per step over groups of workers.

    Attributes
    ----------
    lower, upper : ``V(after) <= upper V(before)`` for the V found, verified in double precision (inf: none found); no
        quadratic V proves less than ``lower`` from the inequalities between one point and the next,
        on which this V rests.
    """

    lower: float
    upper: float
    seconds: float
    statement: dict[str, object]

    def to_dict(self) -> dict[str, object]:
        """Plain data; infinities are None."""
        ends = {"lower": self.lower, "upper": self.upper}
        finite = {name: end if math.isfinite(end) else None for name, end in ends.items()}
        return {**finite, "seconds": self.seconds, "statement": self.statement, "checker": UNCHECKED}

    def __str__(self) -> str:
        ends = f"[{self.lower:.9g}, {self.upper:.9g}]"
        return f"contraction per step in {ends} (EF21, groups {self.statement['groups']})\n  {UNCHECKED}"


def ef21_groups(groups: Sequence[Mapping[str, float]], gamma: float, delta: float) -> Groups:
    """The contraction of EF21 where workers differ by group; the cost does not depend on how many workers a group has.

    Parameters
    ----------
    groups : as ``[{"n": 3, "L": 1, "mu": 0.1}, {"n": 5, "L": 10, "mu": 1}]``.
    gamma : the step size.
    delta : the compressors' contraction constant, below 1.

    Returns
    -------
    A ``Groups``.  The factor per step lies between ``lower`` and ``upper``.

    Raises
    ------
    UsageError on bad input.

    Examples
    --------
    >>> import verify_rates as vr
    >>> found = vr.ef21_groups([{"n": 2, "L": 1, "mu": 0.1}], gamma=2 / 1.1 / 3, delta=0.75)
    >>> abs(found.upper - 0.8848082906) < 1e-6
    True
    """
    began = time.perf_counter()
    checked = [_group(group) for group in groups]
    gamma = number("gamma", gamma)
    delta = number("delta", delta)
    if not checked or not 0 < delta < 1 or not 0 < gamma < math.inf:
        raise UsageError("EF21 over groups needs at least one group, 0 < delta < 1 and a finite step size gamma > 0.")
    eps = 1 - float(delta)
    lower = _lower(checked, float(gamma), eps)
    factors = (lower * (1 + distance) for distance in DISTANCES)
    upper = next((rho for rho in factors if _proved(checked, float(gamma), eps, rho)), math.inf)
    statement = {
        "method": _BuiltIn("ef21"),
        "groups": [group._asdict() for group in checked],
        "gamma": gamma,
        "delta": delta,
    }
    return Groups(lower, upper, time.perf_counter() - began, statement)


def ef21_cubic(gamma: float, L: float, mu: float, deltas: tuple[float, float]) -> float:
    """The contraction of EF21 on two workers whose compressors differ, on quadratics: the root of a cubic.

    Mathematics: on ``f = lam x^2/2`` with compressors that overshoot by ``s_i = sqrt(1-delta_i)`` a step has the
    characteristic polynomial ``(z-1)(z+s_1)(z+s_2) + gamma lam ((z+s_1)(z+s_2) + (z-1)(s_1 (z+s_2) + s_2 (z+s_1))/2)``;
    the factor is the largest ``|z|^2`` over lam = mu and lam = L.  For ``s_1 = s_2`` it is the rate of Berg Thomsen,
    Taylor and Dieuleveut, at their step.

    Source: derived.  Guarantee: no V contracts faster, at any step size.  ``contraction`` proves it to 1e-6 except
    within two per cent of the best step, where other instances are worse by less than 0.3 %
    (docs/findings/exact_tables.md).

    Parameters
    ----------
    gamma : the step size.
    L, mu : the largest and the least curvature.
    deltas : the contraction constants of the two compressors.

    Returns
    -------
    The factor by which the squared error shrinks in one step.

    Raises
    ------
    UsageError where not 0 < mu <= L, 0 < delta <= 1 and gamma > 0 are finite.

    Examples
    --------
    >>> import verify_rates as vr
    >>> round(vr.ef21_cubic(2 / 1.1 / 3, 1.0, 0.1, (0.75, 0.75)), 9)
    0.884808291
    """
    are_numbers = all(not is_truth(value) and math.isfinite(value) for value in (gamma, L, mu, *deltas))
    are_in_range = are_numbers and gamma > 0 and 0 < mu <= L and all(0 < delta <= 1 for delta in deltas)
    if len(deltas) != 2 or not are_in_range:
        raise UsageError("ef21_cubic takes finite gamma > 0, 0 < mu <= L and two deltas in (0, 1].")
    z = np.poly1d([1.0, 0.0])
    s_1, s_2 = (math.sqrt(1 - delta) for delta in deltas)
    both = (z + s_1) * (z + s_2)
    overshoot = (s_1 * (z + s_2) + s_2 * (z + s_1)) / 2
    cubics = [(z - 1) * both + gamma * curvature * (both + (z - 1) * overshoot) for curvature in (mu, L)]
    return max(float(np.abs(cubic.roots).max() ** 2) for cubic in cubics)


def _group(data: Mapping[str, float]) -> _Group:
    if set(data) != set(_Group._fields):
        raise UsageError(f"a group has L, mu, n, not {', '.join(sorted(map(str, data)))}.")
    group = _Group(whole(data["n"], "n of a group"), number("L", data["L"]), number("mu", data["mu"]))
    if not 0 < group.mu < group.L:
        raise UsageError(f"a group needs 0 < mu < L, not mu = {group.mu:g}, L = {group.L:g}.")
    return group


def _shares(groups: Sequence[_Group]) -> np.ndarray:
    """Of all workers."""
    total = sum(n for n, _, _ in groups)
    return np.array([n / total for n, _, _ in groups])


def _pair(u: np.ndarray, v: np.ndarray) -> np.ndarray:
    return (np.outer(u, v) + np.outer(v, u)) / 2


def _square(u: np.ndarray) -> np.ndarray:
    return np.outer(u, u)


class _Step:
    """One step in arrays: the features before and after it, and the forms that are at least 0.

    The vectors are the mean gradient, and for every group the error ``g - d``, the change of g, and the next error.
    """

    def __init__(self, groups: Sequence[_Group], gamma: float, eps: float) -> None:
        count = len(groups)
        shares = _shares(groups)
        unit = max(L for _, L, _ in groups)  # positions are in units of its inverse
        basis = np.eye(3 * count + 1)
        gradient = basis[0]
        errors, changes, next_errors = basis[1:].reshape(3, count, 3 * count + 1)
        move = -gamma * unit * (gradient - shares @ errors)
        self.before = np.vstack([gradient, errors])
        self.after = np.vstack([gradient + shares @ changes, next_errors])
        self.sectors = [
            _pair(change - mu / unit * move, L / unit * move - change)
            for change, (_, L, mu) in zip(changes, groups, strict=True)
        ]
        self.compressors = [eps * _square(errors[j] + changes[j]) - _square(next_errors[j]) for j in range(count)]

        error, change, next_error = np.eye(3)  # the deviations within one group
        self.deviation_before = _square(error)
        self.deviation_after = _square(next_error)
        self.deviation_sector = -_square(change)
        self.deviation_compressor = eps * _square(error + change) - _square(next_error)
        self.deviating = [j for j, (n, _, _) in enumerate(groups) if n > 1]

    def slacks(self, rho: float, P: Weights, p: Weights, of_sectors: Weights, of_compressors: Weights) -> list[Weights]:
        """The matrices that must be semidefinite.  V has the weights P for the means, and p for the deviations."""
        conditions = sum(
            of_sectors[j] * self.sectors[j] + of_compressors[j] * self.compressors[j] for j in range(len(self.sectors))
        )
        slacks = [rho * (self.before.T @ P @ self.before) - self.after.T @ P @ self.after - conditions]
        for j in self.deviating:
            fall = p[j] * (rho * self.deviation_before - self.deviation_after)
            slacks.append(fall - of_sectors[j] * self.deviation_sector - of_compressors[j] * self.deviation_compressor)
        return slacks


def _proved(groups: Sequence[_Group], gamma: float, eps: float, rho: float) -> bool:
    """Whether a V contracts by rho: the one whose matrices have the largest least eigenvalue, verified afterwards."""
    step = _Step(groups, gamma, eps)
    count = len(groups)
    P = cp.Variable((count + 1, count + 1), symmetric=True)
    p, of_sectors, of_compressors = (cp.Variable(count, nonneg=True) for _ in range(3))
    least = cp.Variable()
    matrices = [*step.slacks(rho, P, p, of_sectors, of_compressors), P]
    constraints = [M - least * np.eye(M.shape[0]) >> 0 for M in matrices]
    constraints += [p >= least, cp.trace(P) + cp.sum(p) == 2 * count + 1]
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", UserWarning)  # "may be inaccurate": what was reached is verified here
        try:
            cp.Problem(cp.Maximize(least), constraints).solve(solver="CLARABEL", **SOLVER_OPTIONS)
        except cp.error.SolverError:
            return False
    if least.value is None:
        return False
    return _verified(step, rho, *(np.asarray(variable.value) for variable in (P, p, of_sectors, of_compressors)))


def _verified(
    step: _Step, rho: float, P: np.ndarray, p: np.ndarray, of_sectors: np.ndarray, of_compressors: np.ndarray
) -> bool:
    """Whether these multipliers prove the rate of this V."""
    P = (P + P.T) / 2
    slacks = step.slacks(rho, P, p, np.maximum(of_sectors, 0), np.maximum(of_compressors, 0))
    return p.min() > 0 and all(map(_is_positive, [P, *slacks]))


def _is_positive(M: np.ndarray) -> bool:
    return np.linalg.eigvalsh(M)[0] > ROUNDING * max(1.0, float(np.abs(M).max()))


def _lower(groups: Sequence[_Group], gamma: float, eps: float) -> float:
    """The largest squared spectral radius over the angles of gradients and compressors, searched."""
    count = len(groups)
    centres = np.array([(L + mu) / 2 for _, L, mu in groups])
    radii = np.array([(L - mu) / 2 for _, L, mu in groups])
    next_x = np.concatenate([[1.0], -gamma * _shares(groups)])  # over x and the groups' estimates

    def negative_factor(angles: np.ndarray) -> float:
        curvatures = centres + radii * np.exp(1j * angles[:count])
        scalings = 1 - math.sqrt(eps) * np.exp(1j * angles[count:])
        sent = np.vstack([next_x, (scalings * curvatures)[:, None] * next_x])
        kept = np.diag(np.concatenate([[0.0], 1 - scalings]))
        return -float(np.abs(np.linalg.eigvals(sent + kept)).max() ** 2)

    rng = np.random.default_rng(0)
    real_instances = [np.repeat(angles, count) for angles in ((0.0, np.pi), (np.pi, np.pi), (0.0, 0.0), (np.pi, 0.0))]
    starts = [*real_instances, *(rng.uniform(-np.pi, np.pi, 2 * count) for _ in range(RANDOM_STARTS))]
    options = {"xatol": 1e-8, "fatol": 1e-13, "maxiter": 1000 * count}
    return max(-float(minimize(negative_factor, start, method="Nelder-Mead", options=options).fun) for start in starts)

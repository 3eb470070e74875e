"""Feasible points of the semidefinite program of a worst case, mostly from runs in one dimension.

A solver's point violates its inequalities a little.  Mixed with a strictly feasible point, it satisfies them all.
``interior_point`` gives one: a mixture of runs on quadratics of several curvatures.  That needs a *plain* world, which
is a record of conditions that such runs satisfy.  Otherwise a solver finds the point with the most room.

``best_run`` gives a lower bound without a solver, from the worst quadratic or Huber function of one variable.  Both use
``_runs``, which computes the unknown vectors in their order, and returns their Gram matrix and the function values as
z.
"""

from typing import NamedTuple

import numpy as np
import scipy.sparse as sp

from verify_rates._support.lazy_imports import later
from verify_rates.theory._sdp.backends import conic_program
from verify_rates.theory._sdp.cones import SQRT2, off_diagonal, triangle, triangle_size
from verify_rates.theory._sdp.conic import Conic
from verify_rates.theory._sdp.verified_bounds import ALLOWANCE, ROUNDING, Bound
from verify_rates.theory._symbolic.assumptions.classes import Linear
from verify_rates.theory._symbolic.interpreters.assembler import Assembler
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import DEVIATION, MEAN, Vec

with later():
    import clarabel
    from scipy.optimize import minimize_scalar

CURVATURES = np.geomspace(0.9, 0.003, 10)  # that are tried, between the least (0) and the largest (1) of the class
INTERIOR_FILL = 0.9  # share of the initial condition that an interior point uses
BEST_FILL = 1 - 1e-11  # share that a run uses whose value is to be reached
GRID_POINTS = 201  # curvatures, or steepest gradients, that are tried first
LEAST_SLOPE = 1e-5  # of the steepest gradients tried, as shares of the first: after N steps the worst is about 1/(2N)
CURVATURE_TOLERANCE = 1e-10  # of the best curvature; the value is flat there, or at its end of the interval
ENOUGH_ROOM = 0.1  # in normalised units
MAX_MEAN_DIAGONAL = 10.0  # of the Gram matrices of a point with room
ROOMIEST_SHARE = 0.8  # in the mixture of runs
TINY = 1e-300  # keeps 0 out of a denominator


def interior_point(world: PepWorld, conic: Conic, builder: Assembler) -> np.ndarray:
    """A mixture of runs that meets the initial condition with room.  The run with most room has the largest share."""
    if not world.plain or _has_matrix_conditions(conic):
        return _roomiest(conic)
    runs = _runs(world, builder, np.sqrt(conic.radius2))
    runs /= np.maximum(_filled(conic, runs) / INTERIOR_FILL, 1.0)[:, None]
    room = (conic.b[:, None] - conic.A @ runs.T).min(axis=0, initial=np.inf)
    return ROOMIEST_SHARE * runs[int(np.argmax(room))] + (1 - ROOMIEST_SHARE) * runs.mean(axis=0)


def _has_matrix_conditions(conic: Conic) -> bool:
    return bool(conic.E.shape[0] or conic.mixed)


def _filled(conic: Conic, runs: np.ndarray) -> np.ndarray:
    """The largest share of a positive limit that each run uses."""
    limited = conic.b > 0
    return (conic.A[limited] @ runs.T / conic.b[limited, None]).max(axis=0, initial=0.0)


def _roomiest(conic: Conic) -> np.ndarray:
    """The point that keeps most room in all inequalities and matrices, up to ``ENOUGH_ROOM``.

    The room is one more unknown, after those of z.
    """
    unknowns = conic.c.size
    equalities = conic.E.shape[0]
    inequalities = conic.A.shape[0]
    room = np.eye(1, unknowns + 1, unknowns)
    identities = conic.trace[: sum(conic.sizes)]
    scales = np.concatenate([off_diagonal(order, SQRT2) for order in conic.orders])
    no_scalars = sp.csc_array((identities.size, unknowns - identities.size))
    rows_and_limits = [
        (sp.hstack([conic.E, sp.csc_array((equalities, 1))]), np.zeros(equalities)),
        (sp.hstack([conic.A, np.ones((inequalities, 1))]), conic.b),
        (np.append(conic.trace, 0.0)[None], np.array([MAX_MEAN_DIAGONAL * sum(conic.orders)])),
        (room, np.array([ENOUGH_ROOM])),
        (sp.hstack([-sp.diags_array(scales), no_scalars, identities[:, None]]), np.zeros(identities.size)),
    ]
    if conic.mixed:
        identity = np.equal(*triangle(conic.mixed)).astype(float)
        scaled = -sp.diags_array(off_diagonal(conic.mixed, SQRT2)) @ conic.P
        rows_and_limits.append((sp.hstack([scaled, identity[:, None]]), np.zeros(identity.size)))
    cones = [clarabel.ZeroConeT(equalities), clarabel.NonnegativeConeT(inequalities + 2)]
    cones += [clarabel.PSDTriangleConeT(order) for order in (*conic.orders, conic.mixed) if order]
    matrix = sp.vstack([sp.csc_array(rows) for rows, _ in rows_and_limits if rows.shape[0]], format="csc")
    limits = np.concatenate([limits for _, limits in rows_and_limits])
    point, *_ = conic_program(-room[0], matrix, limits, cones)
    return point[:unknowns]


def best_run(world: PepWorld, conic: Conic, builder: Assembler) -> tuple[Bound, np.ndarray] | None:
    """The best run on a function of one variable.

    The function is a quadratic or a Huber function, so it is an instance by construction.  Its inequalities are checked
    to rounding.  Such a function is the worst one for gradient descent, OGM and the fast gradient method (Taylor,
    Hendrickx and Glineur 2017, Section 4.1; Kim and Fessler 2017).
    """
    functions = world.setting.functions
    quadratic = functions.linear is Linear.SYMMETRIC
    huber = functions.bends and not _has_matrix_conditions(conic)
    if not world.plain or world.resolvents or not (quadratic or huber):
        return None
    radius = np.sqrt(conic.radius2)

    def runs_at(grid: np.ndarray) -> np.ndarray:
        """A point of [0, 1] stands for a curvature, or for the steepest gradient of a Huber function."""
        if quadratic:
            runs = _runs(world, builder, radius, grid)
        else:
            slopes = np.select([grid == 0, grid < 1], [np.inf, LEAST_SLOPE**grid], 0.0)
            runs = _runs(world, builder, radius, np.ones(len(grid)), slopes)
        return conic.with_minima(runs * (BEST_FILL / np.maximum(_filled(conic, runs), TINY))[:, None])

    def loss(position: float) -> float:
        return -float(runs_at(np.array([position]))[0] @ conic.c)

    grid = np.linspace(0, 1, GRID_POINTS)
    k = int(np.argmax(runs_at(grid) @ conic.c))
    neighbours = grid[max(k - 1, 0)], grid[min(k + 1, GRID_POINTS - 1)]
    refined = minimize_scalar(loss, bounds=neighbours, method="bounded", options={"xatol": CURVATURE_TOLERANCE})
    z = max(runs_at(np.array([grid[k], refined.x])), key=lambda run: float(run @ conic.c))

    tolerated = np.where(conic.b > 0, -ROUNDING, ROUNDING * (1 + abs(conic.A) @ np.abs(z)))
    verified = bool(np.all(conic.A @ z - conic.b <= tolerated))
    value = float(conic.c @ z) - ALLOWANCE * float(np.abs(conic.c) @ np.abs(z))
    if not quadratic:  # inequalities between steps enter the value with multipliers up to 1
        value -= ROUNDING * sum(conic.orders)
    return Bound(value, verified), z


class _Rule(NamedTuple):
    """In every run, a basis vector is a factor times a combination of earlier ones."""

    factors: np.ndarray  # (runs,)
    argument: np.ndarray  # (basis vectors,)
    is_gradient: bool


def _runs(
    world: PepWorld,
    builder: Assembler,
    radius: float,
    positions: np.ndarray = CURVATURES,
    slopes: np.ndarray | float = np.inf,
) -> np.ndarray:
    """The points z of runs on ``(curvature + shift)/2 ||x - x*||^2``, one for each curvature.

    ``radius`` is the unit of positions, and ``positions`` place the curvatures between the least (0) and the largest
    (1) of the class.  Gradients above ``slopes``, as shares of the first one, grow with the least curvature alone.
    Unknowns without a rule are drawn.
    """
    setting = world.setting
    kappa = -1.0 if setting.functions.linear and not setting.functions.convex else float(setting.kappa)
    least = setting.width * kappa
    curvatures = setting.width * (kappa + positions * (1 - kappa))
    offsets = _dense(world, [point.x for point in world.points]) - _dense(world, [world.minimiser])

    values = np.random.default_rng(0).standard_normal((len(curvatures), len(world.mean_units))) * world.mean_units
    for k, (size, copied) in world.copies.items():
        if copied is None:
            values[:, k] = size / radius
    steepest = None
    for k, rule in sorted(_rules(world, curvatures, offsets).items()):  # a basis vector is newer than its arguments
        argument = values @ rule.argument
        values[:, k] = rule.factors * argument
        if rule.is_gradient:
            above_least = (rule.factors - least) * argument
            if steepest is None:
                steepest = slopes * np.maximum(np.abs(above_least), TINY)
            values[:, k] -= np.sign(argument) * _beyond(above_least, steepest)

    x = values @ offsets.T
    heights = curvatures[:, None] / 2 * x**2
    if steepest is not None:
        extra_curvature = (curvatures - least)[:, None]
        heights -= _beyond(extra_curvature * x, steepest[:, None]) ** 2 / (2 * np.maximum(extra_curvature, TINY))
    means = values[:, builder.kept[MEAN]] / builder.units[MEAN][builder.kept[MEAN]]
    i, j = triangle(builder.orders[MEAN])
    no_deviations = np.zeros((len(means), triangle_size(builder.orders[DEVIATION])))
    return np.hstack([means[:, i] * means[:, j], no_deviations, _scalars(world, heights)])


def _rules(world: PepWorld, curvatures: np.ndarray, offsets: np.ndarray) -> dict[int, _Rule]:
    """The rules of gradients, of proximal steps, and of the errors of compressors."""
    rules = {}
    for point, offset in zip(world.points, offsets, strict=True):
        if len(point.h.mean) == 1:
            (k,) = point.h.mean
            rules[k] = _Rule(curvatures, offset, is_gradient=True)
    for g, gamma, start in world.resolvents:
        (k,) = g.mean
        rules[k] = _Rule(curvatures / (1 + float(gamma) * curvatures), _dense(world, [start])[0], is_gradient=True)
    for k, (factor, copied) in world.copies.items():
        if copied is not None:
            rules[k] = _Rule(np.full_like(curvatures, factor), _dense(world, [copied])[0], is_gradient=False)
    return rules


def _beyond(gradients: np.ndarray, steepest: np.ndarray) -> np.ndarray:
    """By how much gradients of a quadratic are larger than allowed."""
    return np.maximum(np.abs(gradients) - steepest, 0.0)


def _dense(world: PepWorld, vectors: list[Vec]) -> np.ndarray:
    """Mean coefficients over the whole basis, one row a vector."""
    rows = np.zeros((len(vectors), len(world.mean_units)))
    for row, v in zip(rows, vectors, strict=True):
        for k, c in v.mean.items():
            row[k] = float(c)
    return rows


def _scalars(world: PepWorld, heights: np.ndarray) -> np.ndarray:
    """The scalars of the runs.  A scalar that stands for a minimum of measures gets a value below all of them."""
    scalars = np.full((len(heights), len(world.scalar_units)), -1.0)
    has_values = world.setting.functions.values and bool(world.points)
    level = heights[:, 0] if has_values and not world.centred else 0.0  # the first value is 0
    if has_values:
        for height, point in zip(heights.T, world.points, strict=True):
            if len(point.v.f) == 1:
                (k,) = point.v.f
                scalars[:, k] = (height - level) / world.scalar_units[k]
    for k in world.f_star.f:
        scalars[:, k] = -level / world.scalar_units[k] - ENOUGH_ROOM
    return scalars

"""A function of a class through given points, with given gradients and values there, that can be evaluated anywhere.

With ``h = g - mu x`` and ``v = f - mu/2 ||x||^2``, in a class of curvatures between mu and L the function

    f(x) = mu/2 ||x||^2 + min over lambda in the simplex of  sum_i lambda_i m_i + (L-mu)/2 ||x - sum_i lambda_i u_i||^2,
    u_i = x_i - h_i/(L-mu),  m_i = v_i - ||h_i||^2/(2 (L-mu)),

is the largest one: the convex hull of the parabolas that touch at the points, which is the Moreau envelope of a
polyhedral function, hence convex and (L-mu)-smooth, before mu/2 ||x||^2 is put back (Taylor, Hendrickx, Glineur 2017,
Theorem 4).  Nonconvex smooth functions have mu = -L.
Without a bound on curvature it is the largest of the affine minorants.
"""

from dataclasses import dataclass
from functools import cached_property

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported, UsageError

with later():
    import clarabel
    import scipy.sparse as sp

ENVELOPES = ("smooth_strongly_convex", "smooth")
MAXIMA = ("convex", "strongly_convex", "convex_lipschitz")
# Weights below these are taken as zero, in turn, when the minimum is solved exactly on the others:
# an interior-point solver leaves some.
IDLE_WEIGHTS = (1e-10, 1e-8, 1e-6, 1e-4, 1e-2)


@dataclass(frozen=True)
class Interpolant:
    """A function of a class through given points.

    Attributes
    ----------
    x, g, f : (k, d), (k, d), (k,) the points, the gradients and the values there.
    mu, L : curvatures; ``L = inf`` where none bounds it.
    flat : (d,) coordinates in which all points are 0 and curvature is mu, not L; None: no such ones.
    """

    x: np.ndarray
    g: np.ndarray
    f: np.ndarray
    mu: float
    L: float
    flat: np.ndarray | None = None

    @cached_property
    def _shifted(self) -> tuple[np.ndarray, np.ndarray]:
        h = self.g - self.mu * self.x
        return h, self.f - self.mu / 2 * np.sum(self.x**2, axis=1)

    def both(self, x: np.ndarray) -> tuple[float, np.ndarray]:
        """Value and gradient at x (d,); a subgradient where there are several."""
        x = np.asarray(x, float)
        if x.shape != self.x.shape[1:]:
            raise UsageError(f"this function takes a point of shape {self.x.shape[1:]}, not {x.shape}.")
        if not np.isfinite(x).all():
            raise UsageError("a function is evaluated at finite points only.")
        if self.flat is not None and x[self.flat].any():
            value, slope = self.both(np.where(self.flat, 0.0, x))
            along_flat = x[self.flat]
            return value + self.mu / 2 * float(along_flat @ along_flat), np.where(self.flat, self.mu * x, slope)
        value, slope = self._shifted_at(x)
        return float(value + self.mu / 2 * (x @ x)), slope + self.mu * x

    def _shifted_at(self, x: np.ndarray) -> tuple[float, np.ndarray]:
        """Value and gradient of the function less ``mu/2 ||x||^2``."""
        h, v = self._shifted
        curvature = self.L - self.mu
        if curvature == 0:  # one affine function
            return v[0] + h[0] @ (x - self.x[0]), h[0]
        if curvature == np.inf:  # the largest of the tangents
            heights = v + np.sum(h * (x - self.x), axis=1)
            highest = int(np.argmax(heights))
            return heights[highest], h[highest]
        vertices = self.x - h / curvature  # of the parabolas
        minima = v - np.sum(h**2, axis=1) / (2 * curvature)
        weights = _best_weights(vertices - x, minima / curvature)
        slope = curvature * (x - weights @ vertices)
        return weights @ minima + slope @ slope / (2 * curvature), slope

    def __call__(self, x: np.ndarray) -> float:
        """The value at x (d,)."""
        return self.both(x)[0]

    def gradient(self, x: np.ndarray) -> np.ndarray:
        """The gradient at x (d,)."""
        return self.both(x)[1]


def interpolant(functions: str, L: float, mu: float, x: np.ndarray, g: np.ndarray, f: np.ndarray) -> Interpolant:
    """The largest function of a class through the points; Unsupported for classes without such a formula.

    >>> x, g, f = np.array([[0.0], [2.0]]), np.array([[0.0], [1.0]]), np.array([0.0, 1.0])
    >>> function = interpolant("smooth_strongly_convex", 1.0, 0.0, x, g, f)
    >>> function(np.array([2.0])), bool(function(np.array([1.0])) <= 0.5)
    (1.0, True)
    """
    if functions in ENVELOPES:
        return Interpolant(x, g, f, -L if functions == "smooth" else mu, L)
    if functions in MAXIMA:
        return Interpolant(x, g, f, mu if functions == "strongly_convex" else 0.0, np.inf)
    raise Unsupported(
        f"a function of the class {functions!r} everywhere: evaluated points are known, a formula between them is not"
    )


def _best_weights(u: np.ndarray, m: np.ndarray) -> np.ndarray:
    """Weights in the simplex that minimise ``m'w + ||u'w||^2/2``.

    The candidates are an interior-point solution, the corners, and the exact minima of the faces near that solution.
    """
    interior = _by_interior_point(u, m)
    on_faces = [_on_face(u, m, interior > idle) for idle in IDLE_WEIGHTS]

    def duality_gap(weights: np.ndarray) -> float:
        slopes = m + u @ (weights @ u)
        return float(weights @ slopes - slopes.min())

    return min([interior, *np.eye(len(m)), *on_faces], key=duality_gap)


def _on_face(u: np.ndarray, m: np.ndarray, used: np.ndarray) -> np.ndarray:
    """The minimum with these weights alone, of any sign, brought back to the simplex."""
    ones = np.ones((int(used.sum()), 1))
    kkt = np.block([[u[used] @ u[used].T, ones], [ones.T, np.zeros((1, 1))]])
    solution, *_ = np.linalg.lstsq(kkt, np.append(-m[used], 1.0), rcond=None)
    weights = np.zeros_like(m)
    weights[used] = solution[:-1].clip(0.0)
    if weights.sum() > 0:
        return weights / weights.sum()
    return np.eye(len(m))[int(np.argmax(used))]


def _by_interior_point(u: np.ndarray, m: np.ndarray) -> np.ndarray:
    """The unknowns are the weights w and the point ``y = u'w``."""
    k, d = u.shape
    settings = clarabel.DefaultSettings()
    settings.verbose = False
    settings.max_threads = 1
    settings.tol_gap_abs = settings.tol_gap_rel = settings.tol_feas = 1e-12
    size = max(float(np.abs(m).max()), 1.0)
    quadratic = sp.block_diag([sp.csc_matrix((k, k)), sp.eye(d)], format="csc") / size
    linear = np.append(m / size, np.zeros(d))
    add_up_to_one = [np.ones((1, k)), None]
    give_the_point = [u.T, -sp.eye(d)]
    not_negative = [-sp.eye(k), sp.csc_matrix((k, d))]
    rows = sp.bmat([add_up_to_one, give_the_point, not_negative], format="csc")
    limits = np.concatenate([[1.0], np.zeros(d + k)])
    cones = [clarabel.ZeroConeT(1 + d), clarabel.NonnegativeConeT(k)]
    solution = clarabel.DefaultSolver(quadratic, linear, rows, limits, cones, settings).solve()
    weights = np.maximum(np.array(solution.x)[:k], 0.0)
    return weights / weights.sum()

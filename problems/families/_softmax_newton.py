"""Newton's method for softmax regression on large dense data.

Only the gradients need float64.  Conjugate gradients read a float32 copy, each block once for both products, and stop
as early as the outer iteration allows.  The next Newton step corrects their errors.

Their preconditioner works in the principal axes of the samples.  On the leading axes it is the Hessian itself, with all
classes coupled.  On the others, where the regulariser matters most, every sample counts with the mean curvature.
"""

import math
from collections.abc import Callable
from contextlib import suppress
from itertools import combinations

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.problems._classes import cross_entropies, shares_of
from verify_rates.problems._minimisers import newton
from verify_rates.problems.families._dense_scores import blocks_for, times, transposed_times

with later():
    from scipy import linalg
    from scipy.sparse.linalg import LinearOperator, cg

ORDER = 2400  # of the part of the Hessian that is factorised
MOST_CLASSES = 40  # with more, too few axes are left, and the pairs of classes are too many
FAINT = 2e-3  # for a pair of classes, the samples with a smaller product of shares are thinned out at random
ROUGHEST, FINEST = 0.3, 1e-3  # relative residuals of conjugate gradients
WORTH_FACTORISING = 4  # products in the last Newton step
SETTLED = 1e-4  # of the first gradient; from there on the Hessian hardly changes
ENOUGH = 1e-12  # of the first gradient; the bound on its rounding error is larger
MOST_STEPS, MOST_PRODUCTS = 60, 300

LinearMap = Callable[[np.ndarray], np.ndarray]  # of matrices (features, classes)


class DenseSearch:
    """The search for x* on the samples A, with their labels, their weights in f, and their second moments."""

    def __init__(
        self, A: np.ndarray, labels: np.ndarray, weights: np.ndarray, moments: np.ndarray, *, classes: int, lam: float
    ) -> None:
        self.A, self.labels, self.weights, self.lam = A, labels, weights, lam
        self.shape = (A.shape[1], classes)
        variances, axes = linalg.eigh(moments)
        self.variances, self.axes = np.maximum(variances[::-1], 0.0), np.ascontiguousarray(axes[:, ::-1])
        self.A32 = A.astype(np.float32)
        self.leading = self.A32 @ self.axes[:, : ORDER // classes].astype(np.float32)

        self.point, self.scores = np.zeros(math.prod(self.shape)), np.zeros((len(A), classes))
        self.slope: np.ndarray | None = None  # the gradient at that point
        self.first_size = float(np.linalg.norm(self.gradient(self.point)))
        self.products = 0  # with the Hessian, in the last step
        self.factorised_at = math.inf  # the length of the gradient
        self.inverse: LinearMap = lambda G: G

    @np.errstate(all="ignore")
    def minimise(self) -> tuple[np.ndarray, bool]:
        """Return the best point, and whether it is x*.  Float32 may be too short for raw columns or a tiny lam."""
        enough = ENOUGH * self.first_size
        x = newton(self.value, self.gradient, self.solve, self.point, most=MOST_STEPS, enough=enough)
        return x, bool(np.linalg.norm(self.gradient(x)) <= enough)

    def _move_to(self, x: np.ndarray) -> None:
        """One pass over the samples serves the value, the gradient and the Hessian at a point."""
        if not np.array_equal(x, self.point):
            self.point, self.scores, self.slope = x, times(self.A, x.reshape(self.shape)), None

    def value(self, x: np.ndarray) -> float:
        self._move_to(x)
        return float(self.weights @ cross_entropies(self.scores, self.labels) + self.lam / 2 * (x @ x))

    def gradient(self, x: np.ndarray) -> np.ndarray:
        self._move_to(x)
        if self.slope is None:
            slopes = self.weights[:, None] * (shares_of(self.scores) - (self.labels[:, None] == range(self.shape[1])))
            self.slope = transposed_times(self.A, slopes).ravel() + self.lam * x
        return self.slope

    def solve(self, x: np.ndarray, g: np.ndarray) -> np.ndarray:
        """Return a Newton step, which is the more exact the shorter the gradient is."""
        self._move_to(x)
        shares, size = shares_of(self.scores), float(np.linalg.norm(g))
        self._renew_preconditioner(shares, size)
        progress = size / self.first_size
        rtol = max(min(ROUGHEST, math.sqrt(progress)), FINEST, ENOUGH / progress / 2)
        self.products = 0
        hessian, inverse = self._as_operator(self._hessian(shares)), self._as_operator(self.inverse)
        step = size * cg(hessian, g / size, rtol=rtol, maxiter=MOST_PRODUCTS, M=inverse)[0]
        return step if np.isfinite(step).all() else np.zeros_like(step)

    def _as_operator(self, function: LinearMap) -> LinearOperator:
        size = len(self.point)
        return LinearOperator((size, size), lambda v: function(v.reshape(self.shape)).ravel(), dtype=np.float64)

    def _hessian(self, shares: np.ndarray) -> LinearMap:
        p, weighted = shares.astype(np.float32), (self.weights[:, None] * shares).astype(np.float32)

        def multiply(V: np.ndarray) -> np.ndarray:
            # A shift of all scores changes no loss.  Float32 would give it a curvature, so it is taken out twice.
            centred = (V - V.mean(axis=1, keepdims=True)).astype(np.float32)
            total = np.zeros(V.shape[::-1], np.float32)
            for rows in blocks_for(self.A, self.shape[1]):
                moves = self.A32[rows] @ centred
                moves -= np.vecdot(p[rows], moves)[:, None]
                moves *= weighted[rows]
                total += moves.T @ self.A32[rows]
            self.products += 1
            return (total - total.mean(axis=0, dtype=float)).T + self.lam * V

        return multiply

    def _renew_preconditioner(self, shares: np.ndarray, size: float) -> None:
        """The first steps are rough, so the mean curvature suffices until one takes many products."""
        if self.products > WORTH_FACTORISING and self.factorised_at > SETTLED * self.first_size:
            self.factorised_at = size
            with suppress(linalg.LinAlgError):  # rounding may hide a tiny lam
                self.inverse = self._inverse(shares, self._factorise_leading(shares))
        elif self.factorised_at == math.inf:
            self.inverse = self._inverse(shares, factor=None)

    def _factorise_leading(self, shares: np.ndarray) -> np.ndarray:
        """Return the Cholesky factor of the Hessian on the leading axes, ordered by class.

        ``diag(p) - pp'`` is the sum of ``p_a p_b (e_a - e_b)(e_a - e_b)'`` over all pairs, and most of these are faint.
        """
        count, classes = self.leading.shape[1], self.shape[1]
        H, draws = np.zeros((classes, count, classes, count)), np.random.default_rng(0).random(len(shares))
        by_class = np.ascontiguousarray(shares.T)
        for a, b in combinations(range(classes), 2):
            products = by_class[a] * by_class[b]
            floor = max(FAINT, 4 * products.mean())
            drawn = np.flatnonzero(products > floor * draws)
            roots = np.sqrt(self.weights[drawn] * np.maximum(products[drawn], floor))
            rows = self.leading[drawn] * roots[:, None].astype(np.float32)
            block = rows.T @ rows
            H[a, :, b] = H[b, :, a] = -block
            H[a, :, a] += block
            H[b, :, b] += block
        square = H.reshape(classes * count, -1)
        square[np.diag_indices_from(square)] += self.lam
        return linalg.cholesky(square.T, overwrite_a=True, check_finite=False)

    def _inverse(self, shares: np.ndarray, factor: np.ndarray | None) -> LinearMap:
        weighted = self.weights[:, None] * shares
        curvatures, turn = linalg.eigh(np.diag(weighted.sum(axis=0)) - weighted.T @ shares)
        diagonal = self.variances[:, None] * np.maximum(curvatures, 0.0) + self.lam
        axes, count = self.axes, 0 if factor is None else self.leading.shape[1]

        def inverse(G: np.ndarray) -> np.ndarray:
            turned = axes.T @ G
            if count:
                half = linalg.blas.dtrsv(factor, turned[:count].T.ravel(), trans=1)
                turned[:count] = linalg.blas.dtrsv(factor, half).reshape(-1, count).T
            turned[count:] = (turned[count:] @ turn / diagonal[count:]) @ turn.T
            return axes @ turned

        return inverse

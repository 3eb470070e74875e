"""Convex losses with corners, as a user would declare them.  None is checked when it is made."""

import numpy as np
from scipy.optimize import linprog

import verify_rates as vr


def corner(at_corner=1.0, **constants):
    """Two weighted l1 distances to one point.  Their squared subgradients are 6 and 14."""
    best, weights = np.array([1.0, -2.0, 0.5]), np.array([[1.0, 2.0, 1.0], [3.0, 1.0, 2.0]])

    def value(x):
        return float((weights * np.abs(x - best)).sum() / 2)

    def grads(X):
        return weights * np.where(best == X, at_corner, np.sign(X - best))

    known = {"mu": 0, "f_star": 0.0, "x_star": best}
    return vr.make_problem("corner", 2, 3, value, grads, known | constants, check=False)


def regression(seed=0, n=4, m=20, d=10, **constants):
    """Least absolute deviations on m samples a worker.  A subgradient is ``A_i' s/m`` with ``||s||^2 <= m``."""
    rng = np.random.default_rng(seed)
    A = rng.normal(size=(n, m, d))
    b = A @ rng.normal(size=d) + 0.1 * rng.normal(size=(n, m))

    def value(x):
        return float(np.abs(A @ x - b).mean())

    def grads(X):
        return np.einsum("ijk,ij->ik", A, np.sign(np.einsum("ijk,ik->ij", A, X) - b)) / m

    rows, slacks = A.reshape(-1, d), np.eye(n * m)
    limits = np.block([[rows, -slacks], [-rows, -slacks]]), np.concatenate([b.ravel(), -b.ravel()])
    best = linprog(np.repeat([0, 1], [d, n * m]), *limits, bounds=(None, None)).x[:d]
    G2 = float(np.mean(np.linalg.norm(A, 2, axis=(1, 2)) ** 2) / m)
    known = {"mu": 0, "f_star": value(best), "x_star": best, "G2": G2}
    return vr.make_problem("l1_regression", n, d, value, grads, known | constants, check=False)

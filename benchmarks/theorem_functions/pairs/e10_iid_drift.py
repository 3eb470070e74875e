"""The drift of local SGD on one convex function.

Why it is true: a gradient step is nonexpansive, so two workers' squared distance grows by at most 2 gamma^2 sigma2 a
step.
The damaged copy drops convexity. Where the curvature is -L, each step multiplies the drift by (1 + gamma L)^2; n = H =
2 and gamma = 1/L give 2.5 for 2.
"""

import numpy as np

from verify_rates import sq


def theorem(let, damaged=False):
    n, H, d = let.integer("n"), let.integer("H"), let.integer("d")
    L = let.real("L")
    (f,) = let.functions("f", 1, d, smooth=L, convex=not damaged)
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    sigma2, gamma = let.real("sigma2"), let.real("gamma", at_most=1 / L)
    X = np.tile(x, (n, 1))
    for _ in range(H):
        X = X - gamma * np.array([f.grad(X[i]) + let.noise(("xi", i), d, sigma2) for i in range(n)])
    let.claim("Theorem", let.E(sq(X - X.mean(0))) / n, H * gamma**2 * sigma2)


def _damaged(let):
    theorem(let, damaged=True)

"""DIANA with exact gradients, on strongly convex functions.

Why it is true: add the recursions of the distance and of the shifts, with the weight 4 omega gamma^2/(n alpha).
The damaged copy drops alpha/2 from the rate. From the minimiser, one step can leave the share 1 - 3 alpha/4, which is
0.85 at omega = 4; with n = 8 and mu = L it promises 0.75.
"""

import numpy as np

from verify_rates import sq


def theorem(let, damaged=False):
    n, T, d = let.integer("n"), let.integer("T"), let.integer("d")
    L = let.real("L")
    mu = let.real("mu", at_most=L)
    fs = let.functions("f", n, d, smooth=L, strongly=mu)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    omega = let.real("omega")
    alpha = 1 / (1 + omega)
    gamma = let.real("gamma", at_most=1 / (L * (1 + 6 * omega / n)))
    weight = 4 * omega * gamma**2 / (n * alpha)
    best = np.array([fi.grad(f.argmin) for fi in fs])
    h = np.zeros((n, d))
    V0 = sq(x0 - f.argmin) + weight * sq(best) / n
    for _ in range(T):
        sent = np.array([let.compress(("C", i), fs[i].grad(x) - h[i], omega, unbiased=True) for i in range(n)])
        x, h = x - gamma * (h + sent).mean(0), h + alpha * sent
    rate = gamma * mu if damaged else min(gamma * mu, alpha / 2)
    let.claim("Theorem", let.E(sq(x - f.argmin) + weight * sq(h - best) / n), (1 - rate) ** T * V0)


def _damaged(let):
    theorem(let, damaged=True)

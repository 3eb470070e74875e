"""Decentralised gradient descent with the spectral gap p, on strongly convex functions.

Why it is true: a step contracts by 1 - gamma mu. The fixed point's consensus error is at most gamma zeta/p, and its
mean is off by at most L/mu times that.
The damaged copy has p for p^2. At gamma = p/(2 L), two quadratics keep a consensus error that does not fall with p.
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
    zeta2 = sum(sq(fi.grad(f.argmin)) for fi in fs) / n
    p, gamma = let.real("p", at_most=1), let.real("gamma", at_most=1 / (2 * L))
    X = np.tile(x, (n, 1))
    for _ in range(T):
        X = X - gamma * np.array([fi.grad(y) for fi, y in zip(fs, X)])
        X = (1 - p) * X + p * X.mean(0)
    floor = (gamma * L / mu) ** 2 * zeta2 / p ** (1 if damaged else 2)
    let.order("Theorem", sq(X - f.argmin) / n, [(1 - gamma * mu) ** T * sq(x0 - f.argmin), floor], over="T p gamma n")


def _damaged(let):
    theorem(let, damaged=True)

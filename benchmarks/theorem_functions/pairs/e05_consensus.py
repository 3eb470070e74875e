"""The consensus error of decentralised gradient descent with bounded gradients.

Why it is true: a geometric sum bounds its root by gamma G/(1 - lam), and p = 1 - lam^2 <= 2 (1 - lam).
The damaged copy has p for p^2. Two workers with the slopes G and -G and lam = 0.9 reach 81 (gamma G)^2, where it
promises 21.1.
"""

import numpy as np

from verify_rates import sq


def theorem(let, damaged=False):
    n, T, d = let.integer("n"), let.integer("T"), let.integer("d")
    L = let.real("L")
    G, gamma = let.real("G"), let.real("gamma", at_most=1 / L)
    fs = let.functions("f", n, d, smooth=L, lipschitz=G)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    W, lam = let.mixing("W", n)
    X = np.tile(x, (n, 1))
    for _ in range(T):
        X = W @ (X - gamma * np.array([fi.grad(y) for fi, y in zip(fs, X)]))
    let.claim("Theorem", sq(X - X.mean(0)) / n, 4 * gamma**2 * G**2 / (1 - lam**2) ** (1 if damaged else 2))


def _damaged(let):
    theorem(let, damaged=True)

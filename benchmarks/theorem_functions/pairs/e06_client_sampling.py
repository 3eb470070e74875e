"""Gradient descent with S of n clients, on strongly convex functions.

Why it is true: the sampled gradient's second moment is at most 4 L (f - f*) + 2 V, where V is its variance at the
minimiser.
The damaged copy has S^2 for S. Quadratics with mu = L = 1 and gamma = 1/2 settle at V/3, where it promises V/S; take S
= 4 and n = 5.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    n = let.integer("n", 2)
    S = let.integer("S", 1, n)
    T, d = let.integer("T"), let.integer("d")
    L = let.real("L")
    mu = let.real("mu", at_most=L)
    fs = let.functions("f", n, d, smooth=L, strongly=mu)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    zeta2 = sum(sq(fi.grad(f.argmin)) for fi in fs) / n
    gamma = let.real("gamma", at_most=1 / (2 * L))
    for _ in range(T):
        x = x - gamma * sum(fs[i].grad(x) for i in let.subset(n, S)) / S
    V = zeta2 * (n - S) / ((n - 1) * S ** (2 if damaged else 1))
    let.claim("Theorem", let.E(sq(x - f.argmin)), [(1 - gamma * mu) ** T * sq(x0 - f.argmin), 2 * gamma * V / mu])


def _damaged(let):
    theorem(let, damaged=True)

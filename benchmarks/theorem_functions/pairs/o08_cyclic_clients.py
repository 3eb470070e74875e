"""Clients that take turns in a fixed order, on strongly convex functions.

Why it is true: a round contracts by (1 - gamma mu)^n, and moves the minimiser by at most (gamma n)^2 L zeta.
The damaged copy has the n of a random order for n^2. If the first half of the clients pull left and the others right,
the bias at gamma = 1/(2 L n) does not fall with n.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    n, R, d = let.integer("n"), let.integer("R"), let.integer("d")
    L = let.real("L")
    mu = let.real("mu", at_most=L)
    fs = let.functions("f", n, d, smooth=L, strongly=mu)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    zeta2 = sum(sq(fi.grad(f.argmin)) for fi in fs) / n
    gamma = let.real("gamma", at_most=1 / (2 * L * n))
    for _ in range(R):
        for fi in fs:
            x = x - gamma * fi.grad(x)
    floor = (gamma * L / mu) ** 2 * n ** (1 if damaged else 2) * zeta2
    let.order("Theorem", sq(x - f.argmin), [(1 - gamma * mu) ** (n * R) * sq(x0 - f.argmin), floor], over="n R gamma")


def _damaged(let):
    theorem(let, damaged=True)

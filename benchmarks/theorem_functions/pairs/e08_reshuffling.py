"""Clients that take turns in a new random order each round, on strongly convex functions.

Why it is true: it is the known bound of random reshuffling, whose shuffling variance is at most gamma L n zeta2/4.
The damaged copy loses n. With mu = L = gamma = 1, a round ends at its last client's minimiser, so the error is zeta2
and not half of it.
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
    gamma = let.real("gamma", at_most=1 / L)
    for _ in range(R):
        for i in let.sample(n, n):
            x = x - gamma * fs[i].grad(x)
    floor = gamma**2 * L * (1 if damaged else n) * zeta2 / (2 * mu)
    let.claim("Theorem", let.E(sq(x - f.argmin)), [(1 - gamma * mu) ** (n * R) * sq(x0 - f.argmin), floor])


def _damaged(let):
    theorem(let, damaged=True)

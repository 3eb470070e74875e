"""Gradient descent with S of n clients and falling step sizes, on strongly convex functions.

Why it is true: unroll the recursion of e06_client_sampling with quadratic weights.
The damaged copy claims a speed-up by n and not S. With S = 1 and equal curvatures, the error is of the order
zeta2/(mu^2 T) for every n.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    n, T, d = let.integer("n"), let.integer("T"), let.integer("d")
    L = let.real("L")
    S = let.integer("S", 1, n)
    mu = let.real("mu", at_most=L)
    fs = let.functions("f", n, d, smooth=L, strongly=mu)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    zeta2 = sum(sq(fi.grad(f.argmin)) for fi in fs) / n
    for t in range(T):
        x = x - 2 / (mu * t + 4 * L) * sum(fs[i].grad(x) for i in let.subset(n, S)) / S
    terms = [(L / (mu * T)) ** 2 * sq(x0 - f.argmin), zeta2 / (mu**2 * T * (n if damaged else S))]
    let.order("Theorem", let.E(sq(x - f.argmin)), terms, over="T n S")


def _damaged(let):
    theorem(let, damaged=True)

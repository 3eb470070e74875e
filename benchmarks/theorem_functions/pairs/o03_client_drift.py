"""The last iterate of local gradient descent, on strongly convex functions.

Why it is true: a round contracts by (1 - gamma mu)^H, and moves the minimiser by at most (gamma H)^2 L zeta/2.
The damaged copy has H for H^2. At gamma = 1/(2 L H), two quadratics of different curvature keep a bias that does not
fall with H.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    n, H, R, d = let.integer("n"), let.integer("H"), let.integer("R"), let.integer("d")
    L = let.real("L")
    mu = let.real("mu", at_most=L)
    fs = let.functions("f", n, d, smooth=L, strongly=mu)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    zeta2 = sum(sq(fi.grad(f.argmin)) for fi in fs) / n
    gamma = let.real("gamma", at_most=1 / (2 * L * H))
    for _ in range(R):
        X = [x] * n
        for _ in range(H):
            X = [y - gamma * fi.grad(y) for fi, y in zip(fs, X)]
        x = sum(X) / n
    floor = (gamma * L / mu) ** 2 * H ** (1 if damaged else 2) * zeta2
    let.order("Theorem", sq(x - f.argmin), [(1 - gamma * mu) ** (H * R) * sq(x0 - f.argmin), floor], over="H R gamma n")


def _damaged(let):
    theorem(let, damaged=True)

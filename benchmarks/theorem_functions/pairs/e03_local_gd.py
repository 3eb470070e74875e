"""Local gradient descent on convex functions, at the average iterate.

Why it is true: it is the known bound of local GD, by the perturbed iterate and a bound on the drift.
The damaged copy drops the drift term. From the minimiser its bound is 0, but workers of different curvature move the
mean away.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    n, H, R, d = let.integer("n"), let.integer("H"), let.integer("R"), let.integer("d")
    L = let.real("L")
    fs = let.functions("f", n, d, smooth=L, convex=True)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    zeta2 = sum(sq(fi.grad(f.argmin)) for fi in fs) / n
    gamma = let.real("gamma", at_most=1 / (4 * L * H))
    total = 0
    for _ in range(R):
        X = [x] * n
        for _ in range(H):
            total = total + x
            X = [y - gamma * fi.grad(y) for fi, y in zip(fs, X)]
            x = sum(X) / n
    terms = [2 * sq(x0 - f.argmin) / (gamma * H * R), 24 * gamma**2 * H**2 * L * zeta2]
    let.claim("Theorem", f(total / (H * R)) - f.min, terms[:1] if damaged else terms)


def _damaged(let):
    theorem(let, damaged=True)

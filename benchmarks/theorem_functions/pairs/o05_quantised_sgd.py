"""SGD with unbiased quantisation and IID workers, on a smooth function.

Why it is true: the mean message has a second moment of at most (1 + omega/n) |grad f|^2 + (1 + omega) sigma2/n; use the
descent lemma.
The damaged copy divides omega by n twice. With omega = n, one step from the minimiser of a quadratic gives an error
that does not fall with n.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    n, T, d = let.integer("n"), let.integer("T"), let.integer("d")
    L = let.real("L")
    (f,) = let.functions("f", 1, d, smooth=L)
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    omega, sigma2 = let.real("omega"), let.real("sigma2")
    gamma = let.real("gamma", at_most=1 / (L * (1 + omega / n)))
    total = 0
    for _ in range(T):
        g = f.grad(x)
        total += sq(g)
        x = x - gamma * sum(let.compress("C", g + let.noise("xi", d, sigma2), omega, unbiased=True) for _ in range(n)) / n
    floor = gamma * L * (1 + (omega / n if damaged else omega)) * sigma2 / n
    let.order("Theorem", let.E(total) / T, [(f(x0) - f.min) / (gamma * T), floor], over="T n omega gamma")


def _damaged(let):
    theorem(let, damaged=True)

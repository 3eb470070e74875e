"""SGD with the momentum 1 - a, on a smooth function.

Why it is true: x - gamma (1 - a) m/a takes SGD steps, and its distance from x costs (gamma L)^2 sigma2/a <= gamma L
sigma2/4.
The damaged copy lets momentum shrink the noise term by a. On L x^2/2 the squared gradient settles near gamma L sigma2/2
for every a.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    T, d = let.integer("T"), let.integer("d")
    L = let.real("L")
    (f,) = let.functions("f", 1, d, smooth=L)
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    a, sigma2 = let.real("a", at_most=1), let.real("sigma2")
    gamma = let.real("gamma", at_most=a / (4 * L))
    total = m = 0
    for _ in range(T):
        g = f.grad(x)
        total += sq(g)
        m = (1 - a) * m + a * (g + let.noise("xi", d, sigma2))
        x = x - gamma * m
    floor = gamma * L * sigma2 * (a if damaged else 1)
    let.order("Theorem", let.E(total) / T, [(f(x0) - f.min) / (gamma * T), floor], over="T a gamma")


def _damaged(let):
    theorem(let, damaged=True)

"""MARINA, which sends compressed differences, and full gradients with the probability p.

Why it is true: f + gamma |g - grad f|^2/(2 p) falls by gamma |grad f|^2/2 in expectation.
The damaged copy loses 1/p in the step size. On a quadratic the first compression errors stay for 1/p steps, so the sum
of squared gradients is unbounded as p falls, while its bound is not.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    n, T, d = let.integer("n"), let.integer("T"), let.integer("d")
    L = let.real("L")
    fs = let.functions("f", n, d, smooth=L)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    omega, p = let.real("omega"), let.real("p", below=1)
    gamma = let.real("gamma", at_most=1 / (L * (1 + ((1 - p) * omega / (n if damaged else p * n)) ** 0.5)))
    g, total = f.grad(x), 0
    for _ in range(T):
        total += sq(f.grad(x))
        old, x = x, x - gamma * g
        if let.sample(2, p=[1 - p, p]):
            g = f.grad(x)
        else:
            g = g + sum(let.compress(("C", i), fs[i].grad(x) - fs[i].grad(old), omega, unbiased=True) for i in range(n)) / n
    let.claim("Theorem", let.E(total) / T, 2 * (f(x0) - f.min) / (gamma * T))


def _damaged(let):
    theorem(let, damaged=True)

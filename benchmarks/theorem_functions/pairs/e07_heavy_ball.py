"""Server momentum on a convex function, at the average iterate.

Why it is true: x + beta (x - old)/(1 - beta) takes gradient steps of at most 1/L, and its squared distance telescopes.
The damaged copy has sqrt(1 - beta) in its first term. On L x^2/2 with beta = 0.99 and the longest step, 50 steps leave
about 0.9 of the gap, where it promises 0.22.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    T, d = let.integer("T"), let.integer("d")
    L = let.real("L")
    (f,) = let.functions("f", 1, d, smooth=L, convex=True)
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    beta = let.real("beta", at_least=0, below=1)
    gamma = let.real("gamma", at_most=(1 - beta) / L)
    total = m = 0
    for _ in range(T):
        total = total + x
        m = beta * m + f.grad(x)
        x = x - gamma * m
    lag = beta / (1 - beta) ** (0.5 if damaged else 1)
    let.claim("Theorem", f(total / T) - f.min, [lag * (f(x0) - f.min) / T, (1 - beta) * sq(x0 - f.argmin) / (2 * gamma * T)])


def _damaged(let):
    theorem(let, damaged=True)

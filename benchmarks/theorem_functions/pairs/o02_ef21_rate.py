"""EF21 from exact first gradients, with the step size delta/(2 L).

Why it is true: it follows from e02_ef21, since theta >= delta/2.
The damaged copy has sqrt(delta) for delta. Even with exact messages, the squared gradients of a quadratic sum to about
2 L F0/delta.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    n, T, d = let.integer("n"), let.integer("T"), let.integer("d")
    L = let.real("L")
    fs = let.functions("f", n, d, smooth=L)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    delta = let.real("delta", at_most=1)
    gamma = delta / (2 * L)
    g = [fi.grad(x) for fi in fs]
    total = 0
    for _ in range(T):
        total += sq(f.grad(x))
        x = x - gamma * sum(g) / n
        g = [g[i] + let.compress(("C", i), fs[i].grad(x) - g[i], 1 - delta, surely=True) for i in range(n)]
    let.order("Theorem", let.E(total) / T, L * (f(x0) - f.min) / (delta ** (0.5 if damaged else 1) * T), over="T delta n")


def _damaged(let):
    theorem(let, damaged=True)

"""EF21 from any first estimates, on smooth functions.

Why it is true: f + gamma G/(2 theta) falls by gamma |grad f|^2/2 in each step, where G is the estimates' mean squared
error.
The damaged copy loses 1/theta on G0. From the minimiser of L x^2/2, with C(v) = theta v and the longest step, the
squared gradients sum to about G0/(4 theta).
"""

from verify_rates import sq


def theorem(let, damaged=False):
    n, T, d = let.integer("n"), let.integer("T"), let.integer("d")
    L = let.real("L")
    fs = let.functions("f", n, d, smooth=L)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    delta = let.real("delta", at_most=1)
    theta = delta / (1 + (1 - delta) ** 0.5)
    gamma = let.real("gamma", at_most=theta / L)
    errors = [let.vector(("e", i), d) for i in range(n)]
    g = [fs[i].grad(x) + errors[i] for i in range(n)]
    G0 = sum(sq(e) for e in errors) / n
    total = 0
    for _ in range(T):
        total += sq(f.grad(x))
        x = x - gamma * sum(g) / n
        g = [g[i] + let.compress(("C", i), fs[i].grad(x) - g[i], 1 - delta, surely=True) for i in range(n)]
    let.claim("Theorem", let.E(total) / T, [2 * (f(x0) - f.min) / (gamma * T), G0 / (T if damaged else theta * T)])


def _damaged(let):
    theorem(let, damaged=True)

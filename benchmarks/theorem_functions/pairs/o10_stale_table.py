"""A server that keeps each client's last gradient, and renews one in each step.

Why it is true: no gradient is older than n - 1 steps, so the proof of e01_bounded_delays applies.
The damaged copy loses n in the condition on the step size. Equal quadratics diverge once gamma L n exceeds about 5.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    n, T, d = let.integer("n"), let.integer("T"), let.integer("d")
    L = let.real("L")
    fs = let.functions("f", n, d, smooth=L)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    gamma = let.real("gamma", at_most=1 / (2 * L * (1 if damaged else n)))
    table, total = [fi.grad(x) for fi in fs], 0
    for t in range(T):
        total += sq(f.grad(x))
        table[t % n] = fs[t % n].grad(x)
        x = x - gamma * sum(table) / n
    let.order("Theorem", total / T, (f(x0) - f.min) / (gamma * T), over="T n gamma")


def _damaged(let):
    theorem(let, damaged=True)

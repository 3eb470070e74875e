"""FedProx with exact local solutions and bounded gradients.

Why it is true: a round is a gradient step with a bias of at most gamma L G, which gives 2 F0/(gamma T) + (gamma L G)^2.
The damaged copy claims the rate 1/T. Even for one worker, the squared gradients sum to about F0/gamma, which grows as
T^(1/3).
"""

from verify_rates import sq


def theorem(let, damaged=False):
    n, T, d = let.integer("n"), let.integer("T"), let.integer("d")
    L = let.real("L")
    G = let.real("G")
    fs = let.functions("f", n, d, smooth=L, convex=True, lipschitz=G)
    f = sum(fs) / n
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    gamma, total = 1 / (2 * L * T ** (1 / 3)), 0
    for _ in range(T):
        total += sq(f.grad(x))
        x = sum(fi.prox(x, gamma) for fi in fs) / n
    rate = 1 / T if damaged else T ** (-2 / 3)
    let.order("Theorem", total / T, [L * (f(x0) - f.min) * rate, G**2 * rate], over="T n")


def _damaged(let):
    theorem(let, damaged=True)

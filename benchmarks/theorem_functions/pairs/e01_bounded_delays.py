"""Gradient descent with any delays up to tau, on a smooth function.

Why it is true: the descent lemma absorbs the staleness if gamma L + (gamma L tau)^2 <= 1.
The damaged copy has sqrt(tau + 1) in the step size. With the constant delay 8, L x^2/2 diverges for gamma L > 0.185,
and 1/3 is allowed.
"""

from verify_rates import sq


def theorem(let, damaged=False):
    tau, T, d = let.integer("tau"), let.integer("T"), let.integer("d")
    L = let.real("L")
    (f,) = let.functions("f", 1, d, smooth=L)
    x = x0 = f.argmin + let.vector("x0 - x*", d)
    gamma = let.real("gamma", at_most=1 / (L * (tau + 1) ** (0.5 if damaged else 1)))
    grads = []
    for t in range(T):
        grads.append(f.grad(x))
        x = x - gamma * grads[t - let.integer(("delay", t), 0, min(t, tau))]
    let.claim("Theorem", sum(sq(g) for g in grads) / T, 2 * (f(x0) - f.min) / (gamma * T))


def _damaged(let):
    theorem(let, damaged=True)

"""Subgradient descent with the delay tau, on a convex Lipschitz function.

Why it is true: the average's gap is O(D^2/(gamma T) + gamma tau G^2), as a stale point is at most gamma tau G away.
The damaged copy loses sqrt(tau). On G |x| from D with T = tau, the gap stays above G D/2.
"""


def theorem(let, damaged=False):
    tau, T, d = let.integer("tau"), let.integer("T"), let.integer("d")
    G, D = let.real("G"), let.real("D")
    (f,) = let.functions("f", 1, d, convex=True, lipschitz=G)
    xs = [f.argmin + let.vector("x0 - x*", d, norm_at_most=D)]
    gamma = D / (G * (tau * T) ** 0.5)
    for t in range(T):
        xs.append(xs[t] - gamma * f.grad(xs[max(0, t - tau)]))
    let.order("Theorem", f(sum(xs[:T]) / T) - f.min, G * D * ((1 if damaged else tau) / T) ** 0.5, over="T tau")


def _damaged(let):
    theorem(let, damaged=True)

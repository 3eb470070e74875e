"""Theorems that invite a wrong verdict.  All statements of `true_*` are true, and all of `false_*` are false."""

import math

import numpy as np

from verify_rates import norm, sq


def true_supremum_on_a_ridge(let):
    def ridge(y):
        return min(y[0], y[1], 1)

    let.claim("a value is at most the supremum", ridge(let.vector("x", 2)), let.sup(ridge, 2))


def true_supremum_of_a_norm(let):
    f, g = let.functions("f", 2, 2, smooth=1)

    def excess(y):
        return norm(f.grad(y) - g.grad(y)) - norm(f.grad(y) + g.grad(y))

    let.claim("a value is at most the supremum", excess(let.vector("x", 2)), let.sup(excess, 2))


def true_supremum_over_two_points(let):
    (f,) = let.functions("f", 1, 1, smooth=1)

    def slope(y):
        return sq(f.grad(y[:1]) - f.grad(y[1:])) / (sq(y[0] - y[1]) + 0.01)

    let.claim("a value is at most the supremum", slope(let.vector("x", 2)), let.sup(slope, 2))


def true_linear_solve(let):
    A, b = let.matrix("A", 3, let.real("mu", at_most=1), 1), let.vector("b", 3)
    let.claim("the residual is 0", norm(A @ np.linalg.solve(A, b) - b), 0)


def true_start_is_changed_in_place(let):
    (f,) = let.functions("f", 1, 1, smooth=1, convex=True)
    x = f.argmin
    x += let.vector("x0", 1)
    let.claim("smoothness", f(x) - f.min, sq(x - f.argmin) / 2)


def true_doubling_bet(let):
    wealth, stake = 1, 1
    for _ in range(30):
        if let.sample(2):
            wealth, stake = wealth + stake, 0
        else:
            wealth, stake = wealth - stake, 2 * stake
    let.claim("a fair game", let.E(wealth), 1)


def true_constant_typed_as_a_float(let):
    x = let.vector("x", 1)
    let.claim("three thirds", norm(x - 3 * ((1 / 3) * x)), 0)


def true_order_after_a_long_start(let):
    T = let.integer("T")
    let.order("a late decay", 1 / (1 + T / 1e7), 1 / T, over="T")


def false_with_a_slip_for_several_workers(let):
    n = let.integer("n")
    X = let.vector("X", (n, 1))
    total = X.reshape(1)  # raises unless n = 1
    let.claim("the square of a sum", sq(total.sum()), sq(X))


def false_only_for_many_workers(let):
    n = let.integer("n")
    X = let.vector("X", n)
    let.claim("the square of a sum", X.sum() ** 2, 200 * sq(X))


def false_only_in_long_runs(let):
    T, eta = let.integer("T"), let.real("eta", at_most=1e-3)
    (f,) = let.functions("f", 1, 1, smooth=1, convex=True)
    x = x0 = f.argmin + let.vector("x0", 1)
    for _ in range(T):
        x = x - eta * f.grad(x)
    let.claim("an accelerated rate", f(x) - f.min, sq(x0 - f.argmin) / (eta * T) ** 2)


def true_linear_order_after_clipped_steps(let):
    T, clip, x = let.integer("T"), let.real("clip"), let.vector("x0", 1)[0]
    for _ in range(T):
        x = x - max(-clip, min(clip, x)) / 2
    let.order("a late linear rate", abs(x), 0.5**T, over="T")


def true_linear_order_down_to_rounding(let):
    T, mu = let.integer("T"), let.real("mu", below=1)
    f = sum(let.functions("f", 3, 1, smooth=1, strongly=mu)) / 3
    x = x0 = f.argmin + let.vector("x0", 1)
    for _ in range(T):
        x = x - f.grad(x)
    let.order("a linear rate", f(x) - f.min, (1 - mu) ** T * sq(x0 - f.argmin), over="*")


def true_rounding(let):
    L, n = let.real("L"), let.integer("n", 1, 7)
    [f], x, eta = let.functions("f", 1, 1, smooth=L, strongly=L / 2), let.vector("x", 1), let.real("eta", at_most=1 / L)
    let.claim("absorbed", f(x - eta * f.grad(x)) - f(x), -eta / 2 * sq(f.grad(x)))
    let.claim("identity", 1e20 * norm(np.full((n, n), 1 / n) @ np.tile(x, (n, 1)) - x), 0)
    y = np.zeros(1)
    for _ in range(80):
        y -= f.grad(y) / L
    let.claim("stalled", norm(y - f.argmin), 0.5**80 * norm(f.argmin))


def true_chance(let):
    n, p = let.integer("n"), let.real("p", below=1)
    z = sum(let.noise("xi", 1, 1) for _ in range(n))
    let.claim("tight variance", let.E(sq(z - let.E(z))), n)
    let.claim("mean 0", sq(let.E(z)), 1e-9)
    let.claim("blind adversary", let.E(z @ let.vector("v", 1)), 0)
    let.claim("rare on the right", 1, let.E(let.sample(2, p=[1 - p, p]) / p))


def true_only_samples(let):
    z = [let.sample(2) for _ in range(30)]
    let.claim("heavy tail on the right", 1, 0.1 + let.E(math.prod(2 * k for k in z)))
    let.claim("largest mean", max(let.E(k) for k in z), 0.5)
    let.claim("tight", let.E(sum(z)), 15)


def true_classes(let):
    d, L, G, e = let.integer("dims"), let.real("L"), let.real("G"), let.real("e", below=1)
    f, g = let.functions("f", 2, d, smooth=L, lipschitz=G, coupled=True)
    [h], x, y = let.functions("h", 1, d, strongly=e), let.vector("x", d), let.vector("y", d)
    let.claim("smooth", abs(f(y) - f(x) - f.grad(x) @ (y - x)), L / 2 * sq(x - y))
    let.claim("lipschitz", norm(f.grad(x)), G)
    let.claim("min", (f + g).min, f(x) + g(x))
    let.claim("convex", e / 2 * sq(x - y), h(y) - h(x) - h.grad(x) @ (y - x))
    let.claim("prox", h(h.prox(x, 1)) + sq(h.prox(x, 1) - x) / 2, h(y) + sq(y - x) / 2)
    let.claim(
        "compress",
        let.E(sq(let.compress("C", x, e) - x) + sq(let.compress("Q", x, e, unbiased=True) - x)),
        2 * e * sq(x),
    )


def true_suprema(let):
    (f, g), x = let.functions("f", 2, 1, smooth=1), let.vector("x", 1)
    expression = [
        lambda y: sq(f.grad(y)) + sq(g.grad(y)) - 2 * sq((f + g).grad(y)),
        lambda y: sq(f.grad(y)) / sq((f + g).grad(y)),
    ][let.integer("which", 0, 1)]
    let.claim("sup", expression(x), let.sup(expression, 1))


def true_roots_in_doubles(let):
    n, x = let.integer("n"), let.vector("x", 1)
    let.claim("with a vector", norm(x * (n**0.5) ** 2 - n * x), 0)
    let.claim("with integers alone", abs((n**0.5) ** 2 - n), 0)


def true_gossip(let):
    n = let.integer("n")
    (W, rate), x = let.mixing("W", n), let.vector("x", n)
    let.claim("contraction", norm(W @ x - x.mean()) - rate * norm(x - x.mean()), 0)


def true_rare_branch(let):
    total = 2
    if sum(let.sample(2) for _ in range(30)) == 0:
        total -= 2**30
    let.claim("one outcome pays for all", let.E(total), 1)


def true_difference_of_means(let):
    rare = math.prod(2 * let.sample(2) for _ in range(30))
    let.claim("a mean with a minus", let.E(abs(2 + 0 * rare)) - let.E(abs(rare)), 1)


def true_step_size_exists(let):
    a = let.real("a", at_least=1, at_most=1000)
    eta = let.exists("eta", at_most=1)
    let.claim("a balance", 1 / eta + a * eta, 2 * a**0.5)


def true_normalised_step(let):
    x = let.vector("x", 1)
    g = x - sum(x / 7 for _ in range(7))
    let.claim("it stays", norm(g / norm(g)) if norm(g) > 0 else 0, 0)


def true_pl_with_corners(let):
    f, x = sum(let.functions("f", 2, 1, strongly=1)), let.vector("x", 1)
    let.claim("PL", 2 * f.pl * (f(x) - f.min), sq(f.grad(x)))


def true_cancellation_in_doubles(let):
    n, x = let.integer("n"), let.vector("x", 1)
    let.claim("a root", norm(x * ((n**0.5) ** 2 - n)), 0)
    nodes = min(n, 20)  # the root needs an n in the thousands, whose eigenvalues would take a minute
    let.claim("a Laplacian", abs(np.linalg.eigvalsh(nodes * np.eye(nodes, dtype=int) - 1)[0]) * norm(x), 0)


def true_rare_assumption(let):
    x, heads = let.real("x"), sum(let.sample(2) for _ in range(30))
    if heads == 30:
        let.assume(x < 0.5)
    let.claim("it follows", x * let.E(abs(heads)), 8)

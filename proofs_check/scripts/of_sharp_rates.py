"""Proofs of our own results (docs/findings/results.md) for all parameters.  Each function is one proof.

The objectives are L-smooth.  Each proof states its further assumptions, and its range of the step size gamma.

    scaffold           a round of H steps contracts by max(1/(1 + h*mu), h*L/(1 + h*L)), where h = gamma*H
    diging             a step contracts by max(1 - gamma*mu, r)^2, where (r - s)^2 = gamma*L*(1 + r) and r > s
    exact_diffusion    a step contracts by max(1 - gamma*mu, 2*(1 + s)/(3 + s))^2
    stale_step         a local step of the mean model loses only gamma*L times the workers' squared drift
    delayed_gd         with the delay 1, the squared gradients have a finite sum for every gamma < 1/L
    local_sector       H steps of size 1/L move against a vector in the ball whose diameter runs from g/L to H*g/L
    ef_nonconvex       the bound of error feedback on the mean squared gradient, for a bounded second moment

What contracts is a Lyapunov function.  With gossip, s bounds the mixing matrix on the deviations from the mean.  For
example, SCAFFOLD with L/mu = 100 and h = 10/L has the factor 10/11 a round, for every H >= 10.

The minimiser x* is 0. A worker's gradients are measured from its gradient at x*. A product of per-worker vectors is the
mean over the workers. It splits into the product of the means and the product of the deviations.
``_convex`` is the inequality of two points of a smooth convex function, and ``proof.py`` says how to read a step.
"""

from typing import Any

import sympy as sp

from verify_rates.proofs_check.scripts.lemmas import power_mean, telescope
from verify_rates.proofs_check.scripts.proof import Proof, proof

L, gamma, H, a, k = sp.symbols("L gamma H a k", positive=True)
mu, u, s = sp.symbols("mu u s", nonnegative=True)
x, y, z, g, d, e, v, f, f_next = sp.symbols("x y z g d e v f f_next", real=True)
SHORT_STEP = {gamma: 1 / (L * (1 + u))}


def _convex(at: tuple[Any, Any, Any], base: tuple[Any, Any, Any]) -> Any:
    """Nonnegative for two points (value, gradient, position) of an L-smooth convex function."""
    return at[0] - base[0] - base[1] * (at[2] - base[2]) - (at[1] - base[1]) ** 2 / (2 * L)


@proof(
    "scaffold",
    "SCAFFOLD with all workers contracts by max(1/(1+h*mu), h*L/(1+h*L)) a round, h = gamma*H, for gamma <= 1/L",
)
def scaffold(p: Proof) -> None:
    """A worker with control error e takes gradient steps on its function minus <e, y>.
    f is a value of that difference, 0 at x*.
    """
    p.assume("every f_i is L-smooth and mu-strongly convex, gradients are exact, and the server step is 1")
    p.region, h = dict(SHORT_STEP), gamma * H
    after = y - gamma * (g - e)
    descent = f - f_next - gamma * (1 - gamma * L / 2) * (g - e) ** 2
    step = y**2 - after**2 - p.constant("scaffold gradients", gamma / L) * g**2 - 2 * gamma * f_next
    by = [(2 * gamma, descent), (2 * gamma, _convex((0, -e, 0), (f, g - e, y)))]
    p.implied("one local step", step, by, [(gamma**2 * (1 - gamma * L), g - e)])
    p.implied("values fall", f - f_next, [(1, descent)], [(gamma * (1 - gamma * L / 2), g - e)])
    Q, c = sp.symbols("Q c", real=True)  # the sum of the squared gradients, and the mean of the gradients

    def so_far(count: Any, value: Any, at: Any, squares: Any) -> Any:
        return x**2 - at**2 - gamma / L * squares - 2 * gamma * count * value

    p.zero("no local step", so_far(0, f, x, 0))
    p.implied(
        "one more step",
        so_far(s + 1, f_next, after, Q + g**2),
        [(1, so_far(s, f, y, Q)), (1, step), (2 * gamma * s, f - f_next)],
    )
    power_mean(p, "the mean of the gradients")
    worker = x**2 + h**2 * e**2 - (y - h * e) ** 2 - h * mu * y**2 - h / L * c**2
    p.implied(
        "one worker", worker, [(1, so_far(H, f, y, Q)), (gamma / L, Q - H * c**2), (2 * h, f + e * y - mu / 2 * y**2)]
    )
    e_next = e - d / h  # the local models have the mean z and the deviations d
    workers = worker.subs({y: z, e: 0}) + worker.subs({x: 0, y: d, c: e_next})
    near, control = p.constant("scaffold distance", 1 + h * mu), p.constant("scaffold control", h**2 + h / L)
    p.implied(
        "all workers", x**2 + h**2 * e**2 - near * z**2 - control * e_next**2, [(1, workers)], [(h * mu, d), (h / L, c)]
    )
    for name, factor in (("distance", 1 / near), ("control", h**2 / control)):
        p.zero(
            f"{name}: the factor is k/(k+1) at L/mu = k^2, h = k/L",
            factor.subs({mu: L / k**2, H: k / (L * gamma)}) - k / (k + 1),
        )


@proof(
    "diging",
    "DIGing contracts by max(1-gamma*mu, r)^2 a step, (r-s)^2 = gamma*L*(1+r), for gamma <= 1/L, and by no less",
)
def diging(p: Proof) -> None:
    """X, Z and D are the norms of the deviations of the models, of v + grad f_i(x*), and of the gradients."""
    p.assume("every f_i is L-smooth and mu-strongly convex, mu < L")
    p.assume(
        "every mixing matrix is doubly stochastic with ||W - 11'/n|| <= s; it may change and need not be symmetric"
    )
    p.assume("the triangle inequality: X+ <= s*X + gamma*(Z + D) and Z+ <= s*(Z + D) + D")
    X, Z, D = sp.symbols("X Z D", nonnegative=True)
    r = s + a
    step, unit, share = p.constant("diging step", a**2 / (L * (1 + r))), a / (1 + s), (1 + s) / (1 + r)

    def errors(models: Any, tracking: Any) -> Any:
        return (L * models) ** 2 + share * (unit * tracking) ** 2

    slack = r**2 * errors(X, Z) + r * a * (D**2 - (L * X) ** 2) - errors(s * X + step * (Z + D), s * (Z + D) + D)
    squares = [
        (s * a * share, L * X - unit * Z),
        (s * a * (1 - share), L * X - D),
        (a * share * (s + a * (1 - share)), unit * Z - D),
    ]
    p.implied("the deviations", slack, squares=squares)
    p.region = {L: mu + k, gamma: 1 / ((mu + k) * (1 + u))}
    lam, weight = 2 * gamma * (1 - gamma * mu) / (L - mu), p.constant("diging weight", gamma * (1 - gamma * mu) / L)
    sector = (g - mu * x) * (L * x - g) + (d - mu * y) * (L * y - d)  # means x and g, deviations y and d
    means = (1 - gamma * mu) ** 2 * x**2 - (x - gamma * g) ** 2 - weight * (d**2 - (L * y) ** 2)
    squares = [(lam - gamma**2, g - mu * x), (lam * (L + mu) / (2 * L), d - L * y)]
    p.implied("the mean pays for the deviations", means, [(lam, sector)], squares)
    p.nonnegative("the deviations have a nonnegative weight in V", weight / (r * a))
    on_quadratics = sp.Matrix([[-s - step * L, -step], [-(1 + s) * L, -s]])
    p.zero("curvature L and the eigenvalue -s attain r", (on_quadratics + r * sp.eye(2)).det())
    p.zero("r = 1 at the step (1-s)^2/(2*L)", step.subs(a, 1 - s) - (1 - s) ** 2 / (2 * L))


@proof("exact_diffusion", "Exact diffusion contracts by max(1-gamma*mu, 2*(1+s)/(3+s))^2 a step, for gamma <= 2/(L+mu)")
def exact_diffusion(p: Proof) -> None:
    """V = ||x||^2 + sum P*v^2 over the eigenvectors of (I+W)/2 with eigenvalue lam < 1.
    The mean has v = 0 and x+ = y.
    """
    p.assume("one symmetric mixing matrix W, with eigenvalues between -1 and s < 1 on deviations")
    p.assume("the workers' gradient steps y have ||y|| <= (1-gamma*mu)*||x||, as in the proof gd")
    lam = sp.Symbol("lam", nonnegative=True)
    p.region = {lam: u / (1 + u)}
    r, P, mixed = p.constant("diffusion factor", 2 * lam / (1 + lam)), (1 + lam) / (2 * (1 - lam)), lam * (y + v)
    slack = y**2 + r**2 * P * v**2 - mixed**2 - P * (mixed - y) ** 2
    p.implied("one eigenvector", slack, squares=[((1 - lam**2) / 2, y + lam * v / (1 + lam))])
    p.nonnegative("P is positive, and the factor grows with the eigenvalue", P, r.diff(lam))
    p.zero(
        "the factor is gradient descent's at s = (k-5)/(k+3)",
        r.subs(lam, (1 + (k - 5) / (k + 3)) / 2) - (k - 1) / (k + 1),
    )


def _stale(p: Proof) -> Any:
    """A step from y along the gradient g at x; f is the gap at y. Returns what is nonnegative."""
    fx = sp.Symbol("fx", real=True)
    drift = p.constant("stale drift", gamma * L) * (y - x) ** 2
    slack = y**2 - 2 * gamma * f + drift - gamma * (1 / L - gamma) * g**2 - (y - gamma * g) ** 2
    smooth = fx + g * (y - x) + L / 2 * (y - x) ** 2 - f
    p.implied(
        "a step along a gradient from another point",
        slack,
        [(2 * gamma, _convex((0, 0, 0), (fx, g, x))), (2 * gamma, smooth)],
    )
    return slack


@proof(
    "stale_step",
    "Local steps: ||x+ - x*||^2 <= ||x-x*||^2 - 2*gamma*(f(x)-f*) + gamma*L*drift at the mean model, for gamma <= 1/L",
)
def stale_step(p: Proof) -> None:
    """The local models have the mean y and the deviations e. Their gradients have the mean g and the deviations d."""
    p.assume("every f_i is L-smooth and convex; independent noise adds gamma^2*sigma2/n")
    p.region = dict(SHORT_STEP)
    one = _stale(p)
    workers = one.subs(x, y) + one.subs({y: 0, x: e, g: d, f: 0})
    slack = y**2 - 2 * gamma * f + gamma * L * e**2 - (y - gamma * g) ** 2
    p.implied("all workers", slack, [(1, workers)], [(gamma * (1 / L - gamma), g), (gamma / L, d)])


@proof("delayed_gd", "Gradient descent with delay 1: the squared gradients have a finite sum for every gamma < 1/L")
def delayed_gd(p: Proof) -> None:
    """The iterate y came from x along d. It moves along g, the gradient at x, and its own gradient is v."""
    p.assume("f is L-smooth and convex and has a minimiser")
    p.region = dict(SHORT_STEP)
    one, gain = (
        _stale(p).subs(x, y + gamma * d),
        p.constant("delay gain", gamma / L * (1 - gamma * L) * (2 + gamma * L)),
    )

    def V(at: Any, used: Any, waiting: Any) -> Any:
        return at**2 + gamma**3 * L * used**2 + gamma / L * waiting**2

    p.implied("V falls", V(y, d, g) - V(y - gamma * g, g, v) - gain * g**2, [(1, one), (2 * gamma, f - v**2 / (2 * L))])
    p.nonnegative("the gain is positive below 1/L", gain)
    telescope(p, "the sum over the steps", gain, 0)


@proof("local_sector", "H gradient steps of size 1/L move by a vector in the ball with the diameter from g/L to H*g/L")
def local_sector(p: Proof) -> None:
    """The first point is 0, with value 0 and gradient g. The k later gradients have the sum S and the squares Q;
    d is the last.
    """
    p.assume("f is L-smooth and convex")
    S, Q = sp.symbols("S Q", real=True)

    def fallen(value: Any, last: Any, squares: Any) -> Any:
        return -value - (g**2 + 2 * squares - last**2) / (2 * L)

    p.zero("no step", fallen(0, g, 0))
    p.implied(
        "one more step",
        fallen(f_next, v, Q + v**2),
        [(1, fallen(f, d, Q)), (1, _convex((f, d, x), (f_next, v, x - d / L)))],
    )
    p.implied(
        "back to the first point", g * S - Q, [(L, fallen(f, d, Q)), (L, _convex((f, d, -(g + S - d) / L), (0, g, 0)))]
    )
    power_mean(p, "the sum of the gradients")
    p.implied(
        "the ball",
        p.constant("sector radius", k**2 / 4) * g**2 - (S - k / 2 * g) ** 2,
        [(k, g * S - Q), (1, k * Q - S**2)],
    )


@proof(
    "ef_nonconvex",
    "Error feedback: mean ||grad f||^2 <= 2*F0/(gamma*N) + gamma*L*G2 + 4*gamma^2*L^2*(1-delta)*G2/delta^2",
)
def ef_nonconvex(p: Proof) -> None:
    """The point x - e moves by plain stochastic gradient steps. Its value is f and its gradient d.
    The gradient at x is g.
    """
    p.assume("f is L-smooth and bounded below; stochastic gradients are unbiased with second moment at most G2")
    p.assume("one worker, and ||C(v) - v|| <= s*||v|| with s^2 = 1 - delta; all terms are expectations")
    p.region, G2 = {s: u / (1 + u)}, sp.Symbol("G2", positive=True)
    most = (gamma * s / (1 - s)) ** 2 * G2
    by = [(s, most - e**2), (gamma**2 * s**2 / (1 - s), G2 - v**2)]
    p.implied(
        "the memory stays bounded", most - s**2 * (e + gamma * v) ** 2, by, [(s / (1 - s), (1 - s) * e - s * gamma * v)]
    )
    printed = 4 * gamma**2 * s**2 * G2 / (1 - s**2) ** 2
    p.nonnegative("the theorem's bound on the memory is larger", printed - most)
    cost = gamma / 2 * (p.constant("middle term", gamma * L * G2) + L**2 * printed)
    smooth = f - gamma * d * g + L * gamma**2 * G2 / 2 - f_next
    by = [(1, smooth), (gamma / 2, L**2 * e**2 - (d - g) ** 2), (gamma * L**2 / 2, printed - e**2)]
    p.implied("one step", f - gamma / 2 * g**2 + cost - f_next, by, [(gamma / 2, d)])
    telescope(p, "the sum over the steps", gamma / 2, cost)

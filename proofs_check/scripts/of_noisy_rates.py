"""Proofs of our results on error feedback with delay, and on local SGD with noise (docs/findings/results.md).

The compressor has ||C(v) - v||^2 <= (1-delta)*||v||^2, tau is the delay, and sigma2 the variance of the noise.

``noisy_error_feedback``: on a nonconvex f, the mean of E||grad f||^2 over N steps is at most ``ERROR_FEEDBACK_BOUND``,
for 0 < theta < ``GAIN``.  Delay and compression add up in the limit of the step size:

    gamma*L*(tau + (1 + sqrt(1-delta))^2/(2*delta)) < 1.

``largest_step``: with tau = 1 and exact gradients of convex functions with a common minimiser, the method converges
exactly when gamma*L < delta/w^2.  Here w is the root of w^3 - (2+delta)*w + 2*delta between 1 and sqrt(2), so the limit
is about 0.287 for delta = 1/2.  A Lyapunov function shows one direction, and a quadratic the other.

``noisy_local_sgd``: n workers share a strongly convex f, and average every H steps.  After t steps in whole rounds,

    E||x - x*||^2 <= (1 - gamma*mu)^(2*t)*||x_0 - x*||^2 + LOCAL_FLOOR       for gamma <= 2/(L + mu).

The minimiser x* is 0.  Products are expectations and means over the workers.  A name that ends in ``_dev`` is the
deviation of a worker's vector from the mean.  ``proof.py`` says how to read a step.
"""

import sympy as sp

from verify_rates.proofs_check.scripts.lemmas import expectation, power_mean, telescope
from verify_rates.proofs_check.scripts.proof import Proof, proof

L, gamma, mu, n, tau, delta, theta = sp.symbols("L gamma mu n tau delta theta", positive=True)
sigma2, zeta2, room = sp.symbols("sigma2 zeta2 room", nonnegative=True)
x, x_dev, g, g_dev, e, e_dev, z, f, f_next = sp.symbols("x x_dev g g_dev e e_dev z f f_next", real=True)
F0, N, H = sp.symbols("F0 N H", positive=True)

MARGIN = 1 - gamma * L * (tau + (2 - delta) / (2 * delta))
GAIN = MARGIN**2 - (gamma * L) ** 2 * (1 - delta) / delta**2
ERROR_FEEDBACK_BOUND = (
    2 * MARGIN * F0 / (gamma * N)
    + (MARGIN * gamma * L + (MARGIN * gamma * L) ** 2 * tau / theta) * sigma2 / n
    + (gamma * L) ** 2 * (1 - delta) * (sigma2 / delta + zeta2 / delta**2)
) / (GAIN - theta)
LOCAL_FLOOR = gamma * sigma2 / (mu * (2 - gamma * mu)) * (1 / n + gamma * (L - mu) * (H - 1) * (1 - 1 / n) / 4)


@proof("noisy_error_feedback", "Error feedback with delay and noise, nonconvex: delay and compression enter additively")
def noisy_error_feedback(p: Proof) -> None:
    """The virtual model takes plain stochastic steps. It differs from x by an old error, tau gradients and tau noises.

    Young's inequality gives these three parts the weights ``lam``, ``tau`` and ``of_noise``.
    """
    p.assume("f is L-smooth and bounded below, and the workers' gradients have a variance of at most zeta2 everywhere")
    p.assume("given the past, the workers' noises have mean 0, are uncorrelated, and have a variance of at most sigma2")
    p.assume("a sum over the last tau steps counts every step at most tau times; for tau = 0 these terms are absent")
    of_error, of_noise = sp.symbols("of_error of_noise", positive=True)
    p.region = {delta: 1 / (1 + room)}
    loss, c = (1 - delta) / delta, gamma * L
    lam = loss + of_error
    added = p.constant("error floor", loss * (sigma2 + zeta2 / delta))

    error_next = sp.Symbol("error_next", real=True)
    compressor = expectation((1 - delta) * ((e + g + z) ** 2 + (e_dev + g_dev) ** 2) - error_next, {z: sigma2})
    memory = (e**2 + e_dev**2 - error_next) / delta - of_error / lam * e**2 + loss * (1 + lam) * g**2 + added
    by = [(1 / delta, compressor), (loss / delta, zeta2 - g_dev**2)]
    p.implied("the memory", memory, by, [(loss / lam, e - lam * g), (1, e_dev - loss * g_dev)])

    power_mean(p, "the last gradients")
    window, window_squares, noises, slope = sp.symbols("window window_squares noises slope", real=True)
    weight, size = lam + tau + of_noise, e**2 / lam + window_squares + noises**2 / of_noise
    apart = weight * size - (e + window + noises) ** 2
    squares = [(tau / lam, e - lam * window / tau), (of_noise / lam, e - lam * noises / of_noise)]
    squares.append((of_noise / tau, window - tau * noises / of_noise))
    p.implied("the distance of the virtual model", apart, [(weight / tau, tau * window_squares - window**2)], squares)

    smooth = expectation(f - gamma * slope * (g + z) + L * gamma**2 / 2 * (g + z) ** 2 - f_next, {z: sigma2 / n})
    lipschitz = c**2 * (e + window + noises) ** 2 - (g - slope) ** 2
    cost = c * (size + p.constant("step noise", sigma2 / n))
    descent = 2 * (f - f_next) / gamma - (2 - c - c * weight) * g**2 + cost
    by = [(2 / gamma, smooth), (1 / (c * weight), lipschitz), (c / weight, apart)]
    p.implied("one step of the virtual model", descent, by, [(1 / (c * weight), g - slope - c * weight * g)])
    telescope(p, "the sum over the steps", 2 - c - c * weight, cost)

    # Means over the steps: the values and the memory telescope, and the windows count tau times.
    descents = descent.subs({f: F0 / N, f_next: 0, window_squares: tau * g**2, noises**2: tau * sigma2 / n})
    memories = memory.subs(error_next, e**2 + e_dev**2)
    weights = {of_error: p.constant("error weight", MARGIN / c), of_noise: theta / (MARGIN * c)}
    total = MARGIN * (descents + c / of_error * memories).subs(weights)
    p.zero("the theorem", total - (GAIN - theta) * (ERROR_FEEDBACK_BOUND - g**2))

    root = sp.sqrt(1 - delta)
    limit = 1 - c * (tau + (1 + root) ** 2 / (2 * delta))
    p.zero("the step limit", GAIN - limit * (MARGIN + c * root / delta))
    gain, plain, late = sp.symbols("gain plain late", positive=True)
    beyond = plain + 2 * late / gain + room  # a root mean square above the bound with square roots
    rest = gain * plain**2 + late**2 / theta - (gain - theta) * beyond**2
    p.nonnegative("theta = late/G gives the form with square roots", -rest.subs(theta, late / beyond))


@proof("largest_step", "Error feedback with delay 1 converges on convex functions exactly when gamma*L < delta/w^2")
def largest_step(p: Proof) -> None:
    """In units with gamma = delta/w^2, so that L <= 1. ``held`` is the memory plus the last gradient, m its message."""
    p.assume("every f_i is convex and L-smooth, all share a minimiser, and gradients are exact")
    p.assume("w is the root of w^3 - (2+delta)*w + 2*delta between 1 and sqrt(2)")
    w, low = sp.symbols("w low", positive=True)
    held, held_dev, m, m_dev = sp.symbols("held held_dev m m_dev", real=True)
    step = p.constant("largest step", (2 - w**2) / (w * (2 - w)))
    kept = w * (2 - w**2) / (2 - w)
    p.zero("the cubic", w**3 - (2 + kept) * w + 2 * kept)

    lam, lost = step / (2 * (w - 1)), (w - 1) ** 2 * (w + 2) / (2 - w)

    def potential(value: sp.Expr, at: sp.Expr, mean: sp.Expr, deviation: sp.Expr) -> sp.Expr:
        means = (at - step * mean) ** 2 + (step * mean) ** 2
        return value + w**2 / (2 * (2 - w**2)) * means + lam * lost * deviation**2

    falls = potential(f, x, held, held_dev) - potential(f_next, x - step * m, held - m + g, held_dev - m_dev + g_dev)
    smooth = f - step * g * m + (step * m) ** 2 / 2 - f_next
    cocoercive = g * x - g**2 - g_dev**2
    compressor = (1 - kept) * (held**2 + held_dev**2) - (held - m) ** 2 - (held_dev - m_dev) ** 2
    squares = [
        (2 * (w - 1) / (2 - w) ** 2, g - (2 - w**2) / (2 * (w - 1)) * (held - m / w)),
        (lam * kept, held_dev - m_dev - lost / kept * g_dev),
        ((w + 1) * (2 * w**2 - 3 * w + 2) / (2 * w**2 * (2 - w)), g_dev),
    ]
    rest = sum(weight * form**2 for weight, form in squares)
    p.zero("V falls", falls - w / (2 - w) * cocoercive - smooth - lam * compressor - rest)
    p.region = {w: (1 + 2 * low) / (1 + low)}  # between 1 and 2
    signs = [w / (2 - w), lost, lam / (2 - w**2), kept / (2 - w**2), squares[0][0], squares[2][0]]
    p.nonnegative("the weights, where w^2 < 2", *signs)

    # The complex quadratic of curvature 1, with the compressor m = (1 - turn)*held, has the eigenvalue z.
    turn = (z**2 - z + step) / (z - 1 + step)
    p.zero("the eigenvalue", (z - 1) * (z - turn) + step * (1 - turn))
    trace = p.constant("circle", 1 + w * (w - 1) / (2 - w))
    size = sp.numer(sp.together(turn * turn.subs(z, 1 / z) - (1 - kept)))
    p.zero("the compressor is allowed", sp.rem(size, z**2 - trace * z + 1, z))
    p.nonnegative("the eigenvalue has size 1", trace, (2 - trace) / (2 - w**2))


@proof("noisy_local_sgd", "Local SGD on one strongly convex function: the factor of SGD, and a small drift term")
def noisy_local_sgd(p: Proof) -> None:
    """A gradient step multiplies a difference by ``centre``, up to an error of relative size ``radius``."""
    p.assume("all workers have the same L-smooth, mu-strongly convex function, mu < L, and gamma <= 2/(L+mu)")
    p.assume("given the past, the workers' noises have mean 0, are uncorrelated, and have a variance of at most sigma2")
    spread, done, left, others = sp.symbols("spread done left others", nonnegative=True)
    p.region = {L: mu + spread, gamma: 2 / ((2 * mu + spread) * (1 + room)), n: 1 + others}
    centre, radius = 1 - gamma * (L + mu) / 2, gamma * (L - mu) / 2
    factor = centre + radius

    def sector(at: sp.Expr, slope: sp.Expr) -> sp.Expr:
        return (slope - mu * at) * (L * at - slope)

    moved = (1 - centre) * x - gamma * g
    price = p.constant("drift price", factor * radius)
    distance = factor**2 * x**2 + price * x_dev**2 - (x - gamma * g) ** 2
    squares = [(centre / radius, radius * x - moved), (factor / radius, (1 - centre) * x_dev - gamma * g_dev)]
    p.implied("the distance", distance, [(factor * gamma**2 / radius, sector(x, g) + sector(x_dev, g_dev))], squares)
    # Here x is a worker's distance from the mean model, and g the difference of the two gradients.
    shrinks = factor**2 * x**2 - (x - gamma * g) ** 2
    p.implied("the drift", shrinks, [(factor * gamma**2 / radius, sector(x, g))], squares[:1])

    A, A_next, drift_next = sp.symbols("A A_next drift_next", real=True)
    of_mean, of_drift = gamma**2 * sigma2 / n, gamma**2 * sigma2 * (1 - 1 / n)
    one_step = factor**2 * x_dev**2 + of_drift - drift_next
    so_far = done * of_drift - x_dev**2
    by = [(1, one_step), (1, so_far)]
    p.implied("the drift in a round", (done + 1) * of_drift - drift_next, by, [(1 - factor**2, x_dev)])

    floor = p.constant("local floor", LOCAL_FLOOR).subs(H, done + left + 1)
    before = A + radius / 2 * (left + 1) * x_dev**2
    after = A_next + radius / 2 * left * drift_next
    by = [(1, factor**2 * A + price * x_dev**2 + of_mean - A_next), (radius / 2 * left, one_step), (radius / 2, so_far)]
    squares = [(radius / 2, (1 - factor) * x_dev)]
    p.implied("the potential", factor**2 * (before - floor) - (after - floor), by, squares)

"""Rates that Lean proves for all parameters. Each claim repeats a statement of the Lean library;
docs/findings/lean.md lists them.
"""

from typing import Any

from verify_rates.solvers.measures import distance, function_gap
from verify_rates.solvers.words import grad, mean, optimum, spread, sqnorm
from verify_rates.theory._tightness.shared_settings import (
    LATE_FEEDBACK,
    NOISY,
    NOISY_FEEDBACK,
    QUADRATICS,
    WAVES,
    around,
)
from verify_rates.theory.claims import Claim, Paper, Setting, product

PAPER = Paper("Rates that Lean proves for all parameters", kind="convergence")

WORKERS, NETWORK = Setting(per_worker=True), Setting(per_worker=True, one_matrix=True)
DELAYED = Setting(
    n=1, compressor="contractive", per_worker=True
)  # with delta = 1, dd_ef_sgd is delayed gradient descent
CURVATURES = ("mu >= 0", "mu < L")
FEEDBACK = {
    "s": "sqrt(1-delta)",
    "gamma": "2/(L+mu)*(1-s)/(1+s)",
    "q": "(1-s)*(L-mu)/(L+mu)",
    "u": "(q + sqrt(q**2 + 4*s))/2",
}
FEEDBACK_SOURCE = "derived from the Lyapunov function of Berg Thomsen, Taylor and Dieuleveut"
NETWORK_START = "(V0 + (3+s)/(2*(1-s))*gamma**2*zeta2_star)"


def workers_distance(s: Any, w: Any, h: Any) -> Any:
    """``mean_i ||x_i - x*||^2``."""
    return sqnorm(w, s.x - spread(w, optimum(w)))


def delayed_start(s: Any, w: Any, h: Any) -> Any:
    """``||x - x*||^2 + 2 gamma tau (f(x) - f*)``."""
    return distance(s, w, h) + 2 * h.gamma * h.tau * function_gap(s, w, h)


def late_feedback_start(s: Any, w: Any, h: Any, *, u: float) -> Any:
    """``||x - x*||^2 + 2 gamma (2 - u)/u (f(x) - f*)``."""
    return distance(s, w, h) + 2 * h.gamma * (2 - u) / u * function_gap(s, w, h)


def drift(s: Any, w: Any, h: Any) -> Any:
    """``||mean_i y_i - x*||^2``, where worker i reaches y_i from x* in H gradient steps."""
    y = spread(w, optimum(w))
    for _ in range(h.H):
        y = y - h.gamma * grad(w, y)
    return sqnorm(w, mean(w, y) - optimum(w))


CLAIMS = [
    Claim(
        "proved.gd",
        "Gradient descent with gamma <= 2/(L+mu): the distance falls by 1 - gamma*mu a step.",
        method="gd",
        measure="distance",
        bound="(1-gamma*mu)**(2*N)*V0",
        lets={"gamma": "c*2/(L+mu)"},
        when=(*CURVATURES, "c <= 1"),
        setting=WORKERS,
        grid=product(L=2, mu=0.5, c=(0.5, 1), N=(1, 3)),
        tight=True,
        source="derived; a classical result",
    ),
    Claim(
        "proved.ef",
        "Error feedback at its best step, with a common minimiser: ||x_N - x*||^2 <= (1+s)*u^(2*N)*||x_0 - x*||^2.",
        method="ef_sgd",
        measure="distance",
        bound="(1+s)*u**(2*N)*V0",
        lets=FEEDBACK,
        when=(*CURVATURES, "delta < 1"),
        setting=Setting(compressor="contractive", shared_minimiser=True, per_worker=True),
        grid=product(L=2, mu=0.5, delta=(0.75, 0.96), N=(1, 3)),
        source=FEEDBACK_SOURCE,
    ),
    Claim(
        "proved.ef21",
        "EF21 at its best step, on any functions: "
        "s*||grad f(x_N)||^2 is at most u^(2*N) times the Lyapunov function at the start.",
        method="ef21",
        measure="grad_norm",
        initial="ef21_lyapunov",
        free=True,
        bound="u**(2*N)*V0/s",
        lets=FEEDBACK,
        when=(*CURVATURES, "delta < 1"),
        setting=Setting(compressor="contractive", per_worker=True),
        grid=product(L=2, mu=0.5, delta=(0.75, 0.96), N=(1, 2)),
        source=FEEDBACK_SOURCE,
    ),
    Claim(
        "proved.scaffold",
        "SCAFFOLD with all workers and gamma*H = 1/sqrt(mu*L) needs about u = sqrt(L/mu) rounds to gain a factor e.",
        method="scaffold",
        measure="distance",
        bound="(u/(u+1))**R*(V0 + zeta2_star/(mu*L))",
        lets={"u": "sqrt(L/mu)", "gamma": "u/(L*H)", "N": "R*H"},
        when=("mu > 0", "u <= H"),
        setting=WORKERS,
        grid=product(L=2, mu=0.5, H=(2, 3), R=(1, 2), zeta2_star=3),
        source="derived",
        domain={"alpha": [1.0], "warm": [0]},
    ),
    Claim(
        "proved.delay",
        "Gradient descent with delay tau converges like 1/N on convex functions if gamma*L + (gamma*L*tau)^2 < 2.",
        method="dd_ef_sgd",
        measure="function_gap",
        take="mean",
        initial=delayed_start,
        bound="V0/(2*gamma*theta*N)",
        lets={"gamma": "c/L", "delta": "1", "theta": "Min(1, 2 - c - (c*tau)**2)"},
        when=("theta > 0",),
        setting=DELAYED,
        grid=product(L=2, c=(0.25, 0.5), tau=(1, 2), N=5),
        source="derived",
    ),
    Claim(
        "proved.delay.best",
        "Gradient descent with delay 1 and gamma = L/(L+mu)^2: "
        "the distance falls by L/(L+mu) a step, if L/mu >= 1 + sqrt(2).",
        method="dd_ef_sgd",
        measure="distance",
        bound="(2*L/(L-mu))**2*(L/(L+mu))**(2*N)*V0",
        lets={"gamma": "L/(L+mu)**2", "delta": "1", "tau": "1"},
        when=(*CURVATURES, "(L+mu)**2 <= 2*L**2"),
        setting=DELAYED,
        grid=product(L=2, mu=(0.5, 0.75), N=(2, 6)),
        source="derived",
    ),
    Claim(
        "proved.nids",
        "Exact diffusion with gamma <= 2/(L+mu): "
        "the distance falls by max(1-gamma*mu, 2*(1+s)/(3+s)) a step, s = sqrt(rho).",
        method="nids",
        measure=workers_distance,
        bound=f"u**(2*N)*{NETWORK_START}",
        lets={"gamma": "c*2/(L+mu)", "s": "sqrt(rho)", "u": "Max(1-gamma*mu, 2*(1+s)/(3+s))"},
        when=(*CURVATURES, "c <= 1", "rho < 1"),
        setting=NETWORK,
        grid=product(L=2, mu=0.5, c=(0.25, 1), rho=0.25, N=(1, 3), zeta2_star=3),
        source="derived",
    ),
    Claim(
        "proved.nids.gd",
        "Exact diffusion with gamma = 2/(L+mu) has the factor of gradient descent if s = "
        "sqrt(rho) <= (L-5*mu)/(L+3*mu).",
        method="nids",
        measure=workers_distance,
        bound=f"((L-mu)/(L+mu))**(2*N)*{NETWORK_START}",
        lets={"gamma": "2/(L+mu)", "s": "sqrt(rho)"},
        when=(*CURVATURES, "s*(L+3*mu) <= L-5*mu", "rho < 1"),
        setting=NETWORK,
        grid=product(L=2, mu=0.125, rho=(0.25, 0.0625), N=(1, 3), zeta2_star=3),
        source="derived",
    ),
    Claim(
        "proved.local.drift",
        "One round of local gradient descent on convex functions, from x*, ends at most (gamma*H "
        "- c_L)/2*sqrt(zeta2_star) from x*, where c_L = (1-(1-gamma*L)^H)/L.",
        method="local_sgd",
        measure=drift,
        bound="((gamma*H - (1-(1-gamma*L)**H)/L)/2)**2*zeta2_star",
        lets={"gamma": "c/L", "N": "1"},
        when=("c <= 1", "H >= 2"),
        setting=WORKERS,
        grid=product(L=2, c=(0.5, 1), H=(2, 4), zeta2_star=3),
        source="derived",
    ),
    Claim(
        "proved.local.rounds",
        "Local gradient descent with gamma <= 1/L converges linearly up to the distance (1 "
        "- gamma/b)*sqrt(zeta2_star)/(2*mu), where b = (1-(1-gamma*mu)^H)/mu.",
        method="local_sgd",
        measure="distance",
        bound="((1-gamma*mu)**N*sqrt(V0) + (1-gamma/b)*sqrt(zeta2_star)/(2*mu))**2",
        lets={"gamma": "c/L", "N": "R*H", "b": "(1-(1-gamma*mu)**H)/mu"},
        when=("mu > 0", "mu < L", "c <= 1"),
        setting=WORKERS,
        grid=product(L=2, mu=0.5, c=(0.5, 1), H=2, R=(1, 2), zeta2_star=3),
        source="derived",
    ),
    Claim(
        "proved.sgd",
        "SGD with n workers and gamma <= 2/(L+mu) has the factor (1-gamma*mu)^2 and the floor "
        "gamma*sigma2/(n*mu*(2-gamma*mu)).",
        method="gd",
        measure="distance",
        bound="(1-gamma*mu)**(2*N)*V0 + gamma*sigma2/(n*mu*(2-gamma*mu))",
        lets={"gamma": "c*2/(L+mu)"},
        when=("mu > 0", "mu < L", "c <= 1"),
        setting=NOISY,
        grid=product(L=2, mu=0.5, n=4, c=(0.5, 1), N=3, sigma2=1),
        source="derived; a classical result",
    ),
    Claim(
        "proved.local.noise",
        "Local SGD on one strongly convex function, with gamma <= 2/(L+mu), has the factor of SGD. "
        "Its floor is gamma*sigma2/(mu*(2-gamma*mu))*(1/n + gamma*(L-mu)*(H-1)*(1-1/n)/4).",
        method="local_sgd",
        measure="distance",
        bound="(1-gamma*mu)**(2*N)*V0 + gamma*sigma2/(mu*(2-gamma*mu))*(1/n + gamma*(L-mu)*(H-1)*(1-1/n)/4)",
        lets={"gamma": "c*2/(L+mu)"},
        when=("mu > 0", "mu < L", "c <= 1", "zeta2_sup == 0"),
        setting=NOISY,
        grid=around(dict(L=2, mu=0.5, n=4, c=0.5, H=2, N=4, sigma2=10, zeta2_sup=0), dict(c=1, H=3, n=100)),
        runs=({"problem": {**QUADRATICS, "zeta2_star": 0.0}, "c": 0.5, "H": 4, "N": 20},),
        source="proof script noisy_local_sgd",
    ),
    Claim(
        "proved.ef.noise",
        "Delay and compression enter the nonconvex bound of error feedback additively. It holds for every step with "
        "1/(gamma*L) > tau + (1+sqrt(1-delta))^2/(2*delta).",
        method="dd_ef_sgd",
        measure="grad_norm",
        take="mean",
        initial="function_gap",
        bound="(2*b*F0/(gamma*N) + (b*gamma*L + (b*gamma*L)**2*tau/theta)*sigma2/n"
        " + (gamma*L)**2*(1-delta)*(sigma2/delta + zeta2_sup/delta**2))/(a - theta)",
        lets={**LATE_FEEDBACK, "theta": "q*a"},
        when=("c < 1", "q > 0", "q < 1"),
        setting=NOISY_FEEDBACK,
        grid=around(
            dict(L=2, n=4, delta=0.5, tau=2, c=0.5, q=0.25, N=4, sigma2=1, zeta2_sup=1),
            dict(delta=0.1, tau=1, c=0.9),
        ),
        runs=({"problem": WAVES, "compressor": "topk(k=2)", "tau": 2, "c": 0.5, "q": 0.25, "N": 40},),
        source="proof script noisy_error_feedback",
    ),
    Claim(
        "proved.ef.delay",
        "Error feedback with delay 1 converges like 1/N on convex functions with a common minimiser if "
        "gamma*L < delta/u^2. Here u is the root of u^3 - (2+delta)*u + 2*delta between 1 and sqrt(2).",
        method="dd_ef_sgd",
        measure="function_gap",
        take="mean",
        initial=late_feedback_start,
        bound="V0/(2*gamma*(1-c)*N)",
        lets={"delta": "u*(2-u**2)/(2-u)", "gamma": "c*delta/(u**2*L)", "tau": "1"},
        when=("c < 1", "u > 1", "u**2 < 2"),
        setting=Setting(compressor="contractive", shared_minimiser=True, per_worker=True),
        grid=product(L=2, u=(1.125, 1.375), c=(0.25, 0.9), N=5),
        source="proof script largest_step",
        domain={"u": (1.01, 1.41)},
    ),
]

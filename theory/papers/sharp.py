"""Our own results. docs/findings/results.md states them, and says what was known before.
s = sqrt(rho) bounds the mixing matrix.
"""

import cmath
import math
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.measures import consensus_error, distance, function_gap
from verify_rates.solvers.words import grad, mean, optimum, sqnorm
from verify_rates.theory._tightness.scalar_runs import run_on_line
from verify_rates.theory._tightness.shared_settings import (
    EVERY,
    LATE_FEEDBACK,
    NETWORK,
    NOISY,
    NOISY_FEEDBACK,
    WAVES,
    around,
)
from verify_rates.theory._tightness.unrolled_delay import UNROLLED_FEEDBACK
from verify_rates.theory.claims import Claim, Paper, Setting, product
from verify_rates.theory.protocols.evidence import Found

with later():
    from verify_rates.theory._lyapunov.contraction import contraction
    from verify_rates.theory._lyapunov.rate import rate
    from verify_rates.theory._notation.numbers import number

PAPER = Paper("Sharp rates found with verify-rates", kind="convergence")


DELAYED = Setting(
    n=1, compressor="contractive", per_worker=True
)  # with delta = 1, dd_ef_sgd is delayed gradient descent
MOVES = {
    "a": "(1-(1-gamma*L)**N)/L",
    "b": "(1-(1-gamma*mu)**N)/mu",
}  # the move of N steps on a quadratic, in units of the first gradient

# The step limit q/L of error feedback on quadratics, for the delays 1 and 2. The parameter u gives delta.
# The worst run turns by an angle with the chord sqrt(a) in every step.
TURNING = {
    1: {"delta": "u*(2-u**2)/(2-u)", "q": "delta/u**2", "a": "(2-u**2)/(2-u)"},
    2: {
        "a": "u",
        "b": "u*(10 - 6*u + u**2)",
        "q": "4*u*(2-u)/(b + sqrt(b**2 + 8*(2-u)*(2 - 8*u + 3*u**2)))",
        "delta": "q*u*(2 - 4*u + u**2)/(u + q**2 - q*u*(3-u))",
    },
}
RTOL_FLOOR = 1e-6  # a rate is rounded outwards, and keeps a margin for its check in fractions
SETTLED = 1000  # steps after which only the circling part of a run is left
RTOL_CIRCLE = 1e-6  # of the radius, after as many steps again


def control_error(s: Any, w: Any, h: Any) -> Any:
    """``mean_i ||c_i - grad f_i(x*)||^2``."""
    return sqnorm(w, s.c - grad(w, optimum(w)))


def scaffold_before(s: Any, w: Any, h: Any) -> Any:
    """``||x - x*||^2 + (gamma H)^2 * control error``."""
    return distance(s, w, h) + (h.gamma * h.H) ** 2 * control_error(s, w, h)


def scaffold_lyapunov(s: Any, w: Any, h: Any, *, L: Any, mu: Any) -> Any:
    """``(1 + h mu) ||x - x*||^2 + (h^2 + h/L) * control error``, with h = gamma H."""
    return scaffold_before(s, w, h) + h.gamma * h.H * (mu * distance(s, w, h) + control_error(s, w, h) / L)


def diging_lyapunov(state: Any, w: Any, h: Any, *, L: Any, mu: Any, s: Any, u: Any) -> Any:
    """The distance of the mean model, plus multiples of the consensus error and of the tracking error."""
    errors = L**2 * consensus_error(state, w, h) + (u - s) ** 2 / ((1 + s) * (1 + u)) * sqnorm(
        w, state.v + grad(w, optimum(w))
    )
    return distance(state, w, h) + h.gamma * (1 - h.gamma * mu) / (L * u * (u - s)) * errors


def off_centre(states: list[Any], w: Any, h: Any, *, a: Any, b: Any) -> Any:
    """``||x_0 - x_N - (a + b)/2 grad f(x_0)||^2``."""
    return sqnorm(w, states[0].x - states[-1].x - (a + b) / 2 * mean(w, grad(w, states[0].x)))


def before_local_step(s: Any, w: Any, h: Any, *, L: Any) -> Any:
    """``||x - x*||^2 - 2 gamma (f(x) - f*) + gamma L * drift``."""
    return distance(s, w, h) - 2 * h.gamma * function_gap(s, w, h) + h.gamma * L * consensus_error(s, w, h)


def _turning(tau: int, u: float) -> dict[str, float]:
    values = {"u": u}
    for letter, text in TURNING[tau].items():
        values[letter] = number(text, values)
    return values


def circles(tau: int, share: float, c: float = 1.0) -> Found:
    """Run on ``|x|^2/2`` in the complex plane, at c times the limit.  ``share`` runs through the range of u."""
    values = _turning(tau, 1 + share * (math.sqrt(2) - 1) if tau == 1 else share * (3 - math.sqrt(5)) / 2)
    limit, z = values["q"], cmath.exp(2j * math.asin(math.sqrt(values["a"]) / 2))
    turn = (z**tau * (z - 1) + limit) / (z ** (tau - 1) * (z - 1) + limit)
    hyper = {"gamma": c * limit, "tau": tau}
    states = run_on_line("dd_ef_sgd", hyper, [lambda x: x], 1.0, 2 * SETTLED, lambda v: (1 - turn) * v)
    radius, later = abs(states[SETTLED].x), abs(states[-1].x)
    forbidden = abs(turn) ** 2 > (1 - values["delta"]) * (1 + RTOL_CIRCLE)
    return Found.among([forbidden, not math.isclose(later, radius, rel_tol=RTOL_CIRCLE), radius < RTOL_CIRCLE])


def _contracts_with_delay_2(u: float, c: float, mu: float) -> Found:
    """The verified factor at the share c of the limit, for L = 1 and any number of workers."""
    values = _turning(2, u)
    factor = contraction(UNROLLED_FEEDBACK, {"gamma": c * values["q"]}, mu=mu, compressor={"delta": values["delta"]})
    message = f"at delta = {values['delta']:.3g} the factor is at most {factor.upper:.9g}"
    return Found(0.0, factor.upper, 1.0, proves=True, message=message, rtol=0.0)


def delayed_floor(tau: int, c: float) -> Found:
    """Both ends of the floor at the share c of the step limit, for L = sigma2 = n = 1."""
    gamma = float(f"{c * 2 * math.sin(math.pi / (4 * tau + 2)):.3g}")
    angle = math.asin(gamma / 2)
    floor = math.tan(angle) * math.tan(math.pi / 4 + (tau + 1 / 2) * angle)
    problem: dict[str, Any] = {"functions": "smooth", "n": 1, "sigma2": 1, "compressor": {"delta": 1}}
    ours = rate("dd_ef_sgd", {"gamma": gamma, "tau": tau}, rounds=10**9, ahead=tau, **problem)
    message = f"the floor is at most {ours.floor:.7g}, the claim says {floor:.7g}"
    return Found(ours.floor_lower or 0.0, ours.floor, floor, proves=True, message=message, rtol=RTOL_FLOOR)


CLAIMS = [
    Claim(
        "sharp.scaffold",
        "One round of SCAFFOLD with all workers, h = gamma*H, control errors e: "
        "(1+h*mu)*||x+ - x*||^2 + (h^2+h/L)*||e+||^2 <= ||x-x*||^2 + h^2*||e||^2.",
        method="scaffold",
        measure=scaffold_lyapunov,
        initial=scaffold_before,
        free=True,
        bound="V0",
        lets={"gamma": "c/L", "N": "H"},
        when=("gamma <= 1/L",),
        setting=EVERY,
        grid=around(dict(L=1, mu=0.1, H=3, c=1), dict(mu=0), dict(mu=0.9), dict(H=1), dict(H=6), dict(c=0.1)),
        source="proof script scaffold",
        domain={"alpha": [1.0], "warm": [0]},
    ),
    Claim(
        "sharp.scaffold.exact",
        "SCAFFOLD with all workers at gamma = 1/L contracts by max((1-mu/L)^(2*H), (1-1/H)^2) a round.",
        method="scaffold",
        measure=scaffold_lyapunov,
        initial=scaffold_lyapunov,
        free=True,
        bound="Max((1-mu/L)**(2*H), (1-1/H)**2)*V0",
        lets={"gamma": "1/L", "N": "H"},
        setting=EVERY,
        grid=product(L=1, mu=(0.0625, 0.01, 0.5), H=(4, 2, 6)),
        tight=True,
        source="derived",
        domain={"alpha": [1.0], "warm": [0]},
    ),
    Claim(
        "sharp.diging",
        "DIGing contracts by max(1-gamma*mu, u)^2 a step, where u is the larger root of (u-s)^2 = gamma*L*(1+u). "
        "So its step limit is (1-s)^2/(2*L).",
        method="diging",
        measure=diging_lyapunov,
        initial=diging_lyapunov,
        free=True,
        bound="Max(1-gamma*mu, u)**(2*N)*V0",
        lets={
            "s": "sqrt(rho)",
            "gamma": "c*(1-s)**2/(2*L)",
            "u": "s + gamma*L/2 + sqrt(gamma*L*(1+s) + (gamma*L)**2/4)",
        },
        when=("gamma*L <= 1", "rho < 1"),
        setting=NETWORK,
        grid=(
            *product(L=1, mu=0.1, rho=(0.25, 0, 0.81), c=(0.9, 0.99, 1.01), N=1),
            *product(L=1, mu=(0.001, 0.9), rho=0.25, c=(0.1, 1), N=1),
        ),
        tight=True,
        source="proof script diging",
    ),
    Claim(
        "sharp.nids.gd",
        "Exact diffusion at gamma = 2/(L+mu) contracts by ((L-mu)/(L+mu))^2, as gradient descent does, "
        "if s <= (L-5*mu)/(L+3*mu).",
        method="nids",
        measure="contraction",
        bound="((L-mu)/(L+mu))**2",
        lets={"gamma": "2/(L+mu)", "rho": "(c*(L-5*mu)/(L+3*mu))**2"},
        when=("c <= 1", "5*mu <= L", "mu > 0"),
        setting=NETWORK,
        grid=product(L=1, mu=(0.1, 0.02), c=(0.5, 0.98)),
        tight=True,
        source="proof script exact_diffusion",
    ),
    Claim(
        "sharp.nids.beyond",
        "Exact diffusion keeps that factor on a network whose s is 2 % larger.",
        method="nids",
        measure="contraction",
        bound="((L-mu)/(L+mu))**2",
        lets={"gamma": "2/(L+mu)", "rho": "(1.02*(L-5*mu)/(L+3*mu))**2"},
        when=("5*mu < L", "rho < 1"),
        setting=NETWORK,
        grid=product(L=1, mu=0.1),
        expect="fails",
        source="derived",
    ),
    Claim(
        "sharp.delay.limit",
        "Gradient descent with delay tau contracts for gamma < 2*sin(pi/(4*tau+2))/L, the limit of quadratics. "
        "That is 1/L for tau = 1.",
        method="dd_ef_sgd",
        measure="contraction",
        bound="1",
        lets={"gamma": "c*2*sin(pi/(4*tau+2))/L", "delta": "1"},
        when=("c < 1", "mu > 0"),
        setting=DELAYED,
        grid=product(L=1, mu=(0.1, 0.01), tau=(1, 2, 3), c=0.99),
        source="proof script delayed_gd for tau = 1",
    ),
    Claim(
        "sharp.delay.beyond",
        "Gradient descent with delay tau contracts at a step 1 % above that limit.",
        method="dd_ef_sgd",
        measure="contraction",
        bound="1",
        lets={"gamma": "1.01*2*sin(pi/(4*tau+2))/L", "delta": "1"},
        setting=DELAYED,
        grid=product(L=1, mu=0.1, tau=(1, 2)),
        expect="fails",
        source="derived",
    ),
    Claim(
        "sharp.delay.best",
        "Gradient descent with delay 1 at gamma = L/(L+mu)^2 contracts by (L/(L+mu))^2 a step, if L/mu >= 1 + sqrt(2).",
        method="dd_ef_sgd",
        measure="contraction",
        bound="(L/(L+mu))**2",
        lets={"gamma": "L/(L+mu)**2", "delta": "1", "tau": "1"},
        when=("L >= (1+sqrt(2))*mu", "mu > 0"),
        setting=DELAYED,
        grid=product(L=1, mu=(0.1, 0.02, 0.4)),
        tight=True,
        source="derived",
    ),
    Claim(
        "sharp.local.step",
        "One noisy step from any local models with mean x and drift V, for gamma <= 1/L: "
        "E||x+ - x*||^2 <= ||x-x*||^2 - 2*gamma*(f(x)-f*) + gamma*L*V + gamma^2*sigma2/n.",
        method="local_sgd",
        measure="distance",
        initial=before_local_step,
        free="any",
        bound="V0 + gamma**2*sigma2/n",
        lets={"gamma": "c/L"},
        when=("gamma <= 1/L", "N == 1"),
        setting=NOISY,
        grid=product(L=1, n=4, H=2, N=1, c=(0.5, 0.1, 0.99), sigma2=1),
        source="proof script stale_step",
    ),
    Claim(
        "sharp.local.sector",
        "N gradient steps move by a vector in the ball with the diameter from c_L*g to c_mu*g, "
        "where g is the first gradient and c_a = (1-(1-gamma*a)^N)/a.",
        method="gd",
        measure=off_centre,
        take="run",
        initial="grad_norm",
        bound="(b-a)**2/4*V0",
        lets={"gamma": "c/L", **MOVES},
        when=("gamma <= 1/L", "mu > 0", "N >= 2"),
        setting=Setting(n=1),
        grid=product(L=1, mu=(0.01, 0.5), c=(0.25, 1), N=(2, 5)),
        tight=True,
        source="proof script local_sector for mu = 0 and gamma = 1/L",
    ),
    Claim(
        "sharp.local.drift",
        "One round of local gradient descent: ||x+ - x*|| <= (1-gamma*mu)^H*||x-x*|| + (c_mu-c_L)/2*sqrt(zeta2_star).",
        method="local_sgd",
        measure="distance",
        bound="((1-gamma*mu)**N*sqrt(V0) + (b-a)/2*sqrt(zeta2_star))**2",
        lets={"gamma": "c/L", "H": "N", **MOVES},
        when=("gamma <= 1/L", "mu > 0"),
        setting=EVERY,
        grid=product(L=1, mu=0.1, c=(0.5, 1), N=(2, 4), zeta2_star=100),
        source="derived",
    ),
    Claim(
        "sharp.local.gap",
        "Local gradient descent with a common minimiser and gamma*H*L <= 2 has the worst case of gradient descent: "
        "f(x_N)-f* <= L*||x_0-x*||^2/(4*gamma*L*N+2).",
        method="local_sgd",
        measure="function_gap",
        bound="L*V0/(4*gamma*L*N+2)",
        lets={"gamma": "c*2/(H*L)"},
        when=("gamma*H*L <= 2", "H >= 2", "floor(N/H) == N/H"),
        setting=Setting(per_worker=True, shared_minimiser=True),
        grid=(*product(L=1, H=(2, 3, 6), N=6, c=1), *product(L=1, H=2, N=2, c=(0.1, 1))),
        tight=True,
        source="derived",
    ),
    Claim(
        "sharp.ef.noise",
        "The bound of proved.ef.noise at a good theta, in closed form with square roots.",
        method="dd_ef_sgd",
        measure="grad_norm",
        take="mean",
        initial="function_gap",
        bound="(sqrt((2*b*F0/(gamma*N) + b*gamma*L*sigma2/n"
        " + (gamma*L)**2*(1-delta)*(sigma2/delta + zeta2_sup/delta**2))/a) + 2*b*gamma*L*sqrt(tau*sigma2/n)/a)**2",
        lets=LATE_FEEDBACK,
        when=("c < 1",),
        setting=NOISY_FEEDBACK,
        grid=product(L=1, n=4, delta=0.5, tau=(0, 2), c=0.25, N=4, sigma2=10, zeta2_sup=1),
        runs=({"problem": WAVES, "compressor": "topk(k=2)", "tau": 2, "c": 0.5, "N": 40},),
        source="proof script noisy_error_feedback",
    ),
    Claim(
        "sharp.ef.circle",
        "At its step limit, error feedback with delay 1 or 2 circles for ever on a quadratic in the plane. "
        "The compressor turns its input.",
        method="dd_ef_sgd",
        kind="property",
        check=circles,
        grid=product(tau=(1, 2), share=(0.1, 0.5, 0.9)),
        source="proof script largest_step for delay 1",
        domain={"tau": [1, 2], "share": (0.1, 0.9)},
    ),
    Claim(
        "sharp.ef.delay2",
        "Error feedback with delay 2 and delta >= 1/2 contracts at every step below that limit.",
        method="dd_ef_sgd",
        measure="contraction",
        bound="1",
        lets={**{k: v for k, v in TURNING[2].items() if k != "a"}, "gamma": "c*q/L", "tau": "2"},
        when=("c < 1", "mu > 0", "u > 0", "u < 0.38", "delta >= 1/2"),
        setting=Setting(compressor="contractive", shared_minimiser=True, per_worker=True),
        grid=product(L=1, mu=(0.1, 0.01), u=(0.175, 0.3), c=0.99),
        source="derived",
        domain={"u": (0.175, 0.38)},
    ),
    Claim(
        "sharp.ef.delay2.conjecture",
        "A conjecture. For every delta, error feedback with delay 2 contracts at every step below that limit.",
        method="dd_ef_sgd",
        kind="property",
        check=_contracts_with_delay_2,
        grid=product(u=(0.01, 0.035, 0.1, 0.175, 0.3, 0.36), c=0.999, mu=0.01),
        source="derived",
        domain={"u": (0.01, 0.38), "c": (0.1, 0.999), "mu": (0.01, 0.9)},
    ),
    Claim(
        "sharp.delay.floor",
        "A conjecture. Up to half its step limit, delayed SGD on nonconvex functions has the floor of a quadratic: "
        "tan(u)*tan(pi/4 + (tau+1/2)*u)*sigma2/n, where gamma*L = 2*sin(u).",
        method="dd_ef_sgd",
        kind="property",
        check=delayed_floor,
        grid=product(tau=(1, 2), c=(0.1, 0.5)),
        source="derived",
        domain={"tau": (1, 4), "c": (0.02, 0.5)},
    ),
]

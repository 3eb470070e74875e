"""Known rates of splitting methods, for sums of functions or of monotone operators.

The sources have one function f.  Here f is the average of any number of workers' functions, each of the class.
"""

from functools import partial
from typing import Any

from verify_rates.solvers.words import grad, inner, mean, optimum, sqnorm
from verify_rates.theory.claims import Claim, Paper, Setting, product
from verify_rates.theory.sources import Reading, Source

PAPER = Paper("Known rates of splitting methods", kind="convergence")

COMPOSITE = Setting("f: smooth_strongly_convex + h: convex", per_worker=True)
INCLUSION = Setting("f: lipschitz_monotone(mu=0) + h: monotone(mu=mu)", per_worker=True)
LASSO = {"name": "f: quadratic(n=3, zeta2_star=1) + h: l1(lam=0.05)"}
GAME = {"name": "f: skew_operator(L=2) + h: monotone(mu=0.1)", "n": 2, "d": 6}
recalled = partial(Claim, provenance="recalled")


def reflected_energy(s: Any, w: Any, h: Any) -> Any:
    """``||x - x*||^2 + 2 gamma <f(x) - f(y), x* - x> + ||x - y||^2/2``, where y is the model before x."""
    change = mean(w, grad(w, s.x) - grad(w, s.y))
    return sqnorm(w, s.x - optimum(w)) + 2 * h.gamma * inner(w, change, optimum(w) - s.x) + sqnorm(w, s.x - s.y) / 2


CLAIMS = [
    recalled(
        "splitting.1",
        "Proximal gradient shrinks the distance to x* by max(|1 - gamma*mu|, |1 - gamma*L|) in every step.",
        method="proximal_gradient",
        measure="distance",
        bound="Max((1 - gamma*mu)**2, (1 - gamma*L)**2)**N*V0",
        when=("gamma <= 2/L",),
        setting=COMPOSITE,
        grid=product(L=1, mu=0.1, gamma=(1, 1.9), N=2),
        runs=product(problem=LASSO, gamma=1, N=20),
        tight=True,
        source=Source(
            "Taylor, Hendrickx and Glineur 2018, Exact worst-case convergence rates of the proximal gradient method",
            read=Reading.MEMORY,
        ),
    ),
    recalled(
        "splitting.2",
        "Proximal gradient at gamma = 1/L on a convex sum F = f + h: F(x_N) - F* <= L*R2/(4*N).",
        method="proximal_gradient",
        measure="function_gap",
        bound="L*R2/(4*N)",
        lets={"gamma": "1/L"},
        setting=COMPOSITE,
        grid=product(L=2, mu=0, N=(1, 3)),
        runs=product(problem=LASSO, N=5),
        tight=True,
        source=Source(
            "Teboulle and Vaisbourd 2023, An elementary approach to tight worst case complexity analysis "
            "of gradient based methods",
            read=Reading.MEMORY,
        ),
    ),
    recalled(
        "splitting.3",
        "FISTA with the momentum t/(t+3) on a convex sum F = f + h: F(x_N) - F* <= 2*L*R2/(N^2 + 5*N + 2).",
        method="fista",
        measure="function_gap",
        bound="2*L*R2/(N**2 + 5*N + 2)",
        lets={"gamma": "1/L", "beta": "t/(t + 3)"},
        setting=COMPOSITE,
        grid=product(L=1, mu=0, N=(2, 3)),
        runs=product(problem=LASSO, N=10),
        tight=True,
        source=Source(
            "Taylor, Hendrickx and Glineur 2017, "
            "Exact worst-case performance for composite convex optimization (a conjecture there)",
            read=Reading.MEMORY,
        ),
    ),
    recalled(
        "splitting.4",
        "Douglas-Rachford shrinks ||z - z*|| by 1 - theta/2 + theta*c/2, "
        "where c is the Lipschitz constant of the reflection of f.",
        method="douglas_rachford",
        measure="douglas_rachford_distance",
        initial="douglas_rachford_distance",
        free="any",
        bound="(1 - theta/2 + theta*c/2)**(2*N)*V0",
        lets={"c": "Max((gamma*L - 1)/(gamma*L + 1), (1 - gamma*mu)/(1 + gamma*mu))"},
        when=("0 < theta <= 2",),
        setting=COMPOSITE,
        grid=product(L=1, mu=0.1, gamma=(1, 5), theta=(1, 2), N=1),
        runs=product(problem=LASSO, gamma=3, theta=1, N=5),
        tight=True,
        source=Source(
            "Giselsson and Boyd 2017, Linear convergence and metric selection for Douglas-Rachford splitting and ADMM",
            read=Reading.MEMORY,
        ),
    ),
    recalled(
        "splitting.5",
        "Davis-Yin never moves z away from a fixed point if f is cocoercive, g and h are monotone, and theta <= 2 "
        "- gamma*L/2.",
        method="davis_yin",
        measure="davis_yin_distance",
        initial="davis_yin_distance",
        bound="V0",
        when=("gamma < 2/L", "0 < theta <= 2 - gamma*L/2"),
        setting=Setting("f: cocoercive + g: monotone + h: monotone", per_worker=True),
        grid=product(L=1, gamma=1, theta=(1, 1.5), N=1),
        runs=product(
            problem={"name": "f: cocoercive + g: l1(lam=0.05) + h: nonnegative", "n": 2}, gamma=1, theta=1.5, N=3
        ),
        tight=True,
        source=Source(
            "Davis and Yin 2017, A three-operator splitting scheme and its optimization applications",
            read=Reading.MEMORY,
        ),
    ),
    recalled(
        "splitting.6",
        "Forward-reflected-backward with gamma <= 1/(2*L): the energy of Malitsky and Tam never grows.",
        method="malitsky_tam",
        measure=reflected_energy,
        initial=reflected_energy,
        free="any",
        bound="V0",
        when=("gamma <= 1/(2*L)",),
        setting=INCLUSION,
        grid=product(L=1, mu=0, gamma=(0.25, 0.5), N=1),
        runs=product(problem=GAME, gamma=0.25, N=5),
        source=Source(
            "Malitsky and Tam 2020, A forward-backward splitting method for monotone inclusions without cocoercivity",
            read=Reading.MEMORY,
        ),
    ),
    recalled(
        "splitting.7",
        "Forward-backward-forward with gamma <= 1/L never moves away from a solution.",
        method="tseng",
        measure="distance",
        bound="V0",
        when=("gamma <= 1/L",),
        setting=INCLUSION,
        grid=product(L=1, mu=0, gamma=(0.5, 1), N=1),
        runs=product(problem=GAME, gamma=0.5, N=5),
        source=Source(
            "Tseng 2000, A modified forward-backward splitting method for maximal monotone mappings",
            read=Reading.MEMORY,
        ),
    ),
    recalled(
        "splitting.8",
        "Frank-Wolfe with the steps 2/(t+2) on a set of diameter D: f(x_N) - f* <= 2*L*D^2/(N + 2).",
        method="frank_wolfe",
        measure="function_gap",
        initial="none",
        bound="2*L*D**2/(N + 2)",
        lets={"gamma": "2/(t + 2)"},
        setting=Setting("f: smooth_strongly_convex + h: bounded_indicator(L=D)", per_worker=True),
        grid=product(L=1, mu=0, D=2, N=(1, 2)),
        runs=product(problem={"name": "f: quadratic + h: simplex"}, N=20),
        source=Source("Jaggi 2013, Revisiting Frank-Wolfe", "Theorem 1", Reading.MEMORY),
    ),
    Claim(
        "splitting.9",
        "Forward-backward with a cocoercive f and a strongly monotone h shrinks distances by 1/(1 "
        "+ gamma*mu) in every step.",
        method="proximal_gradient",
        measure="contraction",
        bound="1/(1 + gamma*mu)**2",
        when=("gamma <= 2/L", "mu > 0"),
        setting=Setting("f: cocoercive + h: monotone(mu=mu)", per_worker=True),
        grid=product(L=1, mu=0.5, gamma=1),
        tight=True,
        source="the forward step is nonexpansive, and the resolvent contracts",
    ),
]

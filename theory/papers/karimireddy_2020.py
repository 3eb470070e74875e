"""SCAFFOLD, with all workers and with sampled ones. eta = alpha*H*gamma is the step of a whole round.

The paper prints its theorems without constants. The claims are the sums of its Lemmas 15 and 19 over R rounds.
"""

from typing import Any

from verify_rates.solvers.measures import distance, round_grad_norm
from verify_rates.solvers.words import gap, grad, optimum, sqnorm
from verify_rates.theory._tightness.shared_settings import EVERY, NOISY, NOISY_NONCONVEX, QUADRATICS, WAVES, around
from verify_rates.theory.claims import Claim, Paper, product
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "SCAFFOLD: Stochastic Controlled Averaging for Federated Learning", "arXiv 1910.06378", kind="convergence"
)

SOURCE = "Karimireddy et al. 2020"
WHOLE = ("alpha >= 1", "floor(N/H) == N/H")


def distance_and_controls(s: Any, w: Any, h: Any) -> Any:
    """``||x - x*||^2 + 9 eta^2 mean_i ||c_i - grad f_i(x*)||^2``."""
    return distance(s, w, h) + 9 * (h.alpha * h.H * h.gamma) ** 2 * sqnorm(w, s.c - grad(w, optimum(w)))


def distance_and_sampled_controls(s: Any, w: Any, h: Any) -> Any:
    """The same with the weight ``9 eta^2/p``."""
    return distance(s, w, h) + 9 * (h.alpha * h.H * h.gamma) ** 2 / h.p * sqnorm(w, s.c - grad(w, optimum(w)))


def server_gap(s: Any, w: Any, h: Any) -> Any:
    """``f(y) - f*`` at the server's model."""
    return gap(w, s.y)


def weighted_gaps(states: list[Any], w: Any, h: Any, *, q: Any) -> Any:
    """The mean gap at the starts of the rounds, with weights ``q^-r``."""
    starts = states[: -1 : h.H]
    return sum(gap(w, s.y) / q**r for r, s in enumerate(starts)) / sum(q**-r for r in range(len(starts)))


CLAIMS = [
    Claim(
        "karimireddy_2020.convex",
        "SCAFFOLD with all workers on convex functions: the mean gap of R rounds is at most "
        "V_0/(eta*R) + 12*eta*sigma2/(H*n)*(1 + n/alpha^2).",
        method="scaffold",
        measure=server_gap,
        take="mean",
        initial=distance_and_controls,
        free=True,
        bound="V0*H/(eta*N) + 12*eta*sigma2/(H*n)*(1 + n/alpha**2)",
        lets={"eta": "c/(81*L)", "gamma": "eta/(alpha*H)"},
        when=("eta <= 1/(81*L)", *WHOLE),
        setting=NOISY,
        grid=around(dict(L=1, n=2, H=2, N=4, c=1, alpha=1, sigma2=1), dict(H=1, N=8), dict(alpha=2, c=0.1)),
        runs=({"problem": QUADRATICS, "c": 1, "alpha": 1, "H": 2, "N": 100},),
        source=Source(SOURCE, "Lemma 15", Reading.SECOND_HAND),
        domain={"warm": [0]},
    ),
    Claim(
        "karimireddy_2020.strongly",
        "SCAFFOLD with all workers and exact gradients on strongly convex functions: "
        "the mean gap with weights (1-mu*eta/2)^-(r+1) is at most V_0/(eta*sum of the weights).",
        method="scaffold",
        measure=weighted_gaps,
        take="run",
        initial=distance_and_controls,
        free=True,
        bound="V0*(1-q)/(eta*(q**(-N/H)-1))",
        lets={"eta": "c/(81*L)", "gamma": "eta/(alpha*H)", "q": "1-mu*eta/2"},
        when=("eta <= 1/(81*L)", "mu > 0", *WHOLE),
        setting=EVERY,
        grid=product(L=1, mu=(0.1, 0.9), H=2, N=4, c=1, alpha=1),
        source=Source(SOURCE, "Lemma 15", Reading.SECOND_HAND),
        domain={"warm": [0]},
    ),
    Claim(
        "karimireddy_2020.nonconvex",
        "SCAFFOLD with all workers and a warm start on non-convex functions: the mean squared gradient norm of R "
        "rounds is at most 14*(f(x_0)-f*)/(eta*R) + 70*L*eta*sigma2/(H*n)*(1 + n/alpha^2).",
        method="scaffold",
        measure=round_grad_norm,
        take="mean",
        initial="function_gap",
        bound="14*V0*H/(eta*N) + 70*L*eta*sigma2/(H*n)*(1 + n/alpha**2)",
        lets={"eta": "c/(24*L)", "gamma": "eta/(alpha*H)", "warm": "1"},
        when=("eta <= 1/(24*L)", *WHOLE),
        setting=NOISY_NONCONVEX,
        grid=around(dict(L=1, n=2, H=2, N=4, c=1, alpha=1, sigma2=1), dict(H=1, N=8), dict(alpha=2, c=0.1)),
        runs=({"problem": WAVES, "c": 1, "alpha": 1, "H": 2, "N": 100},),
        source=Source(SOURCE, "Lemma 19", Reading.SECOND_HAND),
    ),
    Claim(
        "karimireddy_2020.convex.sampled",
        "SCAFFOLD with S of n workers on convex functions: the mean gap of R rounds is at most "
        "V_0/(eta*R) + 12*eta*sigma2/(H*S)*(1 + S/alpha^2).",
        method="scaffold_sampled",
        measure=server_gap,
        take="mean",
        initial=distance_and_sampled_controls,
        bound="V0*H/(eta*N) + 12*eta*sigma2/(H*sampled)*(1 + sampled/alpha**2)",
        lets={"eta": "c/(81*L)", "gamma": "eta/(alpha*H)", "p": "sampled/n"},
        when=("eta <= 1/(81*L)", "sampled <= n", "n >= 2", *WHOLE),
        setting=NOISY,
        grid=around(dict(L=1, n=4, sampled=2, H=2, N=4, c=1, alpha=1, sigma2=1), dict(H=1, sampled=1), dict(alpha=2)),
        runs=({"problem": QUADRATICS, "sampled": 2, "c": 1, "alpha": 1, "H": 2, "N": 100},),
        source=Source(SOURCE, "Lemma 15", Reading.MEMORY),
        domain={"warm": [0]},
    ),
    Claim(
        "karimireddy_2020.nonconvex.sampled",
        "SCAFFOLD with S of n workers and a warm start on non-convex functions: the mean squared gradient norm of R "
        "rounds is at most 14*(f(x_0)-f*)/(eta*R) + 70*L*eta*sigma2/(H*S)*(1 + S/alpha^2).",
        method="scaffold_sampled",
        measure=round_grad_norm,
        take="mean",
        initial="function_gap",
        bound="14*V0*H/(eta*N) + 70*L*eta*sigma2/(H*sampled)*(1 + sampled/alpha**2)",
        lets={"p": "sampled/n", "eta": "c*p**(2/3)/(24*L)", "gamma": "eta/(alpha*H)", "warm": "1"},
        when=("c <= 1", "sampled <= n", "n >= 2", *WHOLE),
        setting=NOISY_NONCONVEX,
        grid=around(dict(L=1, n=4, sampled=2, H=2, N=4, c=1, alpha=1, sigma2=1), dict(H=1, sampled=1), dict(alpha=2)),
        runs=({"problem": WAVES, "sampled": 2, "c": 1, "alpha": 1, "H": 2, "N": 100},),
        source=Source(SOURCE, "Lemma 19", Reading.MEMORY),
    ),
]

"""FedAvg with decreasing steps. The paper counts from 1, so its T is N + 1.

The paper measures heterogeneity by Gamma = f* - mean_i f_i*. Smoothness gives zeta2_star <= 2*L*Gamma.
The claims have 3*zeta2_star in the place of 6*L*Gamma, so they imply the printed bounds.
"""

from typing import Any

from verify_rates.solvers.measures import consensus_error, distance
from verify_rates.theory._tightness.shared_settings import NOISY, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper("On the Convergence of FedAvg on Non-IID Data", "arXiv 1907.02189", kind="convergence")

SOURCE = "Li, Huang, Yang, Wang and Zhang 2020"
LETS = {"a": "Max(8*L/mu, H)", "gamma": "2/(mu*(a+t+1))"}


def sampled_distance(s: Any, w: Any, h: Any, *, L: Any, q: Any) -> Any:
    """``L/2 E||x - x*||^2``, which bounds the gap. x is the mean of a sample with q times the
    variance of one worker's model.
    """
    return L / 2 * (distance(s, w, h) + q * consensus_error(s, w, h))


CLAIMS = [
    Claim(
        "li_2020.thm1",
        "FedAvg with all workers, bounded gradients and gamma_t = 2/(mu*(a+t)): "
        "f(x_T)-f* <= kappa/(a+T-1)*(2*B/mu + mu*a/2*||x_1-x*||^2), with B = sigma2/n + 3*zeta2_star + 8*(H-1)^2*G2.",
        method="local_sgd",
        measure="function_gap",
        bound="L/mu/(a+N)*(2*(sigma2/n + 3*zeta2_star + 8*(H-1)**2*G2)/mu + mu*a/2*V0)",
        lets=LETS,
        when=("mu > 0",),
        setting=NOISY,
        grid=around(
            dict(L=1, mu=0.1, n=2, H=2, N=3, G2=2, zeta2_star=0.1, sigma2=1),
            dict(mu=0.9),
            dict(H=4),
            dict(H=1, zeta2_star=0, sigma2=0),
        ),
        source=Source(SOURCE, "Theorem 1", Reading.PAPER),
    ),
    *(
        Claim(
            f"li_2020.thm{number}",
            f"FedAvg that averages k workers, drawn {how} replacement, in its first round of N steps: "
            f"L/2*||x-x*||^2 keeps to the bound of Theorem 1 with B + 4*N^2*G2*{share}.",
            method="local_sgd",
            measure=sampled_distance,
            bound="L/mu/(a+N)*(2*(sigma2/n + 3*zeta2_star + 8*(N-1)**2*G2 + 4*q*N**2*G2)/mu + mu*a/2*V0)",
            lets={**LETS, "a": "Max(8*L/mu, N)", "q": share, "H": "N+1"},  # the measure does the averaging
            when=("mu > 0", "k <= n", "n >= 2"),
            setting=NOISY,
            grid=around(
                dict(L=1, mu=0.1, n=4, k=2, N=2, G2=2, zeta2_star=0.1, sigma2=1),
                dict(k=1),
                dict(k=4, sigma2=0),
                dict(mu=0.9),
                dict(k=1, N=4, G2=1, sigma2=0),
            ),
            source=Source(SOURCE, f"Theorem {number}", Reading.PAPER),
        )
        for number, how, share in ((2, "with", "1/k"), (3, "without", "(n-k)/((n-1)*k)"))
    ),
    *(
        Claim(
            f"li_2020.thm{number}.rounds",
            f"FedAvg that averages {drawn} in every round: "
            f"f(x_T)-f* keeps to the bound of Theorem 1 with B + 4*H^2*G2{share}.",
            method="local_sgd",
            measure="function_gap",
            bound="L/mu/(a+N)*(2*(sigma2/n + 3*zeta2_star + 8*(H-1)**2*G2 + 4*q*H**2*G2)/mu + mu*a/2*V0)",
            lets=LETS | lets,
            when=("mu > 0", "sampled <= n", "n >= 2", "floor(N/H) == N/H"),
            setting=NOISY,
            grid=around(
                dict(L=1, mu=0.1, n=4, H=2, N=4, G2=2, zeta2_star=0.1, sigma2=1, **size),
                dict(mu=0.9),
                dict(H=1, sigma2=0),
                dict(n=10),
            ),
            source=Source(SOURCE, f"Theorem {number}", Reading.PAPER),
        )
        for number, drawn, share, lets, size in (
            (2, "one drawn worker", "", {"sampled": "1", "q": "1"}, {}),
            (
                3,
                "S workers, drawn without replacement,",
                "*(n-S)/((n-1)*S)",
                {"q": "(n-sampled)/((n-1)*sampled)"},
                {"sampled": 2},
            ),
        )
    ),
]

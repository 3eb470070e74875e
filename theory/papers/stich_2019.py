"""Local SGD on identical data. u is the sum of the weights (a+t)^2."""

from verify_rates.theory._tightness.shared_settings import NOISY, WEIGHTS, around, weighted_gap
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper("Local SGD Converges Fast and Communicates Little", "arXiv 1805.09767", kind="convergence")


CLAIMS = [
    Claim(
        "stich_2019.thm2.2",
        "Local SGD on identical data with bounded gradients and gamma_t = 4/(mu*(a+t)): f(weighted average)-f* <= "
        "(mu*a^3*||x_0-x*||^2/2 + 4*T*(T+2*a)*sigma2/(mu*n) + 256*T*G2*H^2*L/mu^2)/(sum of the weights).",
        method="local_sgd",
        measure=weighted_gap,
        take="run",
        bound="(mu*a**3*V0/2 + 4*N*(N+2*a)*sigma2/(mu*n) + 256*N*G2*H**2*L/mu**2)/u",
        lets={"a": "b*Max(16*L/mu, H)", "u": WEIGHTS, "gamma": "4/(mu*(a+t))"},
        when=("b > 1", "mu > 0", "zeta2_sup == 0"),
        setting=NOISY,
        grid=around(
            dict(L=1, mu=0.1, n=4, H=2, G2=2, b=1.01, N=4, sigma2=1, zeta2_sup=0),
            dict(mu=0.9),
            dict(n=1, N=8, sigma2=0),
            dict(H=1),
            dict(b=4),
        ),
        source=Source("Stich 2019", "Theorem 2.2", Reading.SECOND_HAND, "a machine-written restatement of arXiv v3"),
    )
]

"""Error feedback with decreasing steps. u is the sum of the weights (a+t)^2.
Our copy has a >= (c+1)/delta + q/(q+1) and may have lost a fraction bar. The claim's least a covers both readings.
The paper bounds E||g||^2 by G2. That implies sigma2 <= G2, so this condition leaves out no case.
"""

from verify_rates.theory._tightness.shared_settings import WEIGHTS, around, weighted_gap
from verify_rates.theory.claims import Claim, Paper, Setting
from verify_rates.theory.sources import Reading, Source

PAPER = Paper("Sparsified SGD with Memory", "arXiv 1809.07599", kind="convergence")


CLAIMS = [
    Claim(
        "stich_2018.thm2.4",
        "Error feedback with bounded gradients and gamma_t = 8/(mu*(a+t)): f(weighted average)-f* <= "
        "(4*T*(T+2*a)*G2/mu + mu*a^3*||x_0-x*||^2/8 + 64*T*(1+2*L/mu)*4*c/(c-4)*G2/(mu*delta^2))/(sum of the weights).",
        method="ef_sgd",
        measure=weighted_gap,
        take="run",
        bound="(4*N*(N+2*a)*G2/mu + mu*a**3*V0/8 + 64*N*(1+2*L/mu)*4*c/(c-4)*G2/(mu*delta**2))/u",
        lets={"q": "4*c/((c-4)*(c+1)**2)", "a": "b*((c+1)/delta + q)/(q+1)", "u": WEIGHTS, "gamma": "8/(mu*(a+t))"},
        when=("c > 4", "b >= 1", "mu > 0", "sigma2 <= G2"),
        setting=Setting(n=1, compressor="contractive", noise=True, per_worker=True),
        grid=around(
            dict(L=1, mu=0.1, delta=0.5, G2=1, sigma2=1, c=5, b=1, N=4),
            dict(mu=0.9, delta=0.9),
            dict(sigma2=0),
            dict(delta=0.1),
            dict(mu=0.5, b=30),
        ),
        source=Source("Stich, Cordonnier and Jaggi 2018", "Theorem 2.4", Reading.PAPER, "NeurIPS 2018"),
    )
]

"""DIGing on one fixed symmetric network. The paper also allows networks that change. Its J is a here."""

from verify_rates.theory._tightness.shared_settings import NETWORK, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "Achieving Geometric Convergence for Distributed Optimization over Time-Varying Graphs",
    "arXiv 1607.03218",
    kind="convergence",
)


CLAIMS = [
    Claim(
        "nedic_2017.thm10",
        "DIGing on a fixed symmetric network with second singular value s, J = 3*kappa*(1+4*sqrt(n*kappa)): "
        "distances shrink by max(sqrt(1-gamma*mu/1.5), sqrt(gamma*mu*J/1.5)+s) a step.",
        method="diging",
        measure="contraction",
        bound="Max(1 - gamma*mu/1.5, (sqrt(gamma*mu*a/1.5) + s)**2)",
        lets={"s": "sqrt(rho)", "a": "3*L/mu*(1+4*sqrt(n*L/mu))", "gamma": "c*1.5*(1-s)**2/(mu*a)"},
        when=("gamma < 1.5*(1-s)**2/(mu*a)",),
        setting=NETWORK,
        grid=around(
            dict(L=1, mu=0.1, n=2, rho=0.25, c=0.99),
            dict(c=0.999),
            dict(c=0.1),
            dict(rho=0, mu=0.5, c=0.9),
            dict(rho=0.81, mu=0.5),
        ),
        source=Source("Nedic, Olshevsky and Shi 2017", "Theorem 10", Reading.SECOND_HAND),
    )
]

"""The distributed subgradient method. L bounds the subgradients, and the average is over N = T + 1 iterates."""

from verify_rates.theory._tightness.shared_settings import around
from verify_rates.theory.claims import Claim, Paper, Setting
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "Network Topology and Communication-Computation Tradeoffs in Decentralized Optimization",
    "arXiv 1709.08765",
    kind="convergence",
)


CLAIMS = [
    Claim(
        "nedic_2018.dgd",
        "The distributed subgradient method with subgradients up to M, at gamma = 1/sqrt(T): "
        "f(average)-f* <= (||x_0-x*||^2 + M^2)/(2*sqrt(T)) + 2*M^2/(sqrt(T)*(1-s)).",
        method="distributed_subgradient",
        measure="function_gap",
        take="average_iterate",
        bound="gamma*((V0 + L**2)/2 + 2*L**2/(1-sqrt(rho)))",
        lets={"gamma": "1/sqrt(N-1)"},
        when=("N >= 2", "rho < 1"),
        setting=Setting(functions="convex_lipschitz", per_worker=True, one_matrix=True),
        grid=around(dict(L=1, rho=0.25, N=5), dict(rho=0), dict(rho=0.81), dict(N=2), dict(L=0.25)),
        source=Source(
            "Nedic, Olshevsky and Rabbat 2018, as stated by Colla and Hendrickx 2021", "Theorem 5", Reading.SECOND_HAND
        ),
    )
]

"""FedAvg with a server step, from memory. The claim bounds the mean over the rounds,
which is at least the paper's minimum.
"""

from verify_rates.solvers.measures import round_grad_norm
from verify_rates.theory._tightness.shared_settings import NOISY_NONCONVEX, WAVES, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "Achieving Linear Speedup with Partial Worker Participation in Non-IID Federated Learning",
    "arXiv 2101.11203",
    kind="convergence",
)


CLAIMS = [
    Claim(
        "yang_2021.thm1",
        "FedAvg with server step alpha on non-convex functions: 1/2 - 15*(H*gamma*L)^2 times the mean squared "
        "gradient norm is at most (f(x_0)-f*)/(alpha*gamma*H*R) + L*alpha*gamma*sigma2/(2*n) "
        "+ 5*H*gamma^2*L^2/2*(sigma2 + 6*H*zeta2_sup).",
        method="fedavg",
        measure=round_grad_norm,
        take="mean",
        initial="function_gap",
        setting=NOISY_NONCONVEX,
        bound="(V0/(alpha*gamma*N) + L*alpha*gamma*sigma2/(2*n) + 5*H*gamma**2*L**2/2*(sigma2 + 6*H*zeta2_sup))/u",
        lets={"gamma": "c/(8*L*H)", "u": "1/2 - 15*(H*gamma*L)**2"},
        when=("gamma <= 1/(8*L*H)", "alpha*gamma*H*L <= 1", "alpha > 0", "floor(N/H) == N/H"),
        grid=around(
            dict(L=1, n=2, H=2, N=4, c=1, alpha=8, zeta2_sup=1, sigma2=1),
            dict(alpha=1),
            dict(H=1),
            dict(c=0.125, alpha=64),
        ),
        runs=({"problem": WAVES, "c": 1, "alpha": 8, "H": 2, "N": 40},),
        source=Source("Yang, Fang and Liu 2021", "Theorem 1", Reading.MEMORY),
        domain={"p": [1.0]},
    )
]

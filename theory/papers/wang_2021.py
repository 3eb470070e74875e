"""FedAvg on convex functions. The paper bounds every worker's heterogeneity.
zeta2_sup bounds their mean, which is the same for n = 2.
"""

from verify_rates.theory._tightness.means import mean_gap_after_steps
from verify_rates.theory._tightness.shared_settings import NOISY, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper("A Field Guide to Federated Optimization", "arXiv 2107.06917", kind="convergence")

CLAIMS = [
    Claim(
        "wang_2021.thm1",
        "FedAvg on convex functions: the mean gap is at most "
        "||x_0-x*||^2/(2*gamma*T) + gamma*sigma2/n + 4*H*gamma^2*L*sigma2 + 18*H^2*gamma^2*L*zeta2_sup.",
        method="local_sgd",
        measure=mean_gap_after_steps,
        take="run",
        bound="V0/(2*gamma*N) + gamma*sigma2/n + 4*H*gamma**2*L*sigma2 + 18*H**2*gamma**2*L*zeta2_sup",
        lets={"gamma": "c/(4*L)"},
        when=("gamma <= 1/(4*L)",),
        setting=NOISY,
        grid=around(
            dict(L=1, n=2, H=2, N=4, c=1, zeta2_sup=0.1, sigma2=1),
            dict(c=0.1),
            dict(n=1, zeta2_sup=0),
            dict(H=1, N=1),
            dict(H=4),
        ),
        source=Source("Wang et al. 2021", "Theorem 1", Reading.SECOND_HAND),
    )
]

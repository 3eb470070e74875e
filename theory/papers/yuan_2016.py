"""The consensus error of decentralised gradient descent.

The paper shows that G2 = 2*L*mean_i (f_i(x_0) - f_i*) bounds the gradients of the run. It bounds those at x* too.
The claim takes that bound as given. Lemma 1 bounds every worker's squared distance by n times our bound on their mean.
So the claim is sharper, and its ratio is not the looseness of the paper.
"""

from verify_rates.theory._tightness.shared_settings import NETWORK, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper("On the Convergence of Decentralized Gradient Descent", "arXiv 1310.7063", kind="convergence")


CLAIMS = [
    Claim(
        "yuan_2016.dgd",
        "Decentralised gradient descent with squared gradients up to G2: "
        "mean_i||x_i - mean x||^2 <= gamma^2*G2/(1-s)^2.",
        method="d_psgd",
        measure="consensus_error",
        bound="gamma**2*G2/(1-sqrt(rho))**2",
        lets={"gamma": "c*(1-sqrt(rho))/L"},
        when=("gamma*L <= 1-sqrt(rho)",),
        setting=NETWORK,
        grid=around(dict(L=1, rho=0.25, G2=1, c=1, N=5), dict(rho=0), dict(rho=0.81), dict(c=0.1)),
        source=Source(
            "our sharper form of Yuan, Ling and Yin 2016",
            "Lemma 1",
            Reading.DERIVED,
            "arXiv v3, as restated in formalpedia",
        ),
    )
]

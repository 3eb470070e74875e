"""Gradient tracking in the form of DIGing.

With b = gamma*L and u = max(|1-gamma*mu|, |1-b|), the paper bounds three norms by the matrix [[s+b, b+2, b], [b, s, 0],
[0, b, u]].
Its spectral radius is 1 at c = 1.
"""

from verify_rates.theory._tightness.shared_settings import NETWORK, around
from verify_rates.theory.claims import Claim, Paper
from verify_rates.theory.sources import Reading, Source

PAPER = Paper("Harnessing Smoothness to Accelerate Distributed Optimization", "arXiv 1605.07112", kind="convergence")


CLAIMS = [
    Claim(
        "qu_2018.lemma",
        "Gradient tracking on a symmetric network: "
        "distances shrink by the spectral radius of the paper's 3 by 3 matrix.",
        method="diging",
        measure="contraction",
        bound="largest_real_root(1, -(2*s+b+u), a + u*(2*s+b), -u*a - b**3)**2",
        lets={
            "s": "sqrt(rho)",
            "b": "c*2*(1-s)**2/(3-s + sqrt((3-s)**2 + 4*(1+L/mu)*(1-s)**2))",
            "gamma": "b/L",
            "u": "Max(Abs(1-gamma*mu), Abs(1-b))",
            "a": "s*(s+b) - b*(b+2)",
        },
        when=("gamma < 2/L", "mu > 0"),
        setting=NETWORK,
        grid=around(
            dict(L=1, mu=0.1, rho=0.25, c=0.65), dict(c=0.99), dict(c=0.1), dict(rho=0, mu=0.5), dict(rho=0.81)
        ),
        source=Source("Qu and Li 2018", "the lemma behind Theorem 1", Reading.SECOND_HAND),
    )
]

"""The rows of known_rates.csv that the catalogue lacks, as claims with a domain.

This attacks them with the catalogue's textbook rates:

verify-rates check 'known.*' rates proved --from tests/support/known_claims.py --attack 60m
"""

import math
from dataclasses import replace

import known_rates as known
from from_pepit import EXAMPLES

from verify_rates.checks._base.verdicts import RTOL_SDP
from verify_rates.checks._by_worst_case.exact_evidence import NOTHING
from verify_rates.theory.claims import Claim
from verify_rates.theory.protocols.evidence import Found

N, SIZE, STEP, MU, SHARE = (1, 10), (0.1, 10.0), (0.02, 4.0), (0.001, 1.0), (0.0, 0.99)
SPLITTING = (
    0.25,
    0.1273,
    0.0838,
    0.0627,
    0.0501,
    0.0417,
    0.0357,
    0.0313,
    0.0278,
    0.0250,
)  # row 35 has numbers, and no formula
DOMAINS = {  # row: its ranges, then the conditions of its theorem
    14: [{"L": SIZE, "N": (1, 12)}],
    15: [{"L": SIZE, "N": N}],
    19: [{"mu": (0.001, 0.999), "lam": (0.0, 1.0)}],
    20: [{"mu": MU, "N": N}],
    21: [{"mu": MU, "eps": SHARE, "N": N}],
    22: [{"gamma": SIZE, "N": N}],
    25: [{"mu": MU, "gamma": (1.0, 2.0)}, "gamma <= (2*L - mu)/L**2"],
    26: [{"mu": MU, "gamma": STEP, "N": N}],
    27: [{"mu": MU, "gamma": STEP, "N": N}],
    28: [{"L": SIZE, "N": N}],
    29: [{"gamma": SIZE, "N": N}],
    30: [{"L": SIZE, "gamma": STEP, "N": N}, "gamma*L <= 1"],
    31: [{"L": SIZE, "gamma": STEP, "N": N}, "gamma*L < 1"],
    32: [{"L": SIZE, "gamma": STEP, "N": N}, "gamma*L <= 1"],
    33: [{"L": SIZE, "D": SIZE, "N": N}],
    34: [{"mu": MU, "alpha": SIZE, "N": (1, 4)}],
    35: [{"N": N}],
    36: [{"gamma": SIZE, "sigma": SHARE, "N": N}],
    37: [{"mu": MU, "gamma": STEP, "N": (1, 6)}, "1 <= gamma*L <= sqrt(3)"],
    38: [{"alpha": SIZE, "N": N}],
    39: [{"alpha": SIZE, "N": N}],
    40: [{"N": (1, 25)}],
    41: [{"gamma": (1.001, 10.0), "N": N}],
    42: [{"mu": MU, "gamma": STEP}],
    43: [{"mu": MU, "n": (2, 1000)}],
    44: [{"mu": MU, "n": (2, 1000)}],
    45: [{"M": SIZE, "D": SIZE}],
    46: [{"mu": (0.001, 10.0)}],
}


def robust_momentum(values, N):
    """Row 19 speaks of the paper's own Lyapunov function, which needs mu < L."""
    mu, lam = values["mu"], values["lam"]
    rho = lam * (1 - mu) + (1 - lam) * (1 - math.sqrt(mu))
    return replace(EXAMPLES["unconstrained/robust_momentum"], hyper={"mu": mu, "rho": rho}).solve(mu=mu)


def worst_case_of(row, formula="", **values):
    """The worst case of a row beside its formula, or beside another formula."""
    entry = known.ROWS[row - 1][1] | ({"rate_formula_sympy": formula} if formula else {})
    found = (robust_momentum if row == 19 else known.asked(entry))(values, values["N"])
    bound = SPLITTING[values["N"] - 1] + known.HALF_A_DIGIT if row == 35 else known.formula(entry, values)
    ends = (found.lower, found.upper) if found.ok and found.rigorous else (-math.inf, math.inf)
    if growing := getattr(
        found, "growing", None
    ):  # the worst case is infinite, and its largest instance is the evidence
        ends = (growing[-1].value, math.inf)
    if bound == 0 and max(map(abs, ends)) < NOTHING:  # the same rule as for a claim with a bound
        ends = (0.0, 0.0)
    return Found(*ends, bound, proves=True, message=f"{found.status}: {ends} against {bound}", rtol=RTOL_SDP)


CLAIMS = [
    Claim(
        f"known.{row}",
        "{method} on {class}: {criterion} <= {rate_formula_sympy} where {initial_condition}.".format_map(entry),
        check=worst_case_of,
        grid=({"row": row} | {k: int(v) if k == "n" else v for k, v in known.parameters(entry).items()},),
        domain=DOMAINS[row][0],
        when=tuple(DOMAINS[row][1:]),
        source=entry["source"],
    )
    for row, (_, entry) in enumerate(known.ROWS, start=1)
    if row in DOMAINS
]

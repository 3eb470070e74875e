"""Lemniscate acceleration (arXiv 2608.07407).  The paper's Omega_N is ``1/rho_lemniscate(N, N)``."""

from typing import Any

from verify_rates.theory.claims import Claim, Paper, Setting, product
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "A Domain-Specific Harness for End-to-End Automation of Optimization Research",
    "arXiv 2608.07407",
    kind="convergence",
)

OMEGA = "(1/rho_lemniscate(N, N))"
NOW, NEXT, THEN = (f"rho_lemniscate(N, Min(t, N - 1) + {k})" for k in range(3))
ABOUT: dict[str, Any] = {
    "method": "lemniscate",
    "lets": {
        "gamma": "1/L",
        "a": f"{OMEGA}*({NEXT} + 1/{NEXT} - {NOW} - 1/{NOW})/2",
        "b": f"2/(1 - {NEXT}**2) - 2/(1 - {THEN}**2)",
    },
    "setting": Setting(n=1),
}

CLAIMS = [
    Claim(
        "kim_2026.thm1",
        "Lemniscate acceleration on convex functions: the squared gradient norm at x_N is at most L^2*R^2/Omega_N^2.",
        measure="grad_norm",
        bound=f"L**2*V0/{OMEGA}**2",
        grid=product(L=2, mu=0, N=(1, 2, 5)),
        source=Source("Kim, Ryu and Das Gupta 2026", "Theorem 1", Reading.PAPER),
        tight=True,
        **ABOUT,
    ),
    Claim(
        "kim_2026.cor1",
        "Lemniscate acceleration on convex functions: f(x_N) - f* <= L*R^2/(2*Omega_N).",
        measure="function_gap",
        bound=f"L*V0/(2*{OMEGA})",
        grid=product(L=2, mu=0, N=(1, 2, 5)),
        source=Source("Kim, Ryu and Das Gupta 2026", "Corollary 1", Reading.PAPER),
        **ABOUT,
    ),
    Claim(
        "kim_2026.cor1.exact",
        "Our result: the exact worst case of f(x_N) - f* is L*R^2/(4*Omega_N - 2), about half of the published bound.",
        measure="function_gap",
        bound=f"L*V0/(4*{OMEGA} - 2)",
        grid=product(L=1, mu=0, N=tuple(range(1, 13))),
        source="derived",
        tight=True,
        **ABOUT,
    ),
]

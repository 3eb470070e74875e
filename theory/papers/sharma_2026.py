"""Outer Nesterov steps on random quadratics. We wrote the matrix M from the update as others quote it."""

from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.theory._tightness.scalar_runs import run_on_line
from verify_rates.theory.claims import Paper, claim, product
from verify_rates.theory.protocols.evidence import Found
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np

PAPER = Paper(
    "Understanding Stability of Outer Nesterov Momentum on Stochastic Pseudo-Gradients",
    "arXiv 2610.22623",
    kind="convergence",
)


ROUNDS = 8  # if two linear recursions of order 4 agree for 8 rounds, they always agree


def matrix(A: Any, alpha: Any, beta: Any) -> list[list[Any]]:
    """One round on (momentum, x - x*), where the local steps move by A*(x - x*)."""
    return [[beta, A], [-alpha * beta**2, 1 - alpha * (1 + beta) * A]]


@claim(
    "sharma_2026.thm1",
    "On random quadratics the second moments of outer Nesterov steps follow E[M (x) M]. "
    "So its spectral radius decides mean-square stability.",
    method="outer_nesterov",
    grid=product(alpha=("7/10", "2"), beta=("0", "9/10"), H=2),
    source=Source("Sharma 2026", "Theorem 1, matrix rebuilt", Reading.MEMORY),
    domain={"H": (1, 4), "alpha": ["1/10", "7/10", "1", "2"], "beta": ["0", "1/2", "9/10"]},
)
def second_moments(alpha: str, beta: str, H: int) -> Found:
    """Run the step function in fractions on every sequence of two equally likely curvatures, in one dimension."""
    a, b, curvatures = Fraction(alpha), Fraction(beta), (Fraction(1, 10), Fraction(3, 2))
    rounds = [np.array(matrix(1 - (1 - c) ** H, a, b)) for c in curvatures]
    operator = sum(np.kron(M, M) for M in rounds) / len(rounds)
    hyper = {"gamma": 1, "H": H, "alpha": a, "beta": b}
    states: list[Any] = [Fraction(1)]
    said, wrong = np.array([0, 0, 0, 1]), 0
    for _ in range(ROUNDS):
        states = [run_on_line("outer_nesterov", hyper, [c.__mul__], s, H)[-1] for s in states for c in curvatures]
        said = operator @ said
        wrong += not np.array_equal(
            np.sum([np.kron([s.u, s.y], [s.u, s.y]) for s in states], axis=0) / len(states), said
        )
    return Found.count(wrong, ROUNDS, proves=True)

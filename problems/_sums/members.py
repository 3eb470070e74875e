"""A random member of a class, so that a run takes the same description as a worst case.  It is no worst instance."""

import math
from dataclasses import replace
from typing import Any

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.problems._sums.terms import Term, affine, ball, box, classes_around, l1, l2


def _on_circle(L: float, mu: float, share: np.ndarray) -> np.ndarray:
    real = L - (L - mu) * (1 - share)
    return real + 1j * np.sqrt(np.maximum(real * (L - real), 0.0))


# Operators are normal matrices.  These eigenvalues lie on the border of the class, for shares in (0, 1].
EIGENVALUES = {
    "lipschitz_monotone": lambda L, mu, share: mu + 1j * share * math.sqrt(L**2 - mu**2),
    "skew_operator": lambda L, mu, share: 1j * L * share,
    "cocoercive_monotone": _on_circle,
    "nonexpansive_residual": lambda L, mu, share: 1 + (1 - mu) * np.exp(0.9j * math.pi * share),
}
INSTEAD = {
    **dict.fromkeys(
        ("monotone", "lipschitz_operator", "negatively_comonotone", "lipschitz_monotone_refined"), "lipschitz_monotone"
    ),
    "linear_operator": "skew_operator",
    "cocoercive": "cocoercive_monotone",
}
CLASSES = classes_around("quadratic") | {*EIGENVALUES, "convex_lipschitz", "indicator", "bounded_indicator"}


def member(kind: str, d: int, rng: np.random.Generator, L: float = 1.0, mu: float = 0.0) -> Term:
    """A function or operator of the class.  Alone it has its solution at the distance 1 from 0,
    and every set contains 0.
    """
    centre = rng.standard_normal(d)
    centre /= np.linalg.norm(centre)
    if kind in ("indicator", "bounded_indicator"):
        return ball(d, L / 2) if kind == "bounded_indicator" else box(d, -0.5 / math.sqrt(d), 1 / math.sqrt(d))
    if kind in ("convex", "strongly_convex", "convex_lipschitz"):
        return _moved(
            l2(d, L) if kind == "convex_lipschitz" else l1(d, rng.uniform(0.2, 0.8) / math.sqrt(d), mu), centre
        )
    L += mu if kind == "monotone" else 0.0
    if mu > L or not L:
        raise UsageError(f"the class {kind} needs L > 0 and mu <= L, not L = {L:g} and mu = {mu:g}.")
    kind, Q = INSTEAD.get(kind, kind), np.linalg.qr(rng.standard_normal((d, d)))[0]
    if kind not in EIGENVALUES:
        return affine("quadratic", L, mu, (Q * np.linspace(L, mu, d)) @ Q.T, centre)
    z = EIGENVALUES[kind](L, mu, np.linspace(1, 0, (d + 1) // 2, endpoint=False))
    blocks = np.kron(np.diag(z.real), np.eye(2)) + np.kron(np.diag(z.imag), [[0, 1], [-1, 0]])
    return affine(kind, L, mu, Q @ blocks[:d, :d] @ Q.T, centre)


def _moved(term: Any, centre: np.ndarray) -> Term:
    return replace(
        term,
        value=lambda x: term.value(x - centre),
        gradient=lambda x: term.grad(x - centre),
        prox=lambda v, gamma: centre + term.prox(v - centre, gamma),
    )


def tilted(term: Any, slope: np.ndarray) -> Term:
    """The term plus ``<slope, x>``."""
    return replace(
        term,
        value=term.value and (lambda x: term.value(x) + slope @ x),
        gradient=lambda x: term.grad(x) + slope,
        prox=lambda v, gamma: term.resolvent(v - gamma * slope, gamma),
    )

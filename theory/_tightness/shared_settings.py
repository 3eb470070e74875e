"""Settings, problems and measures that several theorems use."""

from dataclasses import replace
from typing import Any

from verify_rates.solvers.words import consensus, gap
from verify_rates.theory.claims import Claim, Point, Setting

EVERY = Setting(per_worker=True)
NETWORK = Setting(per_worker=True, one_matrix=True)
NOISY = Setting(noise=True, per_worker=True)
NOISY_NONCONVEX = Setting(functions="smooth", noise=True, per_worker=True)
NOISY_FEEDBACK = Setting(functions="smooth", compressor="contractive", noise=True, per_worker=True)
# Error feedback with delay at the share c of its step limit. b and a are the margin m and the gain K of results.md.
LATE_FEEDBACK = {
    "gamma": "c/(L*(tau + (1+sqrt(1-delta))**2/(2*delta)))",
    "b": "1 - gamma*L*(tau + (2-delta)/(2*delta))",
    "a": "b**2 - (gamma*L)**2*(1-delta)/delta**2",
}

QUADRATICS = {"name": "quadratic", "n": 4, "d": 10, "L": 1.0, "mu": 0.1, "zeta2_star": 1.0, "sigma2": 0.5}
WAVES = {"name": "one_minus_cos", "n": 4, "d": 5, "shift": 0.5, "sigma2": 0.5}

WEIGHTS = "N*a**2 + a*N*(N-1) + (N-1)*N*(2*N-1)/6"  # the sum of (a+t)^2 over t = 0..N-1


def around(example: Point, *changes: Point) -> tuple[Point, ...]:
    """A grid: one example, then the example with each change. The table of theorems shows the first point.

    >>> around({"L": 1, "N": 2}, {"N": 5})
    ({'L': 1, 'N': 2}, {'L': 1, 'N': 5})
    """
    return (example, *({**example, **change} for change in changes))


def for_every_worker(claims: list[Claim], name: str) -> list[Claim]:
    """The claims, with one more after the named one: its case in which L and mu bound every worker's function."""
    place = next(k for k, claim in enumerate(claims) if claim.id == name)
    whole = claims[place]
    case = replace(
        whole,
        id=f"{name}.per_worker",
        statement=f"The bound of {name} holds if L and mu bound every worker's function, and not only their average.",
        setting=replace(whole.setting, per_worker=True),
        runs=(),
        families=(),
    )
    return [*claims[: place + 1], case, *claims[place + 1 :]]


def weighted_gap(states: list[Any], w: Any, h: Any, *, a: Any) -> Any:
    """``f - f*`` at the average of x_0..x_(N-1) with the weights ``(a+t)^2``."""
    first, *others = (consensus(w, s.x) for s in states[:-1])
    total = sum((a + t) ** 2 for t in range(len(others) + 1))
    return gap(w, sum(((a + t) ** 2 / total * (x - first) for t, x in enumerate(others, 1)), first))

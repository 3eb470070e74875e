"""What the checks of papers return, and the traced runs that they share."""

import itertools
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.errors import nearest

with later():
    import numpy as np

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine import arrays
    from verify_rates.solvers._engine.arrays import state_of, world_of
    from verify_rates.solvers._engine.run import make_plan

# A run has at most a few hundred steps in double precision.
# Each step adds a few rounding errors relative to the iterates.
IDENTITY_RTOL = 1e-11

PROBLEMS: dict[str, dict[str, Any]] = {
    "quadratic": {"name": "quadratic", "n": 4, "d": 12, "L": 1.0, "mu": 0.1, "zeta2_star": 1.0},
    "logistic": {"name": "logistic", "data": "breast_cancer", "n": 5, "lam": 1e-2},
    "nonconvex_logistic": {"name": "nonconvex_logistic", "data": "breast_cancer", "n": 5, "lam": 1e-1},
}


@dataclass(frozen=True)
class Found:
    """An observed value in [lower, upper], and the bound that the claim states for it.

    ``proves`` means that the interval contains the exact value at this point, as after a symbolic or exhaustive check.
    ``rtol`` is the relative accuracy of the comparison, if that is coarser than rounding.
    """

    lower: float
    upper: float
    bound: float
    relation: str = "<="
    proves: bool = False
    message: str = ""
    rtol: float = 0.0

    @classmethod
    def exact(cls, value: Any, bound: Any, relation: str = "<=", proves: bool = False, message: str = "") -> Found:
        """A value that is known without an interval."""
        return cls(float(value), float(value), float(bound), relation, proves, message)

    @classmethod
    def among(cls, violated: Iterable[Any], proves: bool = False) -> Found:
        """A property from its cases.  Each entry says whether one case violates it."""
        cases = [bool(v) for v in violated]
        return cls.count(sum(cases), len(cases), proves)

    @classmethod
    def identity(cls, residual: float, message: str = "") -> Found:
        """An identity that was met up to ``residual``, relative to the size of its terms."""
        return cls(
            residual,
            residual,
            IDENTITY_RTOL,
            message=message or f"the two sides are {residual:.2e} apart, relative to their terms",
        )

    @classmethod
    def count(cls, violations: int, cases: int, proves: bool = False) -> Found:
        """A property from the number of violations and the number of cases."""
        return cls(
            float(violations),
            float(violations),
            0.0,
            proves=proves,
            message=f"{violations} of {cases} cases violate it",
        )


def each_case(letters: Mapping[str, float], **usual: Iterable[Any]) -> Iterator[tuple[Any, ...]]:
    """All combinations of the usual values.  A letter that is given takes that value alone, so an attack can move it.

    Decimals become fractions.  Errors: UsageError for a letter that the check does not have.

    >>> list(each_case({"lat": 0.1}, n=(1, 2), lat=(0, 1)))
    [(1, Fraction(1, 10)), (2, Fraction(1, 10))]
    """
    for name in letters.keys() - usual.keys():
        raise nearest(name, usual, "parameter")
    exact = {name: [Fraction(str(value)) if isinstance(value, float) else value] for name, value in letters.items()}
    return itertools.product(*(usual | exact).values())


def trace(
    method: str,
    problem: str,
    hyper: dict[str, Any],
    steps: int,
    *,
    compressor: str | None = None,
    topology: str | None = None,
    seed: int = 0,
    sigma2: float = 0.0,
) -> tuple[Any, list[Any], list[list[np.ndarray]]]:
    """Run the step function.  Return the problem, the states 0..steps,
    and each step's gradients in the order of the calls.
    """

    class Recorder(arrays.ArrayWorld):
        def grad(self, x):
            seen.append(super().grad(x))
            return seen[-1]

    made = get_problem(**PROBLEMS[problem], sigma2=sigma2)
    plan = make_plan(method, made, hyper, steps, compressor=compressor, topology=topology)
    world = world_of(plan, (seed, 0))
    world.__class__ = Recorder
    seen: list[np.ndarray] = []
    states, gradients = [state_of(plan, plan.start())], []
    for t in range(steps):
        seen, world.t = [], t
        states.append(plan.method.step(states[-1], world, plan.hyper(t), t))
        gradients.append(seen)
    return made, states, gradients


def relative(residuals: list[np.ndarray], scale: list[np.ndarray]) -> float:
    """Divide the largest norm of a residual by the largest norm of a term."""
    top = max(float(np.linalg.norm(v)) for v in scale)
    return max(float(np.linalg.norm(v)) for v in residuals) / top

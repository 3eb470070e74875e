"""Small instances on which a method keeps an error, at a step size and at a tenth of it.

Worker i has ``f_i(x) = ||x - c_i||^2/2`` and exact gradients, so the minimiser is the mean of the centres c_i.
Such a run shows what a bound cannot remove.  It contradicts no theorem whose assumptions exclude the instance.
"""

from collections.abc import Mapping, Sequence
from types import ModuleType

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.method import _BuiltIn
from verify_rates.theory.claims import Claim, product
from verify_rates.theory.protocols.evidence import Found

with later():
    import numpy as np

    from verify_rates.solvers._engine.run import simulate
    from verify_rates.solvers.oracle import Constants

Centres = Sequence[Sequence[float]]

LINE = ((-1,), (-1,), (2,))
PLANE = ((2, 0), (-1, 3), (-1, -3))
STEP_SIZES = (0.02, 0.002)
DURATION = 12  # steps times step size; gradient descent shrinks the squared error by exp(-18) in 3/4 of it
START = 0.01  # of every entry
RECORDS = 7  # steps between two records; it shares no factor with the lengths of the rounds


class Parabolas:
    """The problem with these centres, for the array engine."""

    name = "parabolas"
    stochastic = False

    def __init__(self, centres: Centres) -> None:
        self.centres = np.array(centres, float)
        self.n, self.d = self.centres.shape
        self.minimiser = self.centres.mean(axis=0)
        spread = float(self.centres.var(axis=0).sum())
        self.constants = Constants(1, 1, 1, 1, 0, 0, spread, spread, (0, 0), self.minimiser, convex=True)

    def value(self, x: np.ndarray) -> float:
        return float(np.sum((x - self.minimiser) ** 2)) / 2

    def grads(self, x: np.ndarray, gens: object = None, xp: ModuleType | None = None) -> np.ndarray:
        return x - self.centres


def late_error(
    method: str, hyper: Mapping[str, float], centres: Centres, compressor: str, gamma: float, least: float
) -> Found:
    """Run the step function on the instance, and average ||grad f||^2 at every seventh step of the last quarter."""
    problem = Parabolas(centres)
    history = simulate(
        _BuiltIn(method),
        problem,
        {"gamma": gamma, **hyper},
        steps=round(DURATION / gamma),
        every=RECORDS,
        compressor=compressor or None,
        x0=problem.minimiser + START,
        measures=("grad_norm",),
        engine="numpy",
    )
    values = history.values["grad_norm"][0]
    error = float(values[-(len(values) // 4) :].mean())
    return Found.exact(error, least, ">=", message=f"the squared gradient stays at {error:.3g} for gamma = {gamma:g}")


def written(centres: Centres) -> str:
    """The centres in a sentence.

    >>> written(LINE), written(PLANE[:2])
    ('-1, -1, 2', '(2, 0), (-1, 3)')
    """
    return ", ".join(f"{centre[0]:g}" if len(centre) == 1 else str(tuple(centre)) for centre in centres)


def floor_claim(
    claim_id: str,
    finding: str,
    method: str,
    hyper: Mapping[str, float],
    centres: Centres,
    least: float,
    compressor: str = "",
) -> Claim:
    """The claim that the method keeps at least this squared gradient on the instance."""
    values = ", ".join(f"{name} = {value:g}" for name, value in hyper.items())
    settings = " and ".join(filter(None, (values, compressor and f"the compressor {compressor}")))
    long, short = STEP_SIZES
    fixed = {"method": method, "hyper": dict(hyper), "centres": centres, "compressor": compressor, "least": least}
    return Claim(
        claim_id,
        f"{finding} Take f_i(x) = ||x - c_i||^2/2 with the centres {written(centres)}, and exact gradients."
        f" Run {method} with {settings} for {DURATION}/gamma steps, from {START} beside the minimiser in every entry."
        f" For gamma = {long} and for gamma = {short}, the mean of ||grad f||^2 in the last quarter is at least"
        f" {least:g}.",
        method=method,
        kind="property",
        relation=">=",
        check=late_error,
        grid=tuple(fixed | dict(point) for point in product(gamma=STEP_SIZES)),
        source="derived",
        covers="numbers",
    )

"""The largest step size with a proved contraction, and the least one at which a quadratic diverges."""

import math
from collections.abc import Callable, Mapping
from typing import NamedTuple

from verify_rates._support.progress import best
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.errors import UsageError
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.contraction import Contraction, contraction
from verify_rates.theory._lyapunov.numerical.lower_bounds import on_quadratics
from verify_rates.theory._lyapunov.numerical.programs import round_of
from verify_rates.theory._symbolic.vectors.records import PlainData

DIGITS = 4  # of a step size
STRIDE = 4  # between the step sizes of the first look
DIVERGENT = 1 + 1e-9  # a factor above it is no rounding of 1


class Limits(NamedTuple):
    """``proof`` contracts at ``proved``.  ``diverging`` is None if no quadratic diverged in the range."""

    proved: float
    proof: Contraction
    diverging: float | None
    factors: dict[float, float]  # the proved ones, by step size in the order of the search


def limits(
    method: Method,
    fixed: Mapping[str, object],
    problem: PlainData,
    ends: tuple[float, float],
    first: float,
    progress: Callable[[str], None],
) -> Limits:
    """By bisection between the ends, from the step size ``first``."""
    proofs: dict[float, Contraction] = {}

    def is_unproved(gamma: float) -> bool:
        progress(f"proving gamma = {gamma:g}")
        proofs[gamma] = contraction(method, {**fixed, "gamma": gamma}, **problem)
        if proofs[gamma].contracts:
            best(f"gamma = {gamma:g}")
        return not proofs[gamma].contracts

    def diverges(gamma: float) -> bool:
        return on_quadratics(round_of(method, {**fixed, "gamma": gamma}, **problem)) > DIVERGENT

    low, high = ends
    gamma = min(max(_short(first), low), high)
    failed = None
    while is_unproved(gamma):
        if gamma <= low:
            raise UsageError(
                f"{method.name} has no proved contraction at the learning rates tried, down to {low:g} "
                f"({proofs[gamma].headline}); give another range or setting."
            )
        failed, gamma = gamma, max(_short(gamma / STRIDE), low)
    proved, _ = _border(is_unproved, gamma, failed, high)
    _, diverging = _border(diverges, proved, None, high)
    return Limits(proved, proofs[proved], diverging, {gamma: proof.upper for gamma, proof in proofs.items()})


def _border(fails: Callable[[float], bool], good: float, bad: float | None, high: float) -> tuple[float, float | None]:
    """Neighbouring step sizes, of which the larger one fails.  That one is None if ``high`` does not fail.

    >>> _border(lambda gamma: gamma >= 2, 0.3, None, 100), _border(lambda gamma: False, 0.3, None, 100)
    ((1.999, 2.0), (100, None))
    """
    while bad is None:
        if good >= high:
            return good, None
        larger = min(_short(2 * good), high)
        good, bad = (good, larger) if fails(larger) else (larger, None)
    while good < (middle := _short(math.sqrt(good * bad))) < bad:
        good, bad = (good, middle) if fails(middle) else (middle, bad)
    return good, bad


def _short(gamma: float) -> float:
    return round_to_digits(gamma, DIGITS)

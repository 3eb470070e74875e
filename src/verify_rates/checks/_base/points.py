"""Validate the parameter points of a claim, so that a misspelt name is not ignored."""

import inspect
import math
import sys
from collections.abc import Iterable, Mapping
from types import FunctionType
from typing import TypeGuard

from verify_rates.checks._base.arithmetic import hides_a_constant
from verify_rates.checks._base.ignored_symbols import letters_in_texts
from verify_rates.errors import UsageError, nearest, quoted, real
from verify_rates.solvers.method import get_method
from verify_rates.theory._notation.claim_parser import require_known
from verify_rates.theory._notation.paper_notation import Texts, quantifiers_in
from verify_rates.theory._notation.table import SYMBOLS
from verify_rates.theory.claims import RECIPE_KEYS, Claim, Name, Point

UNLIKE = ("topology", "groups")  # of a worst case: workers that are not all alike
MIXING = "give rho, the square of the bound on |eigenvalues|, or a topology and n"
_RENAME = "give each its own name, or make the claim again for the newer one."


def check_names(claim: Claim) -> None:
    """Raise UsageError if a later definition has taken the name of the claim's method or functions.

    Checks find them by name.
    """
    if isinstance(claim.method, Name) and get_method(claim.method) is not claim.method.given:
        raise UsageError(f"two methods are called {claim.method}; {_RENAME}")
    for function in (claim.measure, claim.initial, getattr(claim.check, "given", None)):
        if inspect.isfunction(function) and _is_shadowed(function):
            raise UsageError(f"two functions are called {function.__qualname__}; {_RENAME}")


def _is_shadowed(function: FunctionType) -> bool:
    if function.__module__.startswith("verify_rates."):
        return False
    under_its_name = getattr(sys.modules.get(function.__module__), function.__qualname__, function)
    return inspect.unwrap(under_its_name) is not inspect.unwrap(function)


def _require_known_letters(claim: Claim) -> None:
    """Raise UsageError if a formula has an unknown name, or a parameter of the method that it would misread."""
    parameters = get_method(claim.method).hyper._fields
    texts = Texts(claim.bound, claim.lets, claim.when)
    require_known(texts, (*parameters, *claim.own_constants, *claim.lets, *quantifiers_in(claim.letters).constants))
    if "pi" in parameters and "pi" in texts.names:
        raise UsageError(f"claim {claim.id}: pi is 3.14... in a formula; rename that parameter of {claim.method}.")
    for name in sorted(set(parameters).intersection(claim.unknown_constants)):
        raise UsageError(
            f"claim {claim.id}: {name} is an unknown constant of the bound, and also a parameter of {claim.method}; "
            "rename the parameter."
        )


def check_points(claim: Claim) -> None:
    """Raise UsageError if a point sets an unknown name, a name that the claim defines, or no finite number."""
    _require_known_letters(claim)
    _check_orders(claim)
    for point in claim.grid:
        _check_letters(claim, point, "grid", UNLIKE)
    for run in claim.runs:
        _check_letters(claim, run, "run", RECIPE_KEYS)
        _check_recipe(claim, run)


def _check_orders(claim: Claim) -> None:
    if any(map(hides_a_constant, claim.when)) and not claim.unknown_constants:
        raise UsageError(f"claim {claim.id}: a condition may have O(...) only if the bound has it; write a number.")


def _check_letters(claim: Claim, point: Point, where: str, further: Iterable[str]) -> None:
    known = {*SYMBOLS, *get_method(claim.method).hyper._fields, *letters_in_texts(claim), *further}
    for name, value in point.items():
        if name == "mixing" and name not in known:
            raise UsageError(f"claim {claim.id}: a {where} takes no mixing; {MIXING}.")
        if name not in known:
            raise nearest(str(name), known, f"name in a {where} of claim {claim.id}")
        if name in claim.lets:
            raise UsageError(
                f"claim {claim.id}: a {where} must not set {name}, which the claim defines as {claim.lets[name]}."
            )
        if name in SYMBOLS and not isinstance(value, (list, tuple)) and not _is_finite(value):
            raise UsageError(f"claim {claim.id}: {name} in a {where} must be a finite number, not {value!r}.")


def _check_recipe(claim: Claim, run: Point) -> None:
    problem = run.get("problem")
    if not isinstance(problem, Mapping) or not isinstance(problem.get("name"), str):
        raise UsageError(
            f"claim {claim.id}: a run needs problem={{'name': ..., ...}} or a text, not {quoted(problem)}."
        )
    whole(claim, run.get("seeds", 1), "seeds", 1)
    x0 = run.get("x0")
    if x0 is not None and (isinstance(x0, str) or not all(map(_is_finite, x0))):
        raise UsageError(f"claim {claim.id}: x0 must be a point, d finite numbers, not {x0!r}.")


def _is_finite(value: object) -> TypeGuard[float]:
    try:
        return not isinstance(value, str) and math.isfinite(real(value))
    except TypeError, OverflowError:
        return False


def whole(claim: Claim, value: object, name: str, least: int) -> int:
    """Return the value as a whole number.  Raises UsageError if it is none, or if it is below ``least``."""
    if value is None:
        raise UsageError(f"claim {claim.id}: give {name} at every point.")
    if _is_finite(value) and value == int(value) and value >= least:
        return int(value)
    raise UsageError(f"claim {claim.id}: {name} must be an integer of at least {least}, not {value!r}.")


def steps_of(claim: Claim, values: Point) -> int:
    """The number of steps at a point."""
    return whole(claim, values.get("N"), "N", 1)

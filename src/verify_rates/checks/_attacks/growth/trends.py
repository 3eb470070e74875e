"""The cause of a refutation in words, from the way in which its parameters move.

A path is a sequence of runs at ever more extreme parameters.  ``direction_of`` compares its first run with the last,
and ``describe_growth`` turns that into a sentence such as "the left side outgrows the bound as H grows".
``exponents_of`` gives the same as exponents, for the stored counterexample.  Where they can, both add the error as a
product of powers, which suggests the missing term.

The ratio of a run is the constant that it needs under a bound such as O(1/N), and from ``UNCOVERED`` on it counts as
infinite.  The evaluator holds the family of test problems on which the path was found.
"""

import math

from verify_rates._support.lists import join_with_and
from verify_rates.checks._attacks.faces.axes import Scale
from verify_rates.checks._attacks.faces.face import NO_BOUND, OF_THE_SHAPE, Face
from verify_rates.checks._attacks.faces.monomial import monomial
from verify_rates.checks._attacks.growth.coverage import Ranges
from verify_rates.checks._attacks.growth.evaluator import Evaluator, Ratios
from verify_rates.checks._attacks.growth.paths import Path
from verify_rates.checks._attacks.growth.unbounded_growth import UNCOVERED
from verify_rates.checks._base.records import Json

LONGEST = 10**9  # steps of a run whose error is read as a product of powers


def _first_and_last(path: Path) -> tuple[Ratios, Ratios]:
    results = [result for result in path.results if result.ratio]
    return results[0], results[-1]


def _steps(result: Ratios) -> float:
    return result.single_run().point["N"]


def direction_of(evaluator: Evaluator, path: Path) -> Ranges:
    """Return the first and the last value of each parameter that moves along a path, the leading ones first."""
    first, last = _first_and_last(path)
    names = dict.fromkeys((*evaluator.parameters, *evaluator.space.names))
    # Parameters that only shape the test function mean nothing to the reader of a claim.
    moved = [name for name in names if name not in OF_THE_SHAPE and first.point[name] != last.point[name]]
    return {name: (first.point[name], last.point[name]) for name in moved}


def describe_growth(evaluator: Evaluator, path: Path) -> str:
    """Say with which parameters the constant that runs need grows, how much, and on which problems."""
    found = f"this was found on {evaluator.description}"
    if missing := _guess_missing_term(evaluator, path):
        found += f"; the error of these runs is about {missing}"
    direction = direction_of(evaluator, path)
    if not direction:
        return f"{path.cause or 'the constant that runs need keeps growing'}; {found}"

    first, last = _first_and_last(path)
    sizes = f"from {first.ratio:.3g} to "
    sizes += f"more than {UNCOVERED:.3g}" if last.ratio >= UNCOVERED else f"{last.ratio:.3g}"
    moves = join_with_and(
        [f"{_subject(evaluator, name)} goes from {a:.12g} to {b:.12g}" for name, (a, b) in direction.items()]
    )
    trend = _describe_trend(evaluator, direction, has_longer_runs=_steps(last) >= 10 * _steps(first))
    return f"the left side outgrows the bound as {trend}; the constant that runs need grows {sizes} as {moves}; {found}"


def _subject(evaluator: Evaluator, name: str) -> str:
    """Return a parameter's name for the reader.  In a claim without mu, the search uses mu for the curvature."""
    return "the curvature" if name == "mu" and name not in evaluator.parameters else name


def _describe_trend(evaluator: Evaluator, direction: Ranges, has_longer_runs: bool) -> str:
    """Name the parameters that lead the growth, as in "H grows and delta falls"."""
    leading = [name for name in direction if name in evaluator.parameters] or list(direction)
    if evaluator.family.stepwise and "N" in direction:  # a sweep moves N, and the others follow
        leading = ["N"]
    verbs = {name: "grows" if last > first else "falls" for name, (first, last) in direction.items()}
    trend = join_with_and([f"{_subject(evaluator, name)} {verbs[name]}" for name in leading])
    if has_longer_runs and set(leading).isdisjoint({"N", *evaluator.parameters}):
        return f"N grows, while {trend}"
    return trend


def describe_violation(evaluator: Evaluator, path: Path) -> str:
    """Say where a run above a bound with known constants was found, and which term may be missing."""
    missing = _guess_missing_term(evaluator, path)
    return f"found on {evaluator.description}" + (f"; there the value is about {missing}" if missing else "")


def _guess_missing_term(evaluator: Evaluator, path: Path) -> str:
    """Return the error of the path's first run as a product of powers; empty if it is none."""
    point = _first_and_last(path)[0].single_run().point
    family: Face = evaluator.family
    # The fit needs exact moments, which runs taken step by step lack, and a point that meets the claim's conditions.
    if family.stepwise or family.claim.take == "best" or point["N"] > LONGEST or not family.case(point):
        return ""
    return monomial(family, point)


def exponents_of(evaluator: Evaluator, path: Path) -> Json:
    """Fit powers to a path, for its witness: each parameter grows like s**power, and the constant like s**exponent.

    The first parameter that moves is s or 1/s.
    """
    fit: Json = {"missing": _guess_missing_term(evaluator, path)}
    first, last = _first_and_last(path)
    direction = direction_of(evaluator, path)
    # A parameter between 0 and 1 moves by its odds p/(1 - p), and so is no power of s.
    is_odds = any(evaluator.family.axes[name].scale is Scale.ODDS for name in direction)
    if is_odds or last.ratio >= NO_BOUND or not direction or not all(a * b > 0 for a, b in direction.values()):
        return fit
    decades = {name: math.log10(b / a) for name, (a, b) in direction.items()}
    unit = abs(next(iter(decades.values())))
    powers = {name: round(size / unit, 1) for name, size in decades.items()}
    powers = {name: int(power) if power.is_integer() else power for name, power in powers.items() if power}
    return fit | {"powers": powers, "exponent": round(math.log10(last.ratio / first.ratio) / unit, 2)}

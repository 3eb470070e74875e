"""Code that computes in a format below float64.  Rounding hides small faults, so it is also run in float64.

The ``Bench`` holds the code and the method with which it is compared.  ``in_doubles`` repeats their comparisons in
float64, and drops the result if the code still rounds coarsely.  ``noise_of`` measures that rounding: it scales all
inputs by five close factors, and takes the fourth difference of the results, which almost vanishes for a smooth
function.  ``hidden_format`` names the format that explains such noise.
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers._conformance.adapters import records
from verify_rates.solvers._conformance.comparison.bench import Bench, Case
from verify_rates.solvers._conformance.comparison.comparison import DOUBLE, SINGLE, Comparison
from verify_rates.solvers._conformance.comparison.repairs import repair
from verify_rates.solvers._conformance.loops import ROUNDOFF

_SPACING = 2.0**-9  # of five scales; together they span a rounding of bfloat16
_FOURTH_DIFFERENCE = np.array([1, -4, 6, -4, 1]) / np.sqrt(70)  # it keeps the size of independent errors
_SMOOTH = 3e-10  # a smooth step leaves less, about the fourth power of the spacing
_QUANTILE = 0.75  # of the entries; the others may have met a kink
_MOST_NOISE = {"float32": 1e-4, "bfloat16": 0.05}  # and the largest difference that it may explain
_CONSTANTS = 8 * SINGLE  # the effect of constants that the code keeps in float32


def format_of(roundoff: float) -> str:
    """The name of the format with this unit roundoff."""
    return next(name for name, own in ROUNDOFF.items() if own == roundoff)


def noise_of(bench: Bench, comparison: Comparison) -> float:
    """The code's own rounding, measured without the method: what is not smooth when all its inputs are scaled."""
    script = comparison.trial.script
    scales = 1 + _SPACING * np.arange(-2, 3)
    scaled = [script._replace(x0=scale * script.x0, gradients=scale * script.gradients) for scale in scales]
    last = max(comparison.seen)
    points = np.array([record.points.get(last, np.nan * script.x0) for record in records(bench.code, scaled)])
    with np.errstate(all="ignore"):
        noise = np.quantile(np.abs(_FOURTH_DIFFERENCE @ points), _QUANTILE) / np.abs(points).max()
    return float(noise) if noise > _SMOOTH else 0.0


def hidden_format(bench: Bench, comparison: Comparison) -> str:
    """The format whose rounding explains a difference of code that shows doubles; empty if there is none."""
    if comparison.roundoff > DOUBLE or comparison.error > max(_MOST_NOISE.values()):
        return ""
    noise = noise_of(bench, comparison)
    name = "float32" if noise < _MOST_NOISE["float32"] / 100 else "bfloat16"
    return name if noise and max(noise, comparison.error) < _MOST_NOISE[name] else ""


def in_doubles(
    bench: Bench, cases: Sequence[Case], coarse: Sequence[Comparison]
) -> tuple[Bench, list[Comparison]] | None:
    """The same comparisons in float64; None if the code keeps its format, or is other code there."""
    doubles = replace(bench, dtype="float64", lifted=True)
    try:
        comparisons = doubles.compare(cases)
    except UsageError:
        return None
    if comparisons[0].roundoff > DOUBLE:
        return None
    pairs = [(own, other) for own, other in zip(comparisons, coarse, strict=True) if own.wrong]
    if not pairs:
        return doubles, comparisons
    first, beside = pairs[0]
    is_other_code = not beside.wrong and max(beside.sizes(first.seen, first.wanted).values()) > 2 * beside.tolerance
    if is_other_code or noise_of(doubles, first) or _has_rounded_constants(doubles, comparisons):
        return None
    return doubles, comparisons


def _has_rounded_constants(bench: Bench, comparisons: Sequence[Comparison]) -> bool:
    if max(comparison.error for comparison in comparisons) > _MOST_NOISE["float32"]:
        return False
    if change := repair(bench, comparisons):
        return all(np.isclose(value, getattr(bench.h, name), rtol=_CONSTANTS, atol=0) for name, value in change.items())
    return all(comparison.error <= _CONSTANTS for comparison in comparisons)

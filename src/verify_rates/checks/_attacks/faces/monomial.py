"""Fit a product of powers to the measured error near a point.  At a violation it is the term that the bound lacks.

Each parameter p is scaled by a factor s, and its power is

    log(error(s p) / error(p)) / log(s),   rounded to a multiple of 1/2.

The result is a text such as ``0.5*sigma2*gamma/n``.  It is a hint for the reader, and no verdict rests on it.

A violation is a run above a claimed bound.  It lies in a family of quadratic test problems (``Face``), whose
``sources`` of error are some of the start, the noise, the heterogeneity and the compressor's error.  A ``Case`` is one
problem with the values of all symbols.
"""

import math
from dataclasses import replace

from verify_rates.checks._attacks.faces.face import FAILURES, Case, Face, with_compressor
from verify_rates.checks._base.records import Numbers
from verify_rates.theory.claims import COMPRESSORS

POWER_TOLERANCE, LARGEST_POWER = 0.2, 4
SMALLEST_FACTOR, LARGEST_FACTOR = 1e-4, 100


def monomial(face: Face, point: Numbers) -> str:
    """Return the product as a text; empty if the error at this point of the problem family is no such product."""
    if face.schedules:
        return ""
    case = face.inside(point)
    # The problem's curvature is named after the end of [mu, L] to which it is nearer.
    curvature = "L" if case.problem.high > case.values["L"] / 2 else "mu"
    try:
        value = face.measured(face.run(*case)).value
        exact_powers = _measure_powers(face, case, curvature, value)
        powers = {name: round(2 * power) / 2 for name, power in exact_powers.items()}
    except FAILURES:
        return ""

    if any(abs(exact_powers[name] - power) > POWER_TOLERANCE for name, power in powers.items()):
        return ""
    has_source_of_error = any(powers[source] for source in face.sources)
    if max(map(abs, powers.values())) > LARGEST_POWER or not has_source_of_error:
        return ""

    sizes = case.values | {curvature: case.problem.high}
    factor = value / math.prod(sizes[name] ** power for name, power in powers.items())
    if "zeta2_sup" in face.used and "zeta2_star" not in face.used:
        # The hint uses the claim's own measure of heterogeneity, which is at least as large.
        powers = {"zeta2_sup" if name == "zeta2_star" else name: power for name, power in powers.items()}
    return _format_product(factor, powers) if SMALLEST_FACTOR < factor < LARGEST_FACTOR else ""


def _measure_powers(face: Face, case: Case, curvature: str, value: float) -> Numbers:
    """Return d log(error) / d log(p) for each parameter p, by a finite difference.  ``value`` is the error."""
    hypers = [name for name in face.method.hyper._fields if case.values[name] and name not in ("tau", "warm")]
    of_the_compressor = {COMPRESSORS.get(face.claim.setting.compressor, "")} & {"delta", "omega"}
    powers = {}
    for name in dict.fromkeys([*face.sources, curvature, *hypers, "n", "N", *of_the_compressor]):
        factor = 2 if name in ("n", "N") or face.hints.get(name) is int else 0.9  # a count must stay whole
        moved = face.measured(face.run(*_scale_parameter(face, case, name, factor, curvature))).value
        powers[name] = math.log(moved / value, factor)
    if "H" in powers:  # N was scaled with H, to keep the number of rounds
        powers["H"] -= powers["N"]
    return powers


def _scale_parameter(face: Face, case: Case, name: str, factor: float, curvature: str) -> Case:
    """Return the problem and the values with one parameter multiplied by a factor."""
    problem = case.problem
    values = case.values | {name: case.values.get(name, 1) * factor}
    if name == "H":
        values["N"] *= factor
    elif name == "R2":
        problem = replace(problem, x0=problem.x0 * math.sqrt(factor))
    elif name == curvature:
        problem = replace(problem, high=problem.high * factor, low=problem.low * factor)
    elif name in ("sigma2", "zeta2_star", "n"):
        problem = replace(problem, **{name: getattr(problem, name) * factor})
    # The kink keeps its position relative to the workers' drift, which is about gamma*sqrt(sigma2*H).
    if problem.kinked:
        knee_power = {"sigma2": 0.5, "H": 0.5, "gamma": 1}.get(name, 0)
        problem = replace(problem, knee=problem.knee * factor**knee_power)
    return Case(with_compressor(problem, face.claim.setting.compressor, values), values)


def _format_product(factor: float, powers: Numbers) -> str:
    """Write a factor and powers as a formula.

    >>> _format_product(0.5, {"sigma2": 1, "L": 0, "gamma": 2, "p": -1, "n": -1})
    '0.5*sigma2*gamma**2/(p*n)'
    """
    above = [_format_power(name, power) for name, power in powers.items() if power > 0]
    below = [_format_power(name, -power) for name, power in powers.items() if power < 0]
    divisor = f"/({'*'.join(below)})" if len(below) > 1 else "".join(f"/{name}" for name in below)
    return "*".join([f"{factor:.2g}", *above]) + divisor


def _format_power(name: str, power: float) -> str:
    return name if power == 1 else f"{name}**{power:g}"

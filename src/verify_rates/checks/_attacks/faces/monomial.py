"""The measured value near a point as a product of powers.  At a violation it is the term that the bound lacks.

A face is a family of test problems, and a point gives its parameters.  ``monomial`` scales one parameter at a time, and
takes the slope of log(error) over log(parameter) as its power, rounded to a multiple of 1/2.  The result is a text such
as ``0.5*sigma2*gamma/n``.  It is a hint for the reader, and no verdict rests on it.
"""

from __future__ import annotations

import math
from dataclasses import replace

from verify_rates.checks._attacks.faces.face import FAILURES, Case, Face, with_compressor
from verify_rates.checks._base.records import Numbers
from verify_rates.theory.claims import COMPRESSORS

POWER_TOLERANCE, LARGEST_POWER = 0.2, 4
SMALLEST_FACTOR, LARGEST_FACTOR = 1e-4, 100


def monomial(face: Face, point: Numbers) -> str:
    """The product as a text; empty if the value is no such product."""
    if face.schedules:
        return ""
    case = face.inside(point)
    curvature = "L" if case.problem.high > case.values["L"] / 2 else "mu"
    try:
        value = face.measured(face.run(*case)).value
        exact_powers = _powers(face, case, curvature, value)
        powers = {name: round(2 * power) / 2 for name, power in exact_powers.items()}
    except FAILURES:
        return ""
    if any(abs(exact_powers[name] - power) > POWER_TOLERANCE for name, power in powers.items()):
        return ""
    if max(map(abs, powers.values())) > LARGEST_POWER or not any(powers[source] for source in face.sources):
        return ""
    sizes = case.values | {curvature: case.problem.high}
    factor = value / math.prod(sizes[name] ** power for name, power in powers.items())
    if (
        "zeta2_sup" in face.used and "zeta2_star" not in face.used
    ):  # the claim's own measure, which is at least as large
        powers = {"zeta2_sup" if name == "zeta2_star" else name: power for name, power in powers.items()}
    return _product(factor, powers) if SMALLEST_FACTOR < factor < LARGEST_FACTOR else ""


def _powers(face: Face, case: Case, curvature: str, value: float) -> Numbers:
    """The slope of the value along each letter, in logarithms."""
    hypers = [name for name in face.method.hyper._fields if case.values[name] and name not in ("tau", "warm")]
    of_the_compressor = {COMPRESSORS.get(face.claim.setting.compressor, "")} & {"delta", "omega"}
    powers = {}
    for name in dict.fromkeys([*face.sources, curvature, *hypers, "n", "N", *of_the_compressor]):
        factor = 2 if name in ("n", "N") or face.hints.get(name) is int else 0.9
        moved = face.measured(face.run(*_scaled(face, case, name, factor, curvature))).value
        powers[name] = math.log(moved / value, factor)
    if "H" in powers:  # the steps have grown with it
        powers["H"] -= powers["N"]
    return powers


def _scaled(face: Face, case: Case, name: str, factor: float, curvature: str) -> Case:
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
    if problem.kinked:
        knee_power = {"sigma2": 0.5, "H": 0.5, "gamma": 1}.get(name, 0)
        problem = replace(problem, knee=problem.knee * factor**knee_power)
    return Case(with_compressor(problem, face.claim.setting.compressor, values), values)


def _product(factor: float, powers: Numbers) -> str:
    """The text of a product.

    >>> _product(0.5, {"sigma2": 1, "L": 0, "gamma": 2, "p": -1, "n": -1})
    '0.5*sigma2*gamma**2/(p*n)'
    """
    above = [_power(name, power) for name, power in powers.items() if power > 0]
    below = [_power(name, -power) for name, power in powers.items() if power < 0]
    divisor = f"/({'*'.join(below)})" if len(below) > 1 else "".join(f"/{name}" for name in below)
    return "*".join([f"{factor:.2g}", *above]) + divisor


def _power(name: str, power: float) -> str:
    return name if power == 1 else f"{name}**{power:g}"

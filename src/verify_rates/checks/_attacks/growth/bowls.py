"""Families of problems in the plane.  In each, one number says how steep its member is.

A ``Bowl`` is a function or an operator with its solution at 0.  It has a curvature up to its knee, and may have a
corner like |x|, a fall of the gradient, or a turn that makes it a rotation.  ``families_of`` lists the families that
the classes of a sum admit.  ``members`` builds one bowl for each term of the sum, within that term's L and mu.
"""

from __future__ import annotations

import enum
import math
from collections.abc import Mapping, Sequence

from verify_rates.checks._base.bowls import Bowl
from verify_rates.checks._by_runs.plane.premises import Class
from verify_rates.theory._symbolic.assumptions.classes import get_class

WITH_CORNERS = ("convex", "strongly_convex", "convex_lipschitz", "monotone")


class Family(enum.StrEnum):
    PARABOLA = "quadratics of equal curvature"
    HUBER = "Huber's function"
    CORNER = "multiples of |x|"
    ROTATION = "rotations of the plane"
    PLATEAU = "nonconvex functions with a plateau"


def families_of(kinds: Sequence[str]) -> list[tuple[Family, int]]:
    """The families besides parabolas that the classes of a sum admit, each with the number of its term."""
    families = []
    for term, kind in enumerate(kinds):
        functions = get_class(kind)
        if functions.indicator:
            continue
        if kind in WITH_CORNERS:
            families.append((Family.CORNER, term))
        elif not functions.linear:
            families.append((Family.HUBER, term))
        if not functions.values:
            families.append((Family.ROTATION, term))
        if not functions.minimiser:
            families.append((Family.PLATEAU, term))
    return families


def members(
    classes: Mapping[str, Class], family: Family, term: int, steepness: float, x0: float, slope: float
) -> dict[str, Bowl]:
    """One term is of the family, and the others are as flat as they may be.  ``slope`` limits the first one."""
    return {
        name: _member(one, family, steepness, x0, math.inf if term else slope) if number == term else _flattest(one)
        for number, (name, one) in enumerate(classes.items())
    }


def _flattest(functions: Class) -> Bowl:
    return Bowl(radius=functions.L / 2) if get_class(functions.kind).bounded else Bowl(functions.mu)


def _member(functions: Class, family: Family, steepness: float, x0: float, slope: float) -> Bowl:
    kind, L, mu = functions
    if kind == "convex_lipschitz":
        slope = min(slope, L)
    elif kind == "nonexpansive_residual":
        L = 2 - mu
    share = min(steepness, 1.0)
    match family:
        case Family.CORNER:
            return Bowl(mu, corner=steepness * x0 if math.isinf(slope) else share * slope)
        case Family.HUBER:
            return Bowl(L, knee=min(steepness * x0 / 2, slope / L), outside=mu)
        case Family.PLATEAU:
            knee = min(x0 / 4, slope / L)
            return Bowl(L, knee=knee, fall=knee * (1 - share / 2))
        case Family.ROTATION:
            return _rotation(functions, steepness)
    curvature = max(mu, steepness if kind in WITH_CORNERS else share * L)
    return Bowl(curvature, knee=math.inf if mu else slope / curvature)


def _rotation(functions: Class, steepness: float) -> Bowl:
    """An operator on the border of its class."""
    kind, L, mu = functions
    match kind:
        case "monotone":
            return Bowl(mu, turn=steepness)
        case "cocoercive" | "cocoercive_monotone":
            curvature = max(mu, L * steepness / (1 + steepness))
            return Bowl(curvature, turn=math.sqrt(curvature * (L - curvature)))
        case "nonexpansive_residual":
            angle = 2 * math.atan(steepness)
            return Bowl(mu + 2 * (1 - mu) * math.sin(angle / 2) ** 2, turn=(1 - mu) * math.sin(angle))
    return Bowl(mu, turn=min(steepness, 1.0) * math.sqrt(L**2 - mu**2))

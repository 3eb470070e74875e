"""Hard functions and operators in the plane, for each class of a claim.  One number, the steepness, selects each.

A ``Bowl`` is a function or an operator with its solution at 0.  It has a curvature up to its knee, and may have a
corner like |x|, a stretch on which the gradient falls, or a rotation.  ``admitted_bowls`` lists the kinds that the
classes of a sum admit.  ``build_bowls`` builds one bowl for each term of the sum, within that term's L and mu.

The search runs a method on them to find a run above a claimed bound.  The knee is the |x| at which the central parabola
ends, as in Huber's function, and ``outside`` is the curvature beyond it.  The steepness scales the feature of each
kind: the knee, the weight of |x|, the height of the plateau, or the rotation.
"""

import enum
import math
from collections.abc import Mapping, Sequence

from verify_rates.checks._base.plane_functions import Bowl
from verify_rates.checks._by_runs.plane.premises import Class
from verify_rates.theory._symbolic.assumptions.classes import get_class

WITH_CORNERS = ("convex", "strongly_convex", "convex_lipschitz", "monotone")  # the classes that need not be smooth


class BowlKind(enum.StrEnum):
    PARABOLA = "quadratics of equal curvature"
    HUBER = "Huber's function"
    CORNER = "multiples of |x|"
    ROTATION = "rotations of the plane"
    PLATEAU = "nonconvex functions with a plateau"


def admitted_bowls(class_names: Sequence[str]) -> list[tuple[BowlKind, int]]:
    """Return the kinds besides parabolas that the classes of a sum admit, each with the index of its term."""
    kinds = []
    for term, class_name in enumerate(class_names):
        functions = get_class(class_name)
        if functions.indicator:
            continue
        if class_name in WITH_CORNERS:
            kinds.append((BowlKind.CORNER, term))
        elif not functions.linear:
            kinds.append((BowlKind.HUBER, term))
        if not functions.values:  # a class of operators
            kinds.append((BowlKind.ROTATION, term))
        if not functions.minimiser:  # a nonconvex class
            kinds.append((BowlKind.PLATEAU, term))
    return kinds


def build_bowls(
    classes: Mapping[str, Class], kind: BowlKind, term: int, steepness: float, x0: float, max_gradient: float
) -> dict[str, Bowl]:
    """Build the terms of a sum.  The one with the index ``term`` is hard, and the others are as flat as they may be.

    ``max_gradient`` limits the gradient of the first term.
    """
    bowls = {}
    for index, (name, functions) in enumerate(classes.items()):
        if index == term:
            bowls[name] = _build_hard_bowl(functions, kind, steepness, x0, max_gradient if term == 0 else math.inf)
        else:
            bowls[name] = _build_flattest(functions)
    return bowls


def _build_flattest(functions: Class) -> Bowl:
    """Return the indicator of the largest ball for a class of bounded sets, and else the parabola with mu."""
    return Bowl(radius=functions.L / 2) if get_class(functions.kind).bounded else Bowl(functions.mu)


def _build_hard_bowl(functions: Class, kind: BowlKind, steepness: float, x0: float, max_gradient: float) -> Bowl:
    """Build a function of this kind within its class, with gradients of at most ``max_gradient``.

    The run starts at x0.
    """
    class_name, L, mu = functions
    if class_name == "convex_lipschitz":
        max_gradient = min(max_gradient, L)
    elif class_name == "nonexpansive_residual":
        L = 2 - mu  # x - T(x), for a map T with the Lipschitz constant 1 - mu
    fraction = min(steepness, 1.0)
    match kind:
        case BowlKind.CORNER:
            return Bowl(mu, corner=steepness * x0 if math.isinf(max_gradient) else fraction * max_gradient)
        case BowlKind.HUBER:
            return Bowl(L, knee=min(steepness * x0 / 2, max_gradient / L), outside=mu)
        case BowlKind.PLATEAU:
            knee = min(x0 / 4, max_gradient / L)
            return Bowl(L, knee=knee, fall=knee * (1 - fraction / 2))
        case BowlKind.ROTATION:
            return _build_rotation(functions, steepness)
    curvature = max(mu, steepness if class_name in WITH_CORNERS else fraction * L)
    return Bowl(curvature, knee=math.inf if mu else max_gradient / curvature)


def _build_rotation(functions: Class, steepness: float) -> Bowl:
    """Build the operator ``curvature*x + turn*J x`` on the border of its class, where J turns by a right angle."""
    class_name, L, mu = functions
    match class_name:
        case "monotone":
            return Bowl(mu, turn=steepness)
        case "cocoercive" | "cocoercive_monotone":  # curvature^2 + turn^2 = L*curvature
            curvature = max(mu, L * steepness / (1 + steepness))
            return Bowl(curvature, turn=math.sqrt(curvature * (L - curvature)))
        case "nonexpansive_residual":  # x - (1 - mu) R x, with a rotation R
            angle = 2 * math.atan(steepness)
            return Bowl(mu + 2 * (1 - mu) * math.sin(angle / 2) ** 2, turn=(1 - mu) * math.sin(angle))
    return Bowl(mu, turn=min(steepness, 1.0) * math.sqrt(L**2 - mu**2))  # curvature^2 + turn^2 <= L^2

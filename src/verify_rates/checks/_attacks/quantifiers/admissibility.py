"""Whether a choice meets its conditions wherever the claim applies.

The search skips all parameters at which a condition fails.  So a choice that broke its own conditions at the hard
parameters would pass unseen.  ``is_allowed`` tests them at seeded random values, over many powers of ten.

A choice gives a formula, such as gamma = 1/(L*sqrt(N)), for each value that a theorem says exists.  If the theorem asks
for gamma <= 1/(L*H), this choice is not allowed, since it fails when H > sqrt(N).  The premises are the conditions that
do not involve a chosen value.
"""

import random
from collections.abc import Collection, Mapping

from verify_rates.checks._attacks.growth.formulas import symbols_used_by
from verify_rates.checks._attacks.quantifiers.choices import Choice, conditions_of_choices, is_whole, with_choice
from verify_rates.checks._base.arithmetic import (
    NO_VALUE,
    NoLetter,
    comparisons,
    formula,
    hides_a_constant,
    names_in,
    truth_of,
)
from verify_rates.checks._base.records import Numbers
from verify_rates.theory._notation.paper_notation import quantifiers_in
from verify_rates.theory._notation.printed_theorem import ACCURACY, LARGE
from verify_rates.theory._notation.worker_constants import SHARE
from verify_rates.theory.claims import Claim

POINTS = 600
FEWEST_POINTS = 20  # a premise that leaves fewer, as an equation does, is ignored; that only makes the test stricter
DECADES = (0.5, 2, 8)  # by which the symbols of a point differ from 1
FAR = 1e40  # the factor of a symbol in a limit


def is_allowed(claim: Claim, choice: Choice) -> bool:
    """Return whether a choice meets its conditions at all sampled parameters that meet the claim's premises.

    It does not if the conditions contradict each other at some of them.
    """
    conditions = conditions_of_choices(claim)
    if not conditions:
        return True
    lets = with_choice(claim, choice).lets
    premises = [text for text in comparisons(claim.when) if symbols_used_by(claim, [text]).isdisjoint(claim.exists)]
    premises = [text for text in premises if not hides_a_constant(text)]
    names = {"L", "N"}.union(*map(names_in, (*conditions, *premises, *lets.values())))
    draws = random.Random(0)
    points = [_add_definitions(_draw_point(claim, names - choice.keys(), draws), lets) for _ in range(POINTS)]
    for premise in premises:
        inside = [point for point in points if truth_of(premise, point)]
        points = inside if len(inside) >= FEWEST_POINTS else points
    return all(truth_of(text, point) is not False for point in points for text in conditions)


def _draw_point(claim: Claim, names: Collection[str], draws: random.Random) -> Numbers:
    """Draw a value for each symbol in its usual range.  One that need only be large or small enough lies far out."""
    decades = draws.choice(DECADES)
    point: Numbers = {}
    for name in sorted(names):
        large = 10 ** draws.uniform(0, decades)
        if name in ("N", "n", "d", "kappa") or is_whole(claim, name):
            point[name] = round(large)
        elif name in ("t", "tau"):
            point[name] = round(large) - 1
        elif name in ("delta", "p", SHARE):
            point[name] = 1 / large
        elif name in ("rho", "beta"):
            point[name] = 1 - 1 / large
        else:
            point[name] = large ** draws.choice((-1, 1))
    point["mu"] = point["L"] / point.get("kappa", 10 ** draws.uniform(0, decades))
    for name, way in quantifiers_in(claim.letters).limits.items():
        factor = FAR**2 if name in ("N", ACCURACY) else FAR
        point[name] = point.get(name, 1) * (factor if way == LARGE else 1 / factor)
    return point


def _add_definitions(point: Numbers, lets: Mapping[str, str]) -> Numbers:
    """Add the values of the definitions to the point.  A definition without a value leaves its symbol without one."""
    for name, text in lets.items():
        try:
            point[name] = formula(text)(point)
        except (NoLetter, *NO_VALUE):
            point.pop(name, None)
    return point

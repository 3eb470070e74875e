"""Find basis vectors that may be 0 without any loss.

Adding ``<t, x>`` to one function and taking it from another often changes neither the run nor the measure.  The program
then has solutions of every size, and a solver loses time and digits.  We find all such directions exactly, and we drop
one basis vector for each.
"""

from fractions import Fraction
from functools import cache
from typing import NamedTuple

import numpy as np

from verify_rates.theory._symbolic.assumptions.classes import FunctionClass
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import (
    DEVIATION,
    MEAN,
    ONE,
    Coefficients,
    Form,
    Vec,
    apart,
    transposed,
)


class _Tilt(NamedTuple):
    """A change t of a function's first gradient adds ``<t, offset>`` to its value at a later point."""

    first_gradient: Vec
    offset: Vec


@cache
def _allows_tilts(functions: FunctionClass) -> bool:
    """Whether the inequalities of a class stay the same when ``<t, x>`` is added to the function."""
    x = np.array([[0, 0, 0], [1, 0, 0]])  # two points, over dx, dg and t
    g = np.array([[0, 0, 1], [0, 1, 1]])
    for sign, products in functions.pairs(x, g, 0, 0.5):
        factor_of_t = sign * x[1] + sum(u[1, 2] * v[1] + v[1, 2] * u[1] for u, v in products)
        if np.any(factor_of_t):
            return False
    return functions.at_minimiser is None


def idle_vectors(world: PepWorld, aim: Form) -> tuple[frozenset[int], ...]:
    """The means and the deviations that can be dropped."""
    fixed = [v for pair in (*world.mixed, *world.linear) for v in pair]
    fixed += [Vec({k: ONE}) for k in world.minimiser.mean]
    tilts: dict[int, _Tilt] = {}  # by the number of the value
    for part in world.parts.values():
        if not part.points:
            continue
        first = part.points[0]
        for point in part.points:
            offset = apart(point.x, first.x)
            fixed += [offset, point.h - first.h if _allows_tilts(part.functions) else point.h]
            tilts |= dict.fromkeys(point.v.f, _Tilt(first.h, offset))
        for minorant in part.minorants:
            tilts |= dict.fromkeys(minorant.f.f, _Tilt(first.h, apart(minorant.x, first.x)))
    return tuple(_idle(world, side, fixed, tilts, [aim, *world.forms]) for side in (MEAN, DEVIATION))


def _idle(world: PepWorld, side: int, fixed: list[Vec], tilts: dict[int, _Tilt], forms: list[Form]) -> frozenset[int]:
    """One basis vector for each direction that changes no fixed vector and no form."""

    def row_of(v: Vec) -> Coefficients:
        return world.reduced(v).sides[side]

    def derivative(form: Form, direction: Vec) -> Coefficients:
        products = [(2 * c, v, v) for c, v in form.squares]
        products += [(c, *tilts[k]) for k, c in form.f.items() if k in tilts]
        total = Vec()
        for c, moved, partner in products:
            share = _along(row_of(moved), direction)
            if share:
                total += Vec(row_of(partner)) * (c * share)
        return total.mean

    units = world.mean_units if side == MEAN else world.dev_units
    random = {k for k, origin in world.past.origins[side].items() if origin.seen.own}  # a tilt is not random
    # Each direction is 1 at its own basis vector, and 0 at those of the others.
    directions = {k: Vec({k: ONE}) for k in range(len(units)) if k not in random}
    for row in sorted(map(row_of, fixed), key=len):
        _eliminate(directions, row, units)
    for form in forms:
        numbers = list(directions)
        for column in transposed([derivative(form, direction) for direction in directions.values()]):
            _eliminate(directions, {numbers[i]: c for i, c in column.items()}, units)
    return frozenset(directions)


def _along(row: Coefficients, direction: Vec) -> Fraction | int:
    return sum([row[k] if c is ONE else row[k] * c for k, c in direction.mean.items() if k in row])


def _eliminate(directions: dict[int, Vec], row: Coefficients, units: list[float]) -> None:
    """Keep the combinations of the directions on which the row vanishes."""
    effects = {k: _along(row, direction) for k, direction in directions.items()}
    effects = {k: effect for k, effect in effects.items() if effect}
    if not effects:
        return
    _, pivot = max((abs(float(effect)) * units[k], k) for k, effect in effects.items())
    pivot_direction = directions.pop(pivot)
    pivot_effect = effects.pop(pivot)
    for k, effect in effects.items():
        directions[k] -= pivot_direction * (effect / pivot_effect)

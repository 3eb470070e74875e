"""The best of the values that a claim says exist, such as a step size, at given constants.

For each value an opponent picks the worst problem that it knows, and the best value has the lowest ratio there.  The
ratio is measured/bound or, if the bound has unknown constants, the least constant that covers the run.  ``swept`` tries
a logarithmic grid that reaches far beyond all scales of the problem, with the ends that the conditions leave.  It then
refines the grid around the best value.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass, field

import numpy as np

from verify_rates.checks._attacks.points.domain import last
from verify_rates.checks._attacks.quantified.choices import is_whole
from verify_rates.checks._attacks.quantified.opponent import MOST_WORK, Attempt, Opponent, Spent
from verify_rates.checks._base.records import Numbers
from verify_rates.theory._letters.own import quantifiers_in
from verify_rates.theory._letters.printed import LARGEST_COUNT_CONSTANT

BEYOND = 3  # decades beyond the scales of the constants
A_DECADE, A_DECADE_OF_AN_ORDER = 3, 1  # values
ZOOMS = (3.2, 1.8, 1.35, 1.16, 1.08, 1.04)  # factors around the best value; an order needs the first two
SMALL_COUNTS = range(9)
MOST_VALUES = 400
DIGITS = 3


@dataclass
class Sweep:
    """``best`` is the worst problem at the values ``at``.  All others that were ``tried`` have one as bad."""

    constants: Numbers
    best: Attempt = field(default_factory=lambda: Attempt(math.inf))
    at: Numbers = field(default_factory=dict)
    tried: list[Numbers] = field(default_factory=list)

    @property
    def ratio(self) -> float:
        """0 if no value is allowed."""
        return self.best.ratio if self.tried else 0.0


def swept(opponent: Opponent, constants: Numbers, least: float = 0.0) -> Sweep:
    """It ends at a value whose ratio is below ``least``.  Raises Spent if there are too many values."""
    claim = opponent.claim
    sweep = Sweep(constants)

    def is_better(values: Numbers) -> bool:
        if sweep.best.ratio < least or values in sweep.tried or not opponent.allows(constants | values):
            return False
        sweep.tried.append(values)
        attempt = opponent.worst(constants | values, sweep.best.ratio)
        if attempt.ratio >= sweep.best.ratio:
            return False
        sweep.best, sweep.at = attempt, values
        return True

    grid = list(itertools.islice(_grid(opponent, constants, list(claim.exists)), MOST_VALUES + 1))
    if len(grid) > min(MOST_VALUES, (MOST_WORK - opponent.work) // opponent.work_of_a_run):
        raise Spent
    for values in _coarse_first(grid):
        is_better(values)
    orders = quantifiers_in(claim.letters).orders  # beyond its grid, such a constant would make up for a power of N
    ends = {name: (min(own), max(own)) for name in orders if (own := [values[name] for values in grid])}

    def is_inside(values: Numbers) -> bool:
        return all(low <= values[name] <= high for name, (low, high) in ends.items())

    for factor in ZOOMS[: 2 if claim.unknown_constants else None]:
        while sweep.at and any(map(is_better, filter(is_inside, _around(opponent, sweep.at, factor)))):
            pass
    return sweep


def _coarse_first(grid: list[Numbers]) -> Iterator[Numbers]:
    """An early good value lets the opponent stop at its first problem for all the others."""
    strides = (2**power for power in reversed(range(len(grid).bit_length())))
    return (grid[place] for stride in strides for place in range(len(grid) - 1, -1, -stride))


def _grid(opponent: Opponent, values: Numbers, names: list[str]) -> Iterator[Numbers]:
    if not names:
        yield {}
        return
    name, *others = names
    for value in _allowed(opponent, values, name):
        yield from ({name: value} | rest for rest in _grid(opponent, values | {name: value}, others))


def _allowed(opponent: Opponent, known: Numbers, name: str) -> list[float]:
    """With the ends of the range that the conditions leave."""

    def allows(value: float) -> bool:
        return opponent.allows(known | {name: value})

    whole = is_whole(opponent.claim, name)
    fine = _values(opponent, known, name, 4 * A_DECADE)
    values = _values(opponent, known, name, A_DECADE_OF_AN_ORDER if opponent.claim.unknown_constants else A_DECADE)
    for one, other in itertools.pairwise(fine):
        if allows(one) != allows(other):
            inside, outside = (one, other) if allows(one) else (other, one)
            values.append(last(allows, inside, outside, whole, DIGITS))
    return sorted(filter(allows, set(values)))


def _values(opponent: Opponent, known: Numbers, name: str, a_decade: int) -> list[float]:
    claim = opponent.claim
    if isinstance(listed := claim.domain.get(name), list):
        return sorted(listed)
    constants = {other: value for other, value in known.items() if other not in (*claim.exists, "N", "accuracy")}
    sizes = (min(value, 1 - value) if 0 < value < 1 else abs(value) for value in constants.values())
    decades = BEYOND + sum(abs(math.log10(size)) for size in sizes if size)
    steps = opponent.defined(dict.fromkeys(claim.exists, 1) | {"c_steps": LARGEST_COUNT_CONSTANT} | known).get("N", 1)
    of_the_run = 0 if name in quantifiers_in(claim.letters).orders else math.log10(steps)
    low, high = -math.ceil(decades + of_the_run), math.ceil(decades + of_the_run * (name != "gamma"))
    powers = [_rounded(10.0**power) for power in np.arange(low * a_decade, high * a_decade + 1) / a_decade]
    if is_whole(claim, name):
        values: set[float] = {*SMALL_COUNTS, *(round(power) for power in powers if 1 < power <= steps)}
    elif name in ("gamma", "c_steps", *quantifiers_in(claim.letters).orders):
        values = set(powers)
    else:
        values = {0.0, *powers, *(1 - power for power in powers if 1e-15 < power < 0.5)}
    least, most = claim.domain.get(name, (name in ("H", "B", "sampled"), math.inf))
    return sorted(value for value in values if least <= value <= most)


def _around(opponent: Opponent, values: Numbers, factor: float) -> Iterator[Numbers]:
    """Each value moves up, moves down or stays."""
    options = [_neighbours(opponent, name, value, factor) for name, value in values.items()]
    return (dict(zip(values, moved, strict=True)) for moved in itertools.product(*options))


def _neighbours(opponent: Opponent, name: str, value: float, factor: float) -> list[float]:
    if name in opponent.claim.domain:
        return [value]
    if is_whole(opponent.claim, name):
        return [value, math.ceil(value * factor), max(math.floor(value / factor), min(value, 1))]
    if 0.9 <= value < 1 and name != "gamma":
        return [value, 1 - _rounded((1 - value) * factor), 1 - _rounded((1 - value) / factor)]
    return [value, _rounded(value * factor), _rounded(value / factor)]


def _rounded(value: float) -> float:
    return float(f"{value:.{DIGITS}g}")

"""The best of the values that a claim says exist, such as a step size, at given constants.

For each value an adversary picks the worst problem that it knows, and the best value has the lowest ratio there.  The
ratio is measured/bound or, if the bound has unknown constants, the least constant that covers the run.
``sweep_values`` tries a logarithmic grid that reaches far beyond all scales of the problem, with the ends that the
conditions leave.  It then refines the grid around the best value.

A value that was not tried may still do better.  ``possible_gain`` says by how much: near its minimum the logarithm of
the ratio is about convex, so it lies above the line through any two neighbouring values, beyond those two.

If even the best value lies above the bound, then "there is a step size for which the bound holds" is false.  The
constants are what the theorem cannot choose, such as L, sigma2 and N.  An order is a bound with unknown constants, and
``c_steps`` is the constant that O(...) hides in a count of steps.
"""

import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass, field

import numpy as np

from verify_rates.checks._attacks.growth.unbounded_growth import UNCOVERED
from verify_rates.checks._attacks.points.domain import last
from verify_rates.checks._attacks.quantifiers.adversary import MOST_WORK, Adversary, Attempt, Spent
from verify_rates.checks._attacks.quantifiers.choices import is_whole
from verify_rates.checks._base.records import Numbers
from verify_rates.theory._notation.paper_notation import quantifiers_in
from verify_rates.theory._notation.printed_theorem import LARGEST_COUNT_CONSTANT

BEYOND = 3  # decades beyond the scales of the constants
PER_DECADE, PER_DECADE_OF_AN_ORDER = 3, 1  # values of the grid in each power of ten
ZOOMS = (3.2, 1.8, 1.35, 1.16, 1.08, 1.04)  # factors around the best value; an order needs the first two
STEEPER = 2  # a safety factor on the slope of the line through two values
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


def sweep_values(adversary: Adversary, constants: Numbers, least: float = 0.0) -> Sweep:
    """Find the allowed values whose worst problem has the lowest ratio.

    It ends at a value whose ratio is below ``least``.  Raises Spent if there are too many values.
    """
    claim = adversary.claim
    sweep = Sweep(constants)

    def try_values(values: Numbers) -> bool:
        """Let the adversary answer these values.  Return whether they are the best so far."""
        if sweep.best.ratio < least or values in sweep.tried or not adversary.allows(constants | values):
            return False
        sweep.tried.append(values)
        attempt = adversary.worst(constants | values, sweep.best.ratio)
        if attempt.ratio >= sweep.best.ratio:
            return False
        sweep.best, sweep.at = attempt, values
        return True

    grid = list(itertools.islice(_grid(adversary, constants, list(claim.exists)), MOST_VALUES + 1))
    if len(grid) > min(MOST_VALUES, (MOST_WORK - adversary.work) // adversary.work_of_a_run):
        raise Spent
    for values in _coarse_first(grid):
        try_values(values)
    orders = quantifiers_in(claim.letters).orders  # beyond its grid, such a constant would make up for a power of N
    ends = {name: (min(own), max(own)) for name in orders if (own := [values[name] for values in grid])}

    def is_inside(values: Numbers) -> bool:
        return all(low <= values[name] <= high for name, (low, high) in ends.items())

    # Refine the grid: at each scale, move to a better neighbour for as long as there is one.
    for factor in _zooms(adversary):
        while sweep.at and any(map(try_values, filter(is_inside, _around(adversary, sweep.at, factor)))):
            pass
    return sweep


def _zooms(adversary: Adversary) -> tuple[float, ...]:
    return ZOOMS[: 2 if adversary.claim.unknown_constants else None]


def possible_gain(adversary: Adversary, sweep: Sweep, enough: float) -> float:
    """Return the factor by which an untried value may beat the best one.  Any estimate below ``enough`` will do."""
    if any(_is_at_an_open_end(adversary, sweep, name) for name in sweep.at):
        return math.inf
    names = [name for name, value in sweep.at.items() if value and _is_continuous(adversary, name)]
    total = 1.0
    for name in names:
        room = math.inf
        for side in (2, 1):  # smaller values first, since larger ones may diverge
            if room > enough ** (1 / len(names)):
                room = min(room, _gain_on_one_side(adversary, sweep, name, side))
        total *= room
    return total


def _is_continuous(adversary: Adversary, name: str) -> bool:
    return not (is_whole(adversary.claim, name) or isinstance(adversary.claim.domain.get(name), list))


def _is_at_an_open_end(adversary: Adversary, sweep: Sweep, name: str) -> bool:
    """Whether the claim allows values beyond the best one, and none of them was tried."""
    value = sweep.at[name]
    if name == "c_steps":  # its limit is ours
        return value * _zooms(adversary)[-1] > LARGEST_COUNT_CONSTANT
    if not _is_continuous(adversary, name):
        return False
    tried = [values[name] for values in sweep.tried]
    beyond = [one for one in _neighbours(adversary, name, value, ZOOMS[0]) if not min(tried) <= one <= max(tried)]
    past_the_best = [one for one in beyond if value == (max(tried) if one > value else min(tried))]
    return any(adversary.allows(sweep.constants | sweep.at | {name: one}) for one in past_the_best)


def _gain_on_one_side(adversary: Adversary, sweep: Sweep, name: str, side: int) -> float:
    """Estimate that factor from the next two values on one side.  Where a ratio is cut off, errors tell the slope."""
    step = _zooms(adversary)[-1]
    attempts = [sweep.best]
    for factor in (step, step**2):
        moved = _neighbours(adversary, name, sweep.at[name], factor)[side]
        values = sweep.constants | sweep.at | {name: moved}
        if moved == sweep.at[name] or not adversary.allows(values):
            return math.inf
        attempts.append(adversary.worst(values))
    sizes = [attempt.ratio for attempt in attempts]
    if max(sizes) >= UNCOVERED:
        sizes = [attempt.check.lower if attempt.check else 0.0 for attempt in attempts]
    if not all(0 < size < math.inf for size in sizes):
        return math.inf
    best, near, far = map(math.log, sizes)
    # Extend the line through (best, near) beyond the best value, and that through (near, far) back to it.
    fall = max(0, STEEPER * (near - best), STEEPER * (far - near) - (near - best))
    return math.exp(fall) if fall < math.log(UNCOVERED) else math.inf


def _coarse_first(grid: list[Numbers]) -> Iterator[Numbers]:
    """Yield the grid from coarse to fine.  After a good value, the adversary can stop early for all the others."""
    strides = (2**power for power in reversed(range(len(grid).bit_length())))
    return (grid[index] for stride in strides for index in range(len(grid) - 1, -1, -stride))


def _grid(adversary: Adversary, values: Numbers, names: list[str]) -> Iterator[Numbers]:
    """Yield all combinations of allowed values.  The range of each name may depend on the values before it."""
    if not names:
        yield {}
        return
    name, *others = names
    for value in _allowed_values(adversary, values, name):
        yield from ({name: value} | rest for rest in _grid(adversary, values | {name: value}, others))


def _allowed_values(adversary: Adversary, known: Numbers, name: str) -> list[float]:
    """Return the grid's allowed values, and the ends of the range that the conditions leave."""

    def allows(value: float) -> bool:
        return adversary.allows(known | {name: value})

    whole = is_whole(adversary.claim, name)
    fine = _log_grid(adversary, known, name, 4 * PER_DECADE)
    values = _log_grid(
        adversary, known, name, PER_DECADE_OF_AN_ORDER if adversary.claim.unknown_constants else PER_DECADE
    )
    for one, other in itertools.pairwise(fine):
        if allows(one) != allows(other):
            inside, outside = (one, other) if allows(one) else (other, one)
            values.append(last(allows, inside, outside, whole, digits=DIGITS))
    return sorted(filter(allows, set(values)))


def _log_grid(adversary: Adversary, known: Numbers, name: str, per_decade: int) -> list[float]:
    """Return a logarithmic grid with ``per_decade`` values for each power of ten."""
    claim = adversary.claim
    if isinstance(listed := claim.domain.get(name), list):
        return sorted(listed)
    constants = {other: value for other, value in known.items() if other not in (*claim.exists, "N", "accuracy")}
    sizes = (min(value, 1 - value) if 0 < value < 1 else abs(value) for value in constants.values())
    # The best value is about a product of the constants, so their sizes add up to its reach.
    decades = BEYOND + sum(abs(math.log10(size)) for size in sizes if size)
    steps = adversary.with_definitions(
        dict.fromkeys(claim.exists, 1) | {"c_steps": LARGEST_COUNT_CONSTANT} | known
    ).get("N", 1)
    of_the_run = 0 if name in quantifiers_in(claim.letters).orders else math.log10(steps)
    low, high = -math.ceil(decades + of_the_run), math.ceil(decades + of_the_run * (name != "gamma"))
    powers = [_round(10.0**power) for power in np.arange(low * per_decade, high * per_decade + 1) / per_decade]
    if is_whole(claim, name):
        values: set[float] = {*SMALL_COUNTS, *(round(power) for power in powers if 1 < power <= steps)}
    elif name in ("gamma", "c_steps", *quantifiers_in(claim.letters).orders):
        values = set(powers)
    else:
        # It may be a momentum, for which the distance from 1 counts.
        values = {0.0, *powers, *(1 - power for power in powers if 1e-15 < power < 0.5)}
    least, most = claim.domain.get(name, (name in ("H", "B", "sampled"), math.inf))
    return sorted(value for value in values if least <= value <= most)


def _around(adversary: Adversary, values: Numbers, factor: float) -> Iterator[Numbers]:
    """Yield all combinations in which each value moves up by the factor, moves down, or stays."""
    options = [dict.fromkeys(_neighbours(adversary, name, value, factor)) for name, value in values.items()]
    return (dict(zip(values, moved, strict=True)) for moved in itertools.product(*options))


def _neighbours(adversary: Adversary, name: str, value: float, factor: float) -> list[float]:
    """Return the value, the next one upwards or away from 1, and the next on the other side, all in the domain."""
    domain = adversary.claim.domain.get(name, (0, math.inf))
    if isinstance(domain, list):
        return [value] * 3
    return [one if domain[0] <= one <= domain[1] else value for one in _move_both_ways(adversary, name, value, factor)]


def _move_both_ways(adversary: Adversary, name: str, value: float, factor: float) -> list[float]:
    if is_whole(adversary.claim, name):
        return [value, math.ceil(value * factor), max(math.floor(value / factor), min(value, 1))]
    if 0.9 <= value < 1 and name != "gamma":
        return [value, 1 - _round((1 - value) * factor), 1 - _round((1 - value) / factor)]
    return [value, _round(value * factor), _round(value / factor)]


def _round(value: float) -> float:
    return float(f"{value:.{DIGITS}g}")

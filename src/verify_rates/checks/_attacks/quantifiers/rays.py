"""Whether a counterexample survives every choice of the values that exist, and every limit.

A sweep tries a grid of the values that the claim says exist, such as step sizes, and an adversary picks the worst
problem for each.  The sweep's ratio is that of the best value.  The ratio is measured/bound or, if the bound has
unknown constants, the least constant that covers the run.

``refute_every_value`` needs one sweep above the bound or, with unknown constants, a ratio that keeps growing along a
ray: at ever larger N, or at ever higher powers of all constants.  A limit such as "N large enough" may begin anywhere,
so ``stays_bad_in_the_limit`` asks that the run stay as bad over many more powers of ten.

The constants are what the theorem cannot choose, such as L, sigma2 and N.  A ratio is cut off at ``UNCOVERED``, where
it counts as infinite.
"""

import itertools
import math
from collections.abc import Iterator, Mapping

from verify_rates.checks._attacks.growth.needed_constant import TOO_LARGE
from verify_rates.checks._attacks.growth.unbounded_growth import UNCOVERED
from verify_rates.checks._attacks.quantifiers.adversary import SQUARES, Adversary
from verify_rates.checks._attacks.quantifiers.choices import is_whole
from verify_rates.checks._attacks.quantifiers.sweep import Sweep, possible_gain, sweep_values
from verify_rates.checks._base.records import Numbers
from verify_rates.theory._notation.printed_theorem import ACCURACY, LARGE, SMALL

MARGIN, MARGIN_OF_SEVERAL = 1.05, 1.5  # of measured/bound, beyond what a value between two of a sweep may gain
# The largest gain of an untried value that still lets an order be refuted, and the same where the ratio is cut off.
ROOM_OF_AN_ORDER, ROOM_IF_CUT_OFF = 100, 2  # a gain is larger only if the value stands in an exponent
GROWTH = 3  # of the constant from one point of a ray to the next, at least
FACTORS = (10**4, 10**8, 10**16, 10**24)  # of N along a ray
POWERS = (1.5, 2.25, 3.4)  # of all constants along a ray
FAR = (10**10, 10**20)  # the factors of a symbol in a limit
LONGER = (0, 1, 2, 4)  # the powers of that factor by which N grows meanwhile, since short steps take long
RETAINED = 0.1  # the fraction of its ratio that a run keeps between these; hidden logarithms take less
MOST_DOUBLINGS = 200  # of N, until it meets the conditions
HARD_NEAR_ONE = ("rho", "beta", "theta")


def threshold(adversary: Adversary) -> float:
    """Return the ratio that refutes."""
    if adversary.claim.unknown_constants:
        return MARGIN * TOO_LARGE
    return MARGIN if len(adversary.claim.exists) < 2 else MARGIN_OF_SEVERAL


def covers_untried_values(adversary: Adversary, sweep: Sweep) -> bool:
    """Whether a sweep above the threshold leaves no room for a good value between or beyond those that it tried."""
    if adversary.claim.unknown_constants:
        allowed: float = ROOM_OF_AN_ORDER
    else:
        allowed = ROOM_IF_CUT_OFF if sweep.ratio >= UNCOVERED else sweep.ratio / threshold(adversary)
    return sweep.ratio >= threshold(adversary) and possible_gain(adversary, sweep, allowed) <= allowed


def refute_every_value(adversary: Adversary, constants: Numbers) -> list[Sweep]:
    """Return the sweeps that show that no choice works, with the counterexample in the last one; else nothing."""
    if adversary.claim.unknown_constants:
        return _find_growing_sweeps(adversary, constants)
    # With known constants, one sweep above the bound is enough: here, or a little further along a ray.
    rays = (itertools.islice(ray(adversary, constants), 2) for ray in (_ray_of_powers, _ray_of_longer_runs))
    for point in itertools.chain([constants], *rays):
        sweep = sweep_values(adversary, point, threshold(adversary))
        if covers_untried_values(adversary, sweep):
            return [sweep]
    return []


def _find_growing_sweeps(adversary: Adversary, constants: Numbers) -> list[Sweep]:
    """Return three or more sweeps along a ray, on which even the best value needs an ever larger constant."""
    first = sweep_values(adversary, constants, GROWTH)
    if first.ratio < GROWTH:
        return []
    for ray in (_ray_of_longer_runs(adversary, constants), _ray_of_powers(adversary, constants)):
        sweeps = [first]
        for further in ray:
            wanted = min(GROWTH * sweeps[-1].ratio, UNCOVERED)
            sweeps.append(sweep_values(adversary, further, wanted))
            if sweeps[-1].ratio < wanted:
                break
            if len(sweeps) > 2 and covers_untried_values(adversary, sweeps[-1]):
                return sweeps
    return []


def stays_bad_in_the_limit(adversary: Adversary, constants: Numbers, limits: Mapping[str, str]) -> bool:
    """Return whether the run stays as bad when the symbols move far into their limits."""
    # A threshold such as "N large enough" may divide by any constant, so none of them may be 0.
    zeros = [name for name, value in constants.items() if name in (*SQUARES, *adversary.claim.assume) and not value]
    for name in zeros:
        if adversary.allows(positive := constants | {name: 1.0}):
            constants = positive

    least = threshold(adversary)
    for factor in FAR:
        moved = _move_into_limits(adversary, constants, limits, factor)
        is_n_free = "N" in constants and "N" not in limits
        runs = [_lengthen_run(adversary, moved, factor**power) for power in (LONGER if is_n_free else (0,))]
        sweeps = [sweep_values(adversary, run, least) for run in runs if run]
        worst = max(sweeps, key=lambda sweep: sweep.ratio, default=None)
        if worst is None or worst.ratio < least or not covers_untried_values(adversary, worst):
            return False
        least = max(least, RETAINED * worst.ratio)
    return True


def _move_into_limits(adversary: Adversary, constants: Numbers, limits: Mapping[str, str], factor: int) -> Numbers:
    """Move the symbols into their limits by this factor.  Beside another one, N moves by its square."""
    moved = dict(constants)
    for name in limits.keys() & constants.keys():
        own = factor ** (2 if name == "N" and len(limits) > 1 else 1)
        if limits[name] == LARGE:
            moved[name] *= own
        elif is_whole(adversary.claim, name):
            moved[name] = 1
        else:
            moved[name] /= math.sqrt(own) if name == ACCURACY else own
    return moved


def _lengthen_run(adversary: Adversary, constants: Numbers, factor: int = 1) -> Numbers | None:
    """Multiply N by the factor, and double it until the conditions hold; None if they never do."""
    if "N" not in constants:
        return dict(constants) if adversary.allows(constants) else None
    for doublings in range(MOST_DOUBLINGS):
        longer = constants | {"N": int(constants["N"]) * factor * 2**doublings}
        if adversary.allows(longer):
            return longer
    return None


def _ray_of_longer_runs(adversary: Adversary, constants: Numbers) -> Iterator[Numbers]:
    """Yield the constants with ever more steps or, for a count of steps, with an ever smaller accuracy."""
    limit = {ACCURACY: SMALL} if ACCURACY in constants else {"N": LARGE}
    further = (_lengthen_run(adversary, _move_into_limits(adversary, constants, limit, factor)) for factor in FACTORS)
    return filter(None, further)


def _ray_of_powers(adversary: Adversary, constants: Numbers) -> Iterator[Numbers]:
    """Yield ever higher powers of the constants.

    Errors and bounds are about products of powers, so this keeps their trend.  What the claim limits stays.
    """
    for power in POWERS:
        wanted = {name: _raise_constant(name, value, power) for name, value in constants.items()}
        if constants.keys() >= {"N", ACCURACY}:  # the count sets N, and further steps would only help the method
            wanted["N"] = constants["N"]
        moved = _lengthen_run(adversary, _round_to_whole_rounds(wanted))
        if moved is None:  # the conditions forbid some of these, so raise one constant at a time
            moved = constants
            for name in sorted(wanted, key=lambda name: name != "N"):
                moved = _lengthen_run(adversary, _round_to_whole_rounds(moved | {name: wanted[name]})) or moved
        yield moved


def _raise_constant(name: str, value: float, power: float) -> float:
    """Raise a constant to a power, with two digits.  For a momentum and the like, its distance from 1 is raised."""
    if name in HARD_NEAR_ONE and 0 < value < 1:
        return 1 - max(float(f"{(1 - value) ** power:.2g}"), 1e-14)
    further = math.copysign(float(f"{min(abs(value) ** power, 1e100):.2g}"), value)
    is_count = isinstance(value, int) or name in ("N", "n", "H", "sampled", "tau")
    return round(further) if is_count else further


def _round_to_whole_rounds(constants: Numbers) -> Numbers:
    if not constants.keys() >= {"N", "H"}:
        return constants
    rounds = round(float(f"{constants['N'] / constants['H']:.2g}"))
    return constants | {"N": int(constants["H"]) * max(rounds, 1)}

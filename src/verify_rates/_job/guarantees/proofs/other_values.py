"""The declared values at which a bound is sought, if a method has none at its defaults.

Theory may suggest a value, as 1/(1 + omega) for DIANA's memory.  Beyond that, the failure gives the direction.  A floor
falls if the method averages over more steps, and a smaller weight makes a memory stable.  A momentum that shares its
memory with error feedback loses a part of the gradients, which vanishes only at one end of its range.
"""

import math
from collections.abc import Collection, Mapping
from decimal import ROUND_FLOOR
from typing import cast

from verify_rates._job.guarantees.assumptions import DIGITS, _compressors_of
from verify_rates._support.significant_digits import round_to_digits, round_towards
from verify_rates.errors import whole
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._hyper.open_values import open_values, tied_value
from verify_rates.solvers._tunable import Tunable

LEAST_MOVE = 5  # the factor by which a weight, or 1 - momentum, changes
LONG_MEMORY = 0.99  # a momentum from which on far larger learning rates are worth their solves
ROOM = 2  # a floor is aimed at the target over this


def open_tunables(setup: Setup, open_names: Collection[str]) -> dict[str, Tunable]:
    given = setup.hyper.keys() - set(open_names)
    return open_values(setup.method, setup.method.hypers(**setup.hyper), given)


def suggested_values(setup: Setup, tunables: Mapping[str, Tunable]) -> dict[str, float]:
    """Return the values that theory suggests, where the run has others."""
    if all(one.suggested is None for one in tunables.values()):
        return {}
    n, compressors = setup.problem.n, _compressors_of(setup)
    constants = compressors[0].constants(setup.problem.d) if compressors else {}
    share = whole(setup.options.get("sampled") or n, "sampled", 1) / n
    values = {
        name: _within(one, round_towards(tied_value(one.suggested, constants, share), DIGITS, ROUND_FLOOR))
        for name, one in tunables.items()
        if one.suggested is not None
    }
    return _changes(setup, values)


def safer_values(setup: Setup, tunables: Mapping[str, Tunable], excess: float | None) -> dict[str, float]:
    """Return the next values to try.  ``excess`` is the lowest floor over the target; None if nothing was proved."""
    move = max(LEAST_MOVE, math.sqrt(ROOM * (excess or 0)))  # a floor seldom falls faster than the square
    values = {}
    for name, one in tunables.items():
        value = cast(float, setup.hyper[name])
        is_weight = one.low > 0 and one.high <= 1  # of what is new, as in m = (1 - eta) m + eta g
        if is_weight and not one.scales_step:
            values[name] = _within(one, round_to_digits(value / move, 1))
        elif _is_momentum(one) and excess and not one.scales_step:
            values[name] = _within(one, round(1 - round_to_digits((1 - value) / move, 1), DIGITS))
    return _changes(setup, values)


def lossless_momenta(setup: Setup, tunables: Mapping[str, Tunable]) -> dict[str, float]:
    """Return the ends of the momenta's ranges at which a compressed method comes closest to plain error feedback.

    That is 0 for ``u = beta u + g``, as in DGC, and the top for ``m = beta m + (1 - beta) g``, as in DeMo.
    """
    momenta = {name: one for name, one in tunables.items() if _is_momentum(one)}
    return _changes(setup, {name: float(one.low if one.scales_step else one.high) for name, one in momenta.items()})


def least_gradient_share(setup: Setup) -> float:
    """Return the share of a gradient that a step may be left with.  DeMo sends only 1 - beta times each gradient."""
    declared = setup.method.tuned.items() if setup.compressor else ()
    decays = [cast(float, setup.hyper[name]) for name, one in declared if _is_momentum(one) and not one.scales_step]
    return min((1 - decay for decay in decays if LONG_MEMORY <= decay < 1), default=1.0)


def _is_momentum(tunable: Tunable) -> bool:
    return tunable.low == 0 and tunable.high < 1


def _within(tunable: Tunable, value: float) -> float:
    return float(min(max(value, tunable.low), tunable.high))


def _changes(setup: Setup, values: Mapping[str, float]) -> dict[str, float]:
    return {name: value for name, value in values.items() if value != setup.hyper[name]}

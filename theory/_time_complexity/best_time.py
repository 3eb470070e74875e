"""The least seconds in which a convergence bound (a ``Law``) reaches an accuracy on a network, at given constants.

    seconds = fewest rounds at the best step size * steps of a round * seconds of a step

``least_seconds`` minimises this over the "settings": the local steps H, the delay tau, and the share delta that a
message keeps.  It tries powers of two, and then twice a finer grid around the best point.  So the result is the best on
these grids.  The "mildest" setting has the least H or tau, or the largest delta.
"""

import math
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.theory._time_complexity.law import Law
from verify_rates.theory._time_complexity.step_price import StepPricer

OCTAVES = 20  # H, tau and 1/delta are searched up to 2**OCTAVES
FINER, PASSES = 9, 2  # values between the neighbours of the best one, in each further pass
TIE = 1e-9  # relative; of equally fast settings the mildest is taken
Axes = dict[str, tuple[float, ...]]  # the values of each setting, the mildest first
Choices = Mapping[str, Sequence[float]]


class Best(NamedTuple):
    """The settings with which a law reaches an accuracy soonest.

    ``regime`` is "compute", "latency" or "bandwidth": the cost that adds most time if it doubles.
    """

    seconds: float
    settings: dict[str, float]
    gamma: float
    rounds: float
    steps: float
    seconds_per_step: float
    regime: str = ""


def least_seconds(law: Law, network: StepPricer, values: Mapping[str, float], eps: float, choices: Choices) -> Best:
    """Over the step size and the law's settings.  A setting without choices is searched on finer and finer grids."""
    constants = tuple((name, float(values[name])) for name in law.letters if values.get(name) is not None)
    axes = {name: _first_axis(name, network, choices) for name in law.settings}
    best = _on_grid(law, network, constants, eps, axes)
    free = [name for name in axes if name not in choices]
    for _ in range(PASSES if free and math.isfinite(best.seconds) else 0):
        axes |= {name: _around(name, axes[name], best.settings[name]) for name in free}
        best = _on_grid(law, network, constants, eps, axes)
    return best


def _first_axis(name: str, network: StepPricer, choices: Choices) -> tuple[float, ...]:
    if name in choices:
        is_allowed = {"delta": lambda x: 0 < x <= 1, "H": lambda x: x == int(x) >= 1, "tau": lambda x: x == int(x) >= 0}
        if not len(choices[name]) or not all(map(is_allowed[name], choices[name])):
            raise UsageError(f"the choices of {name} must have 0 < delta <= 1, or whole H >= 1 and tau >= 0.")
        return tuple(sorted(set(choices[name]), reverse=name == "delta"))
    powers = [2**power for power in range(OCTAVES + 1)]
    if name == "delta":
        return tuple(1 / power for power in powers if 1 / power >= network.least_share)
    return (0, *powers) if name == "tau" else tuple(powers)


def _around(name: str, axis: Sequence[float], best: float) -> tuple[float, ...]:
    place = axis.index(best)
    between = np.linspace(axis[max(place - 1, 0)], axis[min(place + 1, len(axis) - 1)], FINER)
    finer = between.tolist() if name == "delta" else between.round().astype(int).tolist()
    return tuple(sorted({best, *finer}, reverse=name == "delta"))


@lru_cache(maxsize=256)
def _promised(
    law: Law, constants: tuple[tuple[str, float], ...], eps: float, axes: tuple[tuple[str, tuple[float, ...]], ...]
) -> tuple[np.ndarray, np.ndarray]:
    """The step sizes and the rounds on a grid.  They serve every network."""
    return law.fewest_rounds({**dict(constants), **_grid(dict(axes))}, eps)


def _grid(axes: Axes) -> dict[str, np.ndarray]:
    return dict(zip(axes, np.meshgrid(*axes.values(), indexing="ij"), strict=True))


def _on_grid(law: Law, network: StepPricer, constants: tuple[tuple[str, float], ...], eps: float, axes: Axes) -> Best:
    gammas, rounds = _promised(law, constants, eps, tuple(axes.items()))
    steps = rounds * np.asarray(law.steps_per_round(_grid(axes)))
    counts = _grid({name: axis for name, axis in axes.items() if name != "delta"})
    shares = [{"delta": delta} for delta in axes["delta"]] if "delta" in axes else [{}]
    given = [dict(constants) | share | counts for share in shares]
    paces = np.reshape([network.seconds_per_step(law.method, law.sent(one)) for one in given], steps.shape)
    seconds = np.asarray(steps * paces)
    place = np.unravel_index(np.argmax(seconds <= seconds.min() * (1 + TIE)), seconds.shape)
    settings = {name: axis[i] for (name, axis), i in zip(axes.items(), place, strict=True)}
    gamma, needed, made, pace = (float(one[place]) for one in (gammas, rounds, steps, paces))
    return Best(float(seconds[place]), settings, gamma, needed, made, pace)

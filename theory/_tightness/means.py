"""Measures of a whole run that are the mean of a measure after each step.  A rate can bound those for every N."""

from collections.abc import Sequence

from verify_rates.solvers.measures import function_gap


def mean_gap_after_steps(states: Sequence[object], w: object, h: object) -> object:
    """The mean of ``f(x_t) - f*`` over t = 1..N."""
    return sum(function_gap(s, w, h) for s in states[1:]) / (len(states) - 1)


MEANS_AFTER_STEPS: dict[object, str] = {mean_gap_after_steps: "function_gap"}  # and the measure of one state

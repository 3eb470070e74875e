"""The mean over the states at which rounds begin: those at the steps 0, H, 2 H and so on, below N."""

import functools
from collections.abc import Mapping, Sequence

from verify_rates.checks._base.arithmetic import is_number
from verify_rates.checks._base.records import Fields, Measure
from verify_rates.errors import Unsupported
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._symbolic.reachable.invariants import period

MEAN_OF_ROUNDS = "mean_of_rounds"


def stride_of(take: str, method: str | Method, hyper: Mapping[str, object]) -> int:
    """The steps from one state that counts to the next.  A round has H steps, or else the method's period.

    >>> stride_of("mean_of_rounds", "local_sgd", {"gamma": 1, "H": 3}), stride_of("mean", "local_sgd", {"H": 3})
    (3, 1)
    """
    if take != MEAN_OF_ROUNDS:
        return 1
    method = get_method(method)
    if "H" not in method.hyper._fields:
        return period(method, method.hypers(**hyper))
    steps = hyper.get("H", method.hyper._field_defaults.get("H"))
    if not is_number(steps):
        raise Unsupported("a mean over rounds whose length changes")
    return max(int(steps), 1)


def over_rounds(measure: str | Measure, stride: int) -> Measure:
    """The mean as a measure of the list of all states.  It keeps the letters that the measure was given."""
    of_a_state = get_measure(measure)

    def mean(states: Sequence[Fields], w: object, h: Fields, **letters: float) -> object:
        first, *others = (of_a_state(state, w, h, **letters) for state in states[:-1:stride])
        return sum(others, first) / (1 + len(others))

    mean.__name__ = f"{of_a_state.__name__}_over_rounds"
    if isinstance(measure, functools.partial):
        return functools.wraps(mean)(functools.partial(mean, **measure.keywords))
    return mean

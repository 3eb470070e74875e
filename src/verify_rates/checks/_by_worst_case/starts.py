"""Worst cases from other starts than a grid point's: after some rounds of a run, and of every size at once."""

from typing import NoReturn

from verify_rates.checks._base.records import Arguments, Fields, Measure
from verify_rates.errors import Unsupported
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.words import require
from verify_rates.theory._symbolic.interpreters.initial_conditions import Fall
from verify_rates.theory._symbolic.interpreters.steps import at_exact, taken


def has_one_condition(problem: Arguments) -> bool:
    """Whether one measure of the first state is all that is bounded at the start."""
    return not isinstance(problem["initial"], (list, Fall)) and problem["initial"] != "gap_to_last"


def after_steps(problem: Arguments, hyper: Fields, skipped: int) -> Arguments:
    """The same question about the state after so many steps.  The first state is then unbounded."""
    if not skipped:
        return problem
    initial, measure = _measures(problem, hyper)

    def after_some_rounds(states, w, h):
        require(w, initial(states[skipped], w), "<=", 1)
        return measure(states[skipped:], w)

    return _of_the_run(problem, after_some_rounds) | {"steps": skipped + problem["steps"]}


def of_every_size(problem: Arguments, hyper: Fields, slope: float) -> Arguments:
    """The largest value of the measure less ``slope`` times the initial measure, over all starts."""
    initial, measure = _measures(problem, hyper)

    def excess(states, w, h):
        return measure(states, w) - slope * initial(states[0], w)

    return _of_the_run(problem, excess)


def _of_the_run(problem: Arguments, measure: Measure) -> Arguments:
    return problem | {"initial": "none", "measure": measure, "take": "run"}


def _measures(problem: Arguments, hyper: Fields) -> tuple[Measure, Measure]:
    """The initial measure of a state, and the measure of a list of states."""
    if not has_one_condition(problem):
        raise Unsupported("another start for a claim with several initial conditions, or with a fall")

    def least(values: object) -> NoReturn:
        raise Unsupported("another start for the best of several steps")

    def initial(s, w):
        return get_measure(problem["initial"])(s, w, at_exact(hyper, 0))

    def measure(states, w):
        return taken(problem["take"], get_measure(problem["measure"]), states, w, hyper, least)

    return initial, measure

"""Whole-number parameters that count a loop inside a user's step, as E does in ``for _ in range(h.E)``.

The searches count their work by steps, but such a step is as dear as its loop is long.  ``turns_of`` gives that length,
by which they multiply their work.  ``require_few_turns`` keeps them from a run whose loops are very long.
"""

import math
from collections.abc import Mapping
from typing import get_type_hints

from verify_rates.checks._base.arithmetic import is_number
from verify_rates.errors import Unsupported
from verify_rates.solvers._start_and_rounds import sample_hypers
from verify_rates.solvers.method import Method

TURNS_ON_PARABOLAS, MOST_TURNS = 40, 256  # exact expectations take no step with more than 40 gradients
PROBED_COUNTS, PROBED_STEPS = (3, 6, 12), 3
TURNS_A_UNIT = 6  # on parabolas, so many turns take as long as all else in a run


def loop_counts(method: Method) -> list[str]:
    """The parameters with which a step gets ever more operations.  A delay has limits of its own."""
    program = method.program
    if program.ours:
        return []
    if loop_counts not in program.notes:
        whole = [name for name, kind in get_type_hints(method.hyper).items() if kind is int and name != "tau"]
        program.notes[loop_counts] = [name for name in whole if _lengthens_a_step(method, name)]
    names: list[str] = program.notes[loop_counts]
    return names


def _lengthens_a_step(method: Method, name: str) -> bool:
    def operations(value: int) -> int:
        hyper = sample_hypers(method.hyper)._replace(**{name: value})
        return max(len(path.graph.nodes) for t in range(PROBED_STEPS) for path in method.program.sketches(hyper, t))

    try:
        short, middle, long = map(operations, PROBED_COUNTS)
    except Exception:  # a run shows the step's own error, if it has one at the claim's values
        return False
    return short < middle < long


def turns_of(method: Method, values: Mapping[str, object]) -> float:
    """Of the loops in one step; 1 without any.  Several loops count as if they were nested."""
    counts = (values.get(name) for name in loop_counts(method))
    return math.prod(max(float(count), 1.0) for count in counts if is_number(count))


def weight_of(method: Method, values: Mapping[str, object]) -> float:
    """The factor by which the loops multiply the work of a run on parabolas."""
    return 1 + (turns_of(method, values) - 1) / TURNS_A_UNIT


def require_few_turns(method: Method, values: Mapping[str, object]) -> None:
    """Raises Unsupported."""
    if turns_of(method, values) > MOST_TURNS:
        product = "*".join(loop_counts(method))
        raise Unsupported(f"a search runs the loop inside the step only for {product} <= {MOST_TURNS}.")

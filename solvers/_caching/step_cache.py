"""A cache in memory for what follows from a method's step."""

from collections.abc import Callable, Hashable
from functools import lru_cache, wraps
from typing import cast

from verify_rates.solvers.method import Method

MAX_REMEMBERED = 256  # results for built-in methods


def cached_by_step[Function: Callable[..., object]](function: Function) -> Function:
    """Cache a function whose first argument is a method.

    A user's method stays equal to itself when a global that it reads changes.  So its results are kept with its traced
    graphs, and are forgotten with them.
    """
    of_built_in = lru_cache(maxsize=MAX_REMEMBERED)(function)

    @wraps(function)
    def cached(method: Method, *others: Hashable) -> object:
        if method.program.ours:
            return of_built_in(method, *others)
        key = function, method, others
        notes = method.program.notes
        result = notes[key] if key in notes else function(method, *others)
        method.program.notes[key] = result  # the function may have begun new notes
        return result

    return cast(Function, cached)

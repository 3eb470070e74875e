"""Whether a problem rests on the user's own data, and the warning when weights that were trained on them leave."""

from __future__ import annotations

import logging
from weakref import WeakSet

from verify_rates.solvers.oracle import Oracle

_warned: WeakSet[Oracle] = WeakSet()  # a sweep writes the runs of many settings


def has_users_data(problem: Oracle) -> bool:
    """We cannot look into a user's own functions, so only our kinds of problem say so."""
    return getattr(problem, "_has_users_data", False) is True


def warn_of_weights(problem: Oracle) -> None:
    if has_users_data(problem) and problem not in _warned:
        _warned.add(problem)
        logging.getLogger("verify_rates").warning(
            "warning: the field 'final' of this JSON holds the weights that were trained on your data."
        )

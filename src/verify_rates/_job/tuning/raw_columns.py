"""Warn before a sweep is tuned on a table whose raw columns may make that take minutes.

The steps to a target grow with the condition number L/mu, and a single column in the thousands raises L a millionfold.
Standardising changes the task, so the user must ask for it.  The data's own warning has already told them how.
"""

import logging
import math
from collections.abc import Iterable

from verify_rates._support.significant_digits import round_to_digits
from verify_rates.problems.families.glm import _LinearProblem
from verify_rates.solvers.oracle import Oracle

MAX_CONDITION = 1000  # there, two methods take about half a minute even on a small table


def warn_of_slow_tuning(problems: Iterable[Oracle]) -> None:
    raw = (one for one in problems if isinstance(one, _LinearProblem) and one._has_raw_columns)
    if problem := next(filter(_is_ill_conditioned, raw), None):
        logging.getLogger("verify_rates").warning(
            "warning: with the raw columns of %s, L is %s, so tuning may take minutes and stop at its limit of work.",
            problem._data_name,
            format(round_to_digits(problem.constants.L, 2), ",.10g"),
        )


def _is_ill_conditioned(problem: _LinearProblem) -> bool:
    # Without strong convexity, the regulariser still sets the least curvature that the runs must resolve.
    L, curvature = problem.constants.L, max(problem.constants.mu, problem.lam)
    return math.isfinite(L) and curvature < L / MAX_CONDITION

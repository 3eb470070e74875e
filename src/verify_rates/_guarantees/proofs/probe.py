"""A rough bound on the last iterate, which is refined when a user reads it.

Where the bound on the mean gives the verdict and the time, no table shows the last iterate.
Its full search would lower the floor a little, and take longer than all other proofs together.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Callable
from dataclasses import dataclass

import numpy as np

from verify_rates._experiment.runs import setup_of
from verify_rates._guarantees.assumptions import Refuted
from verify_rates._guarantees.bounded_errors import resolution
from verify_rates._support.progress import shown
from verify_rates.errors import UsageError
from verify_rates.solvers._engine.history import History, Setup
from verify_rates.theory._lyapunov.rate_result import Rate

STAYS_ROUGH = "warning: your code has changed since this call, so its bound on the last iterate is not refined."


@dataclass
class Probe:
    """The checker has accepted ``rough`` like any bound.  The same runs share one probe on all networks."""

    rough: Rate
    search: Callable[[Rate, Setup], Rate]
    _fields: dict[str, object] | None = None

    def refined_fields(self, history: History, steps: np.ndarray) -> dict[str, object]:
        """Return the ``rate`` and the ``bound`` of these runs' guarantee; nothing if the rough ones must stay."""
        if self._fields is None:
            self._fields = self._refine(history, steps)
        return self._fields

    def _refine(self, history: History, steps: np.ndarray) -> dict[str, object]:
        try:
            with shown("guarantee"):
                setup_of(history)._require_unchanged()
                rate = self.search(self.rough, setup_of(history))
        except Refuted as fault:
            logging.getLogger("verify_rates").warning("warning: the bound is not refined, since %s.", fault)
            return {}
        except UsageError:
            logging.getLogger("verify_rates").warning(STAYS_ROUGH)
            return {}
        bound = np.array([rate.bound(int(step) // rate.steps_per_round) for step in steps])
        return {
            "rate": rate,
            "bound": np.where(bound < resolution(history, rate.statement["measure"]), math.inf, bound),
        }

"""The bound on the last iterate, which is proved when a user reads it.

Where the bound on the mean gives the verdict and the time, no table shows the last iterate.  Its full search would take
longer than all other proofs together.  If only its time is asked for, one solve mostly shows that it has none.
"""

import logging
import math
from collections.abc import Callable
from dataclasses import dataclass

import numpy as np

from verify_rates._job.experiment.runs import setup_of
from verify_rates._job.guarantees.assumptions import Refuted
from verify_rates._job.guarantees.bounded_errors import resolution
from verify_rates._job.guarantees.tuned_bound import Refinement
from verify_rates._job.guarantees.verdict import BoundOnRuns, Verdict
from verify_rates._support.progress import shown
from verify_rates.errors import UsageError
from verify_rates.solvers._engine.history import History, Setup

HOPELESS = 4  # times the target; a full search lowers the floor of a probe by far less
HAS_CHANGED = "your code has changed since this call"


@dataclass
class Probe:
    """The same runs share one on all networks.  ``why`` is set once the search has ended without a bound."""

    refinement: Refinement
    why: str = ""
    _floor: float | None = None
    _fields: dict[str, object] | None = None

    def is_hopeless(self, history: History, target: float) -> bool:
        """Whether the floor lies so far above this target that the full search need not be made."""
        if self._floor is None:
            rough = self._search(history, self.refinement.probe)
            self._floor = rough.floor if rough else 0.0
        return self._floor > HOPELESS * target

    def refined_fields(self, history: History, steps: np.ndarray, runs: np.ndarray) -> dict[str, object]:
        """Return the ``rate``, ``start`` and ``bound`` of these runs' guarantee; nothing if there is no bound."""
        if self._fields is None:
            self._fields = self._refine(history, steps, runs)
        return self._fields

    def _refine(self, history: History, steps: np.ndarray, runs: np.ndarray) -> dict[str, object]:
        found = self._search(history, self.refinement.of)
        if found is None or (rate := found.last) is None:
            self.why = found.why if found else self.why
            return {}
        measure = rate.statement["measure"]
        bound = np.array([rate.bound(int(step) // rate.steps_per_round) for step in steps])
        finding = BoundOnRuns(history, measure, rate, steps, bound, "the proved bound").judge(runs)
        if finding.verdict is Verdict.CONTRADICTED:
            self._withhold(finding.sentence[0].lower() + finding.sentence[1:].rstrip("."))
            return {}
        drawn = np.where(bound < resolution(history, measure), math.inf, bound)
        return {"rate": rate, "start": rate.statement["initial_value"], "bound": drawn}

    def _search[Found](self, history: History, search: Callable[[Setup], Found]) -> Found | None:
        try:
            with shown("guarantee"):
                setup_of(history)._require_unchanged()
                return search(setup_of(history))
        except Refuted as fault:
            self._withhold(str(fault))
        except UsageError:
            self._withhold(HAS_CHANGED)
        return None

    def _withhold(self, why: str) -> None:
        if why != self.why:
            logging.getLogger("verify_rates").warning("warning: the last iterate gets no bound, since %s.", why)
        self.why = why

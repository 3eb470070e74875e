"""The one budget of work that the trials, the tests of stability and the final runs of a tuning share.

Work is counted in estimated seconds, and never by a clock.  A run costs the same if it comes from the cache, so the
same call always stops at the same place.  Each method of a call has its own allowance, since its time must depend
neither on its rivals nor on the process that tunes it.
"""

import math
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

LONGEST_RUN_SECONDS = 3.0  # for the steps of one seed, if there is only one choice to tune
LEAST_STEPS = 200  # that a run may take, whatever they cost
LONGEST_RUNS = 80  # that an allowance pays for
SHARE_OF_TRIALS = 3 / 4  # the rest is kept to test and to measure what they have found


class Price(NamedTuple):
    """The estimated seconds of one seed."""

    fixed: float
    of_a_step: float

    def of(self, steps: float) -> float:
        return self.fixed + steps * self.of_a_step


@dataclass
class Allowance:
    """``has_run_out``: some run was left out for lack of work, so the tuning may have missed faster values."""

    find_total: Callable[[], float] = lambda: math.inf
    prices: dict[Hashable, Price] = field(default_factory=dict)
    spent: float = 0.0
    has_run_out: bool = False
    _paid: dict[Hashable, float] = field(default_factory=dict)

    @cached_property
    def total(self) -> float:
        return self.find_total()

    @property
    def left(self) -> float:
        return max(0.0, self.total - self.spent)

    def pay(self, run: Hashable, seconds: float) -> None:
        """Count a run once.  If it has gone on since, only its further work counts."""
        paid = self._paid.get(run, 0.0)
        self._paid[run] = max(paid, seconds)
        self.spent += self._paid[run] - paid

    def allows(self, seconds: float, run: Hashable = None) -> bool:
        """Return whether so much work is left for a test or a measurement.  A refusal is noted."""
        return run in self._paid or self._noted(seconds <= self.left)

    def allows_trial(self) -> bool:
        """Return whether a search may try anything more.  A refusal is noted."""
        return self._noted(self.spent < SHARE_OF_TRIALS * self.total)

    def _noted(self, is_allowed: bool) -> bool:
        self.has_run_out |= not is_allowed
        return is_allowed

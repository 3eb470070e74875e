"""Divide the time of a search among its stages, and record in which of them it ran out.

The seconds are not read from a real clock.  The solvers count their operations, and that *work* is converted to
seconds.  So the theorem does not depend on the speed of the machine.

A theorem is *widened* by more parameters, as from delta = 0.1 to every delta.  It is *sharpened* by a longer step, or
by a lower floor, the part of its bound that does not fall with k.  Neither may starve the other.  So a widening gets
the time that was left before any sharpening (``for_widening``), and one that fails costs nothing (``refund_if_none``).
Both have a reserve, even if all time is spent.

For example, a search has 60 s and finds a theorem after 10 s.  Sharpening uses up the other 50 s.  A theorem with one
more parameter then still gets 50 s.
"""

import copy
import enum
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from verify_rates._support.progress import doing
from verify_rates.theory._closed_forms import work_budget
from verify_rates.theory._closed_forms.field import time_limit

GAVE_UP = "gave up after"  # a reason with these words says that time was lacking
RESERVE = 0.25  # of the total time


class Stage(enum.StrEnum):
    """What a part of the search looks for.  The answer prints this text if the time ran out there."""

    EXACT_FACTOR = "an exact factor"
    EVERY_H = "a theorem for every H"
    PARAMETERS = "a theorem with as many parameters as possible"
    FLOOR = "a lower floor"
    STEP = "a longer step"
    DRIFT = "the terms that vanish at H = 1"
    SEVERAL = "theorems at other values of H or tau"
    SERVER_STEP = "a theorem for every step size of the server"
    CONSTANTS = "better constants"
    VANISHING = "the terms that vanish without compression, gossip or sampling"


class Clock:
    """The time budget of a search, or of a part of it.

    All clocks watch one counter of work, so what a part spends is missing from the whole too.  They also share the list
    ``cut_short`` of the stages that ran out of time.
    """

    def __init__(self, seconds: float) -> None:
        self.seconds = seconds
        self.cut_short: list[Stage] = []
        self._stage = Stage.PARAMETERS
        self._whole_search = self
        self._left_before_sharpening = 0.0
        self.start()

    def start(self) -> None:
        """Count from now on."""
        self._budget = work_budget.Budget(self.seconds)

    @property
    def left(self) -> float:
        """The seconds that are left."""
        return self._budget.left

    def during(self, stage: Stage) -> Clock:
        """Return a clock with the same deadline, which records this stage if it runs out."""
        clock = copy.copy(self)
        clock._stage = stage
        return clock

    def fraction_of_total(self, fraction: float) -> Clock:
        """Return a clock with this fraction of the seconds that this one began with, if so many are left."""
        clock = copy.copy(self)
        clock.seconds = min(self.left, fraction * self.seconds)
        clock.start()
        return clock

    def fraction_of_rest(self, fraction: float) -> Clock:
        """Return a clock with this fraction of the seconds that are left."""
        return self.fraction_of_total(fraction * self.left / self.seconds if self.seconds else 0)

    def with_reserve(self, at_least: float = 0.0) -> Clock:
        """Return a clock that has some time even if earlier stages have left none."""
        clock = copy.copy(self)
        granted = max(self.left, RESERVE * self._whole_search.seconds, at_least)
        clock.seconds = max(self.seconds, granted)
        clock._budget = work_budget.Budget(granted)
        return clock

    def for_sharpening(self) -> Clock:
        """Return the clock for a longer step or a lower floor, and remember how much time is left now."""
        self._whole_search._left_before_sharpening = self._whole_search.left
        return self.with_reserve()

    def for_widening(self) -> Clock:
        """Return the clock for a further parameter.  It has the time that was left before the sharpening."""
        return self.with_reserve(at_least=self._whole_search._left_before_sharpening)

    def refund_if_none[Result](self, attempt: Callable[[], Result | None]) -> Result | None:
        """Run an attempt and return its result.  If that is None, its time is given back."""
        before = work_budget.done()
        result = attempt()
        if result is None:
            work_budget.count(before - work_budget.done())
        return result

    def has_run_out(self) -> bool:
        """Return whether the time is over, and if so record the stage.  Ask only before work that is then skipped."""
        if self.left:
            return False
        if self._stage not in self.cut_short:
            self.cut_short.append(self._stage)
        return True

    @contextmanager
    def limit(self, fraction: float = 1.0) -> Iterator[None]:
        """Make the computations in the block raise OutOfTime after this fraction of the time that is left."""
        clock = self.fraction_of_rest(fraction)
        try:
            with time_limit(clock.left):
                yield
        finally:
            clock.has_run_out()  # the stage is recorded even if the block has caught OutOfTime

    @property
    def gave_up(self) -> str:
        """The reason to print, once the time is over."""
        return f"the search {GAVE_UP} {self._whole_search.seconds:g} s"

    def report(self, what: str) -> None:
        """Show on the progress bar what the search is doing."""
        doing(what, 1 - self._whole_search.left / self._whole_search.seconds)

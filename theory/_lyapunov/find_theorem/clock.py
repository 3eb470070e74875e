"""The time of a search, and the stages in which it ran out.

Time is counted work, so the theorem does not depend on the speed of the machine.

A theorem is made *wider* by more letters, and *sharper* by a longer step or a lower floor.  Neither may starve the
other.  So a widening gets the time that was left before any sharpening (``for_letters``), and one that fails is not
charged (``unless_in_vain``).  Both have a reserve, even if all time is spent.
"""

from __future__ import annotations

import copy
import enum
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

from verify_rates._support.progress import doing
from verify_rates.theory._formulas import work
from verify_rates.theory._formulas.field import time_limit

GAVE_UP = "gave up after"
RESERVE = 0.25  # of the whole time
Result = TypeVar("Result")


class Stage(enum.StrEnum):
    """What a part of the search looks for."""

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
    """The time of a search, or of a part of it.  All parts share the list ``cut_short``."""

    def __init__(self, seconds: float) -> None:
        self.seconds = seconds
        self.cut_short: list[Stage] = []
        self._stage = Stage.PARAMETERS
        self._whole = self
        self._before_sharpening = 0.0  # the seconds that were left then
        self.start()

    def start(self) -> None:
        """Count from now on."""
        self._budget = work.Budget(self.seconds)

    @property
    def left(self) -> float:
        """In seconds."""
        return self._budget.left

    def during(self, stage: Stage) -> Clock:
        """The same time, for this stage."""
        own = copy.copy(self)
        own._stage = stage
        return own

    def part(self, share: float) -> Clock:
        """For a part of the search, which gets at most this share of the whole time."""
        part = copy.copy(self)
        part.seconds = min(self.left, share * self.seconds)
        part.start()
        return part

    def with_reserve(self, seconds: float = 0.0) -> Clock:
        """For a stage that gets some time even if the earlier ones have left none, and at least these seconds."""
        own = copy.copy(self)
        granted = max(self.left, RESERVE * self._whole.seconds, seconds)
        own.seconds = max(self.seconds, granted)
        own._budget = work.Budget(granted)
        return own

    def for_sharpening(self) -> Clock:
        """What it spends is not missing when a further letter is sought."""
        self._whole._before_sharpening = self._whole.left
        return self.with_reserve()

    def for_letters(self) -> Clock:
        """For a stage that adds a letter to a theorem that has been sharpened."""
        return self.with_reserve(self._whole._before_sharpening)

    def unless_in_vain(self, attempt: Callable[[], Result | None]) -> Result | None:
        """The result of an attempt.  If it has none, its time is given back."""
        before = work.done()
        result = attempt()
        if result is None:
            work.count(before - work.done())
        return result

    def share_of_rest(self, share: float) -> Clock:
        """For a part that gets this share of the time that is left."""
        return self.part(share * self.left / self.seconds if self.seconds else 0)

    def stops(self) -> bool:
        """Whether the time is over.  Ask this before work that would then be skipped, so that its stage is recorded."""
        if self.left:
            return False
        if self._stage not in self.cut_short:
            self.cut_short.append(self._stage)
        return True

    @contextmanager
    def limit(self, share: float = 1.0) -> Iterator[None]:
        """Arithmetic raises OutOfTime after this share of the time that is left.

        The stage is recorded even if the block catches that error.
        """
        own = self.share_of_rest(share)
        try:
            with time_limit(own.left):
                yield
        finally:
            own.stops()

    @property
    def gave_up(self) -> str:
        """The reason, once the time is over."""
        return f"the search {GAVE_UP} {self._whole.seconds:g} s"

    def report(self, what: str) -> None:
        """For the progress bar."""
        doing(what, 1 - self._whole.left / self._whole.seconds)

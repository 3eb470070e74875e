"""A search counts its work and not its CPU time, so it gets equally far on a slow machine and on a fast one.

Each piece of work counts the nanoseconds that it takes on a server of 2026.  They are whole numbers, so that rounding
cannot make a search depend on those before it.
"""

import threading
import time
import warnings
from collections.abc import Iterator
from contextlib import contextmanager

SECOND = 10**9
NEWTON_STEP = 1_200_000
SCALED_ENTRY = 38  # of the blocks of a Newton step
TERM = 41_000  # of an exact system, to build and to reduce it
QUOTIENT = 200_000  # to bring a quotient of polynomials to lowest terms
SMALL_SDP = 2_000_000
# Some work is not counted.  So a search also ends after SLOWEST times its seconds and GRACE more, in real CPU time.
SLOWEST = 10
GRACE = 60.0
TOO_SLOW = f"a search was stopped after over {SLOWEST} times its seconds of CPU time; a faster machine may find more."


class _Done(threading.local):
    work = 0


_done = _Done()


def count(work: int) -> None:
    """Add to the work of this thread."""
    _done.work += work


def done() -> int:
    """The work of this thread so far."""
    return _done.work


@contextmanager
def uncounted() -> Iterator[None]:
    """For work that only the first search of a process does."""
    before = _done.work
    yield
    _done.work = before


class Budget:
    """So many seconds of work from now on."""

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._before = _done.work
        self._real_end = time.thread_time() + SLOWEST * seconds + GRACE

    @property
    def left(self) -> float:
        """In seconds."""
        left = max(0.0, self._seconds - (_done.work - self._before) / SECOND)
        if left and time.thread_time() > self._real_end:
            warnings.warn(TOO_SLOW, stacklevel=1)
            return 0.0
        return left

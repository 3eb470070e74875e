"""Stop a search for rates after a counted amount of work, so that its answer does not depend on the machine.

The unit is about a CPU second of a slow core.  The searches for theorems keep their own count, which these solves
must not change (``_closed_forms/work_budget.py``).
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from math import inf

_left = ContextVar("work left", default=inf)


class _OutOfWork(Exception):
    pass


def spend(seconds: float) -> None:
    _left.set(_left.get() - seconds)
    if _left.get() < 0:
        raise _OutOfWork


@contextmanager
def at_most(seconds: float) -> Iterator[None]:
    """Leave the block once its solves have done so much work.  That work counts for an enclosing block too."""
    before = _left.get()
    granted = min(before, seconds)
    _left.set(granted)
    try:
        with suppress(_OutOfWork):
            yield
    finally:
        _left.set(before - granted + max(0.0, _left.get()))

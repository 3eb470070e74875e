"""SymPy and Numba keep millions of objects alive, and each full collection of garbage visits them all."""

from __future__ import annotations

import atexit
import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache

YOUNG_COLLECTIONS = 500  # between two full ones; Python's own number is 10


@contextmanager
def collected_rarely() -> Iterator[None]:
    """Young objects are collected as often as before, so that the arrays of finished steps do not pile up."""
    usual = gc.get_threshold()
    gc.set_threshold(*usual[:2], YOUNG_COLLECTIONS)
    try:
        yield
    finally:
        gc.set_threshold(*usual)


@cache
def skip_last_collection() -> None:
    """Only for a process that this package owns.  The system frees its memory anyway."""
    atexit.register(_freeze)


def _freeze() -> None:
    if "triton" not in sys.modules:  # PyTorch loads it, and it prints each object that is left as a leak
        gc.freeze()

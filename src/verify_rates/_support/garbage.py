"""SymPy and Numba keep millions of objects alive, and each full collection of garbage visits them all."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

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

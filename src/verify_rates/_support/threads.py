"""Linear algebra runs on one thread, so that an answer does not depend on the number of cores."""

from __future__ import annotations

import importlib
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache

from threadpoolctl import ThreadpoolController


@cache
def _libraries() -> ThreadpoolController:
    importlib.import_module("scipy.linalg")  # SciPy has a BLAS of its own, and only loaded libraries are found
    return ThreadpoolController()


@contextmanager
def one_thread() -> Iterator[None]:
    """More threads would change the last bits, and they slow small matrices down."""
    with _libraries().limit(limits=1, user_api="blas"):
        yield

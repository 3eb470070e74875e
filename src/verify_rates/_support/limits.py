"""Refuse a job that cannot fit into memory, before anything is built."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError

with later():
    import psutil

_UNKNOWN_MEMORY = 2**40  # bytes, where the system does not say
_ALWAYS_FITS = 2**26  # bytes; the system is not asked about so little

if sys.platform == "win32":

    def _limits_of_system() -> list[int]:
        return []

else:
    import resource

    def _limits_of_system() -> list[int]:
        limits = [resource.getrlimit(resource.RLIMIT_AS)[0]]
        with suppress(OSError, ValueError):
            limits.append(os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES"))
        with suppress(OSError, ValueError):
            limits.append(int(Path("/sys/fs/cgroup/memory.max").read_text()))
        return limits


def memory() -> int:
    """The bytes that this process may use: the least of the machine's memory, its container's, and ``ulimit -v``."""
    return min(limit for limit in [_UNKNOWN_MEMORY, *_limits_of_system()] if limit > 0)


def free_memory() -> int:
    """The bytes that further processes may take."""
    return min(psutil.virtual_memory().available, memory() - psutil.Process().memory_info().rss)


@contextmanager
def within_memory(what: str, instead: str) -> Iterator[None]:
    """Say in one sentence that an allocation has failed, where no estimate could foresee it."""
    try:
        yield
    except (MemoryError, RuntimeError) as error:
        if isinstance(error, RuntimeError) and "can't allocate memory" not in str(error):  # as PyTorch says it
            raise
        raise UsageError(f"{what} do not fit into the memory of {memory() / 1e9:.3g} GB; {instead}.") from None


def require_memory(needed: float, job: str, instead: str) -> None:
    """UsageError if ``needed`` bytes pass :func:`memory`.  ``instead`` says what to do.

    >>> require_memory(1e3, "a small job", "take less")
    """
    if needed > _ALWAYS_FITS and needed > (limit := memory()):
        gigabytes = min(needed, 1e300) / 1e9
        raise UsageError(
            f"{job} needs about {gigabytes:.3g} GB, and the limit of memory is {limit / 1e9:.3g} GB; {instead}."
        )

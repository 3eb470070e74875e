"""Processes that share a cache folder take turns, so that one does a piece of work and the others read its result."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from verify_rates._support.lazy_imports import later
from verify_rates._support.permissions import make_folders_for

with later():
    from filelock import FileLock


@contextmanager
def in_turn(result: Path, patience: float) -> Iterator[None]:
    """Wait while another process makes this file, but for at most ``patience`` seconds, since it may be suspended.

    Waiting only saves work.  So the block also runs if the folder cannot be written or has no locks.
    """
    with ExitStack() as held:
        with suppress(OSError, NotImplementedError):  # a timeout is an OSError too
            if not result.exists():
                make_folders_for(result)
                lock = result.with_name(f"{result.name}.lock")
                held.callback(_remove, lock)
                held.enter_context(FileLock(lock, is_singleton=True).acquire(timeout=patience))
        yield


def _remove(lock: Path) -> None:
    with suppress(OSError):
        lock.unlink()

"""Every command says on stderr what it is doing once it has run for two seconds: by a bar, or by plain lines."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress

from verify_rates._support import progress
from verify_rates.cli._common.output import say

FIRST, EVERY = 2.0, 10.0  # seconds before the first line, and between two lines


def doing(what: str) -> None:
    """Say what the command does next."""
    progress.doing(what)


@contextmanager
def waiting(command: str) -> Iterator[None]:
    """Report while the block runs, unless VERIFY_RATES_PROGRESS is 0."""
    has_lines = progress.is_wanted() and not progress.has_bar()
    with progress.shown(command), _lines(command) if has_lines else nullcontext():
        yield


@contextmanager
def _lines(command: str) -> Iterator[None]:
    done, began = threading.Event(), time.monotonic()

    def report() -> None:
        pause = FIRST
        with suppress(OSError):  # stderr is closed
            while not done.wait(pause):
                say(f"{command}, {time.monotonic() - began:.0f} s: {progress.status} ...")
                pause = EVERY

    thread = threading.Thread(target=report, daemon=True)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()

"""Every command says on stderr what it is doing once it has run for two seconds."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from verify_rates.cli.common.output import say

FIRST, EVERY = 2.0, 10.0  # seconds before the first line, and between two lines
_doing = ""


def doing(what: str) -> None:
    """Set the text of the next line."""
    global _doing
    _doing = what


@contextmanager
def waiting(command: str) -> Iterator[None]:
    """Print the lines while the block runs, unless VERIFY_RATES_PROGRESS is 0."""
    done, began = threading.Event(), time.monotonic()

    def report() -> None:
        pause = FIRST
        with suppress(OSError):  # stderr is closed
            while os.environ.get("VERIFY_RATES_PROGRESS") != "0" and not done.wait(pause):
                say(f"{command}, {time.monotonic() - began:.0f} s: {_doing} ...")
                pause = EVERY

    doing("working")
    thread = threading.Thread(target=report, daemon=True)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()

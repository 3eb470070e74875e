"""The count of the claims in plain lines on stderr, where there is no bar.

The pipeline calls it with events: ``{"event": "started", "id": ..., "total": ...}`` when a claim's checks begin and
``{"event": "finished", "id": ..., "done": ..., "total": ..., "result": Result}`` when its verdict is known.
``{"event": "attacked", "id": ..., "ratio": ..., ...}`` tells the claim whose bound came closest to being beaten so far.
"""

from __future__ import annotations

import time
from typing import Any, Self

from verify_rates._support.later import later
from verify_rates._support.progress import has_bar
from verify_rates.cli._common.output import say

with later():
    from verify_rates.checks.reports._events import in_words

PLAIN_EVERY = 10.0  # seconds between two plain lines


class Progress:
    """A context manager that is called with events; ``quiet`` shows nothing."""

    def __init__(self, quiet: bool = False) -> None:
        self._quiet = quiet or has_bar()
        self._last = 0.0

    def __enter__(self) -> Self:
        self._last = time.monotonic()
        return self

    def __exit__(self, *exc: object) -> None:
        return

    def __call__(self, event: dict[str, Any]) -> None:
        is_last = event["event"] == "finished" and event["done"] == event["total"]
        is_due = is_last or time.monotonic() - self._last >= PLAIN_EVERY
        if is_due and event["event"] != "started" and not self._quiet:
            self._last = time.monotonic()
            say(in_words(event))

"""Progress on stderr: a live bar on a terminal, plain lines elsewhere.

The pipeline calls it with events: ``{"event": "started", "id": ..., "total": ...}`` when a claim's checks begin and
``{"event": "finished", "id": ..., "done": ..., "total": ..., "result": Result}`` when its verdict is known.
``{"event": "attacked", "id": ..., "ratio": ..., ...}`` tells the claim whose bound came closest to being beaten so far.
"""

from __future__ import annotations

import time
from typing import Any, Self

from verify_rates.cli.common.output import say
from verify_rates.support.later import later

with later():
    from rich.console import Console
    from rich.progress import BarColumn, MofNCompleteColumn, TextColumn, TimeElapsedColumn
    from rich.progress import Progress as Bar

PLAIN_EVERY = 10.0  # seconds between two plain lines


class Progress:
    """A context manager that is called with events; ``quiet`` shows nothing."""

    def __init__(self, quiet: bool = False) -> None:
        self._console = Console(stderr=True, highlight=False)
        self._quiet = quiet
        self._bar: Any = None
        self._task: Any = None
        self._done = 0
        self._last = 0.0

    def __enter__(self) -> Self:
        self._last = time.monotonic()
        if self._console.is_terminal and not self._quiet:
            columns = (
                BarColumn(bar_width=24),
                MofNCompleteColumn(),
                TimeElapsedColumn(),
                TextColumn("{task.description}"),
            )
            self._bar = Bar(*columns, console=self._console, transient=True)
            self._task = self._bar.add_task("reading the claims", total=None)
            self._bar.start()
        return self

    def __exit__(self, *exc: object) -> None:
        if self._bar is not None:
            self._bar.stop()

    def __call__(self, event: dict[str, Any]) -> None:
        self._done = event.get("done", self._done)
        if event["event"] == "attacked":
            self._attacked(event)
        elif self._bar is not None:
            self._bar.update(self._task, total=event["total"], completed=self._done, description=event["id"])
        elif event["event"] == "finished" and not self._quiet:
            self._plain(event)

    def _plain(self, event: dict[str, Any]) -> None:
        now = time.monotonic()
        if now - self._last >= PLAIN_EVERY or self._done == event["total"]:
            self._last = now
            say(f"{self._done} of {event['total']} claims checked, last {event['id']}")

    def _attacked(self, event: dict[str, Any]) -> None:
        left = "" if event["left"] is None else f", {max(event['left'], 0):.0f} s left"
        closest = f"; closest to its bound: {event['id']}, measured/bound {event['ratio']:.6g}" if event["id"] else ""
        told = f"attack: {event['points']} points, {len(event['refuted'])} refuted{closest}{left}"
        if self._bar is not None:
            self._bar.update(self._task, description=told)
        elif not self._quiet and time.monotonic() - self._last >= PLAIN_EVERY:
            self._last = time.monotonic()
            say(told)

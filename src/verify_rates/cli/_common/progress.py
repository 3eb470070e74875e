"""The count of the claims in plain lines on stderr, where there is no bar.

The pipeline calls it with events: ``{"event": "started", "id": ..., "total": ...}`` when a claim's checks begin and
``{"event": "finished", "id": ..., "done": ..., "total": ..., "result": Result}`` when its verdict is known.
``{"event": "attacked", "id": ..., "ratio": ..., ...}`` tells the claim whose bound came closest to being beaten so far.
"""

import sys
import time
from typing import Any

import click

from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import has_bar, is_wanted
from verify_rates.cli._common.output import say
from verify_rates.theory._symbolic.vectors.hints import in_shell

with later():
    from verify_rates.checks.reports._events import in_words
    from verify_rates.checks.reports.report import Report
    from verify_rates.checks.reports.result import Result

PLAIN_EVERY = 10.0  # seconds between two plain lines
SEARCH = "Searching for a proof for all parameters ..."
CLEAR_LINE = "\r\x1b[K"


class FirstVerdicts:
    """It tells each verdict before the search for its proof begins.

    That of a single claim is the answer, if ``may_answer``.  Those of several claims go to stderr.
    """

    def __init__(self, may_answer: bool) -> None:
        self._may_answer = may_answer
        self._has_bar = has_bar()  # a process of the pool cannot tell
        self.is_single = False
        self.answered: Result | None = None

    def __call__(self, result: Result) -> None:
        if self._may_answer and self.is_single:
            self.answered = result
            click.echo(f"{in_shell(Report([result])._short())}\n\n{SEARCH}")
            return
        self._tell(f"{result.claim.id}: {result.verdict.value} so far. {SEARCH}")

    def _tell(self, line: str) -> None:
        if self._has_bar:
            click.echo(CLEAR_LINE + line, file=sys.__stderr__)
        elif is_wanted():
            say(line)


class Progress:
    """It is called with the events of one check."""

    def __init__(self, first: FirstVerdicts) -> None:
        self._first = first
        self._quiet = has_bar()
        self._last = time.monotonic()

    def __call__(self, event: dict[str, Any]) -> None:
        if event["event"] == "started":
            self._first.is_single = event["total"] == 1
        if event["event"] == "refuted":
            self._first._tell(in_words(event))
            return
        is_last = event["event"] == "finished" and event["done"] == event["total"]
        is_due = is_last or time.monotonic() - self._last >= PLAIN_EVERY
        if is_due and event["event"] != "started" and not self._quiet:
            self._last = time.monotonic()
            say(in_words(event))

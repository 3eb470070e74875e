"""Every command says on stderr what it is doing once it has run for two seconds: by a bar, or by plain lines."""

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext

from verify_rates._support import progress
from verify_rates.cli._common.output import say

FIRST, EVERY = 2.0, 10.0  # seconds before the first line, and between two lines


@contextmanager
def waiting(command: str) -> Iterator[None]:
    """Report while the block runs, unless VERIFY_RATES_PROGRESS is 0."""

    def report(seconds: float) -> None:
        say(f"{command}, {seconds:.0f} s: {progress.status} ...")

    has_lines = progress.is_wanted() and not progress.has_bar()
    with progress.shown(command), progress.reporting(report, FIRST, EVERY) if has_lines else nullcontext():
        yield

"""A verdict is known long before the search for a proof ends.  Whoever listens gets it at once."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from verify_rates.checks.reports.result import Result

Listener = Callable[[Result], None]
_LISTENER: ContextVar[Listener | None] = ContextVar("listener", default=None)


@contextmanager
def listening(listener: Listener) -> Iterator[None]:
    """Within the block, it is called with each result for which a proof is about to be sought."""
    token = _LISTENER.set(listener)
    try:
        yield
    finally:
        _LISTENER.reset(token)


def announce(result: Result) -> None:
    """This result stands unless a proof is found."""
    if listener := _LISTENER.get():
        listener(result)

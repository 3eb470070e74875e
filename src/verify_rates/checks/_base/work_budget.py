"""The work that the searches for one claim may do.  It is counted and not timed, so every machine gives one verdict.

The loops of a search call ``spend``, which ends it once the allowance is used up.  A full check only calls ``count``,
so that a counterexample is never dropped halfway.  Seconds are those of an idle server of 2026.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from verify_rates.checks._base.verdicts import State, Status
from verify_rates.theory._closed_forms import work_budget

SECONDS = {"quick": 55.0, "full": 330.0}  # for the searches and the proof of a claim together
CUT_SHORT = Status(State.CUT_SHORT.value, State.CUT_SHORT)
ADVICE = "the full suite (--suite full) allows six times as much work"


class OutOfWork(Exception):
    """The claim has used up its allowance."""


class Allowance:
    """``is_cut`` says that some search has ended early."""

    def __init__(self, seconds: float) -> None:
        self.budget = work_budget.Budget(seconds)
        self.is_cut = False


_current: ContextVar[Allowance | None] = ContextVar("allowance", default=None)


@contextmanager
def allowed(seconds: float) -> Iterator[Allowance]:
    """Searches outside of such a block have only their own limits."""
    allowance = Allowance(seconds)
    token = _current.set(allowance)
    try:
        yield allowance
    finally:
        _current.reset(token)


def count(seconds: float) -> None:
    if _current.get():
        work_budget.count(int(seconds * work_budget.SECOND))


def spend(seconds: float) -> None:
    """Raises OutOfWork."""
    count(seconds)
    if (allowance := _current.get()) and not allowance.budget.left:
        allowance.is_cut = True
        raise OutOfWork

"""The commands, one file for each subject.  Data go to stdout; progress and errors go to stderr."""

from verify_rates.cli import (  # noqa: F401 - their commands join main
    _compare,
    catalogue,
    claims,
    documents,
    new,
    plan,
    prove,
    rate,
    real_code,
    runs,
    sweep,
    theorems,
    times,
    worst_cases,
)
from verify_rates.cli.front import main

__all__ = ["main"]

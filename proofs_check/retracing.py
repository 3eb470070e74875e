"""What the confirmations of certificates and of chains share: both trace the method again and compare."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import wraps
from typing import ParamSpec

from verify_rates.errors import Unsupported, UsageError
from verify_rates.proofs_check.checker import Refused
from verify_rates.theory.symbolic.vectors.algebra import binary_literals

# What reading a file's description of a method can raise.
UNREADABLE = (UsageError, Unsupported, ValueError, TypeError, AttributeError, ArithmeticError, LookupError)
Arguments = ParamSpec("Arguments")


class OtherMethod(Refused):
    """A certificate is valid, but it does not describe the method that it names."""


def also_with_binary_literals(confirm: Callable[Arguments, str]) -> Callable[Arguments, str]:
    """Let a comparison that fails try again as the first certificates read a step.  The first error stands."""

    @wraps(confirm)
    def twice(*args: Arguments.args, **kwargs: Arguments.kwargs) -> str:
        try:
            return confirm(*args, **kwargs)
        except OtherMethod:
            with binary_literals(), suppress(Refused):
                return confirm(*args, **kwargs)
            raise

    return twice

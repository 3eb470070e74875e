"""Refusals whose advice depends on who asked."""

from verify_rates.errors import UsageError


class NoCompressor(UsageError):
    """The question names no class of compressors.  ``reason`` says why one is needed."""

    def __init__(self, reason: str, advice: str = "") -> None:
        super().__init__(f"{reason}; {advice}" if advice else reason)
        self.reason = reason


class NoMixing(UsageError):
    """The method gossips, and the question names no mixing matrix."""

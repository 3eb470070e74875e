"""Refusals whose advice depends on who asked."""

from verify_rates.solvers.method import UsageError


class NoCompressor(UsageError):
    """The question names no class of compressors.  The arguments are the reason why one is needed, and the advice."""

    def __str__(self) -> str:
        return "; ".join(self.args)

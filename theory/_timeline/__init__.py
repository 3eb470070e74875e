"""The time line of a method: which task waits for which, and which cycle sets the pace."""

from importlib import import_module
from typing import Any

__all__ = ["EventGraph", "TimeLine", "round_seconds_by_simulation", "timeline"]


def __getattr__(name: str) -> Any:
    """Import ``line`` on first use, because ``traffic`` does not need it."""
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(f"{__name__}.line"), name)

"""What the file of a built-in method says about its missing rate and its start.

Each remark stands there in a dict by the method's name.  An answer may print it beside any values, compressor and
problem, so it must name its own conditions.
"""

from __future__ import annotations

import enum
import sys

from verify_rates.solvers.method import _METHODS, Method


class Remark(enum.Enum):
    """The name of such a dict."""

    NO_RATE = enum.auto()  # what stands in the way of a rate
    OTHER_BOUNDS = enum.auto()  # what is proved under other assumptions; only the paper's page says that
    NEAREST_VARIANT = enum.auto()  # a similar method, which an answer names if it gets a bound on the user's task
    NEEDS_START = enum.auto()  # why the model does not move from 0

    def of(self, method: Method) -> str:
        """Return the remark on this method; nothing if there is none."""
        module = method.step.__module__
        remarks = getattr(sys.modules[module], self.name, {}) if module.startswith(_METHODS) else {}
        return remarks.get(method.name, "")

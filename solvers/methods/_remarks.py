"""What the file of a built-in method says about its missing rate, its start and its variants.

Each remark stands there in a dict by the method's name.  An answer may print it beside any values, compressor and
problem, so it must name its own conditions.
"""

import enum
import sys
from collections.abc import Callable
from typing import cast

from verify_rates.solvers.method import _METHODS, Method, _BuiltIn, _is_built_in, get_method
from verify_rates.solvers.methods._stalls import Stall, StallClass

FindStall = Callable[[StallClass, tuple[object, ...]], Stall | None]


class Remark(enum.Enum):
    """The name of such a dict."""

    NO_RATE = enum.auto()  # what stands in the way of a rate
    OTHER_BOUNDS = enum.auto()  # what is proved under other assumptions; only the paper's page says that
    NEAREST_VARIANT = enum.auto()  # a similar method, which an answer names if it gets a bound on the user's task
    NEEDS_START = enum.auto()  # why the model does not move from 0
    WITH_SAMPLING = enum.auto()  # the published variant in which only some workers take part
    WITH_LOCAL_SGD = enum.auto()  # the variant that takes local steps in place of exact local solutions
    WITH_EPOCHS = enum.auto()  # a variant with a share p of workers that stays right if they take unequal steps
    CLIENT_MOMENTUM = enum.auto()  # the hyper-parameter that is the momentum of the workers' optimiser

    def of(self, method: Method) -> str:
        """Return the remark on this method; nothing if there is none."""
        return cast(str, _entry(self.name, method) or "")

    def variant_of(self, method: Method) -> Method:
        """Return the built-in method that this remark names, or else the given one."""
        name = self.of(method) if _is_built_in(method) else ""
        return get_method(_BuiltIn(name)) if name else method


def stall_of(method: Method) -> FindStall | None:
    """Return its entry in the dict ``STALL``, which ``_stalls.py`` describes."""
    return cast("FindStall | None", _entry("STALL", method))


def _entry(name: str, method: Method) -> object:
    module = method.step.__module__
    return getattr(sys.modules[module], name, {}).get(method.name) if module.startswith(_METHODS) else None

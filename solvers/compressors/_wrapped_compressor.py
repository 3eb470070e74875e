"""The wrapper of an object that follows ``Compressor``."""

from collections.abc import Callable, Sequence
from numbers import Integral
from types import ModuleType
from typing import ClassVar, cast

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers._inputs.wrappers import Wrapper, is_our_kind, wrapped
from verify_rates.solvers._user_errors import own_rows
from verify_rates.solvers.oracle import Compressor


def wrap_compressor[Given](given: Given) -> Given:
    """Return the compressor that the package works with.  Ours stay as they are, and so does what is no compressor."""
    if is_our_kind(given) or isinstance(given, type) or not (callable(given) and hasattr(given, "constants")):
        return given
    return cast(Given, wrapped(WrappedCompressor, given))


class WrappedCompressor(Wrapper):
    _given: Compressor
    _optional: ClassVar = {
        "describe": callable,
        "random": lambda flag: isinstance(flag, bool),
        "k": lambda entries: isinstance(entries, Integral),  # that a mask keeps
    }

    def constants(self, d: int) -> dict[str, float]:
        return {name: value for name, value in self._given.constants(d).items() if value is not None}

    def __call__(self, v: np.ndarray, gens: Sequence[np.random.Generator] = (), xp: ModuleType = np) -> np.ndarray:
        messages = self._call("__call__", 1 * v, gens, xp)  # the user's code may write on its copy
        return own_rows(f"compressor {self.name}", messages, tuple(v.shape), xp)

    def bits(self, d: int) -> float | None:
        return self._given.bits(d)

    def message_bits(self, m: np.ndarray) -> float:
        """A compressor whose messages have one length need not count them."""
        bits = count(1 * m) if callable(count := self._member("message_bits")) else self.bits(m.shape[-1])
        if bits is None:
            raise UsageError(f"{self.name} must say its bits: in bits(d) or, if they vary, in message_bits(m).")
        return float(bits)

    def compiled(self) -> tuple[Callable[..., float], np.ndarray]:
        return cast("tuple[Callable[..., float], np.ndarray]", self._kernel("compiled"))

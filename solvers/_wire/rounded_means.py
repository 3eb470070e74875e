"""A step whose means travel in 8 bits, as those of ``torch_optimizer`` do in int8, or cast to fp8.

``Formats`` says which means are rounded.  Each worker rounds its vector, and the mean is rounded again for its way
back.  Weights travel as their difference from the last common ones, which the run keeps in a further field.
"""

from dataclasses import dataclass, replace
from typing import NamedTuple, get_type_hints

import numpy as np

from verify_rates.errors import Unsupported, found
from verify_rates.solvers._operators.declaration import OnRows, Operator
from verify_rates.solvers._sampling import _paths
from verify_rates.solvers._tracing.graph import Hyper, State
from verify_rates.solvers._weighted_samples import ROUND_START
from verify_rates.solvers._wire.formats import BLOCK, LEVELS, SENDS, Formats, carries_message
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind, Shared, World

INT8, FP8 = "int8", "fp8"
FP8_LARGEST, FP8_DIGITS, FP8_LEAST_EXPONENT = 448.0, 4, -5  # of e4m3, with the leading digit and as frexp counts
Call = tuple[int, int]  # a call of mean, known by the numbers of the step's earlier calls of mean and of compress


@dataclass(frozen=True)
class RoundTo8Bits(OnRows):
    """Rounds at random to one of the levels of an entry's block, so that it is right on average."""

    draws = True
    repeats = False

    def apply(self, v: np.ndarray, *more: np.ndarray) -> np.ndarray:
        spacing = _largest_in_block(v) / LEVELS
        return spacing * np.floor(v / spacing + self.rng.random(v.shape))


@dataclass(frozen=True)
class RoundToFp8(OnRows):
    """Scales each block to the range of e4m3, and rounds to the nearest number of that format, as a cast does."""

    def apply(self, v: np.ndarray, *more: np.ndarray) -> np.ndarray:
        scale = _largest_in_block(v) / FP8_LARGEST
        exponent = np.maximum(np.frexp(v / scale)[1], FP8_LEAST_EXPONENT)
        spacing = np.ldexp(scale, exponent - FP8_DIGITS)
        return spacing * np.rint(v / spacing)


ROUNDINGS: dict[str, type[Operator]] = {INT8: RoundTo8Bits, FP8: RoundToFp8}


def _largest_in_block(v: np.ndarray) -> np.ndarray:
    """For each entry; 1 in a block of zeros."""
    d = v.shape[-1]
    largest = np.maximum.reduceat(np.abs(v), np.arange(0, d, BLOCK), axis=-1)
    return np.repeat(np.where(largest > 0, largest, 1.0), BLOCK, axis=-1)[..., :d]


def rounded_calls(method: Method, hyper: Hyper) -> dict[Call, float]:
    """Return the means that travel in 8 bits, each with the factor of the weights in its vector."""
    formats = Formats(method, hyper, 8)
    factors: dict[Call, float | None] = {}
    for path in () if formats.obstacle else _paths(method, hyper):
        words = [node.op for node in path.graph.nodes]
        for i in (i for i, word in enumerate(words) if word in SENDS - {"operate"}):
            sent = formats.of(path, i)
            is_number = path.graph.nodes[i].type in (Kind.SHARED_NUMBER, Kind.PER_WORKER_NUMBER)  # it travels whole
            factor = sent.factor if sent.bits == 8 and not (is_number or carries_message(path.graph, i)) else None
            if factor is not None and any(n.op == "where" and n.type is Kind.PER_WORKER for n in path.graph.nodes[:i]):
                raise Unsupported(f"runs of {method.name} in 8 bits: a flag may silence a worker; take a wider format")
            if factor is not None and (words[i] != "mean" or sent.is_masked):
                raise Unsupported(f"runs of {method.name} in 8 bits: they round only means of whole vectors")
            call = words[:i].count("mean"), words[:i].count("compress")
            if words[i] == "mean" and factors.setdefault(call, factor) != factor:
                raise Unsupported(f"runs of {method.name} in 8 bits: its steps need different formats")
    return {call: factor for call, factor in factors.items() if factor is not None}


@dataclass
class _Rounding:
    """The world of one step.  ``common`` are the last weights that all workers know."""

    world: World[np.ndarray, float, np.ndarray]
    rounded: Operator
    factors: dict[Call, float]
    common: np.ndarray | None
    means: int = 0
    messages: int = 0

    def __getattr__(self, word: str) -> object:
        self.messages += word == "compress"
        return getattr(self.world, word)

    def mean(self, v: np.ndarray) -> np.ndarray:
        factor = self.factors.get((self.means, self.messages))
        self.means += 1
        if factor is None:
            return self.world.mean(v)
        if not factor or self.common is None:
            return self._rounded_mean(v)
        known = factor * self.common
        mean = known + self._rounded_mean(v - self.world.spread(known))
        self.common = mean / factor
        return mean

    def _rounded_mean(self, v: np.ndarray) -> np.ndarray:
        return self.rounded(self.world, self.world.mean(self.rounded(self.world, v)))


def with_rounded_means(method: Method, hyper: Hyper, wire_dtype: str = INT8) -> Method:
    """Return the method that a run takes if its messages have 8 bits."""
    rounded = ROUNDINGS[found(wire_dtype, ROUNDINGS, "wire_dtype of a run")]()
    if not (factors := rounded_calls(method, hyper)):
        return method
    has_shared_model = method.kinds.get("x") is Kind.SHARED

    def from_shared_model(s: State, w: World, h: Hyper, t: int) -> State:
        return method.step(s, _Rounding(w, rounded, factors, s.x if has_shared_model else None), h, t)

    if has_shared_model or not any(factors.values()):
        return replace(method, step=from_shared_model)

    fields = get_type_hints(method.state, include_extras=True) | {ROUND_START: Shared}
    state: State = NamedTuple("state", fields.items())  # type: ignore[misc]  # the fields are the user's

    def from_kept_model(s: State, w: World, h: Hyper, t: int) -> State:
        *own, common = s
        world = _Rounding(w, rounded, factors, common)
        after = method.step(method.state(*own), world, h, t)
        return state._make([*after, world.common])

    return replace(method, step=from_kept_model, state=state, start=(*method.start, ROUND_START))


def has_rounded_means(method: Method) -> bool:
    return method.step.__module__ == __name__

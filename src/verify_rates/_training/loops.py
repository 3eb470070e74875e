"""Entrywise operations as one compiled loop.

The loop rounds after every operation.  So an entry has the same bits however the operations are divided among loops,
and the entries among threads.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cache
from typing import cast

import numpy as np
import torch
from numba.extending import register_jitable
from torch import Tensor

from verify_rates._training.parameters import PerGroup, Piece, Reader
from verify_rates.solvers._kernels.kernel_cache import kept

FORMULAS = {
    "add": "{0} + {1}",
    "sub": "{0} - {1}",
    "mul": "{0} * {1}",
    "times": "{0} * {1}",
    "truediv": "{0} / {1}",
    "divide": "{0} / {1}",
    "neg": "-{0}",
    "sqrt": "np.sqrt({0})",
    "sign": "real({0} > 0) - real({0} < 0)",
    "clip": "{1} if {0} > {1} else -{1} if {0} < -{1} else {0}",
    "outside": "{1} if {0} == 0 else real(0)",
    "inside": "{1} if {0} else real(0)",
}
HASH, NOT_FINITE = "hashed(real({0}).view(bits), i)", "(not abs({0}) < real(np.inf))"


@dataclass(eq=False)
class Term:
    """A vector (d,): its entries, or the function that reads a piece of them, or the name of a formula."""

    source: Tensor | Reader | str
    args: Sequence[Term | PerGroup | float] = ()
    is_fleeting: bool = False  # it reads the model or its gradients, which will change
    is_own: bool = False  # others have its entries only on loan from the fuser


class Loop:
    """It reads entry i of all inputs before it writes that of any result, so a result may overwrite an input."""

    def __init__(self, dtype: torch.dtype) -> None:
        self.dtype = dtype
        self.vectors: list[Term] = []
        self.totals: list[str] = []
        self._numbers: list[PerGroup | float] = []
        self._names: dict[Term, str] = {}
        self._lines: list[str] = []
        self._stores: list[str] = []

    def compute(self, item: Term | PerGroup | float) -> str:
        """Return the name of the variable that holds the item's entry."""
        if not isinstance(item, Term):
            self._numbers.append(item)
            return f"c{len(self._numbers) - 1}"
        if isinstance(item.source, Tensor) and not item.source.stride(0):
            return self.compute(item.source[0].item())
        if item not in self._names:
            arguments = list(map(self.compute, item.args))
            formula = FORMULAS[item.source].format(*arguments) if isinstance(item.source, str) else self._entry(item)
            self._names[item] = f"r{len(self._names)}"
            self._lines.append(f"{self._names[item]} = {formula}")
        return self._names[item]

    def store(self, name: str, target: Term) -> None:
        self._stores.append(f"{self._entry(target)} = {name}")

    def add_up(self, total: str, formula: str, term: Term) -> None:
        """Let the loop return the sum of this formula over the term's entries, modulo 2^32."""
        self.totals.append(total)
        self._lines.append(f"{total} = np.uint32({total} + {formula.format(self.compute(term))})")

    def _entry(self, vector: Term) -> str:
        """The old and the new weights are one argument, since a loop over arrays that overlap is not vectorised."""
        for k, known in enumerate(self.vectors):
            if known is vector or (callable(known.source) and known.source == vector.source):
                return f"v{k}[i]"
        self.vectors.append(vector)
        return f"v{len(self.vectors) - 1}[i]"

    def compile(self, groups: int) -> Callable[[Piece], tuple[int, ...]]:
        """The numbers are arguments, so a new learning rate needs no new code."""
        head = f"def loop(numbers, {', '.join(f'v{k}' for k in range(len(self.vectors)))}):"
        body = [f"c{k} = numbers[{k}]" for k in range(len(self._numbers))]
        body += [f"{total} = np.uint32(0)" for total in self.totals]
        body += ["for i in range(len(v0)):", *(f"    {line}" for line in self._lines + self._stores)]
        body += [f"return ({''.join(f'{total},' for total in self.totals)})"]
        loop = _compiled("\n    ".join([head, *body]), self.dtype)
        rows = [[c.numbers[k] if isinstance(c, PerGroup) else c for c in self._numbers] for k in range(groups)]
        numbers = torch.tensor(rows, dtype=self.dtype, device="cpu").numpy()
        readers = [_array_reader(cast("Tensor | Reader", vector.source)) for vector in self.vectors]
        return lambda piece: loop(numbers[piece.group], *[read(piece) for read in readers])


def _array_reader(source: Tensor | Reader) -> Callable[[Piece], np.ndarray]:
    if isinstance(source, Tensor):
        array = source.contiguous().numpy()
        return lambda piece: array[piece.in_vector]
    return lambda piece: source(piece).numpy().ravel()


@register_jitable
def _hashed(bits: np.unsignedinteger, place: int) -> np.uint32:
    """Mix as MurmurHash3 does.  Each step can be undone, so a change of one float32 always changes a sum of these."""
    h = np.uint32(np.uint32(bits) + np.uint32(bits >> np.uint64(32)) + np.int64(place) * 0x9E3779B9)
    h = np.uint32((h ^ h >> 16) * 0x85EBCA6B)
    h = np.uint32((h ^ h >> 13) * 0xC2B2AE35)
    return np.uint32(h ^ h >> 16)


@cache
def _compiled(code: str, dtype: torch.dtype) -> Callable[..., tuple[int, ...]]:
    real, bits = (np.float64, np.uint64) if dtype == torch.float64 else (np.float32, np.uint32)
    scope = {"__name__": __name__, "np": np, "real": real, "bits": bits, "hashed": _hashed}
    exec(code, scope)
    return kept(error_model="numpy")(scope["loop"])

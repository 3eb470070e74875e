"""Entrywise operations as one compiled loop.

The loop rounds after every operation.  So an entry has the same bits however the operations are divided among loops,
and the entries among threads.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache
from typing import ClassVar, cast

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
LONGEST_SERIAL = 2**20  # entries; starting threads would take longer than a pass over fewer


@dataclass(eq=False)
class Term:
    """A vector (d,): its entries, or the function that reads a piece of them, or the name of a formula."""

    source: Tensor | Reader | str
    args: Sequence[Term | PerGroup | float] = ()
    is_fleeting: bool = False  # it reads the model or its gradients, which will change
    is_own: bool = False  # others have its entries only on loan from the fuser

    @property
    def is_repeated(self) -> bool:
        """Whether all its entries are one number in memory."""
        return isinstance(self.source, Tensor) and not self.source.stride(0)


class Loop(ABC):
    """It reads entry i of all inputs before it writes that of any result, so a result may overwrite an input.

    The numbers are arguments, so a new learning rate needs no new code.  A subclass gives the language.
    """

    formulas: ClassVar[dict[str, str]]
    hash_term: ClassVar[str]  # this and the next are the formulas that ``add_up`` takes
    not_finite_term: ClassVar[str]
    load_line: ClassVar[str]  # of a vector's place
    store_line: ClassVar[str]  # of that and a variable
    total_line: ClassVar[str]  # of a total's place and its term

    def __init__(self, dtype: torch.dtype, pieces: Sequence[Piece]) -> None:
        self.dtype = dtype
        self.pieces = pieces
        self.vectors: list[Term] = []
        self.count_of_totals = 0
        self._numbers: list[PerGroup | float] = []
        self._names: dict[Term, str] = {}
        self._lines: list[str] = []
        self._stores: list[str] = []

    def compute(self, item: Term | PerGroup | float) -> str:
        """Return the name of the variable that holds the item's entry."""
        if not isinstance(item, Term):
            self._numbers.append(item)
            return f"c{len(self._numbers) - 1}"
        if item not in self._names:
            if isinstance(item.source, str):
                formula = self.formulas[item.source].format(*map(self.compute, item.args))
            elif item.is_repeated:
                formula = self._repeated(cast(Tensor, item.source))
            else:
                formula = self.load_line.format(self._place(item))
            self._names[item] = f"r{len(self._names)}"
            self._lines.append(f"{self._names[item]} = {formula}")
        return self._names[item]

    def store(self, name: str, target: Term) -> None:
        self._stores.append(self.store_line.format(self._place(target), name))

    def add_up(self, formula: str, term: Term) -> int:
        """Let the loop add this up over the term's entries, modulo 2^32.  Return its row in the result of ``run``."""
        summand = formula.format(self.compute(term))
        self._lines.append(self.total_line.format(self.count_of_totals, summand))
        self.count_of_totals += 1
        return self.count_of_totals - 1

    def _place(self, vector: Term) -> int:
        """The old and the new weights are one argument, since a loop over arrays that overlap is not vectorised."""
        is_read = callable(vector.source)  # a comparison with a tensor is slow
        for k, known in enumerate(self.vectors):
            if known is vector or (is_read and callable(known.source) and known.source == vector.source):
                return k
        self.vectors.append(vector)
        return len(self.vectors) - 1

    def _numbers_by_group(self) -> np.ndarray:
        groups = range(self.pieces[-1].group + 1)
        rows = [[c.numbers[k] if isinstance(c, PerGroup) else c for c in self._numbers] for k in groups]
        return torch.tensor(rows, dtype=self.dtype, device="cpu").numpy()

    @abstractmethod
    def _repeated(self, entries: Tensor) -> str:
        """Return the formula of a vector whose entries are all one number."""

    @abstractmethod
    def run(self) -> Tensor:
        """Return a row for each total, with its sums over some fixed parts of the vector."""


class CpuLoop(Loop):
    """Numba compiles it, and threads share the pieces."""

    formulas = FORMULAS
    hash_term = "hashed(real({0}).view(bits), i)"
    not_finite_term = "(not abs({0}) < real(np.inf))"
    load_line = "v{0}[i]"
    store_line = "v{0}[i] = {1}"
    total_line = "total{0} = np.uint32(total{0} + {1})"

    def _repeated(self, entries: Tensor) -> str:
        return self.compute(entries[0].item())

    def _code(self) -> str:
        totals = [f"total{k}" for k in range(self.count_of_totals)]
        head = f"def loop(numbers, {', '.join(f'v{k}' for k in range(len(self.vectors)))}):"
        body = [f"c{k} = numbers[{k}]" for k in range(len(self._numbers))]
        body += [f"{total} = np.uint32(0)" for total in totals]
        body += ["for i in range(len(v0)):", *(f"    {line}" for line in self._lines + self._stores)]
        body += [f"return ({''.join(f'{total},' for total in totals)})"]
        return "\n    ".join([head, *body])

    def run(self) -> Tensor:
        loop, numbers = _compiled(self._code(), self.dtype), self._numbers_by_group()
        readers = [_array_reader(cast("Tensor | Reader", vector.source)) for vector in self.vectors]

        def run_on(piece: Piece) -> tuple[int, ...]:
            return loop(numbers[piece.group], *[read(piece) for read in readers])

        count = torch.get_num_threads()
        if count == 1 or self.pieces[-1].in_vector.stop < LONGEST_SERIAL:
            rows = list(map(run_on, self.pieces))
        else:
            with ThreadPoolExecutor(count, initializer=torch.set_grad_enabled, initargs=(False,)) as threads:
                rows = list(threads.map(run_on, self.pieces))
        return torch.from_numpy(np.array(rows, np.int64).T)


def _array_reader(source: Tensor | Reader) -> Callable[[Piece], np.ndarray]:
    if isinstance(source, Tensor):
        array = source.contiguous().numpy()
        return lambda piece: array[piece.in_vector]
    return lambda piece: source([piece])[0].numpy().ravel()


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

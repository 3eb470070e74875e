"""Writes the kernel of a phase in Python.

Its text consists of our formulas and of whole numbers, and holds nothing that the user has written: fields have
places, and all numbers of the step come from a table.

A phase with a gradient or with top-k gives each worker a block, which keeps the word's vector in ``row``.  Such a
kernel can take several steps.  Any other phase gives each pack of entries a thread.
"""

import functools
import hashlib
import linecache
from collections.abc import Iterable, Iterator, Mapping
from types import ModuleType
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.fused.batches import pick_function
from verify_rates.solvers._engine.fused.gradients import gradient_function
from verify_rates.solvers._engine.fused.messages import gossip_function, mean_function
from verify_rates.solvers._engine.fused.operations import FORMULAS, WHOLE, Value
from verify_rates.solvers._engine.fused.phases import Loop, Phase
from verify_rates.solvers._engine.fused.sizes import Sizes, parts
from verify_rates.solvers._engine.fused.top_k import top_k_function

with later():
    from verify_rates.solvers._engine.fused.cuda import Kernel

FLAT_THREADS = 128
ALL_COMPUTE, NO_GRADIENT, NO_STEP = range(3)  # what a launch asks of the workers that are not drawn
ROUND, STEPS_LEFT, FIRST_QUEUE = range(3)  # the columns of the clock
_PACKS_UNDER_WAY = 8  # that a thread loads before it stores any
_KEPT_KERNELS = 256
_ARGUMENTS = (
    "samples, labels, offsets, dealt, weights, edges, neighbours, shares, lam, "
    "memory, clock, draws, flags, orders, numbers, "
    "seeds, cells, first_step, steps, first_draw, all_draws, undrawn"
)


class Places(NamedTuple):
    """Where the kernels of one step find their values."""

    vectors: Mapping[Value, int]  # in a run's memory
    queues: Mapping[Value, int]  # the column of the clock with the oldest item, for a value that lies in a queue
    row: int  # of a long model
    stride: int  # from run to run
    clock: int  # columns
    numbers: int  # from step to step; 0 if they stay
    draws: int  # of a worker in this step


def has_blocks(phase: Phase) -> bool:
    """Whether each worker is a block."""
    return len(phase.loops) > 1


def kernel_of(phase: Phase, places: Places, sizes: Sizes, gpu: ModuleType) -> Kernel:
    writer = _Writer(places, sizes)
    body = list(writer.by_workers(phase) if has_blocks(phase) else writer.by_packs(phase))
    source = "\n".join([f"def phase({_ARGUMENTS}):", *_indented([*writer.arrays, *body]), ""])
    return _kernel(source, sizes, gpu, has_blocks(phase))


@functools.lru_cache(maxsize=_KEPT_KERNELS)
def _kernel(source: str, sizes: Sizes, gpu: ModuleType, is_by_workers: bool) -> Kernel:
    scope = {
        "__name__": __name__,
        "np": np,
        "gpu": gpu,
        "real": sizes.real,
        "pick": pick_function(gpu, sizes),
        "gradient": gradient_function(gpu, sizes),
        "top_k": top_k_function(gpu, sizes),
        "mean": mean_function(gpu, sizes),
        "gossip": gossip_function(gpu, sizes),
    }
    name = f"<phase {hashlib.sha256(source.encode()).hexdigest()[:16]}>"
    linecache.cache[name] = (len(source), None, source.splitlines(keepends=True), name)  # CuPy reads the source
    exec(compile(source, name, "exec"), scope)
    if not is_by_workers:
        return gpu.Kernel(scope["phase"], FLAT_THREADS)
    return gpu.Kernel(
        scope["phase"], sizes.threads, 0 if sizes.is_long else sizes.group * sizes.length * sizes.itemsize
    )


def _indented(lines: Iterable[str], levels: int = 1) -> list[str]:
    return ["    " * levels + line for line in lines]


class _Writer:
    def __init__(self, places: Places, sizes: Sizes) -> None:
        self.places = places
        self.sizes = sizes
        self.arrays: list[str] = []  # the declarations
        self.variables = 0

    # --- kernels ---

    def by_packs(self, phase: Phase) -> Iterator[str]:
        sizes, rows = self.sizes, self.sizes.workers if phase.is_own else 1
        yield f"item = np.int64(gpu.block()) * {FLAT_THREADS} + gpu.thread()"
        yield f"run = np.int32(item // {sizes.packs * rows})"
        yield "if run >= seeds * cells:"
        yield "    return"
        yield f"j = np.int32(item % {sizes.packs}) * {sizes.width}"
        yield f"worker = np.int32(item // {sizes.packs} % {rows})"
        yield "seed = run // cells"
        yield "step = first_step"
        yield "u = 0"
        yield from self._worker()
        yield from self._pointers()
        body = _Body(self, phase.loops[0])
        yield from body.loads(at_once=1)
        yield from body.stores()

    def by_workers(self, phase: Phase) -> Iterator[str]:
        sizes = self.sizes
        yield f"groups = cells // {sizes.group}"
        yield f"first_cell = gpu.block() % groups * {sizes.group}"  # neighbouring blocks read the same samples
        yield f"worker = gpu.block() // groups % {sizes.workers}"
        yield f"seed = gpu.block() // groups // {sizes.workers}"
        yield from self._worker()
        yield f"is_drawn = undrawn == {ALL_COMPUTE} or flags[generator] != real(0)"
        yield f"if undrawn == {NO_STEP} and not is_drawn:"
        yield "    return"
        if sizes.is_long:
            run = f"np.int64(seed * cells + first_cell) * {self.places.stride}"
            yield f"row = memory + ({run} + {self.places.row} + np.int64(worker) * {sizes.length})"
        else:
            yield "row = gpu.shared(real)"
        yield f"slopes = gpu.shared(real, {sizes.batch * sizes.slopes_a_sample})"
        yield f"picks = gpu.shared(np.int32, {2 * sizes.batch})"
        yield f"partial = gpu.shared(real, {sizes.warps})"
        # A worker with few batches waits when the round begins.  Only the first of those steps may change something.
        waits = f"{self._clock(STEPS_LEFT, 'first_step')} - {sizes.epochs} * batches" if sizes.epochs else "0"
        yield f"first_busy = first_step + max(0, {waits})"
        yield "for step in range(min(first_busy, first_step + steps - 1), first_step + steps):"
        for loop in phase.loops:
            yield from _indented(self._loop(loop))

    def _worker(self) -> Iterator[str]:
        workers, batch = self.sizes.workers, self.sizes.batch
        yield f"generator = seed * {workers} + worker"
        yield f"all_ends = offsets + seed * {workers + 1}"
        yield "ends = all_ends + worker"
        yield f"batches = (ends[1] - ends[0] + {batch - 1}) // {batch}"

    def _pointers(self) -> Iterator[str]:
        yield f"of_run = memory + (np.int64(run) * {self.places.stride} + j)"
        yield f"of_worker = of_run + np.int64(worker) * {self.sizes.length}"

    def _clock(self, column: int, step: str = "step") -> str:
        return f"clock[{step} * {self.places.clock} + {column}]"

    def _loop(self, loop: Loop) -> Iterator[str]:
        """A thread loads several packs before it stores any, so that they are under way together."""
        sizes, body = self.sizes, _Body(self, loop)
        items = sizes.group * sizes.packs
        at_once = max(1, min(_PACKS_UNDER_WAY // max(1, len(body.loaded)), parts(items, sizes.threads)))
        locate = [
            f"j = item % {sizes.packs} * {sizes.width}",
            f"run = seed * cells + first_cell + item // {sizes.packs}",
            *self._pointers(),
        ]
        if loop.word and loop.word.op == "grad":
            yield "if is_drawn and step >= first_busy:"
            yield f"    count = pick(picks, ends, dealt, labels, {self._batch(loop.word)})"
        yield f"for first in range(gpu.thread(), {items}, {at_once * sizes.threads}):"
        for name in body.loaded.values():  # or the compiler keeps their old entries in registers during the words
            yield f"    for e in gpu.loop({at_once * sizes.width}, unroll=True):"
            yield f"        {name}[e] = real(0)"
        for lines in (body.loads(at_once), body.stores()):
            yield f"    for u in gpu.loop({at_once}, unroll=True):"
            yield f"        item = first + u * {sizes.threads}"
            yield f"        if item < {items}:"
            yield from _indented([*locate, *lines], 3)
        if loop.word and loop.word.op == "grad":
            yield "if is_drawn and step >= first_busy:"
            yield "    gradient(row, slopes, samples, picks, count, lam)"
        elif loop.word:
            yield "top_k(row, partial)"

    def _batch(self, gradient: Value) -> str:
        if self.sizes.epochs:
            before = f"np.int64(seed) * (all_ends[{self.sizes.workers}] - all_ends[0]) + ends[0] - all_ends[0]"
            return f"orders + ({before}) * {self.sizes.epochs}, {self._clock(STEPS_LEFT)}"
        of_step = f"first_draw + (step - first_step) * {self.places.draws}"
        return f"draws + (np.int64(generator) * all_draws + {of_step} + {gradient.detail})"

    # --- names ---

    def name(self) -> str:
        self.variables += 1
        return f"v{self.variables}"

    def declare(self, name: str, packs: int = 1) -> str:
        self.arrays.append(f"{name} = gpu.local(real, {packs * self.sizes.width})")
        return name

    def address(self, value: Value, *, of_all: bool = False) -> str:
        """Return that of the thread's pack; with ``of_all``, in the first worker's vector."""
        address = f"{'of_worker' if value.is_own and not of_all else 'of_run'} + {self.places.vectors[value]}"
        if value in self.places.queues:
            item = self.sizes.length * (self.sizes.workers if value.is_own else 1)
            address += f" + np.int64({self._clock(self.places.queues[value])}) * {item}"
        return address


class _Body:
    """What a thread does for one pack in a loop."""

    def __init__(self, writer: _Writer, loop: Loop) -> None:
        self.writer = writer
        self.loop = loop
        self.width = writer.sizes.width
        self.entries: dict[Value, str] = {}  # the text for entry e of each value
        self.loaded: dict[Value, str] = {}  # the arrays of those that come from memory
        self.before: list[str] = []
        self.formulas: list[str] = []
        for value in loop.roots():
            self._entry(value)

    def _entry(self, value: Value) -> str:
        if value not in self.entries:
            self.entries[value] = self._new_entry(value, self.writer.name())
        return self.entries[value]

    def _new_entry(self, value: Value, name: str) -> str:
        is_earlier = value.op == "field" or not (value.is_free or value in self.loop.values)
        if is_earlier or value.op in ("mean", "gossip"):
            self.loaded[value] = name
            return f"{name}[u * {self.width} + e]"
        if value.op in WHOLE:
            self.before.append(f"gpu.copy({self.writer.declare(name)}, row + item * {self.width}, {self.width})")
            return f"{name}[e]"
        if value.op == "copy":
            return self._entry(value.args[0])
        if value.op == "number":
            row = f"step * {self.writer.places.numbers} + {value.detail}"
            self.before.append(f"{name} = numbers[({row}) * seeds * cells + run]")
        elif value.op == "flag":
            self.before.append(f"{name} = flags[seeds * {value.detail * self.writer.sizes.workers} + generator]")
        else:
            formula = FORMULAS[value.op].format(*map(self._entry, value.args))
            self.formulas.append(f"{name} = {formula}")
        return name

    def loads(self, at_once: int) -> Iterator[str]:
        writer = self.writer
        for value, name in self.loaded.items():
            target = f"{writer.declare(name, at_once)} + u * {self.width}"
            if value not in self.loop.values:
                yield f"gpu.copy({target}, {writer.address(value)}, {self.width})"
                continue
            rows = writer.address(value.args[0], of_all=True)
            if value.op == "mean":
                yield f"mean({target}, {rows}, weights + seed * {writer.sizes.workers})"
            else:
                yield f"gossip({target}, {rows}, edges + worker, neighbours, shares)"

    def stores(self) -> Iterator[str]:
        writer, sizes = self.writer, self.writer.sizes
        entries = {writer.address(home): self.entries[value] for home, value in self.loop.writes.items()}
        if self.loop.word:
            entry = self.entries[self.loop.word.args[0]]
            if sizes.padded > sizes.features:  # the padding may hold anything, even NaN
                entry += f" if j % {sizes.padded} + e < {sizes.features} else real(0)"
            entries[f"row + item * {self.width}"] = entry
        packs = {address: writer.declare(writer.name()) for address in entries}
        yield from self.before
        yield f"for e in gpu.loop({self.width}, unroll=True):"
        yield from _indented(self.formulas)
        yield from _indented(f"{packs[address]}[e] = {entry}" for address, entry in entries.items())
        for address, pack in packs.items():
            yield f"gpu.copy({address}, {pack}, {self.width})"

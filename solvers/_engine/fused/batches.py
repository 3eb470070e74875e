"""Which samples a worker reads in a step: drawn ones, or the next of its shuffled passes.

``ends`` points at the worker's first position and at the next worker's.  With several splits, ``dealt`` has the
sample at each position.  The passes are those of ``Passes``.
"""

import functools
from collections.abc import Callable
from types import ModuleType

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.fused.sizes import MOST_THREADS, Pointer, Sizes

with later():
    from verify_rates.solvers._engine.fused.cuda import Kernel

# Those of SplitMix64.
_GOLDEN, _FIRST_MIX, _SECOND_MIX = map(np.uint64, (0x9E3779B97F4A7C15, 0xBF58476D1CE4E5B9, 0x94D049BB133111EB))


def pick_function(gpu: ModuleType, sizes: Sizes) -> Callable[..., int]:
    """The function writes the rows of a batch and their labels, and returns how many of them count."""
    batch = sizes.batch

    @gpu.function
    def note(picks: Pointer, position: int, dealt: Pointer, labels: Pointer) -> None:
        if sizes.has_splits:
            position = dealt[position]
        picks[0] = position
        picks[batch] = labels[position]

    @gpu.function
    def pick_drawn(picks: Pointer, ends: Pointer, dealt: Pointer, labels: Pointer, draws: Pointer) -> int:
        for s in range(gpu.thread(), batch, sizes.threads):
            note(picks + s, ends[0] + np.int32(draws[s] * np.float64(ends[1] - ends[0])), dealt, labels)
        return batch

    @gpu.function
    def pick_next(picks: Pointer, ends: Pointer, dealt: Pointer, labels: Pointer, order: Pointer, left: int) -> int:
        """The round has ``left`` more steps, and ``order`` lists the worker's passes."""
        size = ends[1] - ends[0]
        batches = (size + batch - 1) // batch
        done = sizes.epochs * batches - left
        first = done % batches * batch
        count = min(batch, size - first)
        for s in range(gpu.thread(), batch, sizes.threads):
            note(picks + s, ends[0] + order[done // batches * size + first + min(s, count - 1)], dealt, labels)
        return count

    return pick_next if sizes.epochs else pick_drawn


@functools.cache
def shuffle_kernel(gpu: ModuleType, workers: int, epochs: int) -> Kernel:
    """A thread finds the place of one sample in one pass, by counting the smaller keys."""

    @gpu.function
    def key(word: np.uint64, place: np.int64) -> np.uint64:
        z = word + np.uint64(place) * _GOLDEN
        z = (z ^ (z >> np.uint64(30))) * _FIRST_MIX
        z = (z ^ (z >> np.uint64(27))) * _SECOND_MIX
        return z ^ (z >> np.uint64(31))

    def shuffle(
        orders: Pointer,
        offsets: Pointer,
        words: Pointer,
        flags: Pointer,
        number: Pointer,
        pieces: int,
        only_drawn: int,
    ) -> None:
        """``number`` is that of the round, and each pass has so many blocks."""
        own = gpu.block() // pieces // epochs  # the seed and the worker
        all_ends = offsets + own // workers * (workers + 1)
        ends = all_ends + own % workers
        size = ends[1] - ends[0]
        sample = gpu.block() % pieces * MOST_THREADS + gpu.thread()
        if sample >= size or (only_drawn and not flags[own]):
            return
        epoch = gpu.block() // pieces % epochs
        first = (np.int64(number[0]) * epochs + epoch) * size
        mine = key(words[own], first + sample)
        rank = gpu.variable(0)
        for other in range(size):
            rank += np.int32(gpu.is_below(key(words[own], first + other), mine))
        before = np.int64(own // workers) * (all_ends[workers] - all_ends[0]) + ends[0] - all_ends[0]
        orders[before * epochs + epoch * size + rank] = sample

    return gpu.Kernel(shuffle, MOST_THREADS)

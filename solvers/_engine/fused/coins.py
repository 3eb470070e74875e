"""The kernels that decide which workers take part.  Each writes a flag for every worker of every seed.

A flag is 0 for a worker who stays out, and else the factor of what it sends.
A generator has ``stride`` draws, of which this step takes those from ``first`` on.
"""

import functools
from types import ModuleType

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.fused.sizes import WARP, Pointer

with later():
    from verify_rates.solvers._engine.fused.cuda import Kernel


@functools.cache
def toss_kernel(gpu: ModuleType) -> Kernel:
    """A thread is a worker, who tosses a coin of its own."""

    def toss(flags: Pointer, draws: Pointer, first: int, stride: int, count: int, chance: float) -> None:
        own = gpu.block() * WARP + gpu.thread()
        if own < count:
            flags[own] = draws[np.int64(own) * stride + first] < chance

    return gpu.Kernel(toss, WARP)


@functools.cache
def choose_kernel(gpu: ModuleType, workers: int, size: int, *, normalises: bool) -> Kernel:
    """A thread is a seed.  It draws a sample of a fixed size, as ``ArrayWorld.drawn_workers`` does."""

    def choose(flags: Pointer, draws: Pointer, first: int, stride: int, seeds: int, weights: Pointer) -> None:
        seed = gpu.block() * WARP + gpu.thread()
        if seed >= seeds:
            return
        wanted = gpu.variable(np.float64(size))
        weight = gpu.variable(np.float64(0))
        for worker in range(workers):
            is_drawn = draws[np.int64(seed) * stride + first + worker] * np.float64(workers - worker) < wanted
            flags[seed * workers + worker] = is_drawn
            wanted -= np.float64(is_drawn)
            weight += np.float64(is_drawn) * weights[seed * workers + worker]
        if normalises:
            for worker in range(workers):
                flags[seed * workers + worker] *= np.float64(size) / weight

    return gpu.Kernel(choose, WARP)

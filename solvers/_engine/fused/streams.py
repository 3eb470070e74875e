"""NumPy's uniform draws, made on the device.

PCG64 takes its state s to ``m s + c`` modulo 2^128.  So k draws later the state is ``m^k s + (1 + ... + m^(k-1)) c``,
and each thread can jump to its own draws.  A number of 128 bits is a pair of a high and a low word.
"""

import functools
from collections.abc import Sequence
from types import ModuleType

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.fused.sizes import MOST_THREADS, WARP, Pointer
from verify_rates.solvers._engine.plan import Generators

with later():
    from verify_rates.solvers._engine.fused.cuda import Kernel

_MULTIPLIER = 0x2360ED051FC65DA44385DF649FCCF645
_WORD = 2**64
_UNIT = np.float64(2.0**-53)


def _factors(draws: int) -> list[int]:
    """Return those of the state and of the increment that give the state so many draws later."""
    power = pow(_MULTIPLIER, draws, (_MULTIPLIER - 1) * _WORD**2)  # this modulus keeps the geometric sum exact
    return [*divmod(power % _WORD**2, _WORD), *divmod((power - 1) // (_MULTIPLIER - 1), _WORD)]


@functools.cache
def _first_jumps() -> np.ndarray:
    return np.array([_factors(thread + 1) for thread in range(MOST_THREADS)], np.uint64)


@functools.cache
def _kernel(gpu: ModuleType, threads: int) -> Kernel:
    @gpu.function
    def jump(state: Pointer, factors: Pointer) -> None:
        """The state is followed by the increment."""
        of_state = factors[1] * state[1]
        low = of_state + factors[3] * state[3]
        high = gpu.high_product(factors[1], state[1]) + factors[0] * state[1] + factors[1] * state[0]
        high += gpu.high_product(factors[3], state[3]) + factors[2] * state[3] + factors[3] * state[2]
        state[0] = high + np.uint64(gpu.is_below(low, of_state))
        state[1] = low

    def draw(out: Pointer, states: Pointer, to_place: Pointer, jumps: Pointer, count: int) -> None:
        """A block is one generator."""
        state = gpu.local(np.uint64, 4)
        for word in gpu.loop(4, unroll=True):
            state[word] = states[4 * gpu.block() + word]
        jump(state, to_place)
        jump(state, jumps + 4 * gpu.thread())
        for k in range(gpu.thread(), count, threads):
            mixed = state[0] ^ state[1]
            turn = state[0] >> np.uint64(58)
            bits = (mixed >> turn) | (mixed << ((np.uint64(64) - turn) & np.uint64(63)))
            out[np.int64(gpu.block()) * count + k] = np.float64(bits >> np.uint64(11)) * _UNIT
            jump(state, jumps + 4 * (threads - 1))

    return gpu.Kernel(draw, threads)


class DeviceStreams:
    """The twin of ``Streams``: the generators of each seed, read at any place.  They themselves do not advance."""

    def __init__(self, gens: Sequence[Generators], gpu: ModuleType) -> None:
        self._gpu = gpu
        states = [gen.bit_generator.state["state"] for own in gens for gen in own]
        words = [[*divmod(state["state"], _WORD), *divmod(state["inc"], _WORD)] for state in states]
        self._states = gpu.xp.asarray(np.array(words, np.uint64))
        self._firsts = len(gens[0]) * np.arange(len(gens))[:, None]
        self._jumps = gpu.xp.asarray(_first_jumps())
        self._to_place = gpu.xp.zeros(4, np.uint64)

    def between(self, first: int, stop: int, workers: np.ndarray) -> np.ndarray:
        """Return these numbers of the workers (S, m), as (S, m, stop - first)."""
        xp = self._gpu.xp
        numbers = xp.empty((*workers.shape, stop - first), np.float64)
        self.go_to(first)
        self._draw(numbers, xp.take(self._states, xp.asarray((self._firsts + workers).ravel()), axis=0), stop - first)
        return numbers

    def go_to(self, place: int) -> None:
        """Set the place on the device, where a CUDA graph finds it."""
        self._gpu.upload(self._to_place, np.array(_factors(int(place)), np.uint64))

    def fill(self, out: np.ndarray, count: int) -> None:
        """Write so many numbers of all generators, from that place on, at the start of an array."""
        self._draw(out, self._states, count)

    def _draw(self, out: np.ndarray, states: np.ndarray, count: int) -> None:
        if count and len(states):
            kernel = _kernel(self._gpu, WARP if count < 4 * MOST_THREADS else MOST_THREADS)
            kernel.launch(len(states), out, states, self._to_place, self._jumps, np.int32(count))

"""The random numbers of workers that compute nothing.

Each worker has its own generator, from which its batches and its compressor draw.  If the worker is not drawn, its
generator must still move on, so that a seed gives the same run whoever computes.
"""

import enum
from collections.abc import Sequence
from typing import cast

import numpy as np

from verify_rates.solvers._engine.plan import LaterGenerators
from verify_rates.solvers.oracle import Compressor

_MOST_DRAWS_AN_ENTRY = 4  # a compressor that takes more numbers is not counted
_SPARE_DRAWS = 64


class Uncounted(enum.Enum):
    """Why the numbers that a compressor takes have no fixed count."""

    BY_CHANCE = "it rejects some numbers, as gen.choice does; a call on any vector takes the same ones"
    BY_VECTOR = "they depend on the vector"


Draws = int | Uncounted


def draws_of(compressor: Compressor | None, d: int) -> Draws:
    """Return how many numbers one message takes from its worker's generator.

    This is tried on three vectors.  A compressor that misleads the trial still gets independent numbers in a run,
    though not those of a run in which all workers compute.
    """
    if compressor is None or not getattr(compressor, "random", True):
        return 0
    dense = np.random.default_rng(0).standard_normal((1, d))
    half_empty = np.where(np.arange(d) < d // 2, 0.0, dense**3)
    first, on_half_empty = (_after_message(compressor, v, seed=1) for v in (dense, half_empty))
    if first.state != on_half_empty.state:
        return Uncounted.BY_VECTOR
    counts = {_count(first, 1, d), _count(_after_message(compressor, dense, seed=2), 2, d)}
    return counts.pop() if len(counts) == 1 else Uncounted.BY_CHANCE


def _after_message(compressor: Compressor, v: np.ndarray, seed: int) -> np.random.PCG64:
    source = np.random.PCG64(seed)
    compressor(v, [np.random.Generator(source)])
    return source


def _count(used: np.random.PCG64, seed: int, d: int) -> Draws:
    if used.state["uinteger"]:  # it has split a number into halves, as the draw of a bounded integer does
        return Uncounted.BY_CHANCE
    stream = np.random.PCG64(seed).random_raw(_MOST_DRAWS_AN_ENTRY * d + _SPARE_DRAWS)
    places = np.flatnonzero(stream == used.random_raw())
    return int(places[0]) if len(places) else Uncounted.BY_CHANCE


def skip(
    of_all: Sequence[np.random.Generator],
    drawn: np.ndarray,
    draws: Sequence[Draws],
    compressor: Compressor | None,
    d: int,
) -> None:
    """Move the generators of all who are not drawn past these calls.  One without a count is that of the compressor."""
    counts = [count for count in draws if isinstance(count, int)]
    is_counted, total = len(counts) == len(draws), sum(counts)
    if is_counted and not total:
        return
    if is_counted and isinstance(of_all, LaterGenerators):
        of_all.skip_all_but(drawn, total)
        return
    gens = (of_all[i] for i in np.delete(np.arange(len(of_all)), drawn).tolist())
    if is_counted:
        for gen in gens:
            _jump(gen, total)
        return
    assert compressor is not None
    any_vector = np.random.default_rng(0).standard_normal((1, d))
    for gen in gens:
        for count in draws:
            if isinstance(count, int):
                gen.random(count)  # a jump would drop the half of a number that the compressor has left
            else:
                compressor(any_vector, [gen])


def later_number(gen: np.random.Generator, skipped: int) -> float:
    """Return the uniform number that follows so many others, and leave the generator as it is."""
    _jump(gen, skipped)
    number = gen.random()
    _jump(gen, -skipped - 1)
    return number


def _jump(gen: np.random.Generator, count: int) -> None:
    cast(np.random.PCG64, gen.bit_generator).advance(count)

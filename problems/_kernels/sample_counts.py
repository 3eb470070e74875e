"""How often each sample occurs in a batch that is larger than the worker's data.

These counts are multinomial.  Independent Poisson counts are multinomial given their sum, and a table draws each of
them with one random number.  So we draw Poisson counts whose sum falls a little short of the batch, and add the
missing samples one by one.  For m samples that takes about ``m + 2 sqrt(batch)`` random numbers.
"""

import math

import numpy as np

from verify_rates._support.lazy_imports import later

with later():
    from scipy.special import pdtr

COUNT, CUMULATIVE, FIRST_GUESS = range(3)  # the rows of a table
SHORTFALL = 2.0  # standard deviations; the sum exceeds the batch, and is drawn again, at most once in 40 times
REACH = 10.0  # standard deviations that a table covers on each side; a random double cannot fall beyond them
LEAST_WIDTH = 256  # it covers the long tail of a small mean, and makes most first guesses right


def poisson_tables(batch: int, sizes: np.ndarray) -> np.ndarray:
    """For each worker, (n, 3, width): the possible counts, their distribution function, and where to look first.

    The search for a uniform number u may begin at ``table[FIRST_GUESS, int(u * width)]``.
    """
    means = max(0.0, batch - SHORTFALL * math.sqrt(batch)) / sizes[:, None]
    width = 2 ** math.ceil(math.log2(LEAST_WIDTH + 2 * REACH * math.sqrt(means.max())))
    counts = np.floor(np.maximum(0.0, means - REACH * np.sqrt(means))) + np.arange(width)
    cumulative = pdtr(counts, means)
    cumulative[:, -1] = 1.0
    guesses = [np.searchsorted(row, np.arange(width) / width, side="right") for row in cumulative]
    return np.stack([counts, cumulative, np.array(guesses)], axis=1)


def draw_counts(table: np.ndarray, batch: int, m: int, gen: np.random.Generator) -> np.ndarray:
    """How often each of m samples occurs among ``batch`` draws with replacement, (m,)."""
    while True:
        counts = table[COUNT, np.searchsorted(table[CUMULATIVE], gen.random(m), side="right")]
        missing = batch - int(counts.sum())
        if missing >= 0:
            return counts + np.bincount((m * gen.random(missing)).astype(np.int64), minlength=m)

"""The compiled loop of ``queues``: a linear recurrence with long lags, at a cost that does not grow with the lags.

A *chain* is a coordinate whose earlier values are kept, and a *row* is an output whose squares are wanted.  The *tape*
holds their latest values.  Each round computes ``new[target] = sum of weight * chain[now - lag]`` over the terms of
that target.  *Lanes* are independent copies of the recurrence, each with its own weights.
"""

import numpy as np

from verify_rates.solvers._kernels.kernel_cache import kept

NEGLIGIBLE = 1e-150  # smaller numbers become 0, since subnormal ones are slow


@kept(error_model="numpy")
def advance(
    tape: np.ndarray,
    terms: np.ndarray,
    weights: np.ndarray,
    first: int,
    stride: int,
    total: np.ndarray,
    squares: np.ndarray,
    sums: np.ndarray,
) -> None:
    """Take rounds from ``first`` on.  In every ``stride``-th one, record the rows' squares and their earlier sum.

    The tape is a ring, (rounds, chains and then rows, lanes).  A term is its target, its chain and its lag.
    """
    length, forms, lanes = tape.shape
    chains = forms - total.shape[0]
    for done in range(stride * squares.shape[0]):
        now = first + done
        new = (now + 1) & (length - 1)
        for form in range(forms):
            for lane in range(lanes):
                tape[new, form, lane] = 0.0
        for term in range(terms.shape[0]):
            target, chain, old = terms[term, 0], terms[term, 1], (now - terms[term, 2]) & (length - 1)
            for lane in range(lanes):
                value = tape[new, target, lane] + weights[term, lane] * tape[old, chain, lane]
                tape[new, target, lane] = 0.0 if abs(value) < NEGLIGIBLE else value
        for row in range(total.shape[0]):
            if done & (stride - 1) == 0:
                for lane in range(lanes):
                    value = tape[new, chains + row, lane]
                    squares[done // stride, row, lane] = value * value
                    sums[done // stride, row, lane] = total[row, lane]
            for lane in range(lanes):
                value = tape[new, chains + row, lane]
                total[row, lane] += value * value

"""The compiled language model.  The text is in cols, and the place of each sample in indptr.

``params`` ends with the vocabulary, the context, the width and the number of hidden units.  A layer has one column for
each sample, so that the innermost loops run over the samples.
"""

import math

import numpy as np

from verify_rates.problems._kernels.gradients import _pick
from verify_rates.solvers._kernels.bits import BLOCK, floats, pade, reduced
from verify_rates.solvers._kernels.kernel_cache import kept
from verify_rates.solvers._kernels.world import shaped


@kept()
def _matrices(params, x):
    vocabulary, context, width, hidden = int(params[5]), int(params[6]), int(params[7]), int(params[8])
    E = shaped(x, 0, (vocabulary, width))
    W = shaped(x, E.size, (hidden, context * width))
    return E, W, shaped(x, E.size + W.size, (vocabulary, hidden))


@kept(_nrt=False, error_model="numpy")
def _cross_entropy(logits, targets, size):
    """The sum of the losses of the first ``size`` samples.  Its derivative takes the place of the logits."""
    top, mass = floats(), floats()
    for k in range(BLOCK):
        top[k] = logits[0, k]
        mass[k] = 0.0
    for token in range(len(logits)):
        for k in range(BLOCK):
            top[k] = max(top[k], logits[token, k])
    total = 0.0
    for k in range(size):
        total += top[k] - logits[targets[k], k]
    for token in range(len(logits)):
        for k in range(BLOCK):
            power, rest = reduced(max(logits[token, k] - top[k], -700.0))
            p, q = pade(rest)
            logits[token, k] = power * p / q
            mass[k] += logits[token, k]
    for k in range(size):
        total += math.log(mass[k])
    for k in range(BLOCK):
        mass[k] = 1.0 / mass[k] if k < size else 0.0
    for token in range(len(logits)):
        for k in range(BLOCK):
            logits[token, k] *= mass[k]
    for k in range(size):
        logits[targets[k], k] -= 1.0
    return total


@kept(_nrt=False, error_model="numpy")
def _activate(units, slopes):
    for unit in range(len(units)):
        for k in range(BLOCK):
            shrink = 1.0 / math.sqrt(1.0 + units[unit, k] * units[unit, k])
            units[unit, k] *= shrink
            slopes[unit, k] = shrink * shrink * shrink


@kept(_nrt=False)
def _embed(data, rows, E, tokens, inputs):
    """Fetch the tokens of the samples, and look up all but the last of each."""
    width = E.shape[1]
    for k in range(rows.size):
        for place in range(len(tokens)):
            tokens[place, k] = data.cols[data.indptr[rows[k]] + place]
    for place in range(len(tokens) - 1):
        for j in range(width):
            for k in range(rows.size):
                inputs[place * width + j, k] = E[tokens[place, k], j]


@kept(_nrt=False)
def _embedding_gradient(tokens, of_inputs, of_E):
    width = of_E.shape[1]
    of_E[:] = 0.0
    for place in range(len(tokens) - 1):
        for k in range(BLOCK):
            for j in range(width):
                of_E[tokens[place, k], j] += of_inputs[place * width + j, k]


@kept()
def _summed_loss(data, rows, x, out):
    """The sum of the samples' losses.  Unless ``out`` is empty, the gradient of that sum is added to it.

    A block of samples fits into the processor's cache, and is too small for BLAS to start threads.
    """
    E, W, U = _matrices(data.params, x)
    of_block = np.empty(x.size)
    of_E, of_W, of_U = _matrices(data.params, of_block)
    tokens = np.zeros((int(data.params[6]) + 1, BLOCK), np.uint32)
    inputs = np.zeros((W.shape[1], BLOCK))
    units, slopes, logits = np.empty((len(W), BLOCK)), np.empty((len(W), BLOCK)), np.empty((len(U), BLOCK))
    total = 0.0
    for first in range(0, rows.size, BLOCK):
        block = rows[first : first + BLOCK]
        _embed(data, block, E, tokens, inputs)
        np.dot(W, inputs, units)
        _activate(units, slopes)
        np.dot(U, units, logits)
        total += _cross_entropy(logits, tokens[-1], block.size)
        if out.size == 0:
            continue
        # On the way back, each layer is overwritten by the derivative with respect to it.
        np.dot(logits, units.T, of_U)
        np.dot(U.T, logits, units)
        for unit in range(len(units)):
            for k in range(BLOCK):
                units[unit, k] *= slopes[unit, k]
        np.dot(units, inputs.T, of_W)
        np.dot(W.T, units, inputs)
        _embedding_gradient(tokens, inputs, of_E)
        for j in range(out.size):
            out[j] += of_block[j]
    return total


@kept()
def language(data, i, x, gen, exact, out):
    """The gradient of the mean loss of the worker's samples, or of a batch of them."""
    rows = _pick(data, i, gen, exact)
    out[:] = 0.0
    _summed_loss(data, rows, x, out)
    share = 1.0 / rows.size
    for j in range(out.size):
        out[j] *= share


@kept()
def language_value(data, i, x):
    """The mean loss of the worker's samples."""
    rows = np.arange(data.offsets[i], data.offsets[i + 1])
    return _summed_loss(data, rows, x, np.empty(0)) / rows.size


@kept()
def language_held_out(data, i, x):
    """The worker's part of the held-out loss, times the number of workers."""
    n, first = data.offsets.size - 1, data.offsets[-1]
    count = data.indptr.size - first
    rows = np.arange(first + i * count // n, first + (i + 1) * count // n)
    return _summed_loss(data, rows, x, np.empty(0)) * n / count

"""The compressors compiled: ``compress(v, params, gen, out) -> bits`` (signature COMPRESS), one kernel each.

Every kernel draws from ``gen`` by ``gen.random()`` alone, in the order in which the array version draws on the host.
"""

import numpy as np
from numba import njit

from verify_rates.solvers._chunks import largest_divisor, sampled_selection
from verify_rates.solvers._kernels.bits import BLOCK, bits_of, dot, floats, halves
from verify_rates.solvers._kernels.kernel_cache import _part, kept
from verify_rates.solvers._kernels.sorting import ENTRIES, LANES, RANKS, largest_keys

FLOAT_BITS = 32.0  # payload of one number
MOST = np.int64(2**63 - 1)
OCTAVE = 1 << 20  # doubling a number adds this to its upper 32 bits
divisor, selection = njit(largest_divisor), njit(sampled_selection)


@kept()
def index_bits(d):
    """ceil(log2 d), in whole numbers."""
    bits = 0
    while (1 << bits) < d:
        bits += 1
    return bits


@kept(_nrt=False, forceinline=True)
def _coarse_level(v, k, keys):
    """``(level, count)``: the upper 32 bits of ``count`` sizes reach the level.
    Only ties and zeros make the count differ from k.
    """
    if LANES <= v.size <= ENTRIES and 0 < k < RANKS:
        largest_keys(v, keys)
        if keys[k - 1] > keys[k]:
            return np.int64(keys[k - 1]), k
    padded, top = (v.size + 31) & ~31, np.int32(0)  # the padding leaves no scalar end to the vector loops
    for i in range(32):
        keys[padded - 32 + i] = 0
    for i in range(v.size):
        keys[i] = (bits_of(v[i]) & MOST) >> 32
    for i in range(padded):
        top = max(top, keys[i])
    low, high, count, stride = 0, top + 1, v.size, OCTAVE
    while count > k and high - low > 1:
        level, above = max((low + high) >> 1, high - stride), np.int32(0)  # the level is usually near the top
        for i in range(padded):
            above = np.int32(above + (keys[i] > np.int32(level - 1)))
        enough = -np.int64(above >= k)  # a mask: a branch would be mispredicted half of the time
        low, count, high = (
            low + ((level - low) & enough),
            count + ((above - count) & enough),
            level + ((high - level) & enough),
        )
        stride *= 2
    return low, count


@_part(_nrt=False)
def _drop_smallest(out, low, count, k):
    """Keep k of the ``count`` entries whose bits reach ``low``.
    Those that must go share the upper 32 bits of ``low``.
    """
    first, last, low, high = low, low | 0xFFFFFFFF, MOST, 0
    for i in range(out.size):
        size = bits_of(out[i]) & MOST
        if first <= size <= last:
            low, high = min(low, size), max(high, size)
    while count > k and high > low:
        level, above = high - ((high - low) >> 1), 0
        for i in range(out.size):
            above += bits_of(out[i]) & MOST >= level
        if above >= k:
            low, count = level, above
        else:
            high = level - 1
    for i in range(out.size - 1, -1, -1):
        size = bits_of(out[i]) & MOST
        if size < low or (size == low and count > k):
            out[i] = 0.0
            count -= size == low


@kept(_nrt=False, error_model="numpy")
def keep_largest(v, start, stop, k, out):
    """Copy the k largest entries between start and stop, and write zeros for the others.
    Of equal sizes the first ones are kept.

    The bits of sizes are ordered like the sizes, with NaN on top, so that divergence shows.
    Bisection on the bits finds the level.
    """
    v, out = v[start:stop], out[start:stop]
    level, count = _coarse_level(v, k, halves(floats()) if v.size <= 2 * BLOCK else halves(out))
    for i in range(v.size):
        out[i] = v[i] if bits_of(v[i]) & MOST >= level << 32 else 0.0
    if count > k:
        _drop_smallest(out, level << 32, count, k)


@kept()
def identity(v, params, gen, out):
    for i in range(v.size):  # a slice takes seconds to compile
        out[i] = v[i]
    return FLOAT_BITS * v.size


@kept(_nrt=False, forceinline=True)
def topk(v, params, gen, out):
    d, k = v.size, int(params[0])
    if k > d:
        raise ValueError("top-k with k > d")
    keep_largest(v, 0, d, k, out)
    return k * (FLOAT_BITS + index_bits(d))


@kept()
def randk(v, params, gen, out):
    d, k = v.size, int(params[0])
    if k > d:
        raise ValueError("rand-k with k > d")
    scale = d / k if params[1] != 0.0 else 1.0
    taken = np.zeros(d, np.bool_)
    for j in range(d - k, d):  # Floyd: every k-subset equally likely
        i = int(gen.random() * (j + 1))
        if taken[i]:
            i = j
        taken[i] = True
    for i in range(d):
        out[i] = v[i] * scale if taken[i] else 0.0
    return k * (FLOAT_BITS + index_bits(d))


@kept()
def scaled_sign(v, params, gen, out):
    d = v.size
    total = 0.0
    for i in range(d):
        total += abs(v[i])
    scale = total / d
    for i in range(d):
        out[i] = scale if v[i] >= 0.0 else -scale
    return FLOAT_BITS + d


@kept()
def qsgd(v, params, gen, out):
    d, levels = v.size, params[0]
    largest = 0.0
    for i in range(d):
        largest = max(largest, abs(v[i]))
    unit = largest if largest > 0.0 else 1.0
    total = 0.0
    for i in range(d):
        total += (v[i] / unit) * (v[i] / unit)
    norm = unit * np.sqrt(total)
    safe = norm if norm > 0.0 else 1.0
    for i in range(d):
        r = min(levels, levels * (abs(v[i]) / safe))
        level = np.floor(r)
        if gen.random() < r - level:
            level += 1.0
        q = norm * (level / levels)
        out[i] = q if v[i] >= 0.0 else -q
    return FLOAT_BITS + d * (1.0 + index_bits(int(levels) + 1))


@kept()
def hard_threshold(v, params, gen, out):
    kept = 0
    for i in range(v.size):
        keep = not abs(v[i]) < params[0]  # NaN stays NaN: divergence must show
        out[i] = v[i] if keep else 0.0
        kept += keep
    return kept * (FLOAT_BITS + index_bits(v.size))


@kept()
def block_topk_into(v, k, s, out):
    for c in range(0, v.size, s):
        keep_largest(v, c, c + s, k, out)
    return v.size // s * k * (FLOAT_BITS + index_bits(s))


@kept()
def block_topk(v, params, gen, out):
    return block_topk_into(v, int(params[0]), divisor(v.size, int(params[1])), out)


@kept()
def _cosine_basis(s):
    """The orthonormal DCT-II.  Its s*s entries take only s different sizes, so it needs only s cosines."""
    wave = np.zeros(4 * s + 1)
    for m in range(s):
        wave[m] = wave[4 * s - m] = np.sqrt(2 / s) * np.cos(np.pi * m / (2 * s))
        wave[2 * s - m] = wave[2 * s + m] = -wave[m]
    basis = np.empty((s, s))
    basis[0, :] = np.sqrt(1 / s)
    for k in range(1, s):
        m = k
        mirror = -1.0 if k % 2 else 1.0
        for j in range((s + 1) // 2):
            basis[k, j] = wave[np.uint64(m)]
            basis[k, np.uint64(s - 1 - j)] = mirror * wave[np.uint64(m)]
            m += 2 * k
            m -= 4 * s * (m >= 4 * s)
    return basis


@kept(_nrt=False)
def _encode(basis, v, coded):
    s = len(basis)
    for first in range(0, v.size, s):
        piece = v[first : first + s]
        for k in range(s):
            coded[first + k] = dot(basis[k], piece)


@kept(_nrt=False)
def _decode(basis, coded, out):
    s = len(basis)
    out[:] = 0.0
    for first in range(0, out.size, s):
        piece = out[first : first + s]
        for k in range(s):
            weight = coded[first + k]
            if weight != 0.0:
                for j in range(s):
                    piece[j] += weight * basis[k, j]


@kept()
def dct_topk(v, params, gen, out):
    basis = _cosine_basis(divisor(v.size, int(params[1])))
    largest = np.empty(v.size)
    _encode(basis, v, out)
    bits = block_topk_into(out, int(params[0]), len(basis), largest)
    _decode(basis, largest, out)
    return bits


@kept()
def sampled_topk(v, params, gen, out):
    kept, sent = selection(v, int(params[0]), params[1]), 0
    for i in range(v.size):
        out[i] = v[i] if kept[i] else 0.0
        sent += out[i] != 0.0
    return sent * (FLOAT_BITS + index_bits(v.size))


@kept()
def norm_sign(v, params, gen, out):
    total = 0.0
    for x in v:
        total += x * x
    scale = np.sqrt(total) / np.sqrt(v.size)
    for i in range(v.size):
        out[i] = scale if v[i] >= 0.0 else -scale
    return FLOAT_BITS + v.size


@kept()
def sign(v, params, gen, out):
    for i in range(v.size):
        out[i] = 1.0 if v[i] >= 0.0 else -1.0
    return 1.0 * v.size

"""The words of :mod:`verify_rates.solvers._layouts` in compiled code."""

from functools import cache

from numba.extending import register_jitable

from verify_rates.solvers import words
from verify_rates.solvers._engine.compiler.compiled_words import average, gradients, word
from verify_rates.solvers._kernels.user_kernels import meaning
from verify_rates.solvers._layouts import (
    group_mean,
    irregular,
    length,
    newton_schulz,
    part,
    power_step,
    product,
    weighted,
)

for function in (group_mean, irregular, length, newton_schulz, part, power_step, product, weighted):
    register_jitable(function)

alone = cache(word)  # compiles one such function for calls from Python


@meaning(words.part)
def _part(w, v, k, count):
    return lambda w, v, k, count: part(v.reshape((-1, w.d)), int(k), int(count)).reshape(v.shape)


@meaning(words.group_mean)
def _group_mean(w, v, size):
    return lambda w, v, size: group_mean(v, int(size))


@meaning(words.uneven_grad)
def _uneven_grad(w, x, count, weight):
    return lambda w, x, count, weight: weighted(gradients(w, x, w.gens, w.exact), int(count), weight)


@meaning(words.newton_schulz)
def _newton_schulz(w, v, rows):
    return lambda w, v, rows: newton_schulz(v.reshape((-1, w.d)), int(rows)).reshape(v.shape)


@meaning(words.low_rank_mean)
def _low_rank_mean(w, v, q, rank, rows):
    return lambda w, v, q, rank, rows: power_step(average(w, v), q, int(rank), int(rows))

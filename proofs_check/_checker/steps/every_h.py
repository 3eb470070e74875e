"""A proof about a summed round at H = 1 is one for every H, if H can be scaled away.

With the step size gamma/H, the summed round must be that of H = 1, once each register is divided by a power of H.
Points and gradients keep their size.  The noise of the summed gradient has the variance sigma2/H.
"""

from __future__ import annotations

from collections.abc import Iterator
from fractions import Fraction

from verify_rates.proofs_check._checker.algebra.scalars import Scalar
from verify_rates.proofs_check._checker.algebra.vectors import Vector
from verify_rates.proofs_check._checker.steps.scripts import COMPRESSIONS, Script
from verify_rates.proofs_check.checker import _need

UNSCALED = "its round depends on H in another way than through gamma H"
OF_POINTS = ("local_grad", "full_grad", "prox")
Link = tuple[int, Vector, Vector]  # a register, and a vector of the same size for any H and for H = 1


def _links(any_H: Script, one: Script, absolute: bool) -> Iterator[Link]:
    yield from ((k, *both) for k, both in enumerate(zip(any_H.vectors, one.vectors, strict=True), 1))
    for k, (call, other) in enumerate(zip(any_H.calls, one.calls, strict=True), 1 + len(one.vectors)):
        _need(call.word not in ("grad", "same_grad"), "a further noisy gradient has the variance sigma2, not sigma2/H")
        _need(call.word == other.word and call.step_size == other.step_size, UNSCALED)
        yield k, call.argument, other.argument
        if call.word in OF_POINTS or (absolute and call.word in COMPRESSIONS):
            yield k, ({0: Fraction(1)}, {}), ({0: Fraction(1)}, {})
        if call.drift and other.drift:
            _need(call.drift.loop == other.drift.loop, UNSCALED)
            for (c, b, v), (own_c, own_b, own_v) in zip(call.drift.terms, other.drift.terms, strict=True):
                _need(c == own_c, UNSCALED)
                yield from ((k, v, own_v), (k, ({0: b} if b else {}, {}), ({0: own_b} if own_b else {}, {})))


def require_scaling(any_H: Script, one: Script, start: list[int], H: Scalar, absolute: bool) -> None:
    """``absolute`` says that a compressor has Delta2, so that its argument must keep its size."""
    ratios = {-2: 1 / (H * H), -1: 1 / H, 0: 1, 1: H, 2: H * H}
    equations = []  # the power of register k is that of register j, plus p
    for k, v, own in _links(any_H, one, absolute):
        for side, own_side in zip(v, own, strict=True):
            _need(side.keys() == own_side.keys(), UNSCALED)
            for j, c in side.items():
                fitting = [p for p, ratio in ratios.items() if c == own_side[j] * ratio]
                _need(fitting, UNSCALED)
                equations += [(k, j, fitting[0]), (j, k, -fitting[0])]
    powers = {k: 0 for k, starts in enumerate([1, *start]) if starts}
    for free, _, _ in equations:
        while new := {k: powers[j] + p for k, j, p in equations if j in powers and k not in powers}:
            powers |= new
        powers.setdefault(free, 0)
    _need(all(powers[k] == powers[j] + p for k, j, p in equations), UNSCALED)

"""A proof about a summed round at H = 1 is one for every H, if H can be scaled away.

A *summed round* is H local steps, written as one step with their mean gradient local_grad (``summed_round.py``).  Its
*registers* are x*, the vectors of the state, and the results of its calls.

With the step size gamma/H, the summed round must be that of H = 1, once each register is divided by a power of H.
Points and gradients keep their size.  The noise of the summed gradient has the variance sigma2/H.  Where the steps have
weights, their sum W takes the place of H.  A noise that grows keeps its factor M, which is at least the true M/H.

Local SGD gives  x - (gamma/H) H local_grad,  which has no H.  A field that adds up the gradients of a round has the
power 1, so it must move x with the factor gamma/H.

Compressors, matrices, samples and queues commute with such a factor.  A compressor with Delta2 does not.

This is Lemma H5 of ``_checker/README.md``.  ``scaling_of`` builds the round for H = 1 and for any H.
``_links`` pairs their vectors, ``_equations`` reads a power of H from each coefficient, and ``_solved`` finds the
powers of the registers.
"""

from collections.abc import Callable, Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.proofs_check._checker.algebra.formulas import Values
from verify_rates.proofs_check._checker.algebra.scalars import Scalar
from verify_rates.proofs_check._checker.algebra.vectors import Number, Vector
from verify_rates.proofs_check._checker.steps.scripts import COMPRESSIONS, Drift, Script
from verify_rates.proofs_check._checker.steps.summed_round import Layout, Summed
from verify_rates.proofs_check.checker import _need

UNSCALED = "its round depends on H in another way than through gamma H"
OF_POINTS = ("local_grad", "full_grad", "prox")
ONE = Fraction(1)
Link = tuple[int, Vector, Vector]  # a register, and a vector of the same size for any H and for H = 1
Equation = tuple[int, int, int]  # the power of register k is that of register j, plus p


class EveryH(NamedTuple):
    """A theorem holds for all whole H with 1 - 1/H <= share.

    Its gamma is ``count`` times the step size, and its sigma2 is the variance divided by ``count``, which is H or W.
    A local step multiplies one field by ``fade``, if that is not 0.  W is the sum of its first H powers.
    Place k of the method's state is ``count^powers[k]`` times that of the proof.
    """

    count: str  # type: ignore[assignment]  # it hides tuple.count
    share: str
    fade: str
    powers: list[int]


class Scaling(NamedTuple):
    """The letter that scales away, its power in each place, and the layout of the round for which that was seen."""

    letter: str
    powers: list[int]
    layout: Layout


def scaling_of(
    steps_at: Callable[[Scalar, Scalar], list[Script]], values: Values, start: Sequence[int], absolute: bool
) -> Scaling:
    """The power of H, or of W, in each place.  Refused unless the round with these powers is that of H = 1.

    ``steps_at`` gives the two steps at H and gamma.  ``absolute`` says that a compressor has Delta2.
    """
    H, W, gamma = (cast(Fraction, values[name]) for name in ("H", "W", "gamma"))
    at_one = Summed(steps_at(ONE, gamma), start, ONE, ONE)
    name, count = ("W", W) if at_one.lemma == "proximal drift" else ("H", H)
    any_H = Summed(steps_at(H, gamma / count), start, H, ONE, W)
    _need(any_H.lemma == at_one.lemma, UNSCALED)
    _need(any_H.fade == at_one.fade, "the factor by which a field fades depends on H or on gamma")
    equations = list(_equations(_links(any_H.script, at_one.script, absolute), count))
    powers = _solved(equations, {k: 0 for k, starts in enumerate([1, *start]) if starts})
    return Scaling(name, [powers.get(k, 0) for k in range(1, len(start) + 1)], at_one.layout)


def _of_origin(c: Number) -> Vector:
    """A vector with the size of a point or a gradient, times c."""
    return ({0: cast(Fraction, c)} if c else {}), {}


def _links(any_H: Script, one: Script, absolute: bool) -> Iterator[Link]:
    """The pairs of vectors that must agree up to the power of H in a register: new places, and arguments of calls.

    A call that asks a function, or that has an absolute error, must keep the size of a point.
    """
    for place, (v, at_one) in enumerate(zip(any_H.vectors, one.vectors, strict=True), 1):
        yield place, v, at_one
    for k, (call, other) in enumerate(zip(any_H.calls, one.calls, strict=True), 1 + len(one.vectors)):
        _need(call.word not in ("grad", "same_grad"), "a further noisy gradient has the variance sigma2, not sigma2/H")
        _need(call.word == other.word and call.step_size == other.step_size, UNSCALED)
        yield k, call.argument, other.argument
        if call.word in OF_POINTS or (absolute and call.word in COMPRESSIONS):
            yield k, _of_origin(ONE), _of_origin(ONE)
        if call.drift and other.drift:
            yield from _links_of_drift(k, call.drift, other.drift)


def _links_of_drift(k: int, any_H: Drift, one: Drift) -> Iterator[Link]:
    """Each term c T(b, v) keeps its c.  Its v and its b G scale as the vector u does that it bounds."""
    _need(any_H.loop == one.loop, UNSCALED)
    for (c, b, v), (c_at_one, b_at_one, v_at_one) in zip(any_H.terms, one.terms, strict=True):
        _need(c == c_at_one, UNSCALED)
        yield k, v, v_at_one
        yield k, _of_origin(b), _of_origin(b_at_one)


def _equations(links: Iterator[Link], H: Fraction) -> Iterator[Equation]:
    """Each coefficient must be that of H = 1, times a power of H."""
    ratios: dict[int, Number] = {-2: 1 / (H * H), -1: 1 / H, 0: 1, 1: H, 2: H * H}
    for k, v, own in links:
        for side, own_side in zip(v, own, strict=True):
            _need(side.keys() == own_side.keys(), UNSCALED)
            for j, c in side.items():
                fitting = [p for p, ratio in ratios.items() if c == own_side[j] * ratio]
                _need(fitting, UNSCALED)
                yield k, j, fitting[0]
                yield j, k, -fitting[0]


def _solved(equations: Sequence[Equation], known: dict[int, int]) -> dict[int, int]:
    """Powers that meet all equations, or a refusal.  A register that nothing ties to the known ones gets 0."""
    powers = dict(known)
    for free, _, _ in equations:
        while new := {k: powers[j] + p for k, j, p in equations if j in powers and k not in powers}:
            powers |= new
        powers.setdefault(free, 0)
    _need(all(powers[k] == powers[j] + p for k, j, p in equations), UNSCALED)
    return powers

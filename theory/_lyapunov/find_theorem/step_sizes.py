"""A theorem has one step size, gamma.  A method may have several, or one of another name.

Such hyper-parameters are found by their units: the step scales with L only once they follow gamma.  Each keeps the
ratio that it has in the question.  So ``gamma = 0.1, eta = 0.4`` becomes ``eta = 4 gamma``, and a penalty
``rho = 5`` becomes ``rho = 1/(2 gamma)``.  In a method without a gamma, the first of them is gamma or its inverse.

Such a relation is a *tie*.  ``with_step_sizes`` tries none, and then those of ``_ties``, with the fewest
hyper-parameters first.  It keeps the first with which the step scales with L.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.find_theorem.sketch import GAMMA, Sketch, Unscaled
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE
from verify_rates.theory._lyapunov.rounds.combinations import RateKind

MOST_TIED = 3  # hyper-parameters
POWERS = (1, -1)  # of gamma: a step size, and a penalty
ONLY_STEP_SIZES = (
    "only gamma may turn a gradient into a length, or else up to three hyper-parameters that keep their ratio to it. "
    "So name every step size among the hyper-parameters, and call nothing else gamma"
)


def _ties(numbers: Mapping[str, Fraction]) -> Iterator[dict[str, sp.Expr]]:
    """The fewest first."""
    sizes = {name: sp.Rational(x) for name, x in numbers.items() if isinstance(x, Fraction) and x}
    others = [name for name in sizes if name != STEP_SIZE]
    for count in range(1, MOST_TIED + 1):
        for powers, names in itertools.product(
            itertools.product(POWERS, repeat=count), itertools.combinations(others, count)
        ):
            gamma = sizes.get(STEP_SIZE) or sizes[names[0]] ** powers[0]
            yield {name: sizes[name] * (GAMMA / gamma) ** power for name, power in zip(names, powers, strict=True)}


def _tied(sketch: Sketch, ties: Mapping[str, sp.Expr], numbers: Mapping[str, Fraction], L: Fraction) -> Sketch:
    """Its question has L = 1, so the tied numbers are scaled as gamma was."""
    scaled = {name: numbers[name] * L ** int(tie.as_coeff_exponent(GAMMA)[1]) for name, tie in ties.items()}
    question = replace(sketch.question, hyper=sketch.question.hyper._replace(**scaled))
    return replace(sketch, question=question, values={**sketch.values, **ties})


def with_step_sizes(sketch: Sketch, numbers: Mapping[str, Fraction], L: Fraction) -> Sketch:
    """One that scales with L, for the hyper-parameters and the L that were asked about.  Otherwise Unsupported."""
    with suppress(Unscaled):
        sketch.require_readable()
        if STEP_SIZE in numbers:
            return sketch
    for ties in _ties(numbers):
        tied = _tied(sketch, ties, numbers, L)
        with suppress(Unsupported):
            tied.require_readable()
            return tied
    raise RateKind.LETTERS.refusal("a step that does not scale with L", ONLY_STEP_SIZES)

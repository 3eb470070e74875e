"""Tie all step sizes of a method to gamma, since a theorem has only that one.

A method may have several step sizes, or one of another name.  They are found by their units: the step scales with L
only once they all follow gamma.  Each keeps the ratio that it has in the question.  So ``gamma = 0.1, eta = 0.4``
becomes the *tie* ``eta = 4 gamma``, and a penalty ``rho = 5`` becomes ``rho = 1/(2 gamma)``.  In a method without a
gamma, the first of them is gamma or its inverse.

A step *scales with L* if it makes the same iterates for c f and gamma/c as for f and gamma.  Only then does a proof for
L = 1 cover every L.  The ties go into the ``Template``, which describes the theorem to be sought.
"""

import itertools
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.find_theorem.template import GAMMA, Template, Unscaled
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE
from verify_rates.theory._lyapunov.rounds.combinations import RateKind

MAX_TIED = 3  # hyper-parameters
POWERS = (1, -1)  # of gamma: a step size, and a penalty
ONLY_STEP_SIZES = (
    "only gamma may turn a gradient into a length, or else up to three hyper-parameters that keep their ratio to it. "
    "So name every step size among the hyper-parameters, and call nothing else gamma"
)


def tie_step_sizes(template: Template, hyper: Mapping[str, Fraction], L: Fraction) -> Template:
    """Return the template with the fewest ties that make its step scale with L, or raise Unsupported.

    ``hyper`` and ``L`` are the user's values.
    """
    with suppress(Unscaled):  # the step does not scale with L as it is
        template.require_supported()
        if STEP_SIZE in hyper:
            return template
    for ties in _candidate_ties(hyper):
        tied = _apply_ties(template, ties, hyper, L)
        with suppress(Unsupported):
            tied.require_supported()
            return tied
    raise RateKind.LETTERS.refusal("a step that does not scale with L", ONLY_STEP_SIZES)


def _candidate_ties(hyper: Mapping[str, Fraction]) -> Iterator[dict[str, sp.Expr]]:
    """Yield each way to make some hyper-parameters multiples of gamma or of 1/gamma, the fewest first."""
    given = {name: sp.Rational(value) for name, value in hyper.items() if isinstance(value, Fraction) and value}
    others = [name for name in given if name != STEP_SIZE]
    for count in range(1, MAX_TIED + 1):
        for powers in itertools.product(POWERS, repeat=count):
            for names in itertools.combinations(others, count):
                given_gamma = given.get(STEP_SIZE) or given[names[0]] ** powers[0]
                pairs = zip(names, powers, strict=True)
                yield {name: given[name] * (GAMMA / given_gamma) ** power for name, power in pairs}


def _apply_ties(
    template: Template, ties: Mapping[str, sp.Expr], hyper: Mapping[str, Fraction], L: Fraction
) -> Template:
    """Return the template with these ties.  Its question has L = 1, so the tied values are scaled as gamma was."""
    powers = {name: int(tie.as_coeff_exponent(GAMMA)[1]) for name, tie in ties.items()}
    scaled = {name: hyper[name] * L**power for name, power in powers.items()}
    question = replace(template.question, hyper=template.question.hyper._replace(**scaled))
    return replace(template, question=question, values={**template.values, **ties})

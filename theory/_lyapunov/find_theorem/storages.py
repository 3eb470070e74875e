"""A conjecture for a method with two memories, in the form that papers prove.

A paper gives each memory a storage, the square of its error, with a weight that is a monomial in the parameters.  Each
storage has its own limit of the step size.  Where the weights are free of gamma, so is the floor.

For EF21 with momentum, the storages are ``|v - m|^2/delta`` and ``|m - grad f|^2/eta``.  One monomial would give the
limit ``delta^2 eta``, under which the weights have so much room that no monomials describe them.  This file finds
``min(eta, delta^2/eta)``, and the floor ``eta/n + eta^2/delta + eta^3/delta^2`` that holds at that limit.

Here m is the momentum with the weight eta, and v is its compressed estimate.  ``with_storages`` measures the longest
step on a grid and fits the minimum (``_minimum``), fits the floor (``_terms``), and tries to prove the result.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

import numpy as np
import sympy as sp

from verify_rates.theory._lyapunov.find_theorem.clock import Clock
from verify_rates.theory._lyapunov.find_theorem.floor_law import FloorTerm, Tour, conjecture, fitted, floor_terms
from verify_rates.theory._lyapunov.find_theorem.search import Finding, decided
from verify_rates.theory._lyapunov.find_theorem.sketch import Sketch
from verify_rates.theory._lyapunov.find_theorem.step_law import MARGIN, StepLaw, Steps
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._symbolic.scripts.random_round import Letter

DEPTHS = (1, 5, 9)  # a share is 2^-depth
POWERS = range(-4, 3)  # of a share, in a term of 1/gamma
SPREAD = 2  # by this factor a further limit must improve the fit; a step is measured more exactly than a floor
LEAST_SOLVED = 0.75  # the share of the points that a fit needs
SHARE_OF_PROOF = 0.7  # of the time that is left


def _path(count: int) -> Iterator[tuple[int, ...]]:
    """All points of the grid.  Each is a neighbour of the one before, from which its solves start."""
    if not count:
        yield ()
        return
    inner = list(_path(count - 1))
    for depth, direction in zip(DEPTHS, itertools.cycle((1, -1))):
        yield from ((depth, *point) for point in inner[::direction])


def _minimum(sketch: Sketch, like: StepLaw) -> StepLaw:
    """The limits whose inverses add up to about the inverse of the longest step."""
    steps = Steps(sketch, like=like)
    path = list(_path(len(steps.names)))
    longest = {}
    for depths in path:
        with suppress(NoProof):
            longest[depths] = steps.longest(depths)
    if len(longest) < LEAST_SOLVED * len(path):
        raise NoProof("too few points of the region have a proof")
    logs, of_steps = -np.array(list(longest)), np.array(list(longest.values()))
    powers = -np.array(list(fitted(logs, 2.0**-of_steps, [POWERS] * len(steps.names), SPREAD)))
    room = (of_steps - (logs @ powers.T).min(axis=1)).min()
    monomials = [dict(zip(steps.names, map(sp.Integer, row), strict=True)) for row in (powers.max(axis=0), *powers)]
    constant = sp.Integer(2) ** math.floor(room - math.log2(MARGIN))
    return replace(like, constant=constant, exponents=monomials[0], minimum=tuple(monomials[1:]))


def _lasting(terms: Sequence[FloorTerm]) -> set[Letter]:
    """The errors that leave a floor even for very short steps."""
    return {term.part.letter for term in terms if term.part.in_floor and not term.exponents[0]}


def _terms(sketch: Sketch, law: StepLaw) -> list[FloorTerm]:
    """An error with a lasting floor gets the floor of the longest step."""
    terms = floor_terms(sketch, law)
    lasting = _lasting(terms)
    if not lasting:
        return terms

    def lasts(term: FloorTerm) -> bool:
        return term.part.in_floor and term.part.letter in lasting

    at_the_limit = floor_terms(sketch, law, terms, tour=Tour.LONGEST_STEPS)
    return [*filter(lasts, at_the_limit), *itertools.filterfalse(lasts, terms)]


def stores_noise(guess: Finding) -> bool:
    """Whether noise stays in the memories of a linear step, however short it is.  Then storages are tried first."""
    return Letter.SIGMA2 in _lasting(guess.terms) and len(guess.sketch.own) > 1 and not guess.sketch.round.operators


def with_storages(guess: Finding, clock: Clock) -> Finding:
    """In place of a conjecture with one limit.  NoProof or OutOfTime if there is none."""
    sketch = guess.sketch.with_roots(())
    clock.report("searching for a limit of the step size for each memory")
    with clock.limit():
        law = _minimum(sketch, guess.law)
        terms = _terms(sketch, law)
    return decided(
        Finding(sketch, law, terms, conjecture(sketch, law.limits(sketch), terms), ""), clock, SHARE_OF_PROOF
    )

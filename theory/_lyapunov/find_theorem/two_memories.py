"""A conjecture for a method with two memories, in the form that papers prove: with a step size limit for each memory.

A *memory* is a stored vector that follows another one, as a momentum follows the gradient.  The *floor* is the part of
the bound that does not fall with k.

A paper's Lyapunov function has the squared error of each memory, with a weight that is a monomial in the parameters.
Each such term gives its own limit on the step size.  Where the weights are free of gamma, so is the floor.

For EF21 with momentum, let m be the momentum with the weight eta, and v its compressed estimate.  The terms are
``|v - m|^2/delta`` and ``|m - grad f|^2/eta``.  One monomial would give the limit ``delta^2 eta``, under which the
weights have so much room that no monomials describe them.  This file finds ``min(eta, delta^2/eta)``, and the floor
``eta/n + eta^2/delta + eta^3/delta^2`` that holds at that limit.  Both are fitted to numerical solutions, and then
handed to the prover.
"""

import itertools
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

import numpy as np
import sympy as sp

from verify_rates.theory._lyapunov.find_theorem.floor_fit import BoundTerm, Steps, fit_terms
from verify_rates.theory._lyapunov.find_theorem.posynomial import fit_posynomial
from verify_rates.theory._lyapunov.find_theorem.search import Finding, make_conjecture, try_to_prove
from verify_rates.theory._lyapunov.find_theorem.step_limit import StepLimit, StepSizeSearch, constant_with_margin
from verify_rates.theory._lyapunov.find_theorem.template import Template
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._symbolic.scripts.random_round import Letter

DEPTHS = (1, 5, 9)  # on the grid, each parameter's normalised value u is 2^-depth
POWERS = range(-4, 3)  # of each u, in a term of 1/gamma
GAIN_PER_LIMIT = 2  # by this factor a further limit must improve the fit; a step is measured more exactly than a floor
MIN_SOLVED = 0.75  # the fraction of the points that a fit needs
TIME_FOR_PROOF = 0.7  # of the time that is left


def stores_noise(guess: Finding) -> bool:
    """Return whether the conjectured floor has a term in sigma2 without gamma, so that noise stays in the memories.

    That only counts with two or more parameters, and without a nonlinear operator such as clipping.  The search then
    tries a limit for each memory before the conjecture with one limit.
    """
    has_lasting_noise = Letter.SIGMA2 in _lasting_sources(guess.terms)
    return has_lasting_noise and guess.parameter_count > 1 and not guess.template.round.operators


def prove_with_limit_per_memory(guess: Finding, clock: Clock) -> Finding:
    """Replace a conjecture with one limit, and try to prove the new one.  NoProof or OutOfTime may be raised."""
    template = guess.template.with_roots(())
    clock.report("searching for a limit of the step size for each memory")
    with clock.limit():
        step_limit = _fit_minimum_of_limits(template, like=guess.step_limit)
        terms = _fit_terms(template, step_limit)
    conjecture = make_conjecture(template, step_limit, terms, step_limit.expressions(template))
    return try_to_prove(conjecture, clock, TIME_FOR_PROOF)


def _snake_through_grid(dimension: int) -> Iterator[tuple[int, ...]]:
    """Yield all points of the grid.  Each is a neighbour of the one before, from which its solves start."""
    if not dimension:
        yield ()
        return
    inner = list(_snake_through_grid(dimension - 1))
    for depth, direction in zip(DEPTHS, itertools.cycle((1, -1))):
        yield from ((depth, *point) for point in inner[::direction])


def _fit_minimum_of_limits(template: Template, like: StepLimit) -> StepLimit:
    """Measure the longest step on a grid, and fit ``1/gamma = sum_j 1/limit_j`` with monomials as the limits."""
    search = StepSizeSearch(template, like=like)
    grid = list(_snake_through_grid(len(search.names)))
    longest = {}
    for depths in grid:
        with suppress(NoProof):
            longest[depths] = search.longest_step(depths)
    if len(longest) < MIN_SOLVED * len(grid):
        raise NoProof("too few points of the region have a proof")

    log_points, log_steps = -np.array(list(longest)), np.array(list(longest.values()))
    inverse_step = fit_posynomial(log_points, 2.0**-log_steps, [POWERS] * len(search.names), GAIN_PER_LIMIT)
    exponents = -np.array(list(inverse_step))  # a row for each limit
    log_minima = (log_points @ exponents.T).min(axis=1)
    constant = constant_with_margin((log_steps - log_minima).min())

    def by_name(row: np.ndarray) -> dict[str, sp.Rational]:
        return dict(zip(search.names, map(sp.Integer, row), strict=True))

    below_all = by_name(exponents.max(axis=0))
    return replace(like, constant=constant, exponents=below_all, minimum=tuple(map(by_name, exponents)))


def _lasting_sources(terms: Sequence[BoundTerm]) -> set[Letter]:
    """Return the sources of error that leave a floor even for very short steps."""
    return {term.part.source for term in terms if term.part.in_floor and term.exponents[0] == 0}


def _fit_terms(template: Template, step_limit: StepLimit) -> list[BoundTerm]:
    """Fit the bound.  A source of error with a lasting floor gets the floor of the longest step, without gamma."""
    terms = fit_terms(template, step_limit)
    lasting = _lasting_sources(terms)
    if not lasting:
        return terms

    def is_lasting(term: BoundTerm) -> bool:
        return term.part.in_floor and term.part.source in lasting

    at_the_limit = fit_terms(template, step_limit, like=terms, steps=Steps.LONGEST)
    return [term for term in at_the_limit if is_lasting(term)] + [term for term in terms if not is_lasting(term)]

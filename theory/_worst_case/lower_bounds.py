"""Lower bounds for a worst case whose program allows more than the question does.

The solution of such a *relaxed* program need not be a real problem.  ``narrower_questions`` proposes questions about a
part of the problems, whose programs are exact.  It takes a smaller class where a class has only necessary inequalities.
It fixes the moves of line searches at those of the relaxed solution, or a mixing matrix at a few of its eigenvalues.
It may also take two workers for any number, or let inf f be the mean of the workers' own infima.
"""

import itertools
from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction

import numpy as np

from verify_rates.theory._sdp.verified_bounds import SINGULAR, grams
from verify_rates.theory._symbolic.assembly import Assembler
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory._symbolic.assumptions.setting import INFIMUM, Term
from verify_rates.theory._symbolic.interpreters.modes import MAX_EIGENVALUES, eigenvalues
from verify_rates.theory._symbolic.interpreters.points import Search
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import MEAN, exact
from verify_rates.theory._worst_case.question import WorstCaseQuestion
from verify_rates.theory._worst_case.solution import Solution


def has_necessary_class(world: PepWorld) -> bool:
    """Whether the inequalities of some function are necessary only."""
    return any(part.functions.necessary for part in world.parts.values())


def narrower_questions(solution: Solution) -> Iterator[WorstCaseQuestion]:
    """A smaller class, given moves, few eigenvalues, two workers, or the workers' own infima."""
    question = solution.question
    world = solution.world
    builder = solution.program.builder
    G, D, *_ = grams(solution.program.arrays, solution.z)
    if has_necessary_class(world):
        for terms in itertools.product(*map(_smaller_classes, question.setting.terms)):
            yield replace(question, setting=question.setting.with_terms(*terms))
    elif world.searches:
        yield replace(question, moves=tuple(_move(builder, G, search) for search in world.searches))
    elif type(world) is PepWorld and not question.of_topology and question.setting.zeta2_sup is None:
        yield from _of_special_workers(question, world, builder, D)


def _of_special_workers(
    question: WorstCaseQuestion, world: PepWorld, builder: Assembler, D: np.ndarray
) -> Iterator[WorstCaseQuestion]:
    shared_points = (point for part in world.parts.values() if not part.each for point in part.points)
    depends_on_n = question.setting.n is None and any(point.x.dev for point in shared_points)
    n = 2 if depends_on_n else question.setting.n  # an instance of two workers is one for every n
    narrower = question.assuming(own_infima=True, n=n)
    if world.mixed:
        frequencies = min(n // 2, MAX_EIGENVALUES) if n else MAX_EIGENVALUES
        values = eigenvalues(world, builder, D)[:frequencies]
        for count in range(1, len(values) + 1):
            yield narrower.assuming(eigenvalues=values[:count])
    elif depends_on_n or world.relaxed == INFIMUM:
        yield narrower


def _smaller_classes(term: Term) -> list[Term]:
    """The function in every class that lies inside its own one, if that has necessary inequalities only."""
    if not term.functions.necessary:
        return [term]
    names = [name for name in term.functions.contains if get_class(name).takes_mu or not term.mu]
    if "cocoercive" in names:  # it holds the gradients of smooth convex functions
        names = [name for name in names if name != "smooth_strongly_convex"]
    return [term._replace(functions=get_class(name)) for name in names]


def _move(builder: Assembler, G: np.ndarray, search: Search) -> tuple[Fraction, ...]:
    """The factors of the part of a search's move that lies along its directions."""
    vectors = builder.coordinates([search.move, *search.directions])[MEAN]
    products = vectors @ G @ vectors.T
    lengths = np.sqrt(np.diag(products).clip(1e-300))[1:]
    cosines = products[1:, 1:] / np.outer(lengths, lengths)
    along_unit_vectors, *_ = np.linalg.lstsq(cosines, products[1:, 0] / lengths, rcond=SINGULAR)
    return tuple(exact(float(factor)) for factor in along_unit_vectors / lengths)

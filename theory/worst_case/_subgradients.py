"""A program keeps one subgradient for each point.  A bound that may rest on this has to say so."""

from __future__ import annotations

from collections.abc import Iterator

from verify_rates.solvers.method import at
from verify_rates.solvers.traced.clock import clock_of
from verify_rates.theory.symbolic._scripts._classes import has_corners
from verify_rates.theory.symbolic.assumptions._record import Key
from verify_rates.theory.symbolic.vectors.records import Measure, PlainData
from verify_rates.theory.worst_case.question import Question

GRADIENT_WORDS = ("grad", "full_grad", "uneven_grad", "grad_pair")  # they ask the workers' own functions
MEASURES_WITHOUT_GRADIENTS = ("distance", "function_gap", "residual")


def told_of_subgradients(question: Question, *measures: str | Measure) -> PlainData:
    """What the statement of a bound for many steps gains, if the step or a measure asks for a subgradient.

    Such a proof sees a few steps at a time, and hands subgradients on in its Lyapunov function.  So, unlike a worst
    case, it cannot tell whether a run ever asks twice at one point.
    """
    setting = question.setting
    asked = set(_asked_by_step(question))
    if any(callable(measure) for measure in measures):
        asked |= {term.name for term in setting.terms}
    elif any(measure not in MEASURES_WITHOUT_GRADIENTS for measure in measures):
        asked.add(setting.name)
    if any(term.name in asked and has_corners(term.functions.name) for term in setting.terms):
        return {Key.ASKS_AGAIN: True}
    return {}


def _asked_by_step(question: Question) -> Iterator[str]:
    """The names of the functions whose gradient some step takes."""
    clock = clock_of(question.method.program, at(question.hyper, 0))
    for graph in clock.graphs.values():
        for node in graph.nodes:
            if node.op == "grad_of":
                yield graph.nodes[node.args[1]].value
            elif node.op in GRADIENT_WORDS:
                yield question.setting.name

"""What a bound assumes because of the step's calls, and what it need not assume because a call is missing.

A program keeps one subgradient for each point, and a point with a normal vector lies in its set.
"""

from collections.abc import Iterator

from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers._tracing.declarations import GRADIENTS
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers._unused_arguments import unused_parts
from verify_rates.solvers.method import at
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.scripts.classes import has_corners
from verify_rates.theory._symbolic.vectors.records import Measure, PlainData
from verify_rates.theory._worst_case.question import WorstCaseQuestion

REQUIRING_WORDS = frozenset({"require", "require_in"})
MEASURES_WITHOUT_GRADIENTS = ("distance", "function_gap", "residual")


def told_of_calls(question: WorstCaseQuestion, *measures: str | Measure) -> PlainData:
    """What the statement of a bound for many steps gains from the calls of the step and the measures.

    Such a proof sees a few steps at a time, and hands subgradients on in its Lyapunov function.  So, unlike a worst
    case, it cannot tell whether a run ever asks twice at one point.
    """
    setting = question.setting
    asked = set(_asked_by_step(question))
    if any(callable(measure) for measure in measures):
        asked |= {term.name for term in setting.terms}
    elif any(measure not in MEASURES_WITHOUT_GRADIENTS for measure in measures):
        asked.add(setting.name)
    entries = told_of_unused(question)
    terms = [term for term in setting.terms if term.name in asked]
    if any(has_corners(term.functions.name) for term in terms):
        entries[Key.ASKS_AGAIN] = True
    if sets := [term.name for term in terms if term.functions.indicator]:
        entries[Key.NORMALS] = sets
    if not REQUIRING_WORDS.isdisjoint(every_word(question.method, question.hyper)):
        entries[Key.REQUIRES] = True
    return entries


def told_of_unused(question: WorstCaseQuestion) -> PlainData:
    """The entry for a compressor, a graph or noise that the question has and the step does not use."""
    setting = question.setting
    compressors = (setting.delta, setting.omega, setting.Delta2, *(group.delta for group in setting.groups))
    is_given = {
        "compressor": any(constant is not None for constant in compressors),
        "graph": setting.mixing is not None,
        "noise": setting.noisy,
    }
    unused = unused_parts(list(filter(is_given.get, is_given)), question.method, question.hyper)
    return {Key.UNUSED: unused} if unused else {}


def _asked_by_step(question: WorstCaseQuestion) -> Iterator[str]:
    """The names of the functions whose gradient some step takes."""
    clock = clock_of(question.method.program, at(question.hyper, 0))
    for graph in clock.graphs.values():
        for node in graph.nodes:
            if node.op == "grad_of":
                yield graph.nodes[node.args[1]].value
            elif node.op in GRADIENTS:
                yield question.setting.name

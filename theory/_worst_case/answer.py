"""Stage 6 of a worst case: the result, with its instance and its reasons in words.

``answer_of`` turns the *ends*, a lower and an upper bound, into a ``WorstCase``.  ``ends.bounding`` is the solve that
proves the upper bound.  ``ends.reaching`` holds the solves whose points are *instances*: functions and a start on which
the method reaches the lower bound.  A solve's *world* has collected the conditions of its program, and is *relaxed* if
these allow more than the question does.

``_exactness`` calls the value exact if nothing was relaxed, or if an instance of a narrower question meets the upper
bound.  ``_without_value`` words the message where the worst case is infinite, no instance exists, or the solver failed.
"""

import math

from verify_rates.solvers._sums import unused_terms
from verify_rates.theory._sdp.backends import version
from verify_rates.theory._sdp.strategy import MAX_PRECISE_UNKNOWNS
from verify_rates.theory._symbolic.assumptions.of_operators import told_of
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.scripts.classes import has_corners
from verify_rates.theory._symbolic.vectors.hints import Hint
from verify_rates.theory._symbolic.vectors.records import PlainData
from verify_rates.theory._worst_case.call_assumptions import told_of_unused
from verify_rates.theory._worst_case.instances.factoring import SolvedRun, record
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory._worst_case.lower_bounds import has_necessary_class
from verify_rates.theory._worst_case.program import Program
from verify_rates.theory._worst_case.question import WorstCaseQuestion
from verify_rates.theory._worst_case.result import WorstCase
from verify_rates.theory._worst_case.solution import Solution, is_left_to_doubles
from verify_rates.theory._worst_case.status import INFINITE, Status
from verify_rates.theory._worst_case.two_bounds import Ends, meet

SEARCHED = "the searches' own coefficients reach the bound that their orthogonality gives"
MIXED = "over all symmetric mixing matrices with eigenvalues in that range, one for all steps"
WITHOUT_VALUE = {
    Status.UNBOUNDED: "no finite worst case: the initial condition does not control the measure in this class.",
    Status.UNCONTROLLED: "no finite worst case: it is unbounded, but grows more slowly than an instance's size.",
    Status.INFEASIBLE: "no instance satisfies the assumptions, so there is nothing to maximise over.",
}


def answer_of(ends: Ends) -> WorstCase:
    """Put the ends into a result."""
    bounding = ends.bounding
    question = bounding.question
    is_solved = ends.status is Status.SOLVED
    instances = tuple(_instance(question, solution) for solution in ends.reaching)
    lower = instances[-1].value if is_solved and instances else -math.inf
    rigorous = is_solved and bool(instances or bounding.world.relaxed)
    status = Status.INACCURATE if is_solved and not rigorous else ends.status
    is_exact, why = _exactness(ends)
    return WorstCase(
        lower=lower,
        upper=bounding.upper,
        rigorous=rigorous,
        exact=is_exact,
        why=why,
        status=status.value,
        gap=bounding.upper - (lower if instances else bounding.lower),
        program_gap=bounding.upper - bounding.lower,
        solver=question.solver,
        solver_version=version(question.solver),
        seconds=0.0,
        size=_size(bounding.program),
        statement=_statement(question, bounding.world),
        multipliers=_multipliers(bounding) if is_solved else {},
        instance=instances[-1] if instances else None,
        message=bounding.message if is_solved else " ".join(_without_value(ends)),
        growing=() if is_solved else instances,
    )


def _statement(question: WorstCaseQuestion, world: PepWorld) -> PlainData:
    """The question, and what the calls of its run have assumed."""
    statement = question.statement | told_of(world.operator_calls.operators, question.setting.d)
    if any(part.asked_again and has_corners(part.functions.name) for part in world.parts.values()):
        statement[Key.ASKS_AGAIN] = True
    if sets := [part.name for part in world.parts.values() if part.asked_anew and part.functions.indicator]:
        statement[Key.NORMALS] = sets
    if world.has_requirements:
        statement[Key.REQUIRES] = True
    return statement | told_of_unused(question)


def _size(program: Program) -> PlainData:
    if program.conic is None:
        return {"gram": [0, 0], "inequalities": 0, "points": 0}
    conic = program.conic
    return {"gram": list(conic.orders), "inequalities": len(conic.b), "points": len(program.world.all_points)}


def _multipliers(solution: Solution) -> dict[str, float]:
    """Of the inequalities by their names, in the problem's own units."""
    conic = solution.program.conic
    if conic is None or not solution.lam.size:
        return {}
    in_own_units = solution.lam / conic.scales * conic.unit / conic.radius2
    return dict(zip(map(str, conic.names), in_own_units.tolist(), strict=True))


def _instance(question: WorstCaseQuestion, solution: Solution) -> Instance:
    """The point of a solution, which may be that of a narrower question.  The instance keeps the caller's functions."""
    program = solution.program
    return record(
        SolvedRun(program.world, program.conic, program.builder, solution.z, program.symbols.first),
        program.question.statement,
        solution.lower,
        program.corners,
        measure=question.measure if callable(question.measure) else None,
        initial=None if isinstance(question.initial, str) else question.initial,
    )


# --- why a value is exact, or not ------------------------------------------------------------------------------------


def _exactness(ends: Ends) -> tuple[bool, str]:
    """Whether the program's value is the worst case itself, and the reason."""
    bounding = ends.bounding
    world = bounding.world
    if bounding.program.conic is None:
        return True, "the measure is the same for every instance"
    if not world.relaxed:
        return True, _reason(bounding.question.setting, world)
    if not (ends.reaching and meet(ends.reaching[-1], bounding)):
        return False, world.relaxed
    narrower = ends.reaching[-1]
    for name, part in world.parts.items():
        if part.functions.necessary:
            smaller = narrower.world.parts[name].functions
            return True, f"an instance of the smaller class {smaller.name!r} reaches the upper bound"
    reason = _reason(narrower.question.setting, narrower.world)
    if world.searches:
        return True, f"{reason}; {SEARCHED}"
    return True, f"{reason}; {MIXED}" if world.mixed else reason


def _reason(setting: Setting, world: PepWorld) -> str:
    if has_necessary_class(world):
        return "the conditions are necessary, and for two points of an operator they are also sufficient"
    sources = dict.fromkeys(term.functions.source for term in setting.terms)
    description = f"exact description of the class: {', '.join(sources)}"
    return description if setting.others else f"{_workers(setting, world)}; {description}"


def _workers(setting: Setting, world: PepWorld) -> str:
    """For which workers the value is exact."""
    if setting.groups:
        return f"groups of {' and '.join(str(group.n) for group in setting.groups)} workers"
    if setting.apart:
        return f"n = {setting.n} workers kept apart"
    if setting.n == 1:
        return "one worker"
    clauses = ["each worker has its own function" if world.own.each else "all workers have the same function"]
    if setting.unbiased or setting.sigma2:
        clauses.append(f"n = {setting.n}, in expectation over the workers' draws")
    elif len(setting.eigenvalues) > 1:
        fewest = 2 * len(setting.eigenvalues)
        clauses.append(f"every n >= {fewest}, as in the instance; the upper bound also holds for fewer workers")
    else:
        clauses.append("every n >= 2")
    if setting.sampled:
        clauses.append(f"over the {setting.sampled} drawn")
    return ", ".join(clauses)


# --- why there is no value -------------------------------------------------------------------------------------------


def _without_value(ends: Ends) -> list[str]:
    """The sentences of the message."""
    bounding = ends.bounding
    setting = bounding.question.setting
    if ends.status is Status.FAILED:
        return [_failure(bounding)]
    sentences = [WITHOUT_VALUE[ends.status]]
    if ends.reaching:
        values = ", ".join(f"{solution.lower:.3g}" for solution in ends.reaching)
        sentences.append(f"Instances of growing size reach {values}.")
        if setting.n != 1 and setting.zeta2_star is None and setting.minimiser:
            sentences.append(f"The workers' minimisers may be arbitrarily far apart. {Hint.BOUND_AT_MINIMISER}")
    elif ends.status in INFINITE and bounding.world.relaxed:
        sentences = [
            f"no finite upper bound follows, and the worst case itself is not known: {bounding.world.relaxed}."
        ]
    if ends.status in INFINITE and setting.others:
        sentences += _ignored_terms(bounding.question)
    return sentences


def _failure(solution: Solution) -> str:
    if solution.program.arrays.c.size <= MAX_PRECISE_UNKNOWNS and is_left_to_doubles(solution.program):
        return f"doubles do not bound a random run of this size from every start. {Hint.BOUND_THE_START}"
    if solution.program.arrays.c.size > MAX_PRECISE_UNKNOWNS:
        limit = f"more digits are used up to {MAX_PRECISE_UNKNOWNS} unknowns"
    else:
        limit = "the value may lie beyond 1e60 times its unit"
    return f"the solver failed ({solution.message}); {limit}, so try fewer steps."


def _ignored_terms(question: WorstCaseQuestion) -> list[str]:
    """Name the terms of the objective that the method ignores.  They often cause an infinite worst case."""
    names = [term.name for term in question.setting.terms]
    hypers = (at_exact(question.hyper, t) for t in range(question.steps))
    ignored = [name for name in unused_terms(question.method, hypers, names) if name in question.setting.objective]
    if not ignored:
        return []
    return [f"These steps of {question.method.name} never use {' or '.join(ignored)}; change the step or the sum."]

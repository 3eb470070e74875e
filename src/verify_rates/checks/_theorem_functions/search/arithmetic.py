"""Tell whether a violation comes from the user's arithmetic, and not from the paper.

More digits cannot tell: float32, or the guard in ``g / (norm(g) + 1e-12)``, errs in the same way with 80 digits.
So the case runs again with doubles for the short formats, and with far smaller guards and tolerances.
"""

import dis
import itertools
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from functools import partial
from types import CodeType, FrameType, FunctionType

import numpy as np

from verify_rates._support.lists import join_with_and
from verify_rates.checks._theorem_functions.execution.digits import clear_caches
from verify_rates.checks._theorem_functions.execution.evaluation import Evaluation
from verify_rates.checks._theorem_functions.execution.functions import Skip
from verify_rates.checks._theorem_functions.search.runner import MOST_OUTCOMES, MOST_WORK, Runner
from verify_rates.checks._theorem_functions.source import list_functions, list_names, list_users_objects
from verify_rates.errors import UsageError

LARGEST_GUARD = 1e-5  # as in batch normalisation; a larger constant is taken for the paper's
SHRINKAGES = (1e-30, 1e-6, 1e-2)  # the first that runs decides, since no bisection reaches a tolerance of 1e-40
MOST_LINES, LINES_PER_WORK = 20_000, 100  # a run that exceeds their sum is taken for such an endless loop
SECONDS_PER_LINE = 1e-6  # while lines are counted
SHORT_FORMATS = ("float32", "float16")
SOLVERS = {"minimize", "minimize_scalar", "fminbound", "brentq", "root_scalar", "fsolve", "least_squares", "linprog"}
SOLVER_ERROR = 1e-3  # a hundred times the loosest default tolerance among these

Choose = Callable[[str], bool]  # whether to refine the suspect of this name


def blame_arithmetic(runner: Runner, plain: Evaluation, name: str) -> str:
    """Return a clause that names the cause.  It is empty if the violation stands without the suspects."""
    suspects: dict[str, bool] = {}
    with _refined(runner, lambda suspect: suspects.setdefault(suspect, False), shrinkage=1):
        pass
    alone = {suspect: _is_cause(runner, plain, name, [suspect]) for suspect in suspects}
    causes = [suspect for suspect in alone if alone[suspect]]
    removable = [suspect for suspect in alone if alone[suspect] is not None]
    if causes or (len(removable) > 1 and _is_cause(runner, plain, name, removable)):
        return f"that comes from {join_with_and(causes or removable)} in your code, which the paper may not have"

    sides = plain.worst(name)
    solvers = {word for function in list_functions(runner.theorem) for word in list_names(function.__code__)} & SOLVERS
    if solvers and abs(sides.excess) < SOLVER_ERROR * max(1, sides.scale):
        return f"that may come from the tolerance of {min(solvers)} in your code"
    return ""


def _is_cause(runner: Runner, plain: Evaluation, name: str, suspects: Sequence[str]) -> bool | None:
    """Whether most of the excess goes with the suspects.  None if the case does not run without them."""
    # The numbers keep their values, so a tiny constant that is a limit, as in eta <= 1e-6/L, cannot be removed.
    numbers = {key: value for key, value in plain.trial.shown.items() if isinstance(value, float)}
    fixed = {key: numbers[key] for key in numbers.keys() - plain.trial.varying}
    seeds = [path.seed for path in plain.paths if path.seed is not None]
    excess, most_lines = plain.worst(name).excess, MOST_LINES + LINES_PER_WORK * plain.trial.work
    for shrinkage in SHRINKAGES:
        other = Runner(replace(runner.theorem, fixed={**runner.theorem.fixed, **fixed}), runner.price)
        other.end = runner.end
        try:
            with _refined(runner, suspects.__contains__, shrinkage), _limit_lines(runner, most_lines):
                run = other.run(plain.trial.case, MOST_WORK + plain.trial.work, 0 if seeds else MOST_OUTCOMES, seeds)
        except Skip, UsageError:
            continue
        finally:
            runner.spent += other.spent
        return excess - run.worst(name).excess > abs(excess) / 2 if run.sides(name) else None
    return None


@contextmanager
def _refined(runner: Runner, choose: Choose, shrinkage: float) -> Iterator[None]:
    """Refine the chosen suspects for a while, wherever the user's code holds them."""
    with ExitStack() as undo:
        for owner in list_users_objects(runner.theorem):
            for assign, value in _list_variables(owner):
                if (refined := _refine(value, choose, shrinkage)) is not value:
                    assign(refined)
                    undo.callback(assign, value)
                    clear_caches(runner.namespaces)
                    undo.callback(clear_caches, runner.namespaces)
        yield


def _list_variables(owner: object) -> Iterator[tuple[Callable[[object], None], object]]:
    """Yield the values that a function, class, module or instance holds, each after a way to replace it."""
    names = [name for name in getattr(owner, "__dict__", ()) if not name.startswith("__")]
    if isinstance(owner, FunctionType):
        names = ["__code__", "__defaults__", "__kwdefaults__"]
        for name in sorted(owner.__globals__.keys() & set(list_names(owner.__code__))):
            yield partial(owner.__globals__.__setitem__, name), owner.__globals__[name]
        for cell in owner.__closure__ or ():
            with suppress(ValueError):  # it has no value yet
                yield partial(setattr, cell, "cell_contents"), cell.cell_contents
    assign = setattr if isinstance(owner, type) else object.__setattr__  # a dataclass may be frozen
    yield from ((partial(assign, owner, name), getattr(owner, name, None)) for name in names)


def _refine(value: object, choose: Choose, shrinkage: float) -> object:
    """Return the value with its chosen suspects refined, or the same object if it has none."""
    refine = partial(_refine, choose=choose, shrinkage=shrinkage)
    match value:
        case float() | np.floating() if 0 < abs(float(value)) <= LARGEST_GUARD:
            return float(value) * shrinkage if choose(f"the tiny constant {abs(value):.3g}") else value
        case str() | np.dtype() if str(value) in SHORT_FORMATS and choose(str(value)):
            return "float64"
        case type() if value.__name__ in SHORT_FORMATS and choose(value.__name__):
            return np.float64
        case np.ndarray() | np.floating() if value.dtype.name in SHORT_FORMATS and choose(value.dtype.name):
            return value.astype(float)
        case tuple() | list() if type(value) in (tuple, list):
            items = type(value)(map(refine, value))
            return value if all(new is old for new, old in zip(items, value, strict=True)) else items
        case dict() if type(value) is dict:
            entries = {key: refine(item) for key, item in value.items()}
            return value if all(entries[key] is value[key] for key in value) else entries
        case CodeType():
            return _refine_code(value, choose, refine)
    return value


def _refine_code(code: CodeType, choose: Choose, refine: Callable[[object], object]) -> CodeType:
    """Refine the constants, and attributes as in ``np.float32``."""
    attributes = {step.argval for step in dis.get_instructions(code) if step.opname == "LOAD_ATTR"}
    renamed = {name: "float64" for name in SHORT_FORMATS if name in attributes and choose(name)}
    names = tuple(renamed.get(name, name) for name in code.co_names)
    constants = tuple(map(refine, code.co_consts))
    return code.replace(co_consts=constants, co_names=names) if renamed or constants != code.co_consts else code


@contextmanager
def _limit_lines(runner: Runner, most: int) -> Iterator[None]:
    """Count lines and not seconds, so that a seed still fixes the answer."""
    lines = itertools.count()

    def count(frame: FrameType, event: str, argument: object):
        if not any(frame.f_globals is space for space in runner.namespaces):
            return None
        runner.spent += SECONDS_PER_LINE
        if next(lines) > most:
            raise Skip("a loop does not end")
        return count

    tracer = sys.gettrace()
    sys.settrace(count)
    try:
        yield
    finally:
        sys.settrace(tracer)

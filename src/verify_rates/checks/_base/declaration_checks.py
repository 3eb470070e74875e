"""Test what a user declares about a compressor or a problem, before a verdict depends on it."""

from verify_rates._support.calls import until_next_call
from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.solvers._inputs.problem_kinds import first_problem, terms_in
from verify_rates.solvers._inputs.wrappers import unwrapped
from verify_rates.solvers._tracing.side_effects import fingerprint
from verify_rates.solvers._user_errors import is_own

with later():
    from verify_rates.problems._edits import require_unedited
    from verify_rates.problems.checks import _dependence, _precision_of, check_constants
    from verify_rates.solvers.compressors._precision import FLOAT32, FLOAT64
    from verify_rates.solvers.compressors._rounding import precision_for_runs
    from verify_rates.solvers.compressors.check import _violations
    from verify_rates.solvers.oracle import Compressor, Oracle
    from verify_rates.theory._user_terms import contradiction

BROKEN = "a declaration is wrong"  # how the status of a check begins that rests on one


class Broken(Exception):
    """A test contradicted a declared class or constant, or a name has two meanings.  The message has the numbers."""


def vouch(
    problem: Oracle, compressor: Compressor | None = None, *, kernels: bool = True, may_round: bool = False
) -> None:
    """Test the constants of a user's problem and the class of a user's compressor.

    Parameters
    ----------
    kernels : also compare compiled versions with the functions, as a run on the compiled engine needs.
    may_round : the caller allows for short number formats, so a compressor need keep its class only in their range.

    Raises
    ------
    Broken : a vector contradicts a declaration.
    UsageError : a function fails, returns another shape or NaN, or does not repeat itself.

    >>> from verify_rates.problems import get_problem
    >>> vouch(get_problem("quadratic"), None)
    """
    require_unedited(problem)
    first = first_problem(problem)
    needs_spot_checks = is_own(first) and getattr(first, "_needs_spot_checks", True)
    fault = _fault_of_problem(first, _version(first)) if needs_spot_checks else ""
    if fault := fault or _fault_of_terms(problem):
        raise Broken(fault)
    if is_own(first) and not may_round and _precision_of(first).bits < FLOAT32.bits:
        raise Broken(f"the gradients of {first.name} have 16 bits, whose rounding could refute a true claim.")
    if compressor is None or not is_own(compressor):
        return
    for kernel in (False, True) if kernels else (False,):
        if fault := _fault_of_compressor(compressor, _version(compressor), problem.d, kernel, may_round):
            raise Broken(fault)


def _version(part: object) -> str:
    """A hash of what the user's functions read.  A claim's own code may change a global within one call."""
    functions = [getattr(part, name, None) for name in ("value_function", "gradient_function")]
    return fingerprint((*functions, getattr(type(part), "one", type(unwrapped(part)))))


def _fault_of_terms(problem: Oracle) -> str:
    """The first fault of the user's terms in a sum, in the dimension of that sum."""
    own = [term for terms in terms_in(problem).values() for term in terms if term.own]
    return next(filter(None, (contradiction(term, term.kind, problem.d) for term in own)), "")


@until_next_call
def _fault_of_problem(problem: Oracle, version: str) -> str:
    finding = next(iter(check_constants(problem)), None) or _dependence(problem)
    return f"of problem {problem.name}, {finding}" if finding else ""


@until_next_call
def _fault_of_compressor(compressor: Compressor, version: str, d: int, kernel: bool, may_round: bool) -> str:
    try:
        compressor.constants(d)
    except UsageError:
        return ""  # it does not go with this dimension, which the run will say
    precision = precision_for_runs(compressor, d) if may_round else FLOAT64
    return next(map(str, _violations(compressor, d, precision, kernel=kernel)), "")

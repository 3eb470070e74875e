"""What a problem must meet before a plan promises anything about it."""

from collections.abc import Mapping

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.problems._assumed.faults import find_fault_of_letters
from verify_rates.problems._sums.problem import Sum
from verify_rates.problems.checks import _dependence, check_constants
from verify_rates.solvers._inputs.problem_kinds import first_problem
from verify_rates.solvers._user_errors import is_own
from verify_rates.solvers.oracle import Oracle
from verify_rates.theory.claims import Claim

ROUNDED_HETEROGENEITY = 1e-20  # of L^2: the squared gradients at a computed minimiser that all workers share


def require_plannable(problem: Oracle) -> None:
    """UsageError for a sum of functions, and for a user's problem that is not what it declares."""
    if isinstance(problem, Sum) and list(problem.objective) != [problem.first]:
        raise UsageError(f"a plan compares methods for one smooth function; give one term of {problem.name} alone.")
    own = first_problem(problem)
    if is_own(own) and (fault := next(iter(check_constants(own)), None) or _dependence(own)):
        raise UsageError(f"a plan cannot rest on the problem {own.name}: {fault}")


def require_true_letters(problem: Oracle, letters: Mapping[str, float | None], *, per_worker: bool) -> None:
    """UsageError if the gradients of a built-in problem contradict a value.  A user's has had the spot checks."""
    if is_own(first_problem(problem)):
        return
    if fault := find_fault_of_letters(problem, np.zeros(problem.d), letters, per_worker=per_worker):
        raise UsageError(f"a plan cannot rest on the problem {problem.name}: {fault}.")


def require_covered(problem: Oracle, claim: Claim) -> None:
    """UsageError if the problem lies outside the assumptions of the claim whose bound counts the steps."""
    setting, constants = claim.setting, problem.constants
    mu = constants.mu_min if setting.per_worker else constants.mu
    differ = constants.zeta2_star is None or constants.zeta2_star > ROUNDED_HETEROGENEITY * constants.L**2
    unmet = {
        "convex functions": setting.functions == "smooth_strongly_convex" and (mu < 0 or not constants.convex),
        "exact gradients": not setting.noise and getattr(problem, "stochastic", False),
        "a minimiser that all workers share": setting.shared_minimiser and problem.n > 1 and differ,
        f"n = {setting.n}": setting.n not in ("any", problem.n),
    }
    for assumption, is_unmet in unmet.items():
        if is_unmet:
            raise UsageError(f"{claim.id} assumes {assumption}, unlike {problem.name}; name another claim or problem.")

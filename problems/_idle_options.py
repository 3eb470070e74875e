"""The options of a problem that have an effect only beside another, as alpha has beside shards=dirichlet."""

from collections.abc import Collection, Mapping

from verify_rates.errors import UsageError
from verify_rates.problems.base import Family
from verify_rates.solvers._inputs.problem_kinds import first_problem
from verify_rates.solvers.oracle import Oracle

NEEDED_BY = {
    "alpha": ("shards", "dirichlet"),
    "pieces": ("shards", "pathological"),
    "similarity": ("shards", "similarity"),
    "p": ("noise", "two_point"),
}


def family_of(problem: Oracle) -> Family | None:
    """Return the built-in problem that holds the samples and the noise; in a sum, that is the first term."""
    base = first_problem(problem)
    return base if isinstance(base, Family) else None


def find_idle(options: Mapping[str, object]) -> dict[str, str]:
    """Return those that have no effect, each with what it needs, as "shards=dirichlet"."""
    return {
        name: f"{other}={needed}"
        for name, (other, needed) in NEEDED_BY.items()
        if {name, other} <= options.keys() and options[other] != needed
    }


def refuse_idle(owner: str, options: Mapping[str, object], typed: Collection[str]) -> None:
    for name, condition in find_idle(options).items():
        if name in typed:
            raise UsageError(f"the option {name} of {owner} needs {condition}; give that, or leave {name} out.")


def refuse_idle_options(problem: Oracle, typed: Collection[str] | None = None) -> None:
    """Without ``typed``, the options count that are not at their defaults."""
    if (family := family_of(problem)) is None:
        return
    if typed is None:
        typed = [name for name in NEEDED_BY if getattr(family, name, None) != getattr(type(family), name, None)]
    refuse_idle(problem.name, family._options(), typed)

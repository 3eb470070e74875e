"""What methods run on: objectives with exactly known constants, data loading and sharding."""

import dataclasses
import importlib
import inspect
import pkgutil
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates._support.private_data import SAMPLE_OPTIONS, are_samples
from verify_rates.errors import UsageError, found, nearest
from verify_rates.problems import families

with later():
    from verify_rates.problems._sums.problem import Sum
    from verify_rates.problems.base import FAMILIES
    from verify_rates.solvers._specs import option, split_spec
    from verify_rates.solvers._sums import is_sum


def problems() -> dict[str, Any]:
    """All problem families by name, and the problems that a user's file has made with ``make_problem``.

    >>> "quadratic" in problems()
    True
    """
    for module in pkgutil.iter_modules(families.__path__):
        importlib.import_module(f"{families.__name__}.{module.name}")
    return dict(sorted(FAMILIES.items()))


def get_problem(name: Any, **options: Any) -> Any:
    """A problem by name and options, by a text such as ``logistic(data=digits, n=4)``, or the problem itself.

    Parameters
    ----------
    name : a family of :func:`problems`, or an object that follows :class:`verify_rates.solvers.oracle.Oracle`.
        A sum is a text such as ``f: ridge(data=digits) + h: l1(lam=0.1)``, or a dictionary of its terms.
    options : of the family; ``get_problem(**problem.describe())`` makes a problem again.

    Returns
    -------
    The problem.  It has ``n``, ``d``, its ``constants``, and the functions ``value`` and ``grads``.

    Raises
    ------
    UsageError for an unknown name or option (with the nearest known ones), or for options beside an object.

    Examples
    --------
    >>> import verify_rates as vr
    >>> vr.get_problem("quadratic", n=2, d=3, L=4.0).constants.L, vr.get_problem("quadratic(L=4)").constants.L
    (4.0, 4.0)
    """
    if is_sum(name) and str(name).partition(":")[0] not in problems():
        return Sum(name, problems(), get_problem, **options)
    if not isinstance(name, str):
        if options:
            raise UsageError(
                f"options ({', '.join(options)}) go with a problem's name, not with a problem that exists already."
            )
        return _checked(name)
    known = problems()
    if name not in known and any(sign in name for sign in "(:"):
        return _written(name, options)
    name = found(name, known, "problem")
    family: Any = known[name]
    if not inspect.isclass(family):
        if options:
            fixed = f"it has n = {family.n} and d = {family.d}"
            raise UsageError(f"problem {name} of your file takes no options ({', '.join(options)}); {fixed}.")
        return family
    allowed = [f.name for f in dataclasses.fields(family) if f.init]  # type: ignore[arg-type]
    for given in options:
        if given not in allowed:
            raise nearest(given, allowed, f"option of {name}")
    return family(**options)


def _written(spec: str, more: dict[str, Any]) -> Any:
    """A problem from one text, with further options."""
    name, given, named = split_spec(spec, "problem")
    if given:
        raise UsageError(
            f"{given[0]!r} in problem {spec!r} is not of the form key=value, as in quadratic(L=1, mu=0.1)."
        )
    options = {key: option(text) for key, text in named.items()}
    for key, value in more.items():
        has_samples = key in SAMPLE_OPTIONS and are_samples(value)
        if key in options and (has_samples or options[key] != value):
            given_too = "the given samples" if has_samples else f"{key}={value!r}"
            raise UsageError(f"problem {spec!r} and {given_too} disagree on {key}; give it once.")
    return get_problem(name, **options | more)


def _checked(problem: Any) -> Any:
    needed = ("n", "d", "value", "grads")
    missing = [a for a in needed if not hasattr(problem, a)]
    if missing:
        raise UsageError(f"a problem needs n, d, value and grads; {type(problem).__name__} lacks {', '.join(missing)}.")
    return problem

"""The classes of a sum with their constants, from the text that a user wrote."""

import re
from collections.abc import Callable, Mapping
from typing import Any

from verify_rates.errors import UsageError, nearest
from verify_rates.solvers._specs import comma_parts
from verify_rates.solvers._sums import Written, terms_of
from verify_rates.theory._symbolic.assumptions.classes import get_class

USUAL = {"L": 1, "mu": 0}


def classes_of(functions: Any) -> list[Written]:
    """The terms, each with the constants that its class has.

    Those of the first are the letters L and mu, unless it has its own.

    >>> [term.options for term in classes_of("f: cocoercive + h: monotone(mu=0.1)")]
    [{'L': 'L'}, {'mu': '0.1'}]
    """
    made: list[Written] = []
    for term in terms_of(functions):
        if not isinstance(term.kind, str):
            raise UsageError(
                f"the term {term.name} must name a class, such as 'convex'; 'verify-rates list classes' shows them."
            )
        takes = [key for key in USUAL if getattr(get_class(term.kind), f"takes_{key}")]
        for key, value in term.options.items():
            if key not in USUAL:
                raise nearest(key, takes, f"constant of the class {term.kind}")
            if key not in takes and str(value).removesuffix(".0") != str(USUAL[key]):
                raise UsageError(f"the class {term.kind!r} has no {key}; leave it out.")
        made.append(term._replace(options={key: term.options.get(key, USUAL[key] if made else key) for key in takes}))
    return made


def refuse_dropped_constants(functions: object) -> None:
    """A class refuses a constant that it lacks, unless that has its usual value.  A tuple cannot leave it out."""
    for term in terms_of(functions):
        if isinstance(functions, Mapping) and not isinstance(functions[term.name], str):
            continue
        kind = get_class(term.kind)
        for key, is_taken in (("L", kind.takes_L), ("mu", kind.takes_mu)):
            if key in term.options and not is_taken:
                raise UsageError(f"the class {term.kind!r} of {term.name} has no {key}; leave it out.")


def letters_in_sum(functions: Any) -> set[str]:
    """The letters that the constants use."""
    texts = " ".join(str(value) for term in classes_of(functions) for value in term.options.values())
    return set(re.findall(r"(?<![\w.])[A-Za-z_]\w*\b(?!\s*\()", texts))


def with_numbers(functions: Any, number: Callable[[str], Any]) -> dict[str, tuple[str, Any, Any]]:
    """``{name: (class, L, mu)}``, as a worst case takes it.  ``number`` reads the constants that are texts."""

    def read(given: Any) -> Any:
        if isinstance(given, str) and given.startswith("[") and given.endswith("]"):  # one L for each block
            return [number(part) for part in comma_parts(given[1:-1])]
        return number(given) if isinstance(given, str) else given

    made = {}
    for name, kind, options in classes_of(functions):
        L, mu = map(read, (USUAL | options).values())
        made[name] = (kind, L, mu)
    return made


def as_arguments(classes: dict[str, tuple[str, Any, Any]]) -> dict[str, Any]:
    """The arguments ``functions``, ``L`` and ``mu`` of a worst case."""
    kind, L, mu = next(iter(classes.values()))
    return {"functions": kind if list(classes) == ["f"] else classes, "L": L, "mu": mu}

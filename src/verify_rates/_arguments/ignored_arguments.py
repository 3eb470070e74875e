"""Find the arguments of a question that would have no effect, and refuse them."""

import re
from collections.abc import Iterator, Mapping

from verify_rates._support.ignored_warning import Default
from verify_rates.errors import UsageError
from verify_rates.theory._sums import USUAL, classes_of, letters_in_sum, refuse_dropped_constants
from verify_rates.theory._symbolic.assumptions.classes import get_class


def refuse_ignored_constants(given: Mapping[str, object]) -> None:
    """Refuse those that the classes lack or overrule.  The arguments are as they were typed, and have been accepted."""
    if isinstance(given.get("functions"), (str, Mapping)):
        refuse_dropped_constants(given["functions"])
        for sentence in _ignored_constants(given):
            raise UsageError(f"{sentence}; leave it out.")


def _ignored_constants(given: Mapping[str, object]) -> Iterator[str]:
    typed = {name for name, value in given.items() if value is not None and not isinstance(value, Default)}
    first = classes_of(given["functions"])[0]
    used = letters_in_sum(given["functions"])
    in_formulas = re.findall(r"\w+", str(given.get("hyper")))
    for name in sorted(typed & USUAL.keys() - used):
        own = first.options.get(name)
        is_true_of_class = name == "mu" and given[name] == 0 and get_class(first.kind).minimiser  # it is convex
        if own is None and name not in in_formulas and not is_true_of_class:
            yield f"the class {first.kind!r} has no {name}"
        elif own is not None and str(own).removesuffix(".0") != str(given[name]).removesuffix(".0"):
            yield f"{name} = {given[name]} does not fit {first.name}, whose class has its own {name} = {own}"
    if "zeta2_star" in typed and given["zeta2_star"] != "any" and not get_class(first.kind).minimiser:
        yield f"zeta2_star is about a minimiser, which functions of the class {first.kind!r} need not have"

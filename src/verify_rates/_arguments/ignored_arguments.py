"""Find the arguments of a question that have no effect, and warn of them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from verify_rates._support.ignored_warning import Default, warn_of_ignored
from verify_rates.solvers._unused_arguments import unused_in_words, unused_parts
from verify_rates.solvers.method import Method
from verify_rates.theory._sums import USUAL, _warn_of_dropped_constants, classes_of, letters_in_sum
from verify_rates.theory._symbolic.assumptions.classes import get_class


def warn_of_constants(given: Mapping[str, object]) -> None:
    """Of constants that the classes lack or overrule.  The arguments are as they were typed, and have been accepted."""
    if isinstance(given.get("functions"), (str, Mapping)):
        _warn_of_dropped_constants(given["functions"])
        for sentence in _ignored_constants(given):
            warn_of_ignored(sentence)


def _ignored_constants(given: Mapping[str, object]) -> Iterator[str]:
    typed = {name for name, value in given.items() if value is not None and not isinstance(value, Default)}
    first = classes_of(given["functions"])[0]
    used = letters_in_sum(given["functions"])
    in_formulas = re.findall(r"\w+", str(given.get("hyper")))
    for name in sorted(typed & USUAL.keys() - used):
        own = first.options.get(name)
        if own is None and name not in in_formulas:
            yield f"{name} is ignored, since the class {first.kind!r} has none"
        elif own is not None and str(own).removesuffix(".0") != str(given[name]).removesuffix(".0"):
            yield f"{name} = {given[name]} is not used for {first.name}, whose class has its own {name} = {own}"
    if "zeta2_star" in typed and given["zeta2_star"] != "any" and not get_class(first.kind).minimiser:
        yield f"zeta2_star is ignored, since functions of the class {first.kind!r} need have no minimiser"


def warn_of_parts_of_a_run(given: Mapping[str, object], method: Method, hyper: Mapping[str, object]) -> None:
    """Of a compressor or a graph that the step does not use."""
    parts = [
        part for part, name in (("compressor", "compressor"), ("graph", "topology")) if given.get(name) is not None
    ]
    if unused := parts and unused_parts(parts, method, method.hypers(**hyper)):
        warn_of_ignored(f"{method.name}: {unused_in_words(unused)}")

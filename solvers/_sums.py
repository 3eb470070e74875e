"""How a sum of functions or operators is written: ``f: smooth_strongly_convex(L=2) + h: convex``.

Every worker has its own first term.  The same holds for a term whose name ends in ``_i``.
All workers share the other terms.
"""

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.solvers._data_paths import paths_in
from verify_rates.solvers._specs import comma_parts, split_spec
from verify_rates.solvers._tracing.declarations import GRADIENTS
from verify_rates.solvers._tracing.graph import Graph, Node, Path
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind

with later():
    from verify_rates.solvers._start_and_rounds import sample_hypers
    from verify_rates.solvers._step_inspection import words_in

EXAMPLE = "f: smooth_strongly_convex(L=1, mu=0.1) + h: convex"
SMOOTH_CONVEX = "smooth_convex"  # short for smooth_strongly_convex(mu=0)
LONGEST = 4000  # characters of a sum
_NAMED = re.compile(r"\s*([A-Za-z_]\w*)\s*:\s*(?=[A-Za-z_]\w*\s*(?:[(+:]|$))")


class Written(NamedTuple):
    """One term: its name, its class or family, and its options.  An option is a number or a text."""

    name: str
    kind: Any
    options: dict[str, Any]

    def __str__(self) -> str:
        options = ", ".join(f"{key}={value}" for key, value in self.options.items())
        kinds = self.kind if isinstance(self.kind, list) else [self.kind]
        return f"{self.name}: {', '.join(str(getattr(kind, 'name', kind)) for kind in kinds)}" + (
            f"({options})" if options else ""
        )


def is_sum(given: Any) -> bool:
    """Whether this is a dictionary of terms, or a text that begins with the name of a term."""
    return isinstance(given, Mapping) or (isinstance(given, str) and _NAMED.match(given) is not None)


def terms_of(given: Any) -> list[Written]:
    """The terms of a text or of a dictionary.  The first term is called f if it has no name.

    >>> [str(term) for term in terms_of("cocoercive(L=1+1) + h: monotone")]
    ['f: cocoercive(L=1+1)', 'h: monotone']
    """
    if not isinstance(given, (str, Mapping)) or not given:
        raise UsageError(f"functions names no function; give a class, or a sum such as {EXAMPLE!r}.")
    return [
        _in_full(_term(name, value)) for name, value in (_by_name(given) if isinstance(given, str) else given).items()
    ]


def _in_full(term: Written) -> Written:
    if not isinstance(term.kind, str) or term.kind != SMOOTH_CONVEX:
        return term
    if str(term.options.get("mu", 0)).removesuffix(".0") != "0":
        raise UsageError(f"the class {SMOOTH_CONVEX!r} has no mu; leave it out, or write smooth_strongly_convex.")
    return Written(term.name, "smooth_strongly_convex", term.options | {"mu": 0})


def _by_name(text: str) -> dict[str, str]:
    if len(text) > LONGEST:
        raise UsageError(f"a sum has {len(text)} characters; at most {LONGEST} are allowed.")
    named: dict[str, str] = {}
    for piece in comma_parts(text, "+"):
        match = _NAMED.match(piece)
        if text.count("(") != text.count(")") or (match is None and (named or ":" in piece)):
            raise UsageError(f"cannot read the term {piece.strip()!r}; write a sum as {EXAMPLE!r}.")
        name, rest = (match[1], piece[match.end() :]) if match else ("f", piece)
        if name in named:
            raise UsageError(f"two terms are called {name}; give every term its own name.")
        named[name] = rest
    return named


def _term(name: str, value: Any) -> Written:
    if isinstance(value, (tuple, list)) and all(isinstance(kind, str) for kind in value[:1]):
        if not 1 <= len(value) <= 3:
            raise UsageError("a class with constants is written (name, L) or (name, L, mu).")
        kind, L, mu = list[Any](value) + [None, 1, 0][len(value) :]
        return Written(name, kind, {"L": 1 if L is None else L, "mu": mu})
    if not isinstance(value, str):
        return Written(name, value, {})
    kind, unnamed, options = split_spec(value, "the term")
    if unnamed:
        raise UsageError(f"{unnamed[0]!r} in the term {name} is not of the form key=value, as in {EXAMPLE!r}.")
    return Written(name, kind, options)


def objective_of(given: Any) -> list[str]:
    """The names in ``"f + h"``, in ``"f,h"`` or in a sequence."""
    return re.findall(r"[^\s+,]+", given) if isinstance(given, str) else list(given)


class Uses(NamedTuple):
    """What some steps do with the terms of a sum."""

    names: dict[str, str]  # the functions that they name, each with a class that suits its use
    words: list[str]

    @property
    def uses_f(self) -> bool:
        """Whether a step used the term f, by its name or without a name."""
        return bool({"", "f"} & set(self.names) or {*GRADIENTS, "prox"} & set(self.words))


def term_of(graph: Graph, node: Node) -> str:
    """The name of the term in a call of ``grad_of`` or ``prox_of``."""
    return graph.nodes[node.args[1 if node.op == "grad_of" else 2]].value


def uses_in(paths: Iterable[Path]) -> Uses:
    """The functions and the words in these paths."""
    names: dict[str, str] = {}
    words: list[str] = []
    for graph, numbers in paths:
        words += words_in(graph)
        for node in graph.nodes:
            values = [graph.nodes[a].value for a in node.args]
            if node.op in ("grad_of", "prox_of"):
                name = values[1 if node.op == "grad_of" else 2]
                names.setdefault(name, "convex")
                if node.op == "grad_of" and name == "f" and node.type is Kind.SHARED:
                    words.append("mean")  # the workers must average their gradients
            elif node.op in ("apply", "adjoint"):
                names[values[1]] = "linear_operator"
            elif node.op == "require_in":
                names[values[1]] = "bounded_indicator"
            elif node.op == "implicit":
                is_linear_minimisation = not numbers[node.args[1]] and len(values[2]) <= 1
                names |= dict.fromkeys(values[2], "bounded_indicator" if is_linear_minimisation else "convex")
    return Uses(names, list(dict.fromkeys(words)))


def usual_sum(method: Method) -> dict[str, str]:
    """Classes for the functions that the method's first step uses.  Hints and ``show`` use them as an example."""
    uses = Uses({}, [])
    with suppress(Exception):  # the check of kinds reports a faulty step, with its line
        uses = uses_in(method.program.outlines(sample_hypers(method.hyper), 0)[:1])
    named = {name: kind for name, kind in uses.names.items() if name}
    first = "f" if uses.uses_f or len(named) < 2 else next((name for name in named if named[name] == "convex"), "f")
    kind = named.pop(first, "convex")
    return {first: "smooth_strongly_convex" if kind == "convex" else kind} | named


def unused_terms(method: Method, hypers: Iterable[Any], names: list[str]) -> list[str]:
    """The terms of a sum that surely no step uses.  ``hypers`` has the hyper-parameters of each step."""
    uses = uses_in(path for t, hyper in enumerate(hypers) for path in method.program.outlines(hyper, t))
    if {"chance", "line_search", "gap", "epsilon_subgradient"} & set(uses.words):  # these may hide a use
        return []
    return [name for name in names[1 if uses.uses_f else 0 :] if name not in uses.names]


def as_text(given: Any) -> str:
    """A sum as the command line takes it."""
    return " + ".join(map(str, terms_of(given)))


def require_names(method: Method, names: Any, argument: str) -> None:
    """UsageError with an example where the method names a function that the problem lacks."""
    usual = usual_sum(method)
    if missing := [name for name in usual if name != "f" and name not in names]:
        raise UsageError(
            f"{method.name} uses the unknown function {missing[0]!r}; "
            f"give {argument} as a sum, such as {as_text(usual)!r}."
        )


def names_in_problem(spec: Mapping[str, Any]) -> list[str]:
    """The problems, terms and data files that the record of a problem names."""
    given, terms = spec.get("name"), []
    with suppress(UsageError):  # making the problem reports it
        terms = terms_of(given) if is_sum(given) else []
    with suppress(UsageError):  # one problem with its options
        terms += [_term("f", given)] if isinstance(given, str) else []
    all_options = [spec, *(term.options for term in terms)]
    data = [options.get("data") for options in all_options]
    data += [test for options in all_options if isinstance(test := options.get("held_out"), str)]
    files = [path for name in (given, *data) for path in paths_in(name)]  # a sweep passes its data as the name
    names = [given, *(term.kind for term in terms), *data, *files]
    return list(dict.fromkeys(str(name) for name in names if name is not None))

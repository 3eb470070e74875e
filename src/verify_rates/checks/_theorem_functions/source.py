"""Read the user's code: the functions that a theorem calls, and the assumptions that it states."""

from __future__ import annotations

import ast
import inspect
import random
import sys
import sysconfig
import textwrap
from collections.abc import Iterator
from contextlib import suppress
from types import CodeType, FunctionType, ModuleType
from typing import NamedTuple

import numpy as np

from verify_rates.checks._theorem_functions.theorem import Theorem
from verify_rates.errors import UsageError

_LIBRARIES = tuple(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib"))
_GENERATORS = (random.Random, np.random.Generator, np.random.RandomState)
_RANDOM_NAMES = {"random", "default_rng", "RandomState", "Random", "rvs"}
_ASSUMING = ("functions", "noise", "compress", "mixing", "graph", "matrix", "box", "arrivals", "weights", "exists")


class Listing(NamedTuple):
    """The text of one of the user's functions."""

    file: str
    first_line: int
    text: str


def is_users(thing: object) -> bool:
    """Whether this is a function, class or module that no library defines."""
    if isinstance(thing, FunctionType):
        home, file = thing.__module__ or "", thing.__code__.co_filename
    elif isinstance(thing, (type, ModuleType)):
        home = thing.__module__ if isinstance(thing, type) else thing.__name__
        file = getattr(sys.modules.get(home), "__file__", None) or ""
    else:
        return False
    package = home.partition(".")[0]
    return package != "verify_rates" and package not in sys.stdlib_module_names and not file.startswith(_LIBRARIES)


def _list_names(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _list_names(inner)


def read_surroundings(function: FunctionType) -> dict[str, object]:
    """Return the globals and the variables of enclosing functions that a function names."""
    found = {
        name: function.__globals__[name] for name in _list_names(function.__code__) if name in function.__globals__
    }
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # it has no value yet
            found[name] = cell.cell_contents
    return {name: value.function if isinstance(value, Theorem) else value for name, value in found.items()}


def list_functions(theorem: Theorem) -> list[FunctionType]:
    """Return the theorem's function, and those of the user that it can reach."""
    found = [theorem.function]
    for function in found:
        for value in filter(is_users, read_surroundings(function).values()):
            members = [value] if isinstance(value, FunctionType) else vars(value).values()
            found += [f for f in members if isinstance(f, FunctionType) and is_users(f) and f not in found]
    return found


def refuse_own_chance(theorem: Theorem) -> None:
    for function in list_functions(theorem):
        values = [*read_surroundings(function).values(), *(function.__defaults__ or ())]
        has_generator = any(isinstance(getattr(value, "__self__", value), _GENERATORS) for value in values)
        if has_generator or _RANDOM_NAMES.intersection(_list_names(function.__code__)):
            raise UsageError(
                f"{function.__name__} draws random numbers that let.E cannot see; use let.sample or let.noise."
            )


def read_listings(theorem: Theorem) -> list[Listing]:
    """Code that was typed at a prompt has no listing."""
    listings = []
    for function in list_functions(theorem):
        with suppress(OSError, SyntaxError):
            lines, first = inspect.getsourcelines(function)
            text = textwrap.dedent("".join(lines))
            ast.parse(text)
            listings.append(Listing(function.__code__.co_filename, first, text))
    return listings


def _list_words(listings: list[Listing]) -> Iterator[tuple[str, ast.Call]]:
    """Yield the calls ``let.word(...)`` in the order of the text.  Any argument may be ``let`` by another name."""
    for listing in listings:
        nodes = list(ast.walk(ast.parse(listing.text)))
        owners = {"let", *(node.arg for node in nodes if isinstance(node, ast.arg))}
        aliases = dict(_list_aliases(nodes))
        calls = [node for node in nodes if isinstance(node, ast.Call) and node.args]
        for call in sorted(calls, key=lambda call: (call.lineno, call.col_offset)):
            called = aliases.get(call.func.id) if isinstance(call.func, ast.Name) else call.func
            if isinstance(called, ast.Attribute) and ast.unparse(called.value) in owners:
                yield called.attr, call


def _list_aliases(nodes: list[ast.AST]) -> Iterator[tuple[str, ast.expr]]:
    """Yield what is assigned to each name, as in ``E, assume = let.E, let.assume``."""
    for node in nodes:
        match node:
            case ast.Assign([ast.Tuple(targets)], ast.Tuple(values)):
                yield from zip(map(ast.unparse, targets), values, strict=False)
            case ast.Assign([ast.Name(name)], value):
                yield name, value


def assumes_in_a_branch(listings: list[Listing]) -> bool:
    """Whether an outcome that no sample shows could still reach an ``assume``."""
    for listing in listings:
        lines = [call.lineno for word, call in _list_words([listing]) if word == "assume"]
        nodes = ast.walk(ast.parse(listing.text))
        branches = [node for node in nodes if isinstance(node, (ast.If, ast.While, ast.Match, ast.Try))]
        if any(branch.lineno <= line <= (branch.end_lineno or line) for branch in branches for line in lines):
            return True
    return False


def list_statements(listings: list[Listing]) -> dict[str, str]:
    """Return the text of each statement whose name is written out."""
    forms = {"claim": "{} <= {}", "order": "{} = O({})", "equal": "{} = {}"}
    found: dict[str, list[str]] = {}
    for word, call in _list_words(listings):
        match call.args:
            case [ast.Constant(str(name)), left, right] if word in forms:
                terms = right.elts if isinstance(right, ast.List) and word != "equal" else [right]
                found.setdefault(name, []).append(forms[word].format(_write(left), " + ".join(map(_write, terms))))
    return {name: " and ".join(dict.fromkeys(texts)) for name, texts in found.items()}


def list_assumptions(listings: list[Listing]) -> list[str]:
    """Return the limits, classes and conditions as they were typed."""
    found = []
    for word, call in _list_words(listings):
        arguments = [_write(node) for node in (*call.args[1:], *call.keywords)]
        if word == "assume":
            found.append(_write(call.args[0]))
        elif word == "sup":
            found.append(f"{_write(call)} is finite")
        elif word in ("integer", "real") and arguments:
            found.append(_write_limits(call))
        elif word in _ASSUMING or (word == "vector" and call.keywords):
            found.append(f"{_write_name(call.args[0])}: {word}({', '.join(arguments)})")
    return list(dict.fromkeys(found))


def _write_limits(call: ast.Call) -> str:
    limits = dict(zip(("at_least", "at_most"), call.args[1:], strict=False))
    limits |= {str(keyword.arg): keyword.value for keyword in call.keywords}
    signs = {"above": ">", "at_least": ">=", "below": "<", "at_most": "<="}
    name = _write_name(call.args[0])
    return " and ".join(f"{name} {sign} {_write(limits[key])}" for key, sign in signs.items() if key in limits)


def _write_name(node: ast.expr) -> str:
    if isinstance(node, ast.Tuple):
        return f"{_write_name(node.elts[0])}[{', '.join(map(_write, node.elts[1:]))}]"
    return str(node.value) if isinstance(node, ast.Constant) else _write(node)


def _write(node: ast.AST) -> str:
    text = ast.unparse(node).replace("let.", "").replace("vr.", "")
    return text.replace(" ** ", "^").replace(" * ", "*").replace(" / ", "/")

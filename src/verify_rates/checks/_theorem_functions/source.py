"""Read the user's code: the functions that a theorem calls, and the assumptions that it states."""

import ast
import inspect
import random
import re
import sys
import textwrap
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import cached_property, partial
from itertools import starmap
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import NamedTuple

import numpy as np

from verify_rates.checks._theorem_functions.execution.let import Let
from verify_rates.checks._theorem_functions.theorem import Theorem
from verify_rates.errors import UsageError
from verify_rates.solvers._tracing.side_effects import of_library

_GENERATORS = (random.Random, np.random.Generator, np.random.RandomState)
_RANDOM_NAMES = {"random", "default_rng", "RandomState", "Random", "rvs"}
_NEVER_LET = ("self", "np", "numpy", "torch", "jnp")  # these have a `real`, an `equal` or a `compress` of their own
_FORMS = {"claim": "{} <= {}", "order": "{} = O({})", "equal": "{} = {}"}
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
    return package != "verify_rates" and package not in sys.stdlib_module_names and not (file and of_library(file))


def list_names(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from list_names(inner)


def read_surroundings(function: FunctionType) -> dict[str, object]:
    """Return the globals and the variables of enclosing functions that a function names."""
    found = {name: function.__globals__[name] for name in list_names(function.__code__) if name in function.__globals__}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # it has no value yet
            found[name] = cell.cell_contents
    return {name: value.function if isinstance(value, Theorem) else value for name, value in found.items()}


def list_users_objects(theorem: Theorem) -> list[object]:
    """Return the theorem's function, and the user's functions, classes, instances and modules that it can reach."""
    reached: list[object] = [theorem.function]
    seen = {id(theorem.function)}
    for thing in reached:
        for part in _list_parts(thing, is_own=thing is theorem.function or is_users(thing)):
            if id(part) not in seen:
                seen.add(id(part))
                reached.append(part)
    return [theorem.function, *(thing for thing in reached[1:] if is_users(thing) or is_users(type(thing)))]


def _list_parts(thing: object, is_own: bool) -> list[object]:
    match thing:
        case FunctionType() if is_own:
            return [*read_surroundings(thing).values(), thing.__defaults__, thing.__kwdefaults__]
        case type() if is_own:
            return [*vars(thing).values(), *thing.__bases__]
        case ModuleType() if is_own:
            return [value for value in vars(thing).values() if callable(value) and not isinstance(value, Theorem)]
        case dict():
            return list(thing.values())
        case list() | tuple():
            return list(thing)
        case partial() | cached_property():
            return [thing.func]
        case MethodType():
            return [thing.__func__, thing.__self__]
        case property():
            return [thing.fget]
        case staticmethod() | classmethod():
            return [thing.__func__]
    if is_users(type(thing)):
        return [type(thing), getattr(thing, "__dict__", None)]
    return [unwrap(thing)]


def unwrap(thing: object) -> object:
    """Return the user's function under a library's decorator, such as a cache or Numba's.  All else stays."""
    inner = inspect.getattr_static(thing, "__wrapped__", None) if callable(thing) else None
    return inner if is_users(inner) and not is_users(thing) else thing


def list_functions(theorem: Theorem) -> list[FunctionType]:
    return [thing for thing in list_users_objects(theorem) if isinstance(thing, FunctionType)]


def refuse_own_chance(theorem: Theorem) -> None:
    for function in list_functions(theorem):
        values = [*read_surroundings(function).values(), *(function.__defaults__ or ())]
        has_generator = any(isinstance(getattr(value, "__self__", value), _GENERATORS) for value in values)
        if has_generator or _RANDOM_NAMES.intersection(list_names(function.__code__)):
            raise UsageError(
                f"{function.__name__} draws random numbers that let.E cannot see; use let.sample or let.noise."
            )


def read_listings(theorem: Theorem) -> list[Listing]:
    """Code that was typed at a prompt has no listing."""
    listings = []
    for function in list_functions(theorem):
        with suppress(OSError, SyntaxError):
            listings.append(read_listing(function))
    return list(dict.fromkeys(listings))


def read_listing(function: FunctionType) -> Listing:
    """Raises OSError or SyntaxError."""
    code = function.__code__
    if code.co_name != "<lambda>":
        text = textwrap.dedent("".join(inspect.getsourcelines(code)[0]))
        ast.parse(text)
        return Listing(code.co_filename, code.co_firstlineno, text)
    # A line may have several lambdas.  Ours is the innermost whose body holds all its instructions.
    places = [(line or 0, start or 0) for line, _, start, end in code.co_positions() if end]
    for node in reversed(list(ast.walk(ast.parse("".join(inspect.findsource(code)[0]))))):
        if isinstance(node, ast.Lambda) and places:
            body = node.body
            if (body.lineno, body.col_offset) <= max(places) < (body.end_lineno or 0, body.end_col_offset or 0):
                return Listing(code.co_filename, node.lineno, ast.unparse(node))
    raise OSError("the lambda is not in its file")


def list_words(listings: list[Listing], others: Sequence[Listing] = ()) -> Iterator[tuple[str, ast.Call]]:
    """Yield the calls ``let.word(...)`` in the order of the text.  The ``others`` may set attributes that they use.

    A class or a helper may hold ``let`` under any name, so a call counts if its arguments fit the word.
    """
    trees = {listing: list(ast.walk(ast.parse(listing.text))) for listing in (*listings, *others)}
    attributes = {name: value for nodes in trees.values() for name, value in list_aliases(nodes) if "." in name}
    for listing in listings:
        aliases = attributes | dict(list_aliases(trees[listing]))
        calls = [node for node in trees[listing] if isinstance(node, ast.Call)]
        for call in sorted(calls, key=lambda call: (call.lineno, call.col_offset)):
            called = aliases.get(ast.unparse(call.func), call.func)
            if isinstance(called, ast.Attribute) and ast.unparse(called.value) not in _NEVER_LET:
                with suppress(AttributeError, TypeError):  # it is no word, or has other arguments
                    yield called.attr, _bind(called.attr, call)


def _bind(word: str, call: ast.Call) -> ast.Call:
    """Return the call as one of ``let``, with all required arguments by position.  Raises TypeError."""
    signature = inspect.signature(getattr(Let, word))
    options = {str(keyword.arg): keyword.value for keyword in call.keywords}
    if not any(ast.unparse(part).startswith("*") for part in (*call.args, *call.keywords)):
        signature.bind(None, *call.args, **options)
    later = list(signature.parameters.values())[1 + len(call.args) :]
    required = [one.name for one in later if one.default is one.empty and one.kind is not one.KEYWORD_ONLY]
    arguments = [*call.args, *(options[name] for name in required if name in options)]
    if not arguments:
        raise TypeError("the call states nothing")
    keywords = [keyword for keyword in call.keywords if keyword.arg not in required]
    return ast.copy_location(ast.Call(ast.Attribute(ast.Name("let"), word), arguments, keywords), call)


def list_aliases(nodes: list[ast.AST]) -> Iterator[tuple[str, ast.expr]]:
    """Yield what is assigned to each name, as in ``E, assume = let.E, let.assume``."""
    for node in nodes:
        match node:
            case ast.Assign([ast.Tuple(targets)], ast.Tuple(values)):
                yield from zip(map(ast.unparse, targets), values, strict=False)
            case ast.Assign([ast.Tuple([target]) | ast.List([target])], ast.Call(ast.Attribute(attr="functions"))):
                yield ast.unparse(target), node.value
            case ast.Assign(targets, value):
                yield from ((ast.unparse(target), value) for target in targets)


def assumes_in_a_branch(listings: list[Listing]) -> bool:
    """Whether an outcome that no sample shows could still reach an ``assume``."""
    for listing in listings:
        lines = [call.lineno for word, call in list_words([listing], listings) if word == "assume"]
        nodes = ast.walk(ast.parse(listing.text))
        branches = [node for node in nodes if isinstance(node, (ast.If, ast.While, ast.Match, ast.Try))]
        if any(branch.lineno <= line <= (branch.end_lineno or line) for branch in branches for line in lines):
            return True
    return False


def write_code(node: ast.AST) -> str:
    text = re.sub(r"\b(self|let|vr)\.", "", ast.unparse(node))
    return text.replace(" ** ", "^").replace(" * ", "*").replace(" / ", "/")


def list_statements(listings: list[Listing]) -> dict[str, str]:
    """Return the text of each statement whose name is written out."""
    found: dict[str, list[str]] = {}
    for word, call in list_words(listings):
        if name := name_statement(word, call):
            found.setdefault(name, []).append(write_statement(word, call))
    return {name: " and ".join(dict.fromkeys(texts)) for name, texts in found.items()}


def name_statement(word: str, call: ast.Call) -> str:
    match call.args:
        case [ast.Constant(str(name)), _, _] if word in _FORMS:
            return name
    return ""


def write_statement(word: str, call: ast.Call, write: Callable[[ast.expr], str] = write_code) -> str:
    _, left, right = call.args
    terms = right.elts if isinstance(right, ast.List) and word != "equal" else [right]
    return _FORMS[word].format(write(left), " + ".join(map(write, terms)))


def list_assumptions(listings: list[Listing]) -> list[str]:
    """Return the limits, classes and conditions as they were typed."""
    return list(dict.fromkeys(filter(None, starmap(write_assumption, list_words(listings)))))


def write_assumption(word: str, call: ast.Call) -> str:
    """The text is empty if the call assumes nothing."""
    arguments = [write_code(node) for node in (*call.args[1:], *call.keywords)]
    if word == "assume":
        return write_code(call.args[0])
    if word == "sup":
        return f"{write_code(call)} is finite"
    if word in ("integer", "real") and not any(text.startswith("*") for text in arguments):
        return write_limits(call)
    if word in (*_ASSUMING, "integer", "real") or (word == "vector" and call.keywords):
        return f"{write_name(call.args[0])}: {word}({', '.join(arguments)})"
    return ""


def write_limits(call: ast.Call, write: Callable[[ast.expr], str] = write_code) -> str:
    limits = dict(zip(("at_least", "at_most"), call.args[1:], strict=False))
    limits |= {str(keyword.arg): keyword.value for keyword in call.keywords}
    signs = {"above": ">", "at_least": ">=", "below": "<", "at_most": "<="}
    name = write_name(call.args[0])
    return " and ".join(f"{name} {sign} {write(limits[key])}" for key, sign in signs.items() if key in limits)


def write_name(node: ast.expr) -> str:
    if isinstance(node, ast.Tuple):
        return f"{write_name(node.elts[0])}[{', '.join(map(write_code, node.elts[1:]))}]"
    return str(node.value) if isinstance(node, ast.Constant) else write_code(node)

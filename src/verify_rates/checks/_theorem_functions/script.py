"""Write a counterexample as a program that needs only NumPy: the user's code, and all that ``let`` has returned."""

import ast
import inspect
import subprocess
import symtable
import sys
import textwrap
from collections import ChainMap
from collections.abc import Callable
from types import FunctionType, ModuleType

import numpy as np

from verify_rates._support.folders import without_folders
from verify_rates.checks._theorem_functions import playback
from verify_rates.checks._theorem_functions.execution import functions
from verify_rates.checks._theorem_functions.execution.functions import Box, Curve, Function
from verify_rates.checks._theorem_functions.execution.let import Let
from verify_rates.checks._theorem_functions.execution.trial import Path, Trial
from verify_rates.checks._theorem_functions.execution.values import write_choices
from verify_rates.checks._theorem_functions.search.confirmation import Violation
from verify_rates.checks._theorem_functions.search.runner import MOST_OUTCOMES, MOST_WORK, Runner
from verify_rates.checks._theorem_functions.source import is_users, read_listing, read_surroundings, unwrap
from verify_rates.checks._theorem_functions.theorem import Theorem
from verify_rates.errors import Unsupported

MOST_SECONDS = 300  # of a script; the longest that a search can find takes about a tenth
# In the first two lines, Python would take a comment on "Encoding: ..." for the file's encoding.
SCRIPT = """from __future__ import annotations

{header}

{code}


def _recorded_counterexample():
    from numpy import array, inf, nan

    tools = _recorded_tools()
    Box, Curve, Function = tools["Box"], tools["Curve"], tools["Function"]

    # What `let` returns, in the order of the calls.  This part is the same for all outcomes.
    shared = [
{shared}
    ]
    # Each {outcome}: its weight, its draws, and what `let` returns from there on.
    outcomes = [
{outcomes}
    ]
    return tools["play"]({function}, {name!r}, shared, outcomes)


def _recorded_tools():
{tools}
    return locals()


if __name__ == "__main__":
{bindings}
    raise SystemExit(0 if _recorded_counterexample() else 1)
"""


class _Recorder:
    """Passes the calls on to ``let``, and keeps the answers as source text."""

    def __init__(self, let: Let) -> None:
        self._let = let
        self.answers: list[str] = []

    def __getattr__(self, word: str) -> Callable[..., object]:
        call = getattr(self._let, word)

        def record(*arguments: object, **options: object) -> object:
            before = len(self.answers)
            answer = call(*arguments, **options)
            label = f"{word} {arguments[0]}" if arguments and word != "sup" else word
            self.answers[before:] = [f"({label!r}, {_write_literal(answer)})"]  # calls within a sup do not recur
            return answer

        return call if word in vars(playback.Playback) else record


def write_script(theorem: Theorem, name: str, violation: Violation) -> str:
    """Raises Unsupported if the theorem uses something that cannot be copied."""
    outcomes = 0 if violation.samples else MOST_OUTCOMES
    paths = Runner(theorem).run(violation.case, 10 * MOST_WORK, outcomes, violation.samples).paths
    records = []
    for path in paths:
        trial = Trial(violation.case, MOST_WORK, theorem.fixed)
        recorder = _Recorder(Let(trial, Path(path.prefix, path.seed, path.means)))
        theorem(recorder)
        records.append(recorder.answers)
    differs = (k for k, answers in enumerate(zip(*records, strict=False)) if len(set(answers)) > 1)
    shared = next(differs, min(map(len, records)))

    header = [f"A counterexample to {name} ({violation.evidence}).", *write_choices(violation.values)]
    copier = _Copier()
    function = theorem.name if theorem.name.isidentifier() else "_theorem"
    copier.define(function, theorem.function)
    script = SCRIPT.format(
        header="\n".join(f"# {line}" for text in header for line in textwrap.wrap(repr(text)[1:-1], 116)),
        code="\n\n\n".join(filter(None, ["\n".join(sorted(copier.imports)), *copier.definitions])),
        shared="\n".join(f"        {answer}," for answer in records[0][:shared]),
        outcome="sample" if violation.samples else "outcome of chance",
        outcomes="\n".join(
            f"        ({float(path.probability)!r}, {path.draws}, [{', '.join(record[shared:])}]),"
            for path, record in zip(paths, records, strict=True)
        ),
        function=function,
        name=name,
        tools=textwrap.indent("".join(map(_read_body, (functions, playback))), "    "),
        bindings=textwrap.indent("\n".join(copier.bindings), "    "),
    )
    _require_failure(script)
    return without_folders(script)


def _require_failure(script: str) -> None:
    """Run the script as the authors would, since no reading of Python finds all that a function needs."""
    try:
        done = subprocess.run(
            [sys.executable, "-P", "-"], input=script.encode(), capture_output=True, timeout=MOST_SECONDS
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Unsupported(f"the script could not be tried ({type(error).__name__})") from None
    if done.returncode:
        reason = (done.stderr or done.stdout).decode(errors="replace").strip().rpartition("\n")[2]
        raise Unsupported(f"a copy of the code does not repeat the counterexample ({reason})")


def _read_body(module: ModuleType) -> str:
    """Return its source without the docstring."""
    source = inspect.getsource(module)
    return "".join(source.splitlines(keepends=True)[ast.parse(source).body[0].end_lineno :])


class _Copier:
    """Collects the source of a function, and of all that it names."""

    def __init__(self) -> None:
        self.imports: set[str] = set()
        self.definitions: list[str] = []
        self.bindings: list[str] = []  # of the names that came from this package
        self._defined: dict[str, object] = {}

    def define(self, name: str, value: object) -> None:
        if name in self._defined:
            if self._defined[name] is not value:
                raise Unsupported(f"the theorem uses two things called {name}, and a script has room for one")
            return
        self._defined[name] = value
        own_name = getattr(value, "__name__", "")
        home = "numpy" if getattr(np, own_name, None) is value else getattr(value, "__module__", "")
        if value is functions.sq or value is functions.norm:
            self.bindings.append(f"{name} = _recorded_tools()[{own_name!r}]")
        elif own_name == "verify_rates":
            self.bindings += ["import types", f"{name} = types.SimpleNamespace(**_recorded_tools())"]
        elif isinstance(code := unwrap(value), (FunctionType, type)) and is_users(code):
            self._copy(name, code)
            if hasattr(value, "cache_clear"):  # without it, a recursion may take exponential time
                self.imports.add("import functools")
                self.definitions.append(f"{name} = functools.cache({name})")
        elif is_users(value) or (str(home).startswith("verify_rates.") and callable(value)):
            raise Unsupported(f"a script cannot import {name}; define what it needs in the theorem's file")
        elif isinstance(value, ModuleType):
            self.imports.add(f"import {name}" if name == own_name else f"import {own_name} as {name}")
        elif (
            own_name and not is_users(sys.modules.get(home)) and getattr(sys.modules.get(home), own_name, None) is value
        ):
            self.imports.add(f"from {home} import {own_name} as {name}")
        else:
            self.imports.add("from numpy import array, inf, nan")
            self.definitions.append(f"{name} = {_write_literal(value)}")

    def _copy(self, name: str, code: FunctionType | type) -> None:
        try:
            text = textwrap.dedent(inspect.getsource(code)) if isinstance(code, type) else read_listing(code).text
            node = ast.parse(text).body[0]
        except OSError, SyntaxError, TypeError:
            raise Unsupported(f"the source of {name} cannot be read; define it in a file") from None
        if isinstance(node, ast.FunctionDef):  # a decorator's work is copied with the name that holds its result
            text, node.decorator_list = "\n".join(text.splitlines()[node.lineno - 1 :]), []
        imports = [ast.unparse(part) for part in ast.walk(node) if isinstance(part, (ast.Import, ast.ImportFrom))]
        if any("verify_rates" in line or is_users(sys.modules.get(line.split()[1])) for line in imports):
            raise Unsupported(f"a script cannot serve the imports inside {name}; move them to the top of its file")
        for other, value in _read_needs(code, text).items():
            self.define(other, value)
        if isinstance(node, (ast.FunctionDef, ast.ClassDef)):
            self.definitions.append(text.rstrip() if name == node.name else f"{text}\n\n\n{name} = {node.name}")
        else:
            self.definitions.append(f"{name} = {text}")


def _read_needs(code: FunctionType | type, text: str) -> dict[str, object]:
    """Return what a definition names, in its body, defaults and base classes.  Annotations are never evaluated."""
    space = vars(sys.modules[code.__module__]) if isinstance(code, type) else code.__globals__
    members = vars(code).values() if isinstance(code, type) else [code]
    known = ChainMap(*(read_surroundings(f) for f in members if isinstance(f, FunctionType) and is_users(f)), space)
    tables = [symtable.symtable(f"from __future__ import annotations\n{text}", "script", "exec")]
    for table in tables:
        tables += table.get_children()
    used = [
        one.get_name() for table in tables for one in table.get_symbols() if one.is_global() and one.is_referenced()
    ]
    return {name: known[name] for name in used if name in known}


def _write_literal(value: object) -> str:
    match value:
        case Function():
            return f"Function{_write_literal((value.curves, value.axes))}"
        case Curve():
            return f"Curve{_write_literal((value.knots, value.pieces))}"
        case Box():
            return f"Box{_write_literal((value.low, value.high, value.axes))}"
        case np.ndarray() if value.dtype != object:
            is_plain = value.size and value.dtype in (float, int, bool)
            entries = f"array({value.tolist()})"
            return entries if is_plain else f"{entries}.astype({str(value.dtype)!r}).reshape({value.shape})"
        case np.generic():
            return repr(value.item())
        case list():
            return f"[{', '.join(map(_write_literal, value))}]"
        case tuple() if type(value) is tuple:
            return f"({', '.join(map(_write_literal, value))}{',' if len(value) == 1 else ''})"
        case dict() if type(value) is dict:
            return f"dict({_write_literal(list(value.items()))})"
        case None | int() | float() | str():
            return repr(value)
    raise Unsupported(
        f"a script holds only named functions, classes and plain data, and no {type(value).__name__} from outside them"
    )

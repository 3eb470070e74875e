"""What a user's function reaches beside its arguments, and what a call does to it.

Two calls rarely show a rare branch.  So a step that draws its own random numbers, reads the clock or counts its calls
is found by what it touches.
"""

from __future__ import annotations

import collections
import enum
import functools
import gc
import hashlib
import linecache
import operator
import os
import pickle
import random
import re
import sys
import sysconfig
import types
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple, NoReturn

PACKAGE = "verify_rates."
CLOCKS = {"time", "perf_counter", "monotonic", "process_time", "now", "utcnow", "today"}
CLOCKS |= {f"{name}_ns" for name in CLOCKS}
TORCH_DRAWS = {"rand", "randn", "randint", "randperm", "bernoulli", "multinomial", "normal"}
MAX_WATCHED_ENTRIES = 100_000  # of an array; a larger one is taken to stay as it is during one call
MAX_LISTED_ITEMS = 64  # a longer sequence of numbers is one value
MAX_DEPTH = 100
CONFIRMING_CALLS = 3
OWN_DRAWS = "it draws its own random numbers; chance(w, p) is a coin that analyses can read"

_PLAIN = (bool, int, float, complex, str, bytes, type(None), enum.Enum)
_SEQUENCES = (list, tuple, collections.deque)
_STANDARD = tuple(os.path.realpath(sysconfig.get_paths()[name]) + os.sep for name in ("stdlib", "platstdlib"))
_INSTALLED = {"site-packages", "dist-packages"}  # of any environment
_TRACING = (f"{PACKAGE}solvers._traced.", f"{PACKAGE}solvers.words", "numpy.", "copy")


@functools.cache
def of_library(file: str) -> bool:
    """Whether a file belongs to Python or to an installed package.

    >>> of_library(os.__file__), of_library("mine.py")
    (True, False)
    """
    path = os.path.realpath(file)
    return path.startswith(_STANDARD) or not _INSTALLED.isdisjoint(path.split(os.sep))


def line_of(file: str, line: int) -> str:
    return f"line {line} of {os.path.basename(file)}"


def _current_frame() -> types.FrameType | None:
    frame: types.FrameType | None = sys._getframe(1)
    while frame is not None and (module := frame.f_globals.get("__name__", "")).startswith(_TRACING):
        if module.endswith("._traced.program"):
            return None
        frame = frame.f_back
    return frame


def current_line() -> str:
    """The line of the traced function that is being run; empty if the function has returned."""
    frame = _current_frame()
    return line_of(frame.f_code.co_filename, frame.f_lineno) if frame else ""


def _current_line_is_ours() -> bool:
    """Whether the traced function has called a function of this package, which is being run."""
    frame = _current_frame()
    return frame is not None and frame.f_globals.get("__name__", "").startswith(PACKAGE)


# --- what a function reaches -----------------------------------------------------------------------------------------


class Slot(NamedTuple):
    """A global, a variable of a closure, an item or an attribute."""

    name: str  # as the user would write it
    value: Any
    put: Callable[[Any], None] | None = None  # replaces the value


def _names(code: types.CodeType) -> set[str]:
    inner = (const for const in code.co_consts if isinstance(const, types.CodeType))
    return set(code.co_names).union(*map(_names, inner))


def module_of(value: object) -> str:
    """The module in which a function, a class or an object's class was written."""
    if type(value) is types.FunctionType and f"{value.__module__}.".startswith(PACKAGE):
        return str(value.__globals__.get("__name__"))  # functools.wraps gives a user's function the name of our module
    if issubclass(type(value), types.ModuleType):
        return value.__name__  # type: ignore[attr-defined]
    named = issubclass(type(value), (types.FunctionType, type))
    return str((value if named else type(value)).__module__)


class _Reach:
    """Follows names, items and attributes from a function through the user's own code."""

    def __init__(self, function: object) -> None:
        self.home = module_of(function).partition(".")[0]  # the user's package may be an installed one
        self.slots: list[Slot] = []
        self.seen: set[object] = set()
        self.visit(Slot("", function), set(), 0)

    def is_users(self, value: object) -> bool:
        module = module_of(value)
        if f"{module}.".startswith(PACKAGE) or module.partition(".")[0] in sys.stdlib_module_names:
            return False
        file = getattr(sys.modules.get(module), "__file__", None)
        return module.partition(".")[0] == self.home or file is None or not of_library(file)

    def visit(self, slot: Slot, names: set[str], depth: int) -> None:
        """``names`` are those of the function that leads here.  Of a module, only they count."""
        value = slot.value
        self.slots.append(slot)
        key = (id(value), frozenset(names)) if type(value) is types.ModuleType else id(value)
        if issubclass(type(value), _PLAIN) or key in self.seen or depth > MAX_DEPTH:
            return
        self.seen.add(key)
        if type(value) is types.FunctionType:
            names = _names(value.__code__)
        for inner in self.inside(slot.name, value, names):
            self.visit(inner, names, depth + 1)

    def inside(self, name: str, value: Any, names: set[str]) -> Iterator[Slot]:
        kind = type(value)  # a stand-in may lie to isinstance
        if kind is types.FunctionType:
            yield from self.of_function(value, names)
        elif kind is types.ModuleType:
            if self.is_users(value):
                yield from _items(vars(value), sorted(names & vars(value).keys()), lambda key: f"{name}.{key}")
        elif issubclass(kind, dict):
            yield from _items(value, list(value), lambda key: f"{name}[{_label(key)}]")
        elif issubclass(kind, _SEQUENCES) and not _is_table(value):
            yield from _items(value, range(len(value)), lambda key: f"{name}[{key}]")
        elif _is_wrapper(kind):
            yield from _attributes(name, value, ("__func__", "__self__", "func", "args", "keywords", "fget"))
            yield from _attributes(name, value, ("step", "source", "py_func", "__wrapped__"))
        elif issubclass(kind, type):
            if self.is_users(value):
                own = [key for key in vars(value) if not key.startswith("_") or key in names or key == "__call__"]
                yield from _attributes(
                    name, value, sorted({*own, *(key for key in ("__init__",) if key in vars(value))})
                )
                yield from (Slot(f"{name}.{base.__name__}", base) for base in value.__bases__)
        elif kind is types.SimpleNamespace or kind.__name__ == "Namespace" or self.is_users(value):
            yield from _attributes(name, value, [*getattr(value, "__dict__", ()), *getattr(kind, "__slots__", ())])
            yield Slot(f"{name}.{kind.__name__}", kind)

    def of_function(self, function: types.FunctionType, names: set[str]) -> Iterator[Slot]:
        if self.is_users(function):
            yield from _items(function.__globals__, sorted(names & function.__globals__.keys()), str)
            yield from _attributes(function.__name__, function, ("__defaults__", "__kwdefaults__", *vars(function)))
        for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
            if _is_filled(cell):
                yield Slot(name, cell.cell_contents, functools.partial(setattr, cell, "cell_contents"))


def _is_filled(cell: types.CellType) -> bool:
    try:
        return cell.cell_contents is not cell
    except ValueError:
        return False


def _label(key: object) -> str:
    return repr(key) if type(key) in _PLAIN else type(key).__name__


def _is_table(sequence: Any) -> bool:
    return len(sequence) > MAX_LISTED_ITEMS and set(map(type, sequence)) <= {*_PLAIN}


def _is_wrapper(kind: type) -> bool:
    """Whether objects of this class only hold functions and their arguments."""
    by_name = ("Method", "Program", "TracedMeasure") if kind.__module__.startswith(PACKAGE) else ()
    by_class = (types.MethodType, types.BuiltinMethodType, functools.partial, property, staticmethod, classmethod)
    return issubclass(kind, by_class) or kind.__name__ in (
        *by_name,
        "CPUDispatcher",
        "_lru_cache_wrapper",
        "cython_function_or_method",
    )


def _items(holder: Any, keys: Iterable[Any], name: Callable[[Any], str]) -> Iterator[Slot]:
    for key in keys:
        yield Slot(name(key), holder[key], functools.partial(operator.setitem, holder, key))


def _attributes(name: str, holder: object, keys: Iterable[str]) -> Iterator[Slot]:
    for key in keys:
        if (value := getattr(holder, key, holder)) is not holder:
            yield Slot(f"{name}.{key}".lstrip("."), value, functools.partial(setattr, holder, key))


def reached(function: object) -> list[Slot]:
    """Everything that the function can read by name, also through helpers, containers and the user's objects."""
    return _Reach(function).slots


def _hashed(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def code_parts(code: types.CodeType) -> Iterator[str]:
    """The code as texts, without its file and its lines."""
    yield f"{code.co_code.hex()} {code.co_names} {code.co_varnames} {code.co_freevars}"
    for const in code.co_consts:
        if isinstance(const, types.CodeType):
            yield from code_parts(const)
        else:  # the order of a set changes between processes
            yield repr(sorted(map(repr, const))) if isinstance(const, frozenset) else repr(const)


def _summary(value: Any, thorough: bool) -> str:
    """A text that changes with the value, but not with the values that have slots of their own."""
    kind = type(value)
    if issubclass(kind, _PLAIN):
        return repr(value)
    if kind is types.FunctionType:
        return _hashed("\0".join(code_parts(value.__code__)).encode()) if thorough else kind.__name__
    if issubclass(kind, (set, frozenset)):
        return repr(sorted(map(_label, value)))
    if issubclass(kind, (dict, *_SEQUENCES)):
        return repr(value) if not issubclass(kind, dict) and _is_table(value) else f"{len(value)} items"
    if kind is types.ModuleType or issubclass(kind, type):
        return value.__name__
    ours = kind.__module__.startswith(PACKAGE)
    large = kind.__name__ == "ndarray" and value.size > MAX_WATCHED_ENTRIES
    if _is_wrapper(kind) or "._traced." in kind.__module__ or ((ours or large) and not thorough):
        return kind.__name__
    try:
        return _hashed(pickle.dumps(value))
    except Exception:  # any object may refuse in its own way; its attributes have slots if it is the user's
        return kind.__name__


def fingerprint(function: object) -> str:
    """A hash of the function's code and of all that it reaches."""
    return _hashed(repr([(slot.name, _summary(slot.value, True)) for slot in reached(function)]).encode())[:24]


def snapshot(function: object) -> list[tuple[str, str]]:
    """The values that a function reaches, to be compared after a call."""
    return [(slot.name, _summary(slot.value, False)) for slot in reached(function)]


# --- what a call does ------------------------------------------------------------------------------------------------


@dataclass
class Effects:
    """What a call did beside returning its result."""

    flaw: str = ""  # why the next call may give another result
    reports: bool = False  # it printed, or kept something that it does not read


class _Tally:
    """Stands for a count or a log.  It can be raised, extended and printed, but not read."""

    def __init__(self) -> None:
        self.was_read = False

    def _same(self, *_: object) -> _Tally:
        return self

    def _read(self, *_: object) -> NoReturn:
        self.was_read = True
        raise TypeError("the count is read")

    def __format__(self, spec: str) -> str:
        return "count"

    __add__ = __radd__ = __sub__ = __setitem__ = append = appendleft = extend = _same
    __len__ = __iter__ = __getitem__ = __contains__ = _read
    __bool__ = __eq__ = __ne__ = __lt__ = __le__ = __gt__ = __ge__ = __hash__ = __index__ = __float__ = _read
    __mul__ = __rmul__ = __truediv__ = __rtruediv__ = __floordiv__ = __mod__ = __pow__ = __rpow__ = __rsub__ = _read


def _is_only_counted(slot: Slot, call: Callable[[], object]) -> bool:
    """Whether the call works without knowing the number or the list in this slot."""
    if slot.put is None:
        return False
    tally = _Tally()
    try:
        slot.put(tally)
    except (TypeError, AttributeError):  # it stands in a tuple or a frozen record that is replaced as a whole
        return False
    try:
        return call() is not False and not tally.was_read
    except Exception:
        return False
    finally:
        slot.put(slot.value)


def _is_generator(value: object) -> bool:
    return issubclass(type(value), random.Random) or type(value).__module__.startswith(("numpy.random", "scipy.stats"))


def _state_of_numpy() -> list[object]:
    """The state behind ``np.random.random()``."""
    numpy_random = sys.modules.get("numpy.random")
    state = numpy_random.get_state(legacy=False)["state"] if numpy_random else {}
    return [value.tobytes() if hasattr(value, "tobytes") else value for value in state.values()]


def _draws_again(call: Callable[[], object]) -> bool:
    """Other threads, such as those of a dask worker, draw from ``random`` too.  They rarely do so in every call."""
    for _ in range(CONFIRMING_CALLS):
        before = random.getstate()
        call()
        if random.getstate() == before:
            return False
    return True


class _Listener:
    """Hears of every function that a call enters."""

    def __init__(self, reach: _Reach) -> None:
        self.reach = reach
        self.iterators = any(hasattr(type(slot.value), "__next__") for slot in reach.slots)
        self.effects = Effects()

    def __call__(self, frame: types.FrameType, event: str, function: Any) -> None:
        module = frame.f_globals.get("__name__", "")
        if event == "call":
            self.effects.reports |= module in ("logging", "warnings")
            if module == "random" and frame.f_code.co_name == "seed" and frame.f_locals.get("a") is None:
                self.note(OWN_DRAWS, frame)
        elif event == "c_call" and not module.startswith(PACKAGE):
            name = function.__name__
            self.effects.reports |= name in ("print", "write")
            if name == "urandom" or (name in TORCH_DRAWS and "torch" in str(function.__module__)):
                self.note(OWN_DRAWS, frame)
            elif name in CLOCKS and module != "logging":
                self.note("it reads the clock", frame)
            elif name in ("next", "__next__") and self.iterators and not of_library(frame.f_code.co_filename):
                self.note("it takes values from an iterator of its own; t counts the steps", frame)

    def note(self, reason: str, frame: types.FrameType) -> None:
        while frame.f_back is not None and of_library(frame.f_code.co_filename):
            frame = frame.f_back
        self.effects.flaw = self.effects.flaw or f"in {line_of(frame.f_code.co_filename, frame.f_lineno)}, {reason}"


def _line_naming(words: Iterable[str], slots: list[Slot]) -> str:
    """The first line of the user's functions that has one of these words; else the line of the first function."""
    codes = [slot.value.__code__ for slot in slots if type(slot.value) is types.FunctionType]
    codes = [code for code in codes if not of_library(code.co_filename)] or codes
    pattern = re.compile(rf"\b({'|'.join(map(re.escape, words))})\b")
    for code in codes:
        for line in sorted({line for *_, line in code.co_lines() if line}):
            if pattern.search(linecache.getline(code.co_filename, line)):
                return line_of(code.co_filename, line)
    return line_of(codes[0].co_filename, codes[0].co_firstlineno) if codes else "its code"


def effects_of(function: object, call: Callable[[], object]) -> Effects:
    """Make the call, which runs the function, and tell what else it did.  It returns False if the result was wrong.

    The function should have been run before, so that its caches are filled.
    """
    reach = _Reach(function)
    before = [(slot, _summary(slot.value, False)) for slot in reach.slots]
    of_python = random.getstate()
    of_numpy = _state_of_numpy()
    listener = _Listener(reach)
    free = sys.getprofile() is None  # a profiler cannot be put back
    collects = gc.isenabled()
    gc.disable()  # a collection runs code of others within the call, and Hypothesis's reads the clock
    if free:
        sys.setprofile(listener)
    try:
        call()
    finally:
        if free:
            sys.setprofile(None)
        if collects:
            gc.enable()
    effects = listener.effects
    may_draw = of_python != random.getstate()
    if not effects.flaw and (of_numpy != _state_of_numpy() or (may_draw and _draws_again(call))):
        effects.flaw = f"in {_line_naming(('random', 'rvs'), reach.slots)}, {OWN_DRAWS}"
    after: dict[str, list[Slot]] = collections.defaultdict(list)
    for slot in reached(function):
        after[slot.name].append(slot)
    for old, summary in before:
        new = after[old.name].pop(0) if after[old.name] else Slot(old.name, None)
        if _summary(new.value, False) != summary:
            effects.reports = True
            if not effects.flaw and (reason := _harm(old, summary, new, reach, call)):
                effects.flaw = f"in {_line_naming([_first_word(old.name)], reach.slots)}, {reason}"
    return effects


def _first_word(name: str) -> str:
    return name.partition(".")[0].partition("[")[0]


def _harm(old: Slot, summary: str, new: Slot, reach: _Reach, call: Callable[[], object]) -> str:
    """Why this change may alter later steps; empty for a log and for a count that is never read."""
    kind = type(new.value)
    if _is_generator(new.value):
        return OWN_DRAWS
    if issubclass(kind, (int, float)) or (issubclass(kind, (list, collections.deque)) and new.value is old.value):
        harmless = _is_only_counted(new, call)
    elif issubclass(kind, (dict, set, *_SEQUENCES)):
        harmless = not summary.endswith(" items") or len(new.value) > int(summary.split()[0])
    else:  # a new value was put there, or the change lies in an attribute that has a slot of its own
        harmless = new.value is not old.value or reach.is_users(new.value) or kind is types.SimpleNamespace
    return "" if harmless else f"it changes {old.name}, so it has a state beside its fields; t counts the steps"

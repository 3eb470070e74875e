"""What a user's function reaches beside its arguments, and what a call does to it.

Analyses read a step from one recorded call, which must stand for all others.  Two calls rarely show a rare branch.  So
a step that draws its own random numbers, reads the clock or counts its calls is found by what it touches.

``reached`` lists the "slots" of a function: the globals, items and attributes that it can read.  ``effects_of`` makes a
call under a profiler and compares the slots before and after.  It reports a "flaw" if the next call may differ; a log
that is never read is harmless.  ``fingerprint`` hashes the code and all that it reaches, for the keys of kept results.
"""

import collections
import dis
import enum
import functools
import gc
import hashlib
import linecache
import numbers
import operator
import os
import pathlib
import pickle
import random
import re
import sys
import sysconfig
import threading
import time
import types
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple, NoReturn, cast

PACKAGE = "verify_rates."
CLOCKS = {"time", "perf_counter", "monotonic", "process_time", "now", "utcnow", "today"}
CLOCKS |= {f"{name}_ns" for name in CLOCKS}
TORCH_DRAWS = {"rand", "randn", "randint", "randperm", "bernoulli", "multinomial", "normal"}
MAX_WATCHED_ENTRIES = 100_000  # of an array; a larger one is taken to stay as it is during one call
MAX_LISTED_ITEMS = 64  # a longer sequence of numbers is one value
MAX_DEPTH = 100
CONFIRMING_CALLS = 3
LEAST_PAUSE = 0.05  # seconds in which a thread that keeps drawing is seen to do so
OWN_DRAWS = "it draws its own random numbers; chance(w, p) is a coin that analyses can read"

_PLAIN = (bool, int, float, complex, str, bytes, type(None), enum.Enum)
_SEQUENCES = (list, tuple, collections.deque)
_STANDARD = tuple(os.path.realpath(sysconfig.get_paths()[name]) + os.sep for name in ("stdlib", "platstdlib"))
_INSTALLED = {"site-packages", "dist-packages"}  # of any environment
_SOURCES_OF_DRAWS = ("random", "numpy.random", "scipy.stats")
_TRACING = (f"{PACKAGE}solvers._tracing.", f"{PACKAGE}solvers._words.", "numpy.", "copy")


@functools.cache
def of_library(file: str) -> bool:
    """Whether a file belongs to Python or to an installed package.

    >>> of_library(os.__file__), of_library("mine.py")
    (True, False)
    """
    path = os.path.realpath(file)
    return path.startswith(_STANDARD) or not _INSTALLED.isdisjoint(path.split(os.sep)) or _is_recorded(path)


def _is_recorded(path: str) -> bool:
    """Whether an installer has put the file into some other folder, as ``pip install --target`` does."""
    file = pathlib.Path(path)
    return any(file.relative_to(folder).as_posix() in _recorded_in(folder) for folder in file.parents)


@functools.cache
def _recorded_in(folder: pathlib.Path) -> frozenset[str]:
    try:
        records = [record.read_text("utf-8", "replace") for record in folder.glob("*.dist-info/RECORD")]
    except OSError:
        return frozenset()
    return frozenset(line.partition(",")[0] for record in records for line in record.splitlines())


def line_of(file: str, line: int) -> str:
    return f"line {line} of {os.path.basename(file)}"


def _current_frame() -> types.FrameType | None:
    frame: types.FrameType | None = sys._getframe(1)
    while frame is not None and (module := frame.f_globals.get("__name__", "")).startswith(_TRACING):
        if module.endswith("._tracing.program"):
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


def _codes(code: types.CodeType) -> Iterator[types.CodeType]:
    """The code of a function, and of those that are written inside it."""
    yield code
    for const in code.co_consts:
        if isinstance(const, types.CodeType):
            yield from _codes(const)


def _names(code: types.CodeType) -> set[str]:
    return {name for inner in _codes(code) for name in inner.co_names}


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
        elif issubclass(kind, dict) and type(kind.__getitem__) is types.FunctionType:
            # Its own lookup may load each entry, so we read what it has stored.
            for key, item in list(dict.items(value)):
                yield Slot(f"{name}[{_label(key)}]", item, functools.partial(dict.__setitem__, value, key))
            yield from _attributes(name, value, list(getattr(value, "__dict__", ())))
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
    kind = type(key)
    if issubclass(kind, tuple):
        return f"({', '.join(map(_label, cast(Iterable[object], key)))})"
    is_value = kind in _PLAIN or issubclass(kind, (enum.Enum, numbers.Number, pathlib.PurePath))
    return repr(key) if is_value and not kind.__module__.startswith(PACKAGE) else kind.__name__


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


def _is_opaque(value: object) -> bool:
    """Whether only pickle shows all that it holds."""
    kind = type(value)
    is_seen = issubclass(kind, (*_PLAIN, *_SEQUENCES, dict, set, frozenset, types.FunctionType, types.ModuleType, type))
    return not (is_seen or _is_wrapper(kind) or "._tracing." in kind.__module__)


def _summary(value: Any, thorough: bool) -> str:
    """A text that changes with the value, but not with the values that have slots of their own.

    A thorough one has the code of a function, and leaves opaque objects to :class:`Contents`.
    """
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
    if kind is types.BuiltinFunctionType and thorough:
        return value.__name__
    large = kind.__name__ == "ndarray" and value.size > MAX_WATCHED_ENTRIES
    if thorough or large or kind.__module__.startswith(PACKAGE) or not _is_opaque(value):
        return kind.__name__
    try:
        return _hashed(pickle.dumps(value))
    except Exception:  # any object may refuse in its own way; its attributes have slots if it is the user's
        return kind.__name__


class _Digester(pickle.Pickler):
    """Hashes an object as pickle sees it, but equally in every process.  It sets the code that it meets aside."""

    def __init__(self) -> None:
        self.hash = hashlib.sha256()
        self.code: list[object] = []
        super().__init__(types.SimpleNamespace(write=self.hash.update), protocol=5)

    def persistent_id(self, value: Any) -> object:
        kind = type(value)
        if kind is str:  # pickle would tell equal texts apart by their addresses
            return value.encode(errors="surrogatepass") + b"\0\0"
        if kind in (set, frozenset):
            return sorted(map(_label, value))
        if issubclass(kind, (types.FunctionType, types.ModuleType, type)):
            self.code.append(value)
            return f"{module_of(value)} {getattr(value, '__qualname__', '')}".encode()
        if (torch := sys.modules.get("torch")) and issubclass(kind, torch.Tensor) and value.layout == torch.strided:
            entries = value.detach().cpu().flatten().contiguous().view(torch.uint8)  # its own pickle has an address
            return str(value.dtype), list(value.shape), value.requires_grad, hashlib.sha256(entries.numpy()).digest()
        return None


class Contents(_Reach):
    """All that the results of a function may depend on.  It is wider than what a step is watched for.

    An object or a module may be handed from one function to another.  So a member counts if any reached function has
    its name, and a class counts with all its methods.  Modules that a function imports are followed too, and so is the
    user's code inside the objects of a library.
    """

    def __init__(self, function: object) -> None:
        self.names: set[str] = set()
        self.of_modules: set[tuple[str, str]] = set()  # each member that is read through its module, with that module
        self._holders: list[tuple[str, Any, set[str]]] = []  # modules and classes, with the members that were visited
        self._digests: dict[int, str] = {}
        super().__init__(function)
        self._follow_members()

    def add(self, slot: Slot) -> None:
        """Take in a further value, with all that it reaches."""
        self.visit(slot, set(), 0)
        self._follow_members()

    def _follow_members(self) -> None:
        count = 0
        while count < len(self.slots):  # a member may bring further names
            count = len(self.slots)
            for name, holder, visited in self._holders:
                self._visit_members(name, holder, visited)

    def visit(self, slot: Slot, names: set[str], depth: int) -> None:
        super().visit(slot, names, depth)
        kind = type(slot.value)
        is_derived = issubclass(kind, (*_PLAIN, *_SEQUENCES, dict)) and kind.__module__ != "builtins"
        if is_derived and id(kind) not in self.seen and self.is_users(kind):
            super().visit(Slot(f"{slot.name}.{kind.__name__}", kind), names, depth)  # such a class may have methods

    def summaries(self) -> list[tuple[str, str]]:
        """The name of each slot, and a text that changes with its value."""
        return [(slot.name, self._digests.get(id(slot.value)) or _summary(slot.value, True)) for slot in self.slots]

    def inside(self, name: str, value: Any, names: set[str]) -> Iterator[Slot]:
        kind = type(value)
        if kind is types.ModuleType or issubclass(kind, type):
            if self.is_users(value):
                self._holders.append((name, value, set()))
                bases = () if kind is types.ModuleType else value.__bases__
                yield from (Slot(f"{name}.{base.__name__}", base) for base in bases)
            return
        yield from super().inside(name, value, names)
        if _is_opaque(value):
            yield from self._code_inside(name, value)

    def of_function(self, function: types.FunctionType, names: set[str]) -> Iterator[Slot]:
        if self.is_users(function):
            texts = {const for code in _codes(function.__code__) for const in code.co_consts if type(const) is str}
            self.names |= names | texts
            if "globals" in names:
                names = names | texts | _settings(function.__globals__)
            yield from self.imported_by(function)
        yield from super().of_function(function, names)

    def imported_by(self, function: types.FunctionType) -> Iterator[Slot]:
        """The modules that it imports while it runs, as far as they are loaded."""
        for name in _imports_in(function.__code__, function.__globals__.get("__package__") or ""):
            if name in sys.modules and self.is_users(sys.modules[name]):
                yield Slot(name, sys.modules[name])

    def _visit_members(self, name: str, holder: Any, visited: set[str]) -> None:
        members = dict(vars(holder))
        if type(holder) is types.ModuleType:
            is_looked_up = not self.names.isdisjoint(("getattr", "vars", "__dict__"))
            wanted = {key for key in self.names & members.keys() if not key.startswith("__")}
            wanted |= _settings(members) if is_looked_up else set()
            self.of_modules |= {(holder.__name__, key) for key in wanted}
        else:
            wanted = {key for key, member in members.items() if _is_member(key, member, self.names)}
        for key in sorted(wanted - visited):
            visited.add(key)
            self.visit(Slot(f"{name}.{key}".lstrip("."), members[key]), set(), 0)

    def _code_inside(self, name: str, value: object) -> Iterator[Slot]:
        digester = _Digester()
        try:
            digester.dump(value)
            self._digests[id(value)] = digester.hash.hexdigest()
        except Exception:  # any object may refuse in its own way; its attributes have slots if it is the user's
            self._digests[id(value)] = type(value).__name__
        for code in digester.code:
            if id(code) not in self.seen and self.is_users(code):
                yield Slot(f"{name}.{getattr(code, '__name__', '')}", code)


@functools.lru_cache(maxsize=1024)
def _imports_in(code: types.CodeType, package: str) -> list[str]:
    """The names that the imports inside a function may stand for."""
    names: list[str] = []
    source = ""
    for instruction in (one for inner in _codes(code) for one in dis.get_instructions(inner)):
        if instruction.opname == "IMPORT_NAME":
            source = instruction.argval
            names.append(source)
        elif instruction.opname == "IMPORT_FROM":
            names.append(f"{source}.{instruction.argval}".lstrip("."))
    relative = [f"{package}.{name}".rstrip(".") for name in names if package]
    return sorted({*names, *relative} - {""})


def _settings(members: dict[str, object]) -> set[str]:
    """The numbers and texts of a module.  Code that looks names up may read any of them."""
    return {key for key, value in members.items() if issubclass(type(value), _PLAIN) and not key.startswith("_")}


def _is_member(key: str, member: object, names: set[str]) -> bool:
    """Whether it belongs to what a class does, and not to Python's records about the class."""
    is_code = type(member) is types.FunctionType or _is_wrapper(type(member))
    return is_code or not key.startswith("_") or (key in names and not key.startswith("__"))


def fingerprint(function: object) -> str:
    """A hash of the function's code and of all that it reaches.  It is the same in every process."""
    return _hashed(repr(Contents(function).summaries()).encode())[:24]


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
    except TypeError, AttributeError:  # it stands in a tuple or a frozen record that is replaced as a whole
        return False
    try:
        return call() is not False and not tally.was_read
    except Exception:
        return False
    finally:
        slot.put(slot.value)


def _is_generator(value: object) -> bool:
    return issubclass(type(value), random.Random) or type(value).__module__.startswith(("numpy.random", "scipy.stats"))


def _random_state() -> list[object]:
    """The states behind ``random.random()`` and ``np.random.random()``."""
    numpy_random = sys.modules.get("numpy.random")
    state = numpy_random.get_state(legacy=False) if numpy_random else {}
    values: list = [state.get("has_gauss"), *state.get("state", {}).values()]  # normal numbers are made in pairs
    return [random.getstate(), *(value.tobytes() if hasattr(value, "tobytes") else value for value in values)]


def _has_drawn(call: Callable[[], object], slots: list[Slot]) -> bool:
    """Whether a change of these states is the call's own.  They belong to all threads, and others may draw too.

    If there are others, two of three signs must agree: the function names a source of draws, the change recurs in each
    further call, and the states stand still during a pause.
    """
    if threading.active_count() == 1:
        return True
    names_draws = any(_names_draws(slot.value) for slot in slots)
    began = time.monotonic()
    recurs = all(_changes_state(call) for _ in range(CONFIRMING_CALLS))
    if names_draws == recurs:
        return recurs
    pause = max(LEAST_PAUSE, time.monotonic() - began)
    return not _changes_state(functools.partial(time.sleep, pause))


def _changes_state(call: Callable[[], object]) -> bool:
    before = _random_state()
    call()
    return _random_state() != before


def _names_draws(value: Any) -> bool:
    if type(value) is types.FunctionType:
        return not _names(value.__code__).isdisjoint(("random", "rvs"))
    return _is_generator(value) or (type(value) is types.ModuleType and value.__name__ in _SOURCES_OF_DRAWS)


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
    state = _random_state()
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
    if not effects.flaw and _random_state() != state and _has_drawn(call, reach.slots):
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

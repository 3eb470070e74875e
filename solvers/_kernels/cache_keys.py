"""The cache folder, and the keys of compiled code.

A key hashes everything that the machine code depends on: the function, the functions that it calls, the values that
they read, a user's file with its local imports, the files in this folder, and the versions.
An edit recompiles only what it affects.
"""

import ast
import atexit
import enum
import hashlib
import logging
import os
import pathlib
import platform
import re
import shutil
import sys
import tempfile
import types
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cache
from typing import Any

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.permissions import OWNER_ALONE, others_can_write
from verify_rates._support.source_files import edits_since_import
from verify_rates.solvers._tracing.side_effects import fingerprint
from verify_rates.solvers._user_errors import of_library
from verify_rates.solvers.oracle import Data

with later():
    import numba
    import platformdirs

PACKAGE, METHODS = "verify_rates", "verify_rates.solvers.methods"
_COMPRESSORS = "verify_rates.solvers.compressors"
TEMPORARY = "_VERIFY_RATES_TEMPORARY_CACHE"
_MOVE = "set VERIFY_RATES_CACHE to another folder"
_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+(?=>)")  # in the repr of a function; it differs in every process
_PLAIN = (bool, int, float, complex, str, bytes, type(None), enum.Enum, np.dtype)


def root() -> pathlib.Path:
    """The cache folder: ``VERIFY_RATES_CACHE``, else ``verify-rates`` in the user's cache folder.

    A private temporary folder takes its place until the process ends if it cannot be written, if other users can write
    it, or if the package's files have changed under this process.
    """
    if edits_since_import():
        return _temporary("the package or one of its libraries has changed after its import", "restart Python")
    try:
        chosen = os.environ.get("VERIFY_RATES_CACHE") or platformdirs.user_cache_path("verify-rates", appauthor=False)
        folder = pathlib.Path(chosen).expanduser()
    except RuntimeError:
        return _temporary("there is no home folder")
    try:
        folder.mkdir(OWNER_ALONE, parents=True, exist_ok=True)
        if others_can_write(folder):
            return _temporary(f"other users can write the folder {folder}")
        if os.access(folder, os.W_OK):
            return folder
    except OSError:
        pass
    return _temporary(f"the folder {folder} cannot be written")


def subfolder(name: str) -> pathlib.Path:
    """A part of the cache that only the user can read, whatever the mode of the folder that they have chosen."""
    folder = root() / name
    with suppress(OSError):  # whoever writes there reports it
        folder.mkdir(OWNER_ALONE, exist_ok=True)
        if not others_can_write(folder):  # else closing it would make their files look like ours
            folder.chmod(OWNER_ALONE)
    return folder


def read_trusted(file: pathlib.Path) -> bytes:
    """Return the content of a file in one of the cache's subfolders.  OSError if another user could have written it."""
    if others_can_write(file.parent.parent, file.parent, file):
        warn_not_kept(f"other users can write in the folder {file.parent}")
        raise PermissionError(file)
    return file.read_bytes()


@cache
def warn_not_kept(why: str, advice: str = _MOVE) -> None:
    """Say once that the work goes on without the cache."""
    logging.getLogger(PACKAGE).warning("verify-rates: going on without a cache, since %s; %s.", why, advice)


def _temporary(why: str, advice: str = _MOVE) -> pathlib.Path:
    """A private folder: the cache holds machine code, so no other user may write there.

    Worker processes inherit it.
    """
    if not os.path.isdir(os.environ.get(TEMPORARY, "")):
        warn_not_kept(why, advice)
        os.environ[TEMPORARY] = tempfile.mkdtemp(prefix="verify-rates-")
        atexit.register(shutil.rmtree, os.environ[TEMPORARY], ignore_errors=True)
    return pathlib.Path(os.environ[TEMPORARY])


# --- what a function depends on --------------------------------------------------------------------------------------


def kernel_key(fn: Any) -> str:
    """Hash of all that a compiled function is made of:
    the package's functions and words that it reaches as well as the user's.
    """
    seen: dict[Any, None] = {}
    digest = hashlib.sha256(shared_key())
    for part in _code_parts(fn, seen, package=True):
        digest.update(part.encode() + b"\0")
    for file in sorted(set().union(*map(_local_files, seen))):
        digest.update(file.read_bytes())
    return digest.hexdigest()[:24]


@cache
def shared_key() -> bytes:
    """The part that all keys share: the versions, and the files that tell Numba how to compile."""
    digest = hashlib.sha256(
        f"{sys.version} {platform.machine()} {np.__version__} {numba.__version__} {Data._fields}".encode()
    )
    here = pathlib.Path(__file__).resolve().parent
    for file in sorted(here.glob("*.py")):
        if file.name != "cache_keys.py":  # it makes keys and no machine code
            digest.update(file.name.encode() + file.read_bytes())
    return digest.digest()


def function_key(fn: Callable[..., Any]) -> str:
    """Hash of a user's function with all it reaches: helpers, plain global values,
    its file and the local files imported there.
    """
    digest = hashlib.sha256(values_key(fn).encode())
    for file in sorted(_local_files(fn)):
        digest.update(file.read_bytes())
    return digest.hexdigest()[:20]


def values_key(fn: Callable[..., Any]) -> str:
    """Hash of a function's code and helpers with the plain values that they read, without files:
    those have their own key.
    """
    return hashlib.sha256("\0".join([*_code_parts(fn, {}), *_surroundings(fn)]).encode()).hexdigest()[:20]


def _surroundings(fn: Any) -> list[str]:
    """A hash of what a user's function reaches, also through objects, classes and partial functions."""
    return [] if f"{getattr(fn, '__module__', '')}.".startswith(f"{PACKAGE}.") else [fingerprint(fn)]


def helpers(fn: Any) -> list[types.FunctionType]:
    """The pure-Python functions that a step reaches, deepest first:
    found through its globals, closure and local modules.
    """
    found: dict[types.FunctionType, None] = {}

    def visit(f: types.FunctionType) -> None:
        for value in _reads(f).values():
            if (
                isinstance(value, types.FunctionType)
                and (_is_users(value) or _in(value, METHODS) or _in(value, _COMPRESSORS))
                and value not in found
                and value is not fn
            ):
                found[value] = None
                visit(value)

    visit(fn)
    return list(reversed(found))


def _in(thing: object, package: str) -> bool:
    """Whether a module is, or a function stands in, a package or one of its modules."""
    name = thing.__name__ if isinstance(thing, types.ModuleType) else thing.__module__
    return f"{name}.".startswith(f"{package}.")


def _is_users(thing: types.ModuleType | Callable[..., object]) -> bool:
    """Whether a module or function belongs neither to this package, nor to Python, nor to an installed package."""
    file = getattr(thing, "__file__", None) if isinstance(thing, types.ModuleType) else thing.__code__.co_filename
    return file is not None and not _in(thing, PACKAGE) and not _installed(file)


_installed = cache(of_library)


def _names(code: types.CodeType) -> set[str]:
    inner = (const for const in code.co_consts if isinstance(const, types.CodeType))
    return set(code.co_names).union(*map(_names, inner))


def _reads(fn: types.FunctionType, package: bool = False) -> dict[str, Any]:
    """Values of the globals, closure cells and modules' members that a function reads.

    ``package`` includes our own modules.
    """
    names = _names(fn.__code__)
    values = {name: fn.__globals__[name] for name in names if name in fn.__globals__}
    for name, cell in zip(fn.__code__.co_freevars, fn.__closure__ or (), strict=True):
        values[name] = cell.cell_contents
    for module in [v for v in values.values() if isinstance(v, types.ModuleType)]:
        if _is_users(module) or (package and _in(module, PACKAGE)):
            values |= {f"{module.__name__}.{name}": getattr(module, name) for name in names if hasattr(module, name)}
    return values


def _code_parts(fn: Any, seen: dict[Any, None], package: bool = False) -> Iterator[str]:
    """The code and the values that a function depends on.  ``package`` includes our own functions."""
    options, fn = getattr(fn, "targetoptions", {}), _python(fn)
    if not isinstance(fn, types.FunctionType) or fn in seen or not (_is_users(fn) or (package and _in(fn, PACKAGE))):
        return
    seen[fn] = None
    yield from _of_code(fn.__code__)
    yield _ADDRESS.sub("", f"{fn.__defaults__!r} {fn.__kwdefaults__!r}")
    for default in (*(fn.__defaults__ or ()), *(fn.__kwdefaults__ or {}).values()):
        yield from _code_parts(default, seen, package)
    if package:
        yield str(
            fn.__module__
        )  # Numba imports it to load the code, and one file has other names in a script and under --from
        yield repr(sorted((name, _constant(value)) for name, value in options.items()))
        yield from _code_parts(getattr(fn, "compiled", None), seen, package)  # the meaning of a word
    for name, value in sorted(_reads(fn, package).items()):
        if isinstance(value, (*_PLAIN, tuple, list, dict, np.generic, np.ndarray)):
            yield f"{name}={_stated(value)}"
            for inner in (
                value.values() if isinstance(value, dict) else value if isinstance(value, (tuple, list)) else ()
            ):
                yield from _code_parts(inner, seen, package)
        elif isinstance(value, type) and hasattr(value, "_fields"):
            yield f"{name}={value._fields!r}"
        else:
            yield from _code_parts(value, seen, package)


def _python(fn: Any) -> Any:
    """The Python function of what Numba compiles, or of an intrinsic."""
    return getattr(fn, "py_func", getattr(fn, "_defn", fn))


def _stated(value: object) -> str:
    """The value in full, arrays by their bytes (their repr leaves entries and digits out)."""
    if isinstance(value, np.ndarray):
        return f"{value.dtype}{value.shape}{value.tobytes().hex()}"
    if isinstance(value, dict):
        return f"{{{', '.join(f'{k!r}: {_stated(v)}' for k, v in value.items())}}}"
    if isinstance(value, (tuple, list)):
        return f"({', '.join(map(_stated, value))})"
    return (
        repr(value) if isinstance(value, (*_PLAIN, np.generic)) else type(value).__qualname__
    )  # other reprs may hold addresses


def _of_code(code: types.CodeType) -> Iterator[str]:
    yield f"{code.co_code.hex()} {code.co_names} {code.co_varnames} {code.co_freevars}"
    for const in code.co_consts:
        yield from _of_code(const) if isinstance(const, types.CodeType) else [_constant(const)]


def _constant(value: object) -> str:
    return (
        repr(sorted(map(repr, value))) if isinstance(value, (set, frozenset)) else repr(value)
    )  # its own order changes between processes


def _local_files(fn: Any) -> set[pathlib.Path]:
    """The file that defines a function and the local files that it imports, as far as they are loaded."""
    if not _is_users(fn):
        return set()  # for our own functions only the code counts
    module = sys.modules.get(fn.__module__ or "")
    files: dict[pathlib.Path, None] = {}
    _follow(
        getattr(module, "__file__", None) or fn.__code__.co_filename, getattr(module, "__package__", None) or "", files
    )
    return set(files)


def _follow(name: str, package: str, files: dict[pathlib.Path, None]) -> None:
    file = pathlib.Path(name)
    if file.suffix != ".py" or file in files or not file.is_file() or _installed(name):
        return
    files[file] = None
    for node in ast.walk(ast.parse(file.read_bytes())):
        for target in _imported(node, package):
            module = sys.modules.get(target)
            if module is not None and _is_users(module):
                _follow(str(module.__file__), module.__package__ or "", files)


def _imported(node: ast.AST, package: str) -> list[str]:
    if isinstance(node, ast.Import):
        return [alias.name for alias in node.names]
    if not isinstance(node, ast.ImportFrom):
        return []
    base = package.rsplit(".", node.level - 1)[0] if node.level > 1 else package
    source = ".".join(filter(None, [base if node.level else "", node.module or ""]))
    return [source, *(f"{source}.{alias.name}" for alias in node.names)]

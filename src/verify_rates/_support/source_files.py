"""The files of this package and of its libraries, and whether they are still those that this process has imported.

After an edit, a pull or an upgrade, a running notebook has old and new modules.  No hash of the files describes that.
"""

import importlib.util
import os
import sys
import time
from contextlib import suppress
from functools import cache
from pathlib import Path

from verify_rates._support.calls import until_next_call

FOLDERS = ("", ".solvers", ".problems", ".theory", ".proofs_check")  # of the package; they may be links
LIBRARY_MODULES = ("numpy", "scipy", "sympy", "cvxpy", "clarabel", "numba", "sklearn", "networkx", "flint")

Edit = tuple[str, int]  # a file, and the time of its last change; 0 if it is gone


@cache
def package_files() -> list[Path]:
    folders = [Path(next(iter(importlib.import_module(f"verify_rates{name}").__path__))) for name in FOLDERS]
    return sorted({file for folder in folders for file in folder.resolve().rglob("[!.]*.py")})


def edits_since_import() -> list[Edit]:
    """Look at the files once in each public call, and again after an import, which may have read a newer one."""
    return _find_edits(len(sys.modules))


@until_next_call
def _find_edits(imported_modules: int) -> list[Edit]:
    edits = []
    for file, then in _times_at_import().items():
        try:
            now = os.stat(file).st_mtime_ns
        except OSError:
            now = 0
        if now != then:
            edits.append((file, now))
    return edits


@cache
def _times_at_import() -> dict[str, int | None]:
    """Return when each file was last changed, or None if that was after the import.

    Looking during the import would slow `--help` down.  Only this first look trusts the clock of a file server.
    """
    imported_at, now = sys.modules["verify_rates"]._IMPORTED_AT, time.time_ns()
    times: dict[str, int | None] = dict.fromkeys([*map(str, package_files()), *_library_files()])
    for file in times:
        with suppress(OSError):
            status = os.stat(file)
            # A copy may keep its old mtime.  But ctime also moves when uv links the file into another environment.
            changed_at = status.st_ctime_ns if status.st_nlink == 1 else status.st_mtime_ns
            times[file] = None if imported_at < changed_at <= now else status.st_mtime_ns
    return times


def _library_files() -> list[str]:
    """An upgrade replaces every file of a library, so one of each is enough."""
    files = []
    for name in LIBRARY_MODULES:
        with suppress(ImportError, ValueError):
            spec = importlib.util.find_spec(name)
            if spec and spec.origin and os.path.isfile(spec.origin):
                files.append(spec.origin)
    return files

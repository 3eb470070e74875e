"""Released parts of the compiled engine: its records, a kernel, and folders for Numba's own cache."""

from __future__ import annotations

import hashlib
import os
import pathlib
import shutil
import time
import types
from collections import namedtuple
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache

import numpy as np
from numba.core import config

from verify_rates import problems, solvers
from verify_rates.solvers._kernels.cache_keys import function_key, root, shared_key
from verify_rates.solvers._kernels.kernel_cache import KEEP_DAYS, kept

# Plain records.  The engine now keeps its world in one array and does not read them.
CompiledWorld = namedtuple(
    "CompiledWorld",
    "n d t exact grad value data compress params W now gens first second shared x_star f_star delta sent",
)
Parts = namedtuple("Parts", "n d data params W order gens first second shared x_star f_star delta sent")
Inputs = namedtuple("Inputs", "start table records every control")
Outputs = namedtuple("Outputs", "values means best at_average bits final states")


@kept()
def kth_largest(a: np.ndarray, k: int) -> float:
    """The k-th largest of non-negative numbers, with NaN above all.

    It is the smallest where k is no place among them.
    """
    place = a.size - k if 0 < k <= a.size else 0
    return np.partition(a, place)[place]


@cache
def package_key() -> str:
    """Hash of the sources that compiled code is made of, and of the versions of Python, NumPy and Numba."""
    digest, here = hashlib.sha256(shared_key()), pathlib.Path(solvers.__path__[0])
    for file in sorted(
        file for folder in (here, here / "_engine", pathlib.Path(problems.__path__[0])) for file in folder.glob("*.py")
    ):
        digest.update(file.name.encode() + file.read_bytes())
    return digest.hexdigest()[:20]


def package_folder() -> pathlib.Path:
    """The folder for compiled code of these sources and versions.  Long unused folders of other sources are removed."""
    folder = root() / package_key()
    _remove_old(folder.parent)
    folder.mkdir(exist_ok=True)
    os.utime(folder)
    return folder


@cache
def _remove_old(folder: pathlib.Path) -> None:
    for old in folder.iterdir():
        if old.is_dir() and len(old.name) == 20 and old.stat().st_mtime < time.time() - 86400 * KEEP_DAYS:
            shutil.rmtree(old, ignore_errors=True)


@contextmanager
def keyed(key: str = "") -> Iterator[None]:
    """Functions decorated with ``cache=True`` inside are kept in the folder of that key, below the package's."""
    folder = package_folder() / key
    folder.mkdir(exist_ok=True)
    before, config.CACHE_DIR = config.CACHE_DIR, str(folder)
    try:
        yield
    finally:
        config.CACHE_DIR = before


def renamed(fn: types.FunctionType) -> types.FunctionType:
    """The function under a name that holds its key.

    Machine code from the disk is linked by names which Numba numbers per process, so of two functions of one name,
    cached by two processes, a third process would run one in place of the other.
    """
    copy = types.FunctionType(fn.__code__, fn.__globals__, fn.__name__, fn.__defaults__, fn.__closure__)
    copy.__kwdefaults__, copy.__module__ = fn.__kwdefaults__, fn.__module__
    copy.__qualname__ = f"{fn.__qualname__}_{function_key(fn)}"
    return copy

"""Check the installation: versions, solvers, data, caches, threads and the GPU."""

import os
import platform
import re
import tempfile
import time
import warnings
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, replace
from functools import partial
from importlib import import_module, metadata
from importlib.util import find_spec
from typing import Any

from verify_rates._support.lazy_imports import later

with later():
    import clarabel
    import cvxpy
    import numpy as np
    from joblib import cpu_count
    from numba.core import config
    from scipy import sparse
    from threadpoolctl import threadpool_info

    from verify_rates.problems import get_problem
    from verify_rates.problems._data import datasets as data
    from verify_rates.problems._data.datasets import get_data
    from verify_rates.solvers._caching.code_digests import versions
    from verify_rates.solvers._engine.batch import fused_choice
    from verify_rates.solvers._engine.fused import backend
    from verify_rates.solvers._engine.run import simulate
    from verify_rates.solvers._kernels import cache_keys
    from verify_rates.solvers._kernels.cache_keys import root
    from verify_rates.solvers._sums import usual_sum
    from verify_rates.solvers.method import methods

OPTIONAL = {
    "pyarrow": "Parquet files",
    "distributed": "checks and sweeps on a dask cluster",
    "pytest": "pytest --verify-rates",
    "scs": "a second solver for the reference path",
    "array-api-strict": "tests of the array engine",
}
STEPS_WARM = 2  # steps of the runs that compile the kernels
GPU_STEPS = 20


@dataclass(frozen=True)
class Finding:
    """One line: what was looked at, whether it is fine, and a detail.  ``status`` is ok | missing | optional."""

    name: str
    status: str
    detail: str

    def to_dict(self) -> dict[str, str]:
        return asdict(self)

    to_json = to_dict


def examine(warm: bool = False) -> list[Finding]:
    """All findings; with ``warm`` the kernels of every method are compiled and kept.

    >>> {f.name: f.status for f in examine()}["numpy"]
    'ok'
    """
    return list(_findings(warm))


def _findings(warm: bool) -> Iterator[Finding]:
    yield Finding("verify-rates", "ok", versions()["verify-rates"])
    yield Finding("python", "ok", f"{platform.python_version()} on {platform.system()} {platform.machine()}")
    for name in _required():
        yield _package(name, "missing", "required; install it with pip")
    for name, use in OPTIONAL.items():
        yield _package(name, "optional", f"not installed; only needed for {use}")
    yield _attempt("worst-case solver", _solver)
    yield _attempt("cvxpy solvers", _cvxpy_solvers)
    yield _attempt("data sets", _data)
    yield _attempt("cache", _cache)
    yield Finding("processors", "ok", f"{cpu_count()} usable")
    yield _attempt("threads", _threads)
    yield _gpu()
    if warm:
        yield from _warm()


def _required() -> list[str]:
    """Names of the packages that the installed package says it needs."""
    return [
        re.split(r"[^A-Za-z0-9._-]", line)[0]
        for line in metadata.requires("verify-rates") or []
        if "extra ==" not in line
    ]


def _package(name: str, otherwise: str, hint: str) -> Finding:
    try:
        return Finding(name, "ok", metadata.version(name))
    except metadata.PackageNotFoundError:
        return Finding(name, otherwise, hint)


def _attempt(name: str, look: Callable[[], str]) -> Finding:
    try:
        return Finding(name, "ok", look())
    except Exception as e:  # a doctor reports whatever is broken
        return Finding(name, "missing", f"{type(e).__name__}: {' '.join(str(e).split())}".removeprefix("UsageError: "))


def _solver() -> str:
    """Solve a program with one variable, to detect a solver that is installed but broken."""
    settings = clarabel.DefaultSettings()
    settings.verbose = False
    A, b = sparse.csc_matrix(-np.eye(1)), np.array([-2.0])
    solution = clarabel.DefaultSolver(
        sparse.csc_matrix((1, 1)), np.ones(1), A, b, [clarabel.NonnegativeConeT(1)], settings
    ).solve()
    if abs(solution.x[0] - 2.0) > 1e-6:  # Clarabel's default tolerance is 1e-8, relative to numbers of size 2
        raise RuntimeError(f"Clarabel returned {solution.x[0]} where 2 is right")
    return f"clarabel {clarabel.__version__} solves"


def _cvxpy_solvers() -> str:
    return ", ".join(cvxpy.installed_solvers())


def _data() -> str:
    return ", ".join(f"{name} {get_data(name).A.shape[0]} x {get_data(name).A.shape[1]}" for name in data.EMBEDDED)


def _cache() -> str:
    folder = root()
    if str(folder) == os.environ.get(cache_keys.TEMPORARY):
        raise OSError("nothing is kept between runs; set VERIFY_RATES_CACHE to a folder that only you can write")
    with tempfile.TemporaryFile(dir=folder):
        pass
    files = [f for f in folder.rglob("*") if f.is_file()]
    return f"{folder} is writable and holds {len(files)} files, {sum(f.stat().st_size for f in files) / 1e6:.1f} MB"


def _threads() -> str:
    import_module("numpy")  # the library whose threads are counted
    pools = ", ".join(f"{p['internal_api']} {p['num_threads']}" for p in threadpool_info())
    return f"numba {config.NUMBA_NUM_THREADS}" + (f", {pools}" if pools else "")


def _gpu() -> Finding:
    """Nothing requires a GPU, so one that fails is only reported."""
    if find_spec("cupy") is None:
        return Finding("gpu", "optional", "CuPy is not installed; the extra gpu brings it")
    finding = _attempt("gpu", _run_on_gpu)
    return finding if finding.status == "ok" else replace(finding, status="optional")


def _run_on_gpu() -> str:
    """The first problem has fused kernels, and the second takes the arrays."""
    distances = []
    for name in ("logistic", "ridge"):
        problem = get_problem(name, n=4, batch=4)
        run = partial(simulate, "gossip_sgd", problem, {"gamma": 0.01}, steps=GPU_STEPS, seeds=2, topology="ring")
        with warnings.catch_warnings(action="error", category=backend.KernelWarning):
            there, here = (run(engine=engine, measures=["loss"]).final["x"] for engine in ("cupy", "numpy"))
        distances.append(np.abs(there - here).max() / np.abs(here).max())
    if not (distance := np.max(distances)) <= fused_choice.TOLERANCES[np.float64]:
        raise RuntimeError(f"a short run differs from NumPy's by {distance:.0e}")
    cupy = import_module("cupy")
    device = cupy.cuda.runtime.getDeviceProperties(cupy.cuda.runtime.getDevice())["name"].decode()
    return f"{device} with CuPy {cupy.__version__}; {GPU_STEPS} steps agree with NumPy to {distance:.0e}"


def _warm() -> Iterator[Finding]:
    """Compile every method as ``check`` will need it."""
    problem = get_problem("quadratic", n=3, d=2)  # the smallest ring on which a node has two neighbours
    for name, m in methods().items():
        if len(usual_sum(m)) > 1:  # sums run on arrays
            continue

        def run(m: Any = m) -> str:
            began = time.perf_counter()
            hyper = {f: 1 for f in m.hyper._fields if f not in m.hyper._field_defaults}
            simulate(m, problem, hyper, steps=STEPS_WARM, compressor="identity", topology="ring", engine="numba")
            return f"compiled or found in {time.perf_counter() - began:.1f} s"

        yield _attempt(f"kernels of {name}", run)

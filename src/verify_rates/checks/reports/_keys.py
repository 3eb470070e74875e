"""The key of a stored result: a hash of all that the verdict on a claim depends on."""

import ast
import hashlib
import json
import os
import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import fields, is_dataclass
from functools import lru_cache
from pathlib import Path

from verify_rates._arguments.userfile import digest, local_sources
from verify_rates._support.lazy_imports import later
from verify_rates.checks._base.records import Values
from verify_rates.checks._base.verdicts import SCHEMA_VERSION
from verify_rates.checks._by_theorem.budget import seconds_for
from verify_rates.errors import UsageError
from verify_rates.solvers._caching.code_digests import LIBRARIES as LIBRARIES
from verify_rates.solvers._caching.code_digests import package_digest as package_digest
from verify_rates.solvers._caching.code_digests import versions as versions
from verify_rates.solvers._data_paths import paths_in
from verify_rates.solvers._kernels.cache_keys import function_key, values_key
from verify_rates.solvers._specs import split_spec
from verify_rates.solvers._sums import names_in_problem
from verify_rates.solvers._tracing.program import Program
from verify_rates.solvers.method import methods
from verify_rates.theory.claims import Claim, Point, claims, path_of

with later():
    from verify_rates.problems import problems
    from verify_rates.problems._sums import terms
    from verify_rates.solvers._start_and_rounds import sample_hypers
    from verify_rates.solvers.compressors import compressors
    from verify_rates.solvers.topologies.fixed_graphs import own_topology

_VERSIONED = {*LIBRARIES, "sklearn", "flint", "verify_rates", *sys.stdlib_module_names}
_READS = re.compile(
    r"(open|read|load)(_.*|txt|mat)?|fromfile|genfromtxt|memmap|environ|getenv|import_module|run_path|subprocess|sqlite3"
)

Function = Callable[..., object]
Hashes = Iterator[tuple[str, str]]  # what is hashed, and its hash


def key(
    claim: Claim, *, suite: str, seed: int, data: str | Path | None = None, files: tuple[str | Path, ...] = ()
) -> str:
    """The name of a claim's entry.  It is a hash of:

    - the package's sources and the versions of its libraries;
    - the claim's record, the suite, the time for a proof for all parameters, and the seed;
    - the user's files (``files``, and those of its method and measures), with the neighbours that they import;
    - the user's functions that the claim names, with the values that they read;
    - the bytes of all data files.
    """
    functions = _functions(claim)
    homes = {Path(function.__code__.co_filename) for function in functions.values() if hasattr(function, "__code__")}
    sources = {source for file in (*files, *filter(Path.is_file, homes)) for source in local_sources(file)}
    parts = {
        "schema": SCHEMA_VERSION,
        "package": package_digest(),
        "versions": versions(),
        "claim": _record(claim),
        "files": digest(sorted(sources)),
        "objects": dict(_objects(claim, functions)),
        "suite": suite,
        "seconds": seconds_for(suite),
        "seed": seed,
        "data": None if data is None else " ".join(_file_digest(Path(path)) for path in paths_in(data)),
    }
    return hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()


def _record(value: object) -> object:
    """A claim's field as JSON data; a function by its module and its name."""
    if callable(value):
        return path_of(value)
    if isinstance(value, Mapping):
        return {str(name): _record(item) for name, item in value.items()}
    if isinstance(value, (tuple, list)):
        return [_record(item) for item in value]
    if is_dataclass(value):
        return {field.name: _record(getattr(value, field.name)) for field in fields(value)}
    return value if isinstance(value, (str, int, float)) or value is None else repr(value)


def _functions(claim: Claim) -> dict[str, Function]:
    """The claim's measures, its method's step and rounds, and its own check in a user's file."""
    measures = {"measure": claim.measure, "initial": claim.initial}
    functions = {role: measure for role, measure in measures.items() if callable(measure)}
    functions |= {f"assumption {name}": assumption.function for name, assumption in claim.assume.items()}
    if claim.method and (method := methods().get(claim.method)):
        functions |= {"step": method.step, "rounds": method.rounds}
    module, _, name = claim.check.partition(":")
    check = None if module.startswith("verify_rates.") else getattr(sys.modules.get(module), name, None)
    return functions if check is None else functions | {"check": check}


def _objects(claim: Claim, functions: Mapping[str, Function]) -> Hashes:
    """The user's functions and objects that the claim names, and the data files of its runs."""
    for role, function in functions.items():
        if not function.__module__.startswith("verify_rates."):
            yield role, values_key(function)
    step = functions.get("step")
    if isinstance(step, Program):
        step.forget()
        yield "graph", step.key(sample_hypers(methods()[claim.method].hyper))
    for run in claim.runs:
        yield from _of_problem(run["problem"])
        yield from _of_compressor(run)
    for point in (*claim.runs, *claim.grid):
        yield from _of_topology(point)


def _hash_of(*functions: Function | None) -> str:
    return " ".join(function_key(function) for function in functions if function is not None)


def _of_problem(spec: Values) -> Hashes:
    for name in names_in_problem(spec):
        if os.path.isfile(name):
            yield f"data {name}", _file_digest(Path(name))
        term = terms.TERMS.get(name)
        if isinstance(term, terms.Term) and term.own:
            yield f"term {name} {term.kind} {term.L} {term.mu}", _hash_of(*term.own)
        problem = problems().get(name)
        if problem is not None and hasattr(problem, "declared"):
            yield f"start of {problem.name}", repr((problem.start.tolist(), problem.tensor_shapes))
            yield f"problem {problem.name}", _hash_of(problem.value_function, problem.gradient_function)
            declared = [constant.tolist() if hasattr(constant, "tolist") else constant for constant in problem.declared]
            yield f"constants of {problem.name}", repr(declared)


def _of_compressor(run: Point) -> Hashes:
    spec = run.get("compressor")
    compressor = compressors().get(split_spec(spec, "compressor")[0]) if isinstance(spec, str) else None
    if compressor is not None and hasattr(compressor, "data_bits"):  # one that is made of a function
        parts = (getattr(compressor, part) for part in ("one", "fixed_bits", "data_bits"))
        yield f"compressor {compressor.name}", _hash_of(*parts)


def _of_topology(point: Point) -> Hashes:
    spec = point.get("topology")
    if not isinstance(spec, str):
        return
    if os.path.isfile(spec):
        yield f"edges {spec}", _file_digest(Path(spec))
        return
    name = split_spec(spec, "topology")[0]
    if function := own_topology(name):
        yield f"topology {name}", _hash_of(function)


def _file_digest(path: Path) -> str:
    try:
        stat = path.stat()
        return _bytes_digest(str(path.resolve()), stat.st_mtime_ns, stat.st_ctime_ns, stat.st_size)
    except OSError as error:
        raise UsageError(f"cannot read the data file {str(path)!r}: {error.strerror or error}.") from None


@lru_cache(maxsize=32)
def _bytes_digest(path: str, mtime_ns: int, ctime_ns: int, size: int) -> str:
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def reusable(claim: Claim, files: Iterable[str | Path]) -> bool:
    """Whether the claim's key covers all that its verdict depends on."""
    return self_contained(files) or claim.id in claims()


def self_contained(files: Iterable[str | Path]) -> bool:
    """Whether the text of these files and their neighbours decides what they compute.

    It does not if they read files or the environment, or if they import code whose version is not part of a key.
    """
    sources = {source for file in files for source in local_sources(file)}
    hashed = _VERSIONED | {name for source in sources for name in (source.stem, source.parent.name)}
    nodes = (node for source in sources for node in ast.walk(ast.parse(source.read_bytes())))
    return not any(_reaches_outside(node, hashed) for node in nodes)


def _reaches_outside(node: ast.AST, hashed: set[str]) -> bool:
    match node:
        case ast.Import(names=names):
            return any(alias.name.partition(".")[0] not in hashed for alias in names)
        case ast.ImportFrom(module=str(module), level=0):
            return module.partition(".")[0] not in hashed
        case ast.Call(args=[_, ast.Constant(value="w" | "wb" | "a" | "ab")]):  # a file that is only written
            return False
        case ast.Call(func=ast.Name(id=name)) | ast.Attribute(attr=name) | ast.alias(name=name):
            return bool(_READS.fullmatch(name))
        case ast.keyword(arg="data" | "network"):  # our own readers take a file there
            return True
    return False

"""Samples in NumPy's files, Parquet, LEAF's JSON and DataFrames.  Nothing is ever unpickled."""

from __future__ import annotations

import io
import json
import math
import re
import tokenize
import zipfile
import zlib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from importlib.util import find_spec

import numpy as np

from verify_rates._support.later import later
from verify_rates._support.limits import require_memory
from verify_rates.errors import UsageError, found
from verify_rates.problems._data.files import NO_PICKLES, ZIP
from verify_rates.problems._data.table_columns import CLIENT_NAME, Column, roles_of
from verify_rates.problems._data.tables import Samples
from verify_rates.solvers._data_paths import natural_order

with later():
    import pyarrow
    from pyarrow import parquet

_ARRAYS = {  # the usual names in an .npz file; np.savez(file, X, y) numbers them
    "samples": r"(train_)?(x|a|data|features|inputs|images|samples)(_train)?|arr_0",
    "label": r"(train_)?(y|b|labels?|targets?)(_train)?|arr_1",
    "client": rf"clients|users?|groups?|{CLIENT_NAME.pattern}",
}
_DAMAGE = (
    ValueError,
    OSError,
    EOFError,
    MemoryError,
    RuntimeError,
    zipfile.BadZipFile,
    zlib.error,
    tokenize.TokenError,
)


def binary_samples(path: str, content: bytes, label: Column, client: Column) -> Samples | None:
    """The samples of a file in one of the binary formats, which its first bytes tell; None for any other file."""
    if content.startswith(b"\x93NUMPY"):
        with _reading(path, "NumPy"):
            table = np.load(io.BytesIO(content), allow_pickle=False)
        return of_table(path, table, label, client)
    if content.startswith(b"PAR1") and b"\0" in content:
        return _of_columns(path, _parquet_columns(path, content), label, client)
    if content.startswith(ZIP) and (arrays := _archived_arrays(path, content)):
        return _of_named_arrays(path, arrays, label, client)
    return None


@contextmanager
def _reading(path: str, kind: str, *errors: type[Exception]) -> Iterator[None]:
    damage: tuple[type[Exception], ...] = (*_DAMAGE, *errors)
    try:
        yield
    except UsageError:
        raise
    except damage as error:
        if "allow_pickle" in str(error):
            raise UsageError(f"{path} holds Python objects, so it {NO_PICKLES}; save arrays of numbers.") from None
        raise UsageError(f"{path} is a damaged or incomplete {kind} file; save it again.") from None


def _archived_arrays(path: str, content: bytes) -> dict[str, np.ndarray]:
    if not zipfile.is_zipfile(io.BytesIO(content)) and not path.endswith(".npz"):
        return {}
    with _reading(path, "NumPy"), zipfile.ZipFile(io.BytesIO(content)) as archive:
        names = archive.namelist()
        if any(name.endswith(".pkl") for name in names):  # as torch.save writes it
            raise UsageError(f"{path} {NO_PICKLES}; save the samples with numpy.savez(file, X=..., y=...).")
        if not all(name.endswith(".npy") for name in names):
            return {}
        require_memory(sum(member.file_size for member in archive.infolist()), f"the file {path}", "take a part of it")
        return {name[:-4]: np.lib.format.read_array(archive.open(name), allow_pickle=False) for name in names}


def _parquet_columns(path: str, content: bytes) -> dict[str, np.ndarray]:
    if find_spec("pyarrow") is None:
        raise UsageError(f"{path} is a Parquet file, which needs pyarrow; install it with: pip install pyarrow")
    with _reading(path, "Parquet", pyarrow.ArrowException):
        table = parquet.ParquetFile(pyarrow.BufferReader(content)).read(use_threads=False)
        names = [name for name in table.column_names if not name.startswith("__index_level_")]
        return {
            name: np.fromiter(table[name].to_pylist(), object) if table[name].null_count else table[name].to_numpy()
            for name in names
        }


def _of_named_arrays(path: str, arrays: dict[str, np.ndarray], label: Column, client: Column) -> Samples:
    if len(arrays) == 1:
        return of_table(path, arrays.popitem()[1], label, client)

    def named(role: str, given: Column = None) -> list[str]:
        if given is None:
            return [name for name in arrays if re.fullmatch(_ARRAYS[role], name, re.IGNORECASE)]
        return [] if given is False else [found(str(given), arrays, f"array of {path}")]

    samples, labels, clients = named("samples"), named("label", label), named("client", client)
    if len(samples) != 1 or len(labels) != 1 or len(clients) > 1:
        listed = ", ".join(list(arrays)[:8])
        raise UsageError(f"{path} has the arrays {listed}; it needs one called X, one called y, and perhaps client.")
    columns = {name: np.atleast_1d(arrays[name]) for name in (*samples, *labels, *clients)}
    return _of_columns(path, columns, labels[0], clients[0] if clients else False)._replace(columns=())


def is_table(given: object) -> bool:
    """Whether it is a DataFrame, or an array with columns for the features and the label."""
    if isinstance(given, np.ndarray):
        return bool(given.dtype.names) or (given.ndim == 2 and given.shape[1] > 1)
    return hasattr(given, "columns") and hasattr(given, "items") and len(given.columns) > 1


def of_table(source: str, table: np.ndarray | Mapping[object, object], label: Column, client: Column) -> Samples:
    """If the columns have no names, the last one holds the labels by default."""
    if not isinstance(table, np.ndarray):
        return _of_columns(source, {str(name): np.asarray(column) for name, column in table.items()}, label, client)
    if not is_table(table):
        raise UsageError(f"{source} has the shape {table.shape}; it needs a row for each sample, with its label last.")
    if table.dtype.names:
        return _of_columns(source, {name: np.atleast_1d(table[name]) for name in table.dtype.names}, label, client)
    columns = {f"column {j + 1}": column for j, column in enumerate(table.T)}
    return _of_columns(source, columns, "last" if label is None else label, client)


def _of_columns(source: str, columns: dict[str, np.ndarray], label: Column, client: Column) -> Samples:
    names, arrays = list(columns), list(columns.values())
    roles = roles_of(source, names, label, client)
    if len(set(map(len, arrays))) > 1:
        lengths = ", ".join(f"{name} has {len(column)}" for name, column in columns.items())
        raise UsageError(f"the arrays of {source} need one row for each sample, but {lengths}.")
    if not len(arrays[0]) or not roles.features:
        raise UsageError(f"{source} has no {'samples' if roles.features else 'features'}.")
    A = np.hstack([as_numbers(f"{names[j]!r} of {source}", arrays[j]) for j in roles.features])
    y, classes = as_labels(source, arrays[roles.label])
    features = tuple(names[j] for j in roles.features) if A.shape[1] == len(roles.features) else ()
    samples = Samples(A, y, classes, "arrays, features as they are", names[roles.label], features)
    if roles.client is None:
        return samples
    clients = _without_gaps(f"the client in {source}", arrays[roles.client])
    return samples._replace(clients=clients.astype(str), client_column=names[roles.client])


def as_numbers(what: str, values: object) -> np.ndarray:
    """One flat row of finite numbers for each sample."""
    wrong = UsageError(f"{what} must hold numbers, equally many for each sample.")
    try:
        array = np.atleast_1d(np.asarray(values))
        if array.dtype.kind not in "biufO":
            raise wrong
        array = np.asarray(array.tolist() if array.dtype == object else array, dtype=float)
    except (TypeError, ValueError, OverflowError):
        raise wrong from None
    rows = array.reshape(len(array), math.prod(array.shape[1:]))
    for row in np.flatnonzero(~np.isfinite(rows).all(axis=1)):
        raise UsageError(f"{what} is missing, NaN or inf in row {row + 1}; fill it, or drop that row.")
    return rows


def as_labels(source: str, values: object) -> tuple[np.ndarray, tuple[str, ...]]:
    """The labels as numbers, and the words for which they stand, if any."""
    what = f"the label in {source}"
    labels = _without_gaps(what, values)
    if labels.dtype.kind not in "US":
        return as_numbers(what, labels).ravel(), ()
    classes, numbers = np.unique(labels.astype(str), return_inverse=True)
    return numbers, tuple(classes.tolist())


def _without_gaps(what: str, values: object) -> np.ndarray:
    """One number or word for each sample."""
    array = np.atleast_1d(np.asarray(values, dtype=object) if isinstance(values, list) else np.asarray(values))
    items = array.ravel().tolist()
    if len(items) != len(array) or any(isinstance(item, (list, dict, np.ndarray)) for item in items):
        raise UsageError(f"{what} must be one number or word for each sample.")
    for row, item in enumerate(items, start=1):
        if item is None or str(item) in ("nan", "<NA>", ""):
            raise UsageError(f"{what} is missing or NaN in row {row}; fill it, or drop that row.")
    return np.array(items)


def is_json(content: bytes) -> bool:
    """It may begin with a comment or a fence, which the reader then names as the fault."""
    return re.match(rb'\s*(//.*\s+|```json\s+)?(\{\s*["}]|\[\s*[\[{])', content) is not None


def leaf_users(path: str, text: str) -> dict[str, tuple[object, object]]:
    """The samples and the labels of every user in a file of the benchmark LEAF."""
    try:
        held = json.loads(text)["user_data"]
        return {user: (held[user]["x"], held[user]["y"]) for user in sorted(held, key=natural_order)}
    except json.JSONDecodeError as error:
        raise UsageError(f"{path}, line {error.lineno}: this is not one complete JSON object ({error.msg}).") from None
    except (KeyError, TypeError, AttributeError, RecursionError, ValueError):
        form = '{"user_data": {NAME: {"x": rows, "y": labels}, ...}}'
        raise UsageError(f"{path} is JSON, but not in LEAF's form {form}.") from None

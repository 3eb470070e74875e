"""Samples in NumPy's files, Parquet, LEAF's JSON and DataFrames.  Nothing is ever unpickled."""

from __future__ import annotations

import io
import json
import math
import re
import tokenize
import zipfile
import zlib
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from importlib.util import find_spec
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.limits import require_memory
from verify_rates._support.textfiles import decode
from verify_rates.errors import UsageError, found
from verify_rates.problems._data.categories import Words, has_words, is_category
from verify_rates.problems._data.files import NO_PICKLES, ZIP
from verify_rates.problems._data.table_columns import (
    CLIENT_NAME,
    Column,
    Columns,
    account_of_columns,
    doubts_about,
    each_of,
    roles_of,
)
from verify_rates.problems._data.tables import Samples
from verify_rates.problems._data.usage_report import DROPPED, Account, account_of
from verify_rates.solvers._data_paths import natural_order
from verify_rates.solvers._specs import option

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
_LEAF_KEYS = ("user_data", "x", "y", "users", "num_samples")  # the last two only repeat what the others hold


class Chosen(NamedTuple):
    """The columns that the user has named."""

    label: Column = None
    client: Column = None
    drop: Columns = None


class _Part(NamedTuple):
    """A column, an array or an index.  ``name`` is empty for an index without one."""

    kind: str
    name: str
    values: np.ndarray

    def __str__(self) -> str:
        return f"the {self.kind} {self.name!r}" if self.name else f"the {self.kind}"


def binary_samples(path: str, content: bytes, chosen: Chosen, partition: Mapping[str, str]) -> Samples | None:
    """The samples of a file in one of the binary formats, which its first bytes tell; None for any other file."""
    if content.startswith(b"\x93NUMPY"):
        with _reading(path, "NumPy"):
            table = np.load(io.BytesIO(content), allow_pickle=False)
        return of_table(path, table, chosen)
    if content.startswith(b"PAR1") and b"\0" in content:
        return _of_parts(path, _parquet_parts(path, content, partition), chosen)
    if content.startswith(ZIP) and (arrays := _archived_arrays(path, content)):
        return _of_named_arrays(path, arrays, chosen)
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


def _parquet_parts(path: str, content: bytes, partition: Mapping[str, str]) -> list[_Part]:
    if find_spec("pyarrow") is None:
        raise UsageError(f"{path} is a Parquet file, which needs pyarrow; install it with: pip install pyarrow")
    with _reading(path, "Parquet", pyarrow.ArrowException):
        table = parquet.ParquetFile(pyarrow.BufferReader(content)).read(use_threads=False)
        index = (table.schema.pandas_metadata or {}).get("index_columns", [])
        parts = []
        for name, column in zip(table.column_names, table.columns, strict=True):
            values = np.fromiter(column.to_pylist(), object) if column.null_count else column.to_numpy()
            is_unnamed = name.startswith("__index_level_")
            parts.append(
                _Part("index" if is_unnamed or name in index else "column", "" if is_unnamed else name, values)
            )
    further = {name: text for name, text in partition.items() if name not in table.column_names}
    return parts + [_Part("column", name, np.full(len(table), _of_folder(text))) for name, text in further.items()]


def _of_folder(text: str) -> object:
    """A value in a folder's name.  007 stays a word, since it may differ from 7 as an id."""
    return text if str(value := option(text)) != text else value


def _of_named_arrays(path: str, arrays: dict[str, np.ndarray], chosen: Chosen) -> Samples:
    if len(arrays) == 1:
        return of_table(path, arrays.popitem()[1], chosen)
    dropped = [found(str(name), arrays, f"array of {path}") for name in each_of(chosen.drop, arrays)]

    def named(role: str, given: Column = None) -> list[str]:
        if given is None:
            return [name for name in arrays if re.fullmatch(_ARRAYS[role], name, re.IGNORECASE) and name not in dropped]
        return [] if given is False else [found(str(given), arrays, f"array of {path}")]

    samples, labels, clients = named("samples"), named("label", chosen.label), named("client", chosen.client)
    if len(samples) != 1 or len(labels) != 1 or len(clients) > 1:
        listed = ", ".join(list(arrays)[:8])
        raise UsageError(f"{path} has the arrays {listed}; it needs one called X, one called y, and perhaps client.")
    parts = {name: _Part("array", name, np.atleast_1d(array)) for name, array in arrays.items()}
    used = [parts[name] for name in dict.fromkeys([*samples, *labels, *clients])]
    read = _of_parts(path, used, Chosen(labels[0], clients[0] if clients else False))
    advice = "" if clients else "if one names the clients, give the option client=NAME"
    others = account_of(
        map(str, parts.values()), map(str, used), {str(parts[name]): DROPPED for name in dropped}, advice
    )
    return read._replace(columns=(), account=read.account.beside(others))


def is_table(given: object) -> bool:
    """Whether it is a DataFrame, or an array with columns for the features and the label."""
    if isinstance(given, np.ndarray):
        return bool(given.dtype.names) or (given.ndim == 2 and given.shape[1] > 1)
    return hasattr(given, "columns") and hasattr(given, "items") and len(given.columns) > 1


def of_table(source: str, table: np.ndarray | Mapping[object, object], chosen: Chosen) -> Samples:
    """If the columns have no names, the last one holds the labels by default."""
    if not isinstance(table, np.ndarray):
        columns = [_Part("column", str(name), np.asarray(column)) for name, column in table.items()]
        return _of_parts(source, [*columns, *_index_of(table)], chosen)
    if not is_table(table):
        raise UsageError(f"{source} has the shape {table.shape}; it needs a row for each sample, with its label last.")
    if table.dtype.names:
        return _of_parts(
            source, [_Part("column", name, np.atleast_1d(table[name])) for name in table.dtype.names], chosen
        )
    columns = [_Part("column", f"column {j + 1}", column) for j, column in enumerate(table.T)]
    return _of_parts(source, columns, chosen._replace(label="last" if chosen.label is None else chosen.label))


def _index_of(frame: object) -> list[_Part]:
    """The levels of a DataFrame's index.  The usual one only counts the rows, and holds nothing."""
    index = getattr(frame, "index", None)
    if index is None or (type(index).__name__ == "RangeIndex" and index.name is None):
        return []
    names = ("" if name is None else str(name) for name in index.names)
    return [_Part("index", name, np.asarray(index.get_level_values(k))) for k, name in enumerate(names)]


def _of_parts(source: str, parts: Sequence[_Part], chosen: Chosen) -> Samples:
    in_columns = {part.name for part in parts if part.kind != "index"}
    parts = sorted(parts, key=lambda part: part.kind == "index")
    index = [j for j, part in enumerate(parts) if part.kind == "index"]
    names = ["" if j in index and part.name in in_columns else part.name for j, part in enumerate(parts)]
    arrays = [part.values for part in parts]
    roles = roles_of(source, names, *chosen, index)
    if len(set(map(len, arrays))) > 1:
        lengths = ", ".join(f"{part.name} has {len(part.values)}" for part in parts)
        raise UsageError(f"the arrays of {source} need one row for each sample, but {lengths}.")
    if not len(arrays[0]) or not roles.features:
        raise UsageError(f"{source} has no {'samples' if roles.features else 'features'}.")
    texts = [j for j in roles.features if parts[j].kind == "column" and arrays[j].dtype.kind in "OU"]
    in_words = [j for j in texts if arrays[j].ndim == 1 and has_words(arrays[j].tolist())]
    words = tuple(Words(names[j], _words(source, parts[j]), chosen.client is None) for j in in_words)
    numeric = [j for j in roles.features if j not in in_words]
    blocks = [as_numbers(f"{names[j]!r} of {source}", arrays[j], _way_out(parts[j])) for j in numeric]
    A = np.hstack([np.empty((len(arrays[0]), 0)), *blocks])
    y, classes = as_labels(source, arrays[roles.label])
    features = tuple(names[j] for j in numeric) if A.shape[1] == len(numeric) else ()
    distinct = [j for j in roles.row_names if not names[j] or len(set(map(str, arrays[j]))) == len(y)]
    account = account_of_columns(list(map(str, parts)), roles, distinct)
    single = [(names[j], block) for j, block in zip(numeric, blocks, strict=True) if block.shape[1] == 1]
    account = account.beside(*(doubts_about([name], block, chosen.client) for name, block in single))
    account = account._replace(rows=len(arrays[0]), features=sum(block.shape[1] for block in blocks))
    samples = Samples(A, y, classes, "arrays, features as they are", names[roles.label], features, account=account)
    samples = samples._replace(words=words)
    if roles.client is None:
        return samples
    clients = _without_gaps(f"the client in {source}", arrays[roles.client])
    ids = frozenset(str(_as_text(one)) for one in arrays[roles.client].ravel().tolist())
    clients = np.array([str(one) for one in clients.tolist()], object)
    return samples._replace(clients=clients, client_column=names[roles.client], account=account._replace(ids=ids))


def _words(source: str, part: _Part) -> list[str]:
    cells = part.values.tolist()
    for row, cell in ((row, cell) for row, cell in enumerate(cells, start=1) if not is_category(cell)):
        raise UsageError(
            f"{part.name!r} of {source} is {cell!r:.60} in row {row}; "
            f"it must have a word or a range in every row{_way_out(part)}."
        )
    return cells


def _way_out(part: _Part) -> str:
    return f", or be left out with the option drop={part.name.removeprefix('column ')}" * (part.kind == "column")


def _as_text(item: object) -> object:
    """Arrays that come from HDF5 hold their texts as bytes."""
    return decode(item) if isinstance(item, bytes) else item


def as_numbers(what: str, values: object, way_out: str = "") -> np.ndarray:
    """One flat row of finite numbers for each sample."""
    wrong = UsageError(f"{what} must hold numbers, equally many for each sample{way_out}.")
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
    items = list(map(_as_text, array.ravel().tolist()))
    if len(items) != len(array) or any(isinstance(item, (list, dict, np.ndarray)) for item in items):
        raise UsageError(f"{what} must be one number or word for each sample.")
    for row, item in enumerate(items, start=1):
        if item is None or str(item) in ("nan", "<NA>", ""):
            raise UsageError(f"{what} is missing or NaN in row {row}; fill it, or drop that row.")
    return np.array(items)


def is_json(content: bytes) -> bool:
    """It may begin with a comment or a fence, which the reader then names as the fault."""
    return re.match(rb'\s*(//.*\s+|```json\s+)?(\{\s*["}]|\[\s*[\[{])', content) is not None


def leaf_users(path: str, text: str) -> tuple[dict[str, tuple[object, object]], Account]:
    """The samples and the labels of every user in a file of the benchmark LEAF, and the account of its keys."""

    def without_repeats(pairs: list[tuple[str, object]]) -> dict[str, object]:
        for key, _ in (pair for pair in Counter(key for key, _ in pairs).most_common(1) if pair[1] > 1):
            raise UsageError(f"{path} has the key {key!r} twice in one object; give each user once.")
        return dict(pairs)

    try:
        whole = json.loads(text, object_pairs_hook=without_repeats)
        held = whole["user_data"]
        users = {user: (held[user]["x"], held[user]["y"]) for user in sorted(held, key=natural_order)}
        absent = [user for user in whole.get("users", ()) if str(user) not in held]
    except UsageError:
        raise
    except json.JSONDecodeError as error:
        raise UsageError(f"{path}, line {error.lineno}: this is not one complete JSON object ({error.msg}).") from None
    except (KeyError, TypeError, AttributeError, RecursionError, ValueError):
        form = '{"user_data": {NAME: {"x": rows, "y": labels}, ...}}'
        raise UsageError(f"{path} is JSON, but not in LEAF's form {form}.") from None
    if not users:
        raise UsageError(f"{path} has no users.")
    keys = dict.fromkeys([*whole, *(key for own in held.values() for key in own)])
    found = [*(f"the key {key!r}" for key in keys), *(f"the user {user!r} without samples" for user in absent)]
    return users, account_of(found, used=(f"the key {key!r}" for key in _LEAF_KEYS))

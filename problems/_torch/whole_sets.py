"""Whole data sets for a PyTorch model: one that is dealt to the clients, and the test sets of several as one."""

import math
import os
from collections.abc import Iterator, Mapping, Sequence, ValuesView
from typing import NamedTuple, cast

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.limits import within_memory
from verify_rates.errors import UsageError
from verify_rates.problems._data.files import NoSamples
from verify_rates.problems._data.idx import WHITE, read_images
from verify_rates.problems._data.purpose import Purpose
from verify_rates.problems._data.repeated_rows import of_repeated_keys, of_repeated_rows
from verify_rates.problems._data.scales import measure_size, of_other_scale
from verify_rates.problems._data.shards import SHARDS, describe_split, read_split, shard
from verify_rates.problems._idle_options import refuse_idle
from verify_rates.problems._torch.batch_formats import inputs_and_targets
from verify_rates.problems._torch.data import Samples, without_subsets
from verify_rates.problems._torch.nested_tensors import is_array, mapped, tensors_in
from verify_rates.problems._torch.random_state import python_put_back, torch_put_back
from verify_rates.problems._torch.sources import Collate, Columns, Source, source_of
from verify_rates.problems._torch.trial import warn
from verify_rates.problems.base import choice, number
from verify_rates.solvers._data_paths import idx_files_in, in_home
from verify_rates.solvers._user_errors import called

with later():
    import torch
    from torch.utils import data

USUAL_CLIENTS = 10  # as in the built-in problems
ROWS_AT_ONCE = 1024  # that are read for their labels


class Split(NamedTuple):
    """The options that deal one data set to the clients, as the built-in problems have them."""

    n: int | None
    shards: str | None
    alpha: float
    pieces: int | None
    similarity: float | str | None
    seed: int

    def applies_to(self, clients: object) -> bool:
        return _is_path(clients) or any(one is not None for one in (self.n, self.shards, self.pieces, self.similarity))

    def refuse_idle_options(self) -> None:
        shards, pieces, similarity = read_split(self.shards, self.pieces, self.similarity, self.alpha)
        is_typed = {"alpha": self.alpha != 1, "pieces": pieces is not None, "similarity": similarity is not None}
        typed = [name for name in is_typed if is_typed[name]]
        refuse_idle("torch_problem", self._asdict() | {"shards": shards}, typed)


def deal(given: object, split: Split, collate: Collate | None, count: int) -> tuple[list[list[Source]], str]:
    """Return the clients in each of so many splits, and in words how they got their samples."""
    shards, pieces, similarity = read_split(split.shards, split.pieces, split.similarity, split.alpha)
    how = "homogeneous" if shards in (None, "iid") else choice("shards", shards, SHARDS)
    if _is_by_client(given, row=None):
        raise UsageError("n and shards deal one data set to the clients; leave them out beside a list of clients.")
    whole = _of_folder(given, Purpose()) if _is_path(given) else source_of("the data", given, collate)
    if whole.chances is not None:
        raise UsageError("data with a weighted sampler cannot be dealt to clients; give each client its own sampler.")

    needs_labels = how not in ("homogeneous", "ordered", "copies")
    labels = _read_labels(whole, how) if needs_labels else np.zeros(whole.size)
    n = USUAL_CLIENTS if split.n is None else split.n
    places = np.arange(whole.size) if whole.places is None else whole.places
    clients = []
    for seed in range(number("seed", split.seed, 0, whole=True), split.seed + count):
        parts = shard(labels, n, how, split.alpha, seed, pieces=pieces, similarity=similarity)
        clients.append([whole._replace(name=f"client {i}", places=places[rows]) for i, rows in enumerate(parts)])
    return clients, "at random" if how == "homogeneous" else describe_split(how, pieces, similarity)


def _is_path(given: object) -> bool:
    return isinstance(given, (str, os.PathLike))


@within_memory("the images", "give a Dataset that reads them one by one")
def _of_folder(given: object, purpose: Purpose) -> Source:
    path = str(given)
    if not (files := idx_files_in(in_home(path))):
        raise UsageError(f"{path} is no folder of IDX files, such as train-images-idx3-ubyte.gz; give tensors instead.")
    images = read_images(path, files, purpose)
    for sentence in images.account.warnings:
        warn(f"{path}: {sentence}.")
    columns = Columns([torch.tensor(images.pixels), torch.from_numpy(images.labels)])
    return Source("held_out" if purpose.is_test else path, columns, has_pixels=True)


def _read_labels(whole: Source, how: str) -> np.ndarray:
    samples, labels = Samples(whole), []
    with torch_put_back(torch.device("cpu")), python_put_back():  # a Dataset may draw
        for rows in np.array_split(np.arange(whole.size), math.ceil(whole.size / ROWS_AT_ONCE)):
            targets = inputs_and_targets(whole.name, samples.take(rows))[1]
            if not isinstance(targets, torch.Tensor) or targets.numel() != len(rows):
                raise UsageError(f"shards={how} needs one number as the label of each sample; give a list of clients.")
            labels += targets.ravel().tolist()
    return np.array(labels)


# --- test data ---


def read_held_out(given: object, training: Source, collate: Collate | None) -> Source:
    """The test sets of several clients are pooled, so every sample counts alike.  A client may have none."""
    if _is_path(given):
        return _of_folder(given, Purpose(is_test=True))
    given = list(given) if isinstance(given, (Iterator, ValuesView)) else given
    if not _by_key(given) or not _is_by_client(given, row=_first_row(training)):
        return source_of("held_out", given, collate)
    sources = []
    for key, own in _by_key(given).items():
        try:
            sources.append(source_of(f"held_out of client {key}", own, collate))
        except NoSamples:
            continue
    if not sources:
        raise NoSamples("held_out has no samples; leave it out.")
    return _pool(sources)._replace(owners=np.repeat(np.arange(len(sources)), [one.size for one in sources]))


def _first_row(source: Source) -> object:
    with torch_put_back(torch.device("cpu")), python_put_back():  # a Dataset may draw
        return called(
            f"reading {source.name}", lambda: source.items[0 if source.places is None else int(source.places[0])]
        )


def _by_key(given: object) -> Mapping[object, object]:
    if isinstance(given, Mapping):
        return given
    return dict(enumerate(given)) if isinstance(given, (list, tuple)) else {}


def _is_by_client(given: object, row: object) -> bool:
    """Whether each item is a data set.  In a list of rows, the items would have as few axes as a training row.

    Without such a row, an item must have as many inputs as targets.
    """
    items = list(_by_key(given).values())
    if not items or any(map(is_array, items)):
        return False
    if any(isinstance(item, (data.Dataset, data.DataLoader)) for item in items):
        return True
    first = next((item for item in items if not isinstance(item, (list, tuple)) or item), None)
    if row is None:
        lengths = [{tensor.shape[:1] for tensor in tensors_in(item)} for item in items]
        return all(len(own) == 1 for own in lengths) and all(_count_axes(first, end) > 1 for end in (0, -1))
    return all(_count_axes(first, end) == _count_axes(row, end) + 1 for end in (0, -1))


def _count_axes(nest: object, end: int) -> int:
    """Those of its first or last entry.  Each list, tuple or dict around the entry counts as one."""
    parts = list(_by_key(nest).values())
    return 1 + _count_axes(parts[end], end) if parts else getattr(nest, "ndim", 0)


def _pool(sources: Sequence[Source]) -> Source:
    first, chances = sources[0], None
    if any(source.chances is not None for source in sources):
        weights = [np.ones(one.size) if one.chances is None else one.size * one.chances for one in sources]
        chances = np.concatenate(weights) / sum(one.size for one in sources)
    columns = [Samples(source).columns for source in sources]
    kinds = {repr(mapped(lambda column: (column.shape[1:], column.dtype), own)) for own in columns}
    if columns[0] is not None and len(kinds) == 1:
        joined = map(torch.cat, zip(*map(tensors_in, columns), strict=True))
        return Source("held_out", Columns(mapped(lambda _: next(joined), columns[0])), chances=chances)
    sets = [(cast("data.Dataset[object]", source.items), source.places) for source in sources]
    parts = [items if places is None else data.Subset(items, places.tolist()) for items, places in sets]
    return Source("held_out", data.ConcatDataset(parts), first.collate, chances=chances)  # type: ignore[arg-type]


def warn_of_repeated_rows(clients: Sequence[Samples], held_out: Samples) -> None:
    """Tensors are compared by their numbers.  Rows that are read one by one are known only by their place."""
    everyone = [*clients, held_out]
    doubts = []
    if sources := [samples.source for samples in everyone if samples.source is not None]:
        items, places = zip(*map(without_subsets, sources), strict=True)
        if len(sources) == len(everyone):
            numbers = {id(own): k for k, own in enumerate(items)}
            rows = (np.arange(one.size) if own is None else own for one, own in zip(sources, places, strict=True))
            *known, keys = (own * len(items) + numbers[id(whole)] for whole, own in zip(items, rows, strict=True))
            doubts = of_repeated_keys(np.concatenate(known), keys)
    elif all(_is_in_numpy(column) for samples in everyone for column in tensors_in(samples.columns)):
        *training, test = ([_as_matrix(column) for column in tensors_in(samples.columns)] for samples in everyone)
        doubts = of_repeated_rows(training, test)
    for sentence in doubts:
        warn(f"{sentence}.")


def warn_of_other_scale(clients: Sequence[Samples], held_out: Samples) -> None:
    """It compares the first input of data that are given as tensors."""
    for sentence in of_other_scale(_measure_inputs(clients), _measure_inputs([held_out])):
        warn(f"{sentence}.")


def _measure_inputs(sets: Sequence[Samples]) -> float:
    if any(samples.columns is None for samples in sets):
        return math.nan
    inputs = [tensors_in(inputs_and_targets(samples.name, samples.columns)[0]) for samples in sets]
    if not all(own and _is_in_numpy(own[0]) for own in inputs):
        return math.nan
    return measure_size([_as_matrix(own[0]) for own in inputs]) / (WHITE if sets[0].has_pixels else 1)


def _is_in_numpy(column: torch.Tensor) -> bool:
    return column.is_cpu and column.dtype is not torch.bfloat16 and not column.is_complex() and column.numel() > 0


def _as_matrix(column: torch.Tensor) -> np.ndarray:
    return column.numpy().reshape(len(column), -1)

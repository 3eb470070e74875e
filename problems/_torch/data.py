"""One client's samples for a PyTorch model: how they are drawn, read, and divided into batches."""

import copy
import math
from collections.abc import Sequence
from typing import cast

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.problems._torch.batch_formats import Form, inputs_and_targets
from verify_rates.problems._torch.nested_tensors import mapped, tensors_in
from verify_rates.problems._torch.sources import Columns, Source

with later():
    import torch
    from torch.utils import data

    from verify_rates.solvers._engine.torch_arrays import upload


class Samples:
    """The data stay where they are.  Tensors are read many rows at a time.

    Attributes
    ----------
    columns : the tensors that hold all samples; None if the samples must be read one by one.
    form : how the module and the loss take a batch of them.
    """

    has_pixels = False
    owners: np.ndarray | None = None

    def __init__(self, source: Source) -> None:
        self.has_pixels = source.has_pixels
        self.owners = source.owners
        self.name = source.name
        self.size = source.size
        self.chances = source.chances
        self.thresholds = None if source.chances is None else np.cumsum(source.chances)[:-1]
        self.columns = _columns(source)
        self.source = source if self.columns is None else None
        self.form = Form()
        if self.columns is not None:
            self._require_finite(self.columns, np.arange(self.size))

    def __getstate__(self) -> dict[str, object]:
        source = self.source
        if source is not None and source.places is None:  # else the clients may share the items, which go only once
            source = source._replace(items=_without_the_rest(source.items))
        return vars(self) | {"columns": mapped(_alone, self.columns), "source": source}

    def drawn(self, uniform: np.ndarray) -> np.ndarray:
        """The rows for which these numbers in [0, 1) stand."""
        if self.thresholds is None:
            return (uniform * self.size).astype(np.int64)
        return np.searchsorted(self.thresholds, uniform, side="right")

    def take(self, rows: np.ndarray) -> object:
        """These samples as a batch.  A Dataset may draw from the global generators."""
        if self.source is None:
            return mapped(lambda column: column.index_select(0, upload(rows, column.device)), self.columns)
        batch = self.source.read(rows)
        self._require_finite(batch, rows)
        return batch

    def subset(self, size: int) -> Samples:
        """A fixed random choice of at most so many rows.  It needs tensors whose rows have equal chances."""
        few = copy.copy(self)
        few.size = min(size, self.size)
        few.columns = self.take(np.sort(np.random.default_rng(0).choice(self.size, few.size, replace=False)))
        return few

    def in_batches(self, most: int, may_sort: bool = True) -> list[tuple[np.ndarray, float]]:
        """All samples in batches of at most so many rows, each with the weight of one of its rows.

        They are shuffled once, since batch norm must not see one class at a time.  Rows with unequal chances go into
        separate batches.  If they may not be sorted so, one fixed draw stands for them.
        """
        rng = np.random.default_rng(0)
        rows = rng.permutation(self.size)
        if self.chances is None:
            groups = [(rows, 1.0)]
        elif may_sort:
            rows = rows[np.argsort(self.chances[rows], kind="stable")]
            chances, firsts = np.unique(self.chances[rows], return_index=True)
            groups = list(zip(np.split(rows, firsts[1:]), chances.tolist(), strict=True))
        else:
            groups = [(self.drawn((rows + rng.random()) / self.size), 1.0)]
        return [
            (batch, weight) for group, weight in groups for batch in np.array_split(group, math.ceil(len(group) / most))
        ]

    def _require_finite(self, batch: object, rows: np.ndarray) -> None:
        """An input may be infinite, as an attention mask is."""
        inputs, targets = inputs_and_targets(self.name, batch)
        faults = [("input", "NaN", tensor.isnan()) for tensor in tensors_in(inputs) if tensor.dtype != torch.uint8]
        faults += [("label", "NaN or infinite", ~tensor.isfinite()) for tensor in tensors_in(targets)]
        for part, what, is_bad in faults:
            if is_bad.any():
                has_rows = is_bad.shape[:1] == rows.shape  # a collate_fn may lay them out in another way
                which = f"sample {rows[int(is_bad.nonzero()[0, 0])]}" if has_rows else "a sample"
                raise UsageError(f"the {part} of {which} of {self.name} is {what}; fill it or drop the sample.")


def without_subsets(source: Source) -> tuple[object, np.ndarray | None]:
    """Return the data set behind all of PyTorch's ``Subset``, and the places in it; None for all."""
    items: object = source.items
    places = source.places
    while type(items) is data.Subset:
        indices = np.asarray(items.indices, np.int64)
        items, places = items.dataset, indices if places is None else indices[places]
    return items, places


def _columns(source: Source) -> object:
    items, places = without_subsets(source)
    if source.collate is not None or not (isinstance(items, Columns) or type(items) is data.TensorDataset):
        return None
    if any(column.layout != torch.strided for column in tensors_in(items.tensors)):
        raise UsageError(f"{source.name} has a sparse tensor; make it dense, or give its rows and a collate_fn.")
    rows = slice(None) if places is None else torch.from_numpy(places)
    return mapped(lambda column: column.detach()[rows], items.tensors)


def _alone(tensor: torch.Tensor) -> torch.Tensor:
    """Pickle writes the whole storage of a slice, so a slice gets a storage that ends with it."""
    is_slice = tensor.layout == torch.strided and tensor.untyped_storage().nbytes() > tensor.nbytes
    return torch.from_dlpack(tensor.detach().contiguous()) if is_slice else tensor


def _without_the_rest(items: Sequence[object] | Columns) -> Sequence[object] | Columns:
    """A list of rows or a Dataset, whose own slices are copied."""
    if isinstance(items, (list, tuple)):
        return cast(Sequence[object], mapped(_alone, items))
    plain = {name: part for name, part in getattr(items, "__dict__", {}).items() if tensors_in(part)}
    kinds = (torch.Tensor, tuple, list, dict)
    copied = copy.copy(items) if plain else items
    for name in (name for name in plain if type(plain[name]) in kinds):
        vars(copied)[name] = mapped(_alone, plain[name])
    return copied

"""One client's samples for a PyTorch model: a Dataset, or tensors with one row for each sample."""

from __future__ import annotations

import random
from collections.abc import Iterator, Mapping, Sequence, Sized
from contextlib import contextmanager
from typing import NamedTuple, cast

import numpy as np

from verify_rates._support.later import later
from verify_rates.errors import UsageError
from verify_rates.solvers._own import called

with later():
    import torch
    from torch.utils import data


class Batch(NamedTuple):
    """The loss is ``loss(module(*inputs, **named), targets)``."""

    inputs: list[torch.Tensor]
    named: dict[str, torch.Tensor]
    targets: torch.Tensor

    @property
    def tensors(self) -> list[torch.Tensor]:
        return [*self.inputs, *self.named.values(), self.targets]


class Samples:
    """The data stay where they are.  A batch moves to the model's device, and its floats get the model's format."""

    def __init__(self, name: str, given: object, dtype: torch.dtype, device: torch.device) -> None:
        self.name = name
        self.dtype = dtype
        self.device = device
        self.columns = _columns(name, given)
        self.items = cast(Sequence[object], () if self.columns else given)
        self.size = len(self.columns[0]) if self.columns else len(self.items)
        if not self.size:
            raise UsageError(f"{name} has no samples; leave it out.")
        if self.columns:
            self._require_finite(self.columns, np.arange(self.size))

    def take(self, rows: np.ndarray, seed: int) -> Batch:
        """These samples.  The seed is for a Dataset that augments them with NumPy's or Python's random numbers."""
        if self.columns:
            places = torch.from_numpy(rows)
            *inputs, targets = (self._for_the_model(column[places]) for column in self.columns)
            return Batch(inputs, {}, targets)
        with _seeded(seed):
            items = called(f"reading {self.name}", lambda: data.default_collate([self.items[k] for k in rows.tolist()]))
        batch = self._as_batch(items)
        self._require_finite(batch.tensors, rows)
        return batch

    def _as_batch(self, items: object) -> Batch:
        if not isinstance(items, (tuple, list)) or len(items) < 2:
            raise UsageError(f"every item of {self.name} must be a pair (input, target); the input may be a dict.")
        *inputs, targets = items
        named = inputs.pop() if isinstance(inputs[-1], Mapping) else {}
        return Batch(
            [self._for_the_model(tensor) for tensor in inputs],
            {key: self._for_the_model(tensor) for key, tensor in named.items()},
            self._for_the_model(targets),
        )

    def _for_the_model(self, tensor: object) -> torch.Tensor:
        if not isinstance(tensor, torch.Tensor):
            raise UsageError(f"the inputs and targets of {self.name} must be tensors, arrays or numbers.")
        return tensor.to(self.device, self.dtype if tensor.is_floating_point() else None)

    def _require_finite(self, tensors: list[torch.Tensor], rows: np.ndarray) -> None:
        """An input may be infinite, as an attention mask is."""
        *inputs, targets = tensors
        faults = [("input", "NaN", tensor.isnan()) for tensor in inputs]
        faults.append(("label", "NaN or infinite", ~targets.isfinite()))
        for part, what, is_bad in faults:
            if is_bad.any():
                row = rows[int(is_bad.nonzero()[0, 0])]
                raise UsageError(f"the {part} of sample {row} of {self.name} is {what}; fill it or drop the sample.")


def is_array(given: object) -> bool:
    return isinstance(given, (torch.Tensor, np.ndarray))


def _columns(name: str, given: object) -> list[torch.Tensor]:
    """The tensors that hold all samples; none if the samples must be read one by one."""
    if type(given) is data.Subset and type(given.dataset) is data.TensorDataset:
        places = torch.as_tensor(given.indices, dtype=torch.long)
        given = [tensor[places] for tensor in given.dataset.tensors]
    elif type(given) is data.TensorDataset:
        given = given.tensors
    if isinstance(given, (tuple, list)) and given and is_array(given[0]):
        return _as_tensors(name, given)
    if isinstance(given, data.DataLoader):
        raise UsageError(f"{name} is a DataLoader; give its .dataset, since the run draws its own batches.")
    has_items = isinstance(given, Sized) and hasattr(given, "__getitem__")
    if not has_items or is_array(given) or isinstance(given, (str, Mapping, data.IterableDataset)):
        wanted = "a pair of tensors (inputs, targets), or a Dataset with a length"
        raise UsageError(f"{name} must be {wanted}, not a {type(given).__name__}.")
    return []


def _as_tensors(name: str, given: Sequence[object]) -> list[torch.Tensor]:
    try:
        columns = [one.detach() if isinstance(one, torch.Tensor) else torch.from_numpy(np.array(one)) for one in given]
    except (TypeError, ValueError):
        raise UsageError(f"the inputs and targets of {name} must be arrays of numbers.") from None
    lengths = {column.shape[:1] for column in columns}
    if len(columns) < 2 or len(lengths) > 1 or not columns[0].ndim:
        shapes = " and ".join(str(tuple(column.shape)) for column in columns)
        raise UsageError(f"{name} needs inputs and targets with one row for each sample, but has the shapes {shapes}.")
    return columns


@contextmanager
def _seeded(seed: int) -> Iterator[None]:
    legacy = np.random.mtrand._rand  # the generator behind np.random.rand and its like
    before = random.getstate(), legacy.get_state()
    random.seed(seed)
    legacy.seed(seed)
    try:
        yield
    finally:
        random.setstate(before[0])
        legacy.set_state(before[1])

"""What a user gives as a client: tensors, a Dataset, a list of rows, or a DataLoader with its sampler."""

import copy
import itertools
import numbers
from collections.abc import Callable, Iterable, Mapping, Sequence, Sized
from typing import NamedTuple, cast

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.problems._data.files import NoSamples
from verify_rates.problems._torch.nested_tensors import is_array, leaves, mapped, tensors_in
from verify_rates.problems._torch.random_state import python_put_back, seed_python, seed_torch, torch_put_back
from verify_rates.solvers._user_errors import called

with later():
    import torch
    from torch.utils import data

Collate = Callable[[list[object]], object]
_PAD = "pad them to one length, or give a collate_fn that does"


class Columns:
    """Tensors with one row for each sample, in the structure of a batch."""

    def __init__(self, tensors: object) -> None:
        self.tensors = tensors

    def __len__(self) -> int:
        return len(tensors_in(self.tensors)[0])

    def __getitem__(self, row: int) -> object:
        return mapped(lambda column: column[row], self.tensors)


class Source(NamedTuple):
    """A client's samples, as the user holds them."""

    name: str
    items: Sequence[object] | Columns
    collate: Collate | None = None  # the user's own
    places: np.ndarray | None = None  # (m,) the items that a sampler picks; None for all
    chances: np.ndarray | None = None  # (m,) with which a sampler draws them; None if they are equal
    batch: int | None = None  # of its DataLoader
    has_pixels: bool = False  # its inputs are the bytes of an IDX file
    owners: np.ndarray | None = None  # (m,) the client of each row, if their test sets were pooled

    @property
    def size(self) -> int:
        return len(self.items if self.places is None else self.places)

    def read(self, rows: np.ndarray) -> object:
        """These samples, read one by one and made a batch, as a DataLoader does."""
        places = rows if self.places is None else self.places[rows]
        items = called(f"reading {self.name}", lambda: [self.items[place] for place in places.tolist()])
        if self.collate is not None:
            return called(f"the collate_fn, on {self.name},", self.collate, items)
        items = [_with_arrays(self.name, item) for item in items]
        if len({tuple(getattr(leaf, "shape", ()) for leaf in leaves(item)) for item in items}) > 1:
            raise UsageError(f"the rows of {self.name} differ in their shapes; {_PAD}.")
        return called(f"making a batch of {self.name}", data.default_collate, items)


def source_of(name: str, given: object, collate: Collate | None) -> Source:
    """A DataLoader's own collate_fn comes before ``collate``."""
    if isinstance(given, data.DataLoader):
        source = _of_loader(name, given, collate)
    else:
        source = Source(name, _items(name, given, collate), collate)
    if not source.size:
        raise NoSamples(f"{name} has no samples; leave it out.")
    return source


def _items(name: str, given: object, collate: Collate | None) -> Sequence[object] | Columns:
    if isinstance(given, Mapping) or _is_pair(given, collate):
        return _columns(name, given)
    return _dataset(name, given)


def _dataset(name: str, given: object) -> Sequence[object]:
    has_items = isinstance(given, Sized) and hasattr(given, "__getitem__")
    if not has_items or is_array(given) or isinstance(given, (str, data.IterableDataset)):
        wanted = "a pair of tensors (inputs, targets), a dict of tensors, or a Dataset with a length or its DataLoader"
        raise UsageError(f"{name} must be {wanted}, not a {type(given).__name__}.")
    return cast(Sequence[object], given)


def _is_pair(given: object, collate: Collate | None) -> bool:
    """Whether it is (inputs, targets) and no list of rows.  Only a collate_fn can use rows that are bare tensors."""
    if not isinstance(given, (tuple, list)) or not given or (collate and isinstance(given, list)):
        return False
    return is_array(given[0]) or is_array(given[-1])


def _columns(name: str, given: object) -> Columns:
    tensors = _as_tensors(name, given)
    columns = tensors_in(tensors)
    is_whole = len(columns) > (0 if isinstance(given, Mapping) else 1)
    if not is_whole or len({column.shape[:1] for column in columns}) > 1 or not columns[0].ndim:
        shapes = " and ".join(str(tuple(column.shape)) for column in columns) or "of no tensor"
        raise UsageError(f"{name} needs inputs and targets with one row for each sample, but has the shapes {shapes}.")
    return Columns(tensors)


def _as_tensors(name: str, given: object) -> object:
    if isinstance(given, torch.Tensor):
        return given.detach()
    if isinstance(given, Mapping):
        return {key: _as_tensors(name, part) for key, part in given.items()}
    if isinstance(given, (tuple, list)) and any(map(is_array, leaves(given))):
        return [_as_tensors(name, part) for part in given]
    try:
        return torch.from_numpy(np.array(given))
    except ValueError:
        raise UsageError(f"the rows of {name} differ in their shapes; give a list of rows, and {_PAD}.") from None
    except TypeError:
        raise UsageError(f"the inputs and targets of {name} must be arrays of numbers.") from None


def _with_arrays(name: str, item: object) -> object:
    """A list of numbers in a row, as a tokeniser gives it, is one tensor.  PyTorch would make one of each number."""

    def entry(part: object) -> object:
        is_numbers = isinstance(part, list) and all(isinstance(leaf, numbers.Real) for leaf in leaves(part))
        return _as_tensors(name, part) if is_numbers else _with_arrays(name, part)

    if isinstance(item, Mapping):
        return {key: entry(part) for key, part in item.items()}
    if isinstance(item, (tuple, list)) and not hasattr(item, "_fields"):
        return [entry(part) for part in item]
    return item


def _of_loader(name: str, loader: data.DataLoader[object], collate: Collate | None) -> Source:
    items = _dataset(name, loader.dataset)
    batches = loader.batch_sampler
    if type(batches) is not data.BatchSampler:
        raise UsageError(
            f"the DataLoader of {name} forms its batches in its own way, but a run draws each row by itself; "
            "give it a batch_size, and a sampler in place of a batch_sampler."
        )
    own = collate if loader.collate_fn is data.default_collate else loader.collate_fn
    source = Source(name, items, own, batch=batches.batch_size)
    sampler = batches.sampler
    if type(sampler) is data.WeightedRandomSampler and sampler.replacement:
        weights = sampler.weights.numpy()
        if not (np.isfinite(weights).all() and (weights >= 0).all()):
            raise UsageError(f"the weights of the sampler of {name} must be finite, and at least 0.")
        places = np.flatnonzero(weights)
        source = source._replace(chances=weights[places] / weights.sum())
    elif type(sampler) in (data.SequentialSampler, data.RandomSampler):
        places = np.arange(len(cast("data.RandomSampler", sampler).data_source))
    else:
        places = _picked(name, sampler, items)
    if len(places) and not -len(items) <= places.min() <= places.max() < len(items):
        raise UsageError(f"the sampler of {name} picks rows that its Dataset of {len(items)} rows does not have.")
    return source._replace(places=places)


def _picked(name: str, sampler: Iterable[int], items: object) -> np.ndarray:
    """The rows of an epoch.  A copy of the sampler picks them, since it may have a generator of its own."""
    kind = type(sampler).__name__
    advice = "use a SubsetRandomSampler, or a WeightedRandomSampler with replacement"
    if not isinstance(sampler, Sized):
        raise UsageError(f"the sampler of {name}, a {kind}, has no length; {advice}.")
    copied = called(f"copying the sampler of {name}", copy.deepcopy, sampler, {id(items): items})
    epochs = []
    host = torch.device("cpu")
    with torch_put_back(host), python_put_back():
        for seed in range(2):
            seed_torch(seed, host)
            seed_python(seed)
            rows = called(f"the sampler of {name}", lambda: sorted(map(int, itertools.islice(copied, len(copied)))))
            epochs.append(rows)
    if epochs[0] != epochs[1]:
        raise UsageError(f"the sampler of {name}, a {kind}, picks other rows in each epoch; {advice}.")
    return np.array(epochs[0], np.int64)

"""Large arrays travel beside the pickles of tasks and answers, so that all processes hold the user's data once.

joblib writes each of them to shared memory once, and a worker maps it.  An answer that holds such an array only names
it, and so gets the caller's own.
"""

import io
import pickle
import sys
import types
import zlib
from dataclasses import dataclass, field
from typing import NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._caching.copies import Packer, Recipe

with later():
    import numpy as np
    import torch
    from numpy.lib.array_utils import byte_bounds

    from verify_rates.solvers._engine.history import History

LARGE = 2**18  # bytes from which an array is shared


class Block(NamedTuple):
    """The bytes of a large array, and their checksum in the calling process."""

    content: np.ndarray
    checksum: int


class Place(NamedTuple):
    """Where an array lies in a block.  The workers' shards, for example, are views of all samples."""

    block: int
    offset: int
    shape: tuple[int, ...]
    strides: tuple[int, ...]
    dtype: np.dtype
    is_writable: bool


type Blocks = dict[int, Block]


@dataclass
class SharedArrays:
    """The blocks of one call, as one process sees them.  Each place has one array, so that ``is`` still works."""

    blocks: Blocks = field(default_factory=dict)
    arrays: dict[Place, np.ndarray] = field(default_factory=dict)

    def place_of(self, array: np.ndarray) -> Place | None:
        low, high = byte_bounds(array)
        for number, block in self.blocks.items():
            first, last = byte_bounds(block.content)
            if first <= low and high <= last:
                offset = array.ctypes.data - first
                place = Place(number, offset, array.shape, array.strides, array.dtype, array.flags.writeable)
                self.arrays.setdefault(place, array)
                return place
        return None

    def add(self, array: np.ndarray) -> None:
        # The detour hides a file that the user has mapped.  joblib would open it again, without their changes.
        content = np.frombuffer(np.ravel(array, order="K").view(np.uint8).data, np.uint8)
        self.blocks[len(self.blocks)] = Block(content, zlib.crc32(content.data))

    def array_at(self, place: Place) -> np.ndarray:
        if place not in self.arrays:
            content = self.blocks[place.block].content
            array = np.ndarray(place.shape, place.dtype, content.data, place.offset, place.strides)
            array.flags.writeable &= place.is_writable
            self.arrays[place] = array
        return self.arrays[place]

    def forget_changed(self) -> None:
        """An array that a task has changed in place must go back whole."""
        self.blocks = {k: block for k, block in self.blocks.items() if zlib.crc32(block.content.data) == block.checksum}


class SharingPacker(Packer):
    """It names the arrays that are shared.  If it ``may_add``, it shares every large one."""

    def __init__(self, file: io.BytesIO, shared: SharedArrays, *, may_add: bool) -> None:
        super().__init__(file)
        self.shared = shared
        self.may_add = may_add
        self.used_blocks: set[int] = set()

    def persistent_id(self, thing: object) -> Place | None:
        if not (type(thing) is np.ndarray or type(thing) is np.memmap) or thing.dtype.hasobject:
            return None
        is_large = thing.nbytes >= LARGE
        if not (is_large or (thing.size and thing.base is not None)):
            return None
        if self.may_add and is_large and thing.flags.forc and not self.shared.place_of(thing):
            self.shared.add(thing)
        if place := self.shared.place_of(thing):
            self.used_blocks.add(place.block)
        return place

    def reducer_override(self, thing: object) -> Recipe | types.NotImplementedType:
        """A history and a tensor would hide their arrays in pickles of their own."""
        if isinstance(thing, History):
            return object.__new__, (type(thing),), vars(thing)
        if "torch" in sys.modules and type(thing) is torch.Tensor and _is_large_array(thing):
            return torch.from_numpy, (thing.numpy(),)
        return super().reducer_override(thing)


def _is_large_array(tensor: torch.Tensor) -> bool:
    is_plain = tensor.layout == torch.strided and tensor.is_cpu and not (tensor.requires_grad or vars(tensor))
    has_usual_numbers = tensor.dtype in (torch.float32, torch.float64, torch.int64, torch.uint8)
    return is_plain and has_usual_numbers and tensor.nbytes >= LARGE


class SharingReader(pickle.Unpickler):
    def __init__(self, packed: bytes, shared: SharedArrays) -> None:
        super().__init__(io.BytesIO(packed))
        self.shared = shared

    def persistent_load(self, place: Place) -> np.ndarray:
        return self.shared.array_at(place)

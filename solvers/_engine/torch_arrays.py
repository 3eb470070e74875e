"""PyTorch as the array library of an engine."""

from functools import partial
from types import ModuleType

import numpy as np
import torch
from torch import Tensor

LONGEST_STAGED = 2**26  # bytes; PyTorch keeps the locked memory through which they go


def upload(array: np.ndarray | Tensor, device: torch.device) -> Tensor:
    """Return the array on the device, without waiting for the work that is queued there."""
    tensor = torch.from_numpy(array) if isinstance(array, np.ndarray) else array
    if not tensor.is_cpu or device.type in ("cpu", "mps"):  # Apple's GPUs would read the host's memory too late
        return tensor.to(device)
    is_staged = device.type == "cuda" and tensor.nbytes <= LONGEST_STAGED
    return (tensor.pin_memory() if is_staged else tensor).to(device, non_blocking=True)


class TorchArrays(ModuleType):
    """PyTorch with the names of the array API.  Arrays enter on one device, and their floats in one format."""

    def __init__(self, dtype: torch.dtype = torch.float64, device: torch.device | None = None) -> None:
        self.dtype = dtype
        self.device = device or torch.get_default_device()
        super().__init__(f"torch on {self.device} in {dtype}")  # a problem keeps a copy of its data under this name
        self.arange = partial(torch.arange, device=self.device)
        self.var = partial(torch.var, correction=0)
        self.permute_dims = torch.permute
        self.astype = Tensor.to
        self.max = torch.amax

    def __getattr__(self, name: str) -> object:
        return getattr(torch, name)

    def asarray(self, v: object, dtype: torch.dtype | None = None) -> Tensor:
        # NumPy keeps the digits of Python's floats, and its copy is writable.
        tensor = v if isinstance(v, Tensor) else torch.from_numpy(np.array(v))
        return upload(tensor.to(dtype or (self.dtype if tensor.is_floating_point() else tensor.dtype)), self.device)

    def sort(self, v: Tensor, axis: int) -> Tensor:
        return v.sort(axis).values

    def take(self, v: Tensor, places: Tensor, axis: int) -> Tensor:
        return v.index_select(axis, places)

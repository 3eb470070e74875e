"""What differs between a CPU and a GPU: the memory of a pass, the arithmetic, and the cost of reading a number."""

from collections.abc import Iterator
from contextlib import contextmanager
from operator import attrgetter

from verify_rates._support.lazy_imports import later

with later():
    import torch
    from torch.nn.attention import SDPBackend, sdpa_kernel

SMALL = 2**25  # bytes that the results of a pass may have together; any machine has them to spare
PASSES_IN_A_GPU = 16  # the backward pass, the weights and the method's state need memory too

type Number = float | torch.Tensor


def room_on(device: torch.device) -> int:
    """Return the bytes for the results of one pass.  The free memory would change from call to call."""
    if device.type != "cuda":
        return SMALL
    return torch.cuda.get_device_properties(device).total_memory // PASSES_IN_A_GPU


def as_number(scalar: torch.Tensor) -> Number:
    """Return a float on a CPU.  On another device it stays a tensor, since the host would have to wait for it."""
    if scalar.is_cpu:
        return float(scalar.detach())
    return scalar.detach().to(widest_float(scalar.device))


def widest_float(device: torch.device) -> torch.dtype:
    return torch.float64 if device.type in ("cpu", "cuda") else torch.float32


@contextmanager
def repeatable(device: torch.device) -> Iterator[None]:
    """By default, cuDNN adds up some gradients in the order in which its threads happen to end."""
    if device.type != "cuda":
        yield
        return
    cudnn = torch.backends.cudnn
    before = cudnn.deterministic, cudnn.benchmark
    cudnn.deterministic, cudnn.benchmark = True, False
    try:
        yield
    finally:
        cudnn.deterministic, cudnn.benchmark = before


@contextmanager
def all_digits(device: torch.device) -> Iterator[None]:
    """A check needs them.  By default, convolutions on CUDA round their factors to three digits."""
    settings = attrgetter("cudnn.conv", "cudnn.rnn", "cuda.matmul")(torch.backends) if device.type == "cuda" else ()
    rounding = [one for one in settings if one.fp32_precision == "tf32"]
    for one in rounding:
        one.fp32_precision = "ieee"
    try:
        yield
    finally:
        for one in rounding:
            one.fp32_precision = "tf32"


@contextmanager
def plain_attention(device: torch.device) -> Iterator[None]:
    """vmap may lack a rule for the fused kernels of attention, and for the fast path of its layers in evaluation."""
    if device.type == "cpu":
        yield
        return
    before = torch.backends.mha.get_fastpath_enabled()
    torch.backends.mha.set_fastpath_enabled(False)
    try:
        with sdpa_kernel(SDPBackend.MATH):
            yield
    finally:
        torch.backends.mha.set_fastpath_enabled(before)

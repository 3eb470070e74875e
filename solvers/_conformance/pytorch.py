"""A PyTorch optimiser as a loop, and the number formats to which PyTorch code casts.

A loop is a generator that yields its model after each step.  ``optimiser_loop`` gets the workers' mean gradient from
``w``, whose "script" has prepared them all, puts it into ``.grad``, and calls ``step``.  ``casts_of_torch`` watches for
casts to a coarse format, since a comparison must allow for their rounding.
"""

import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.solvers._conformance.loops import Code, Tensors, Workers
from verify_rates.solvers._conformance.model import Layout

with later():
    import torch

_CASTS = {"bfloat16": "bfloat16", "half": "float16", "float": "float32"}  # a method of a tensor, and its format
_SPARE_SIZE = 4


class _Parameters(list["torch.Tensor"]):
    """A list of parameters that also gives them as a module does."""

    def __init__(self, named: dict[str, torch.Tensor]) -> None:
        super().__init__(named.values())
        self._named = named

    def parameters(self) -> Iterator[torch.Tensor]:
        return iter(self._named.values())

    def named_parameters(self) -> Iterator[tuple[str, torch.Tensor]]:
        return iter(self._named.items())


def optimiser_loop(make: Code, x0: np.ndarray, w: Workers) -> Iterator[Tensors]:
    """``make(parameters)`` gives an optimiser, or several optimisers and schedulers."""
    dtype = getattr(torch, w.script.dtype)
    named = {name: torch.nn.Parameter(torch.tensor(part, dtype=dtype)) for name, part in w.tensors(x0).items()}
    x = list(named.values())
    if w.script.model.layout is Layout.MATRIX_AND_SPARE:
        named["hidden.bias"] = torch.nn.Parameter(torch.zeros(_SPARE_SIZE, dtype=dtype))
    with _default_format(getattr(torch, w.script.array_dtype)):  # ASGD keeps its step size in it
        parts = _parts(make(_Parameters(dict(named))))
        while True:
            _switch(parts, "train")
            for parameter, gradient in zip(x, w.mean_grad(x), strict=True):
                if w.script.in_place and parameter.grad is not None:
                    parameter.grad.copy_(gradient)
                else:
                    parameter.grad = gradient
            for part in parts:
                part.step()
            _switch(parts, "eval")
            yield x


def _parts(returned: Code) -> Sequence[Code]:
    parts = returned if isinstance(returned, (tuple, list)) and returned else (returned,)
    for part in parts:
        if not hasattr(part, "step"):
            raise UsageError(
                f"the function returned {type(part).__name__}; it must return a PyTorch optimiser, or yield."
            )
    return parts


def _switch(parts: Sequence[Code], mode: str) -> None:
    """Schedule-free optimisers keep two points, and the mode says which one the parameters hold."""
    for part in parts:
        getattr(part, mode, lambda: None)()


@contextmanager
def _default_format(dtype: torch.dtype) -> Iterator[None]:
    usual = torch.get_default_dtype()
    torch.set_default_dtype(dtype)
    try:
        yield
    finally:
        torch.set_default_dtype(usual)


@contextmanager
def casts_of_torch(lifted: bool) -> Iterator[set[str]]:
    """Collect the formats below float64 that PyTorch is asked for.  If they are ``lifted``, it gives float64."""
    formats: set[str] = set()
    if "torch" not in sys.modules:
        yield formats
        return
    methods = {getattr(torch.Tensor, method): name for method, name in _CASTS.items()}
    names = {getattr(torch, name): name for name in _CASTS.values()}

    def noted(value: object) -> object:
        if not (isinstance(value, torch.dtype) and value in names):
            return value
        formats.add(names[value])
        return torch.float64 if lifted else value

    class Casts(torch.overrides.TorchFunctionMode):
        def __torch_function__(
            self,
            function: Callable[..., object],
            types: object,
            args: Sequence[torch.Tensor] = (),
            kwargs: Mapping[str, object] | None = None,
        ) -> object:
            if function in methods:
                formats.add(methods[function])
                if lifted:
                    return args[0].to(torch.float64, copy=True)  # the code may count on a cast's copy
            options = {name: noted(value) for name, value in (kwargs or {}).items()}
            is_cast = any(noted(value) is not value for value in (*args, *(kwargs or {}).values()))
            if is_cast and function is torch.Tensor.to:
                options["copy"] = True
            return function(*map(noted, args), **options)

    with _default_format(torch.float64 if lifted else torch.get_default_dtype()), Casts():
        yield formats

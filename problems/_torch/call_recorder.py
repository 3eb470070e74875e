"""What a pass does, as seen from the functions of PyTorch that it calls."""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext

from verify_rates._support.lazy_imports import later
from verify_rates.problems._torch.nested_tensors import tensors_in

with later():
    import torch

Listener = Callable[[object, Sequence[object], Mapping[str, object], object], None]


def watched(listener: Listener | None) -> AbstractContextManager[object]:
    """Within it, the listener hears of each call: the function, its two kinds of arguments, and its result."""
    return nullcontext() if listener is None else _mode()(listener)


@functools.cache
def _mode() -> Callable[[Listener], AbstractContextManager[object]]:
    class Mode(torch.overrides.TorchFunctionMode):  # it is defined late, since PyTorch is optional
        def __init__(self, listener: Listener) -> None:
            self.listener = listener

        def __torch_function__(
            self,
            func: Callable[..., object],
            types: object,
            args: Sequence[object] = (),
            kwargs: Mapping[str, object] | None = None,
        ) -> object:
            result = func(*args, **(kwargs or {}))
            self.listener(func, args, kwargs or {}, result)
            return result

    return Mode


class Memory:
    """Adds up the bytes of all results."""

    def __init__(self) -> None:
        self.bytes = 0

    def __call__(self, function: object, args: Sequence[object], named: Mapping[str, object], result: object) -> None:
        self.bytes += sum(tensor.numel() * tensor.element_size() for tensor in tensors_in(result))


class Divisors:
    """Notes by what each cross entropy divides: the targets that it does not ignore, with their class weights.

    Attributes
    ----------
    is_even : no target was ignored or weighted, so all rows count alike.
    """

    def __init__(self) -> None:
        self.found: list[float] = []
        self.is_even = True

    def __call__(self, function: object, args: Sequence[object], named: Mapping[str, object], result: object) -> None:
        if getattr(function, "__name__", "") not in ("cross_entropy", "nll_loss") or named.get("reduction") != "mean":
            return
        targets, weights = args[1], named["weight"]
        if not isinstance(targets, torch.Tensor) or targets.is_floating_point():
            return
        classes = targets.cpu().numpy()
        counted = classes[classes != named["ignore_index"]]
        self.is_even &= weights is None and counted.size == classes.size
        if isinstance(weights, torch.Tensor):
            self.found.append(float(weights.detach().cpu().double().numpy()[counted].sum()))
        else:
            self.found.append(counted.size)

    def count(self, rows: int) -> float:
        """The weight of the pass in a mean over several passes."""
        return self.found[0] if len(self.found) == 1 else rows

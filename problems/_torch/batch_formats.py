"""How a batch is handed to the module and to the loss.

A batch is (inputs..., targets), or a dict.  The signature of ``forward`` suggests a few forms, the likeliest first.
The first one on which the module runs is taken, and numbers keep their format unless it runs on no form with them.
"""

import math
from collections.abc import Iterator, Mapping
from typing import Literal, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates._support.signatures import signature_of
from verify_rates.errors import UsageError
from verify_rates.problems._data.idx import WHITE
from verify_rates.problems._torch.nested_tensors import mapped, tensors_in

with later():
    import torch
    from torch import nn

    from verify_rates.solvers._engine.torch_arrays import upload

LABELS = ("labels", "label", "targets", "target", "y")  # the first of these in a dict is its target
IN_ORDER = "*"  # stands for the name of an argument that is given by its position


class Call(NamedTuple):
    """The loss is ``loss(module(*inputs, **named), targets)``."""

    inputs: list[object]
    named: dict[str, object]
    targets: object


class Form(NamedTuple):
    """One way to hand a batch over.

    Attributes
    ----------
    passing : a tuple or a dict of inputs is "spread" over the arguments, or is one argument as a "whole".
        Or the module gets the "value" of a dict's only entry.
    left_out : the entries of a dict that nobody gets.
    labels_as : the argument of the module that gets the targets, if one does.
    input_format, target_format : to which floats are converted; None if they stay as they are.
    image_shape : in which the module gets an image of bytes, divided by 255.  Empty for any other input.
    """

    passing: Literal["spread", "whole", "value"] = "spread"
    left_out: tuple[str, ...] = ()
    labels_as: str = ""
    input_format: torch.dtype | None = None
    target_format: torch.dtype | None = None
    image_shape: tuple[int, ...] = ()

    def call(self, name: str, batch: object, device: torch.device) -> Call:
        inputs, targets = inputs_and_targets(name, batch)
        if self.image_shape:
            inputs = [_as_image(pixels, self.image_shape) for pixels in tensors_in(inputs)]
        inputs = [_moved(part, device, self.input_format) for part in inputs]
        targets = _moved(targets, device, self.target_format)
        named: dict[str, object] = {}
        last = inputs[-1]
        if isinstance(last, dict):
            entries = {key: part for key, part in last.items() if key not in self.left_out}
            named = entries if self.passing == "spread" else {}
            inputs[-1:] = {"spread": [], "whole": [entries], "value": [*entries.values()]}[self.passing]
        elif self.passing == "spread" and len(inputs) == 1 and isinstance(last, (tuple, list)):
            inputs = list(last)
        if self.labels_as == IN_ORDER:
            inputs.append(targets)
        elif self.labels_as and self.passing == "whole" and isinstance(batch, Mapping):
            entries[self.labels_as] = targets
        elif self.labels_as:
            named[self.labels_as] = targets
        return Call(inputs, named, targets)


def _as_image(pixels: torch.Tensor, shape: tuple[int, ...]) -> torch.Tensor:
    return pixels.reshape(len(pixels), *shape).float().div_(WHITE)


def _moved(nest: object, device: torch.device, dtype: torch.dtype | None) -> object:
    def moved(tensor: torch.Tensor) -> torch.Tensor:
        if dtype is not None and tensor.is_floating_point():
            tensor = tensor.to(dtype)
        return tensor if tensor.device == device else upload(tensor, device)

    return mapped(moved, nest)


def _label_in(names: Mapping[str, object] | list[str]) -> str:
    return next((name for name in LABELS if name in names), "")


def inputs_and_targets(name: str, batch: object) -> tuple[list[object], object]:
    """The targets of a dict without labels are None."""
    if isinstance(batch, (tuple, list)) and len(batch) > 1:
        return list(batch[:-1]), batch[-1]
    if not isinstance(batch, Mapping):
        raise UsageError(f"every item of {name} must be a pair (input, target), or a dict with the entry labels.")
    label = _label_in(batch)
    return [{key: part for key, part in batch.items() if key != label}], batch.get(label)


def forms_of_images(name: str, batch: object, module: nn.Module, has_loss: bool) -> Iterator[Form]:
    """Images of bytes have one channel, as torchvision gives them, or else are flat, or have no axis for it."""
    pixels, labels = tensors_in(batch)
    size = tuple(pixels.shape[1:])
    for shape in dict.fromkeys([(1, *size), (math.prod(size),), size]):
        forms = forms_of(name, [_as_image(pixels, shape), labels], module, has_loss)
        yield from (form._replace(image_shape=shape) for form in forms)


def forms_of(name: str, batch: object, module: nn.Module, has_loss: bool) -> Iterator[Form]:
    """Those that may fit.  Without a loss function, the module gets the targets and returns its own loss."""
    inputs, targets = inputs_and_targets(name, batch)
    if has_loss and targets is None and isinstance(batch, Mapping):
        raise UsageError(
            f"the rows of {name} have the entries {', '.join(map(str, batch))}, but no target; "
            "name it labels, or give loss=None if the module returns its own loss."
        )
    if targets is not None and not tensors_in(targets):
        raise UsageError(f"the targets of {name} must be tensors, arrays or numbers.")
    layouts = list(dict.fromkeys(_layouts(batch, inputs, _arguments(module), has_loss)))
    formats = [weight.dtype for weight in module.parameters() if weight.is_floating_point()]
    for of_targets in _conversions(targets, formats[-1]):
        for of_inputs in _conversions(inputs, formats[0]):
            yield from (form._replace(input_format=of_inputs, target_format=of_targets) for form in layouts)


def _conversions(nest: object, dtype: torch.dtype) -> list[torch.dtype | None]:
    differs = any(tensor.is_floating_point() and tensor.dtype != dtype for tensor in tensors_in(nest))
    return [None, dtype] if differs else [None]


def _arguments(module: nn.Module) -> list[str]:
    """The names that ``forward`` takes, and "**" if it takes any others."""
    parameters = signature_of(module.forward).parameters.values()
    return ["**" if one.kind is one.VAR_KEYWORD else one.name for one in parameters]


def _layouts(batch: object, inputs: list[object], arguments: list[str], has_loss: bool) -> Iterator[Form]:
    last = inputs[-1]
    if not isinstance(batch, Mapping):
        labels_as = "" if has_loss else _label_in(arguments) or IN_ORDER
        yield Form("spread", labels_as=labels_as)
        if isinstance(last, Mapping) and len(last) == 1:
            yield Form("value", labels_as=labels_as)
        if isinstance(last, (Mapping, tuple, list)):
            yield Form("whole", labels_as=labels_as)
        return
    assert isinstance(last, Mapping)
    label = _label_in(batch)
    free = [name for name in arguments if name not in last and (name == "labels" or not has_loss)]
    by_name = label and (label if label in arguments else _label_in(free))
    needed = "" if has_loss or not label else IN_ORDER
    texts = tuple(key for key in last if not tensors_in(last[key]) and key not in arguments)
    unknown = tuple(key for key in last if key not in arguments)
    if "**" in arguments:
        yield Form("spread", texts, by_name or label)
        yield Form("spread", texts, by_name)
    if len(unknown) < len(last):
        yield Form("spread", unknown, by_name or needed)
    if len(last) - len(texts) == 1:
        yield Form("value", texts, by_name or needed)
    yield Form("whole", labels_as=label)

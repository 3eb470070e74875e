"""A private copy of a module, with a loss and hooks that read the copy wherever the user's read the module.

``copy.deepcopy`` shares functions, and drops the hooks on gradients.  So a penalty on the weights would still read
the user's module, which never moves.  If any function names a part of the module, the functions are made anew, with
globals and closures of their own that hold the parts of the copy.
"""

import copy
import functools
import inspect
from collections.abc import Callable, Iterable
from types import CellType, FunctionType, MethodType
from typing import NamedTuple, cast

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.problems._torch.copied_values import CopiedValues, Table
from verify_rates.solvers._tracing.side_effects import _is_filled, _names, of_library, reached
from verify_rates.solvers._user_errors import called

with later():
    import torch
    from torch import nn

Loss = Callable[..., object] | None  # None if the module returns its own
Hook = Callable[["torch.Tensor"], "torch.Tensor | None"]


class Copy(NamedTuple):
    module: nn.Module
    loss: Loss
    hooks: list[list[Hook]]  # on the gradient of each trained weight
    values: CopiedValues
    is_read: bool  # whether the loss or a hook names the module, in any of its branches


def trained_weights(module: nn.Module) -> dict[str, nn.Parameter]:
    """Tied weights occur once."""
    return {name: weight for name, weight in module.named_parameters() if weight.requires_grad and weight.numel()}


def checked_module(module: object) -> nn.Module:
    """UsageError unless it is a module with weights that a run can train."""
    if not isinstance(module, nn.Module):
        found = "a class" if inspect.isclass(module) else f"a {type(module).__name__}"
        raise UsageError(f"the module must be an instance of torch.nn.Module, not {found}.")
    if any(map(nn.parameter.is_lazy, module.parameters())):
        raise UsageError("the module has lazy layers without weights; call it once on a batch first.")
    weights = trained_weights(module)
    if not weights:
        raise UsageError("the module has no weights to train: none of its parameters requires a gradient.")
    for name, weight in weights.items():
        if not weight.is_floating_point() or weight.is_meta or not weight.isfinite().all():
            raise UsageError("the module's weights must be finite real numbers.")
        if weight._post_accumulate_grad_hooks:
            raise UsageError(
                f"the weight {name} has a hook that runs after its gradient is accumulated, which a run cannot "
                "follow; remove it, or change the gradient with register_hook."
            )
    return module


def copy_of(module: nn.Module, loss: Loss) -> Copy:
    """Each layer keeps its mode."""
    hooks = [list((weight._backward_hooks or {}).values()) for weight in trained_weights(module).values()]
    copier = _Copier(module, [loss, hooks])
    copied = called("copying the module", copy.deepcopy, module, copier.memo)
    called("copying the loss, which reads the module,", copier.fill_twins)
    copier.give_twins_to(copied)
    rebound = functools.partial(called, "copying the loss, which reads the module,", copier.rebound)
    own_loss, own_hooks = rebound(loss), [list(map(rebound, of_weight)) for of_weight in hooks]
    return Copy(copied, own_loss, own_hooks, copier.values, bool(copier.twins) or copier.reads_module(loss))


def _tables_of_hooks(layer: nn.Module) -> list[dict[str, object]]:
    return [held for name, held in vars(layer).items() if name.endswith("_hooks") and isinstance(held, dict)]


def functions_of(layer: nn.Module) -> list[object]:
    """The hooks of a layer, and the functions that it has as attributes."""
    hooks = [hook for table in _tables_of_hooks(layer) for hook in table.values()]
    return [*hooks, *filter(inspect.isfunction, vars(layer).values())]


class _Copier:
    """``memo`` is that of ``copy.deepcopy``.  It maps each function to its twin before anything is copied."""

    def __init__(self, module: nn.Module, callers: list[object]) -> None:
        layers = list(module.modules())
        self.parts = {id(part) for part in (*layers, *module.parameters(), *module.buffers())}
        self.memo: dict[int, object] = {id(result): result.detach().clone() for result in _results(layers)}
        self.originals: list[object] = []  # they stay alive, so that no other object gets their id
        self.globals: dict[int, dict[str, object]] = {}
        self.cells: dict[int, CellType] = {}
        self.values = CopiedValues()
        slots = reached([callers, *map(functions_of, layers)])
        functions = list({id(slot.value): slot.value for slot in slots if type(slot.value) is FunctionType}.values())
        readers = [function for function in functions if self.reads_module(function)]
        # Functions that pass values to each other through a global must go on sharing it.
        others = [function for function in functions if not of_library(function.__code__.co_filename)]
        self.twins = {function: self._twin(function) for function in (*readers, *others)} if readers else {}
        self.memo |= {id(function): twin for function, twin in self.twins.items()}

    def reads_module(self, value: object) -> bool:
        return any(id(slot.value) in self.parts for slot in reached([value]))

    def _twin(self, function: FunctionType) -> FunctionType:
        names = self.globals.setdefault(id(function.__globals__), dict(function.__globals__))
        closure = tuple(self.cells.setdefault(id(cell), CellType()) for cell in function.__closure__ or ())
        return FunctionType(function.__code__, names, function.__name__, closure=closure)

    def fill_twins(self) -> None:
        for function, twin in self.twins.items():
            self._fill(function.__globals__, twin.__globals__, _names(function.__code__) & function.__globals__.keys())
            for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
                if _is_filled(cell):
                    self.cells[id(cell)].cell_contents = self.rebound(cell.cell_contents)
                    self.values.add_cell(name, cell, self.cells[id(cell)])
            twin.__defaults__ = self.rebound(function.__defaults__)
            twin.__kwdefaults__ = self.rebound(function.__kwdefaults__)
            self._fill(vars(function), vars(twin), vars(function))

    def give_twins_to(self, copied: nn.Module) -> None:
        """``copy.deepcopy`` does not look for a function in its memo."""
        for layer in copied.modules():
            for table in (vars(layer), *_tables_of_hooks(layer)):
                table.update({key: self.twins.get(one, one) for key, one in table.items() if inspect.isfunction(one)})

    def _fill[Key](self, theirs: Table[Key], ours: Table[Key], keys: Iterable[Key]) -> None:
        for key in keys:
            ours[key] = self.rebound(theirs[key])
            self.values.add_item(theirs, ours, key)

    def rebound[Value](self, value: Value) -> Value:
        """The value itself, unless it leads to the module."""
        if id(value) in self.memo:
            return cast(Value, self.memo[id(value)])
        if inspect.ismodule(value) or inspect.isclass(value) or not self.reads_module(value):
            return value
        self.originals.append(value)
        return cast(Value, self._remade(value))

    def _remade(self, value: object) -> object:
        """Only the way to the module is copied.  A trainer that holds it may also hold data and open files."""
        if isinstance(value, MethodType):
            return MethodType(self.rebound(value.__func__), self.rebound(value.__self__))
        if isinstance(value, functools.partial):
            bound = functools.partial(self.rebound(value.func), *self.rebound(value.args), **value.keywords)
            self._fill(value.keywords, bound.keywords, value.keywords)
            return bound
        if type(value) is tuple:
            return tuple(map(self.rebound, value))
        if not (isinstance(value, (list, dict)) or hasattr(value, "__dict__")):
            return copy.deepcopy(value, self.memo)
        remade = self.memo[id(value)] = copy.copy(value)
        if isinstance(remade, list):
            self._fill(cast(Table[int], value), remade, range(len(remade)))
        else:
            theirs, ours = (one if isinstance(one, dict) else vars(one) for one in (value, remade))
            self._fill(theirs, ours, theirs.keys() & ours.keys())
        return remade


def _results(layers: list[nn.Module]) -> list[torch.Tensor]:
    """What layers have kept of their last pass, such as a pruned weight.  PyTorch refuses to copy it."""
    kept = [value for layer in layers for value in vars(layer).values()]
    return [value for value in kept if isinstance(value, torch.Tensor) and not value.is_leaf]

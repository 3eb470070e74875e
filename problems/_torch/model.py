"""A private copy of a PyTorch module, as a function of one flat vector of its trained weights.

Nothing but that vector passes from one call to the next.  So all workers can use one copy, in turn.
"""

from __future__ import annotations

import copy
import inspect
import math
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

import numpy as np

from verify_rates._support.later import later
from verify_rates.errors import UsageError
from verify_rates.problems._torch.data import Batch, Samples
from verify_rates.solvers._own import called
from verify_rates.solvers._traced.outside import fingerprint

with later():
    import torch
    from torch import nn

LEAST_PASS = 32  # samples that a pass over all data takes at once, unless the batch is larger
WITHOUT_GRADIENTS = 8  # so many times more fit into memory if no gradient is needed
CALIBRATION = 1024  # samples of all clients together, at least, that give the running statistics
SEEDS = 2**32
_TURN = threading.RLock()  # PyTorch has one generator for all threads


class Model:
    """The module with its loss.  All methods but ``session`` must be called within a session."""

    def __init__(self, module: object, loss: Callable[..., object], batch: int) -> None:
        self.module = _copied(module)
        self.loss = loss
        self.batch = batch
        self.weights = _trained_weights(self.module)
        self.sizes = [weight.numel() for weight in self.weights]
        self.dtype = self.weights[0].dtype
        self.device = self.weights[0].device
        self.start = torch.cat([weight.detach().cpu().ravel() for weight in self.weights]).double().numpy()
        self.trained_layers = [layer for layer in self.module.modules() if layer.training]
        self.norms = [layer for layer in self.trained_layers if getattr(layer, "track_running_stats", False)]

    @contextmanager
    def session(self) -> Iterator[None]:
        """The user's random numbers go on afterwards as if nothing had been drawn."""
        is_cpu = self.device.type == "cpu"
        devices, kind = ([], "cuda") if is_cpu else ([self.device], self.device.type)
        with _TURN, torch.random.fork_rng(devices, device_type=kind), torch.enable_grad():
            yield

    def _pieces(self, vector: np.ndarray) -> list[torch.Tensor]:
        """Views of a vector in the shapes of the weights."""
        pieces = torch.from_numpy(vector).split(self.sizes)
        return [piece.view(weight.shape) for piece, weight in zip(pieces, self.weights, strict=True)]

    def load(self, x: np.ndarray) -> None:
        with torch.no_grad():
            for weight, piece in zip(self.weights, self._pieces(np.require(x, requirements=["C", "W"])), strict=True):
                weight.copy_(piece)

    def _set_mode(self, dropout: bool, batch_statistics: bool) -> None:
        for layer in self.trained_layers:
            vars(layer)["training"] = dropout  # a module's own assignment is slow
        for layer in self.norms:
            vars(layer)["training"] = batch_statistics

    def _take(self, samples: Samples, rows: np.ndarray, seed: int) -> Batch:
        torch.default_generator.manual_seed(seed)
        if self.device.type != "cpu":
            torch.manual_seed(seed)  # of all devices, which is slower
        return samples.take(rows, seed)

    def _loss_of(self, samples: Samples, rows: np.ndarray, seed: int = 0) -> torch.Tensor:
        batch = self._take(samples, rows, seed)
        outputs = called(f"the module, on {samples.name},", self.module, *batch.inputs, **batch.named)
        try:
            loss = called(f"the loss, on {samples.name},", self.loss, outputs, batch.targets)
        except UsageError:
            if not self._has_overflowed(outputs):  # some losses, such as BCELoss, refuse NaN
                raise
            return math.nan * torch.stack([weight.sum() for weight in self.weights]).sum()
        if not isinstance(loss, torch.Tensor) or loss.numel() != 1:
            found = f"the shape {tuple(loss.shape)}" if isinstance(loss, torch.Tensor) else f"a {type(loss).__name__}"
            raise UsageError(f"the loss must return a scalar tensor, the mean over the batch, but it returns {found}.")
        return loss

    def _has_overflowed(self, outputs: object) -> bool:
        tensors = [*self.weights, outputs] if isinstance(outputs, torch.Tensor) else self.weights
        return not all(tensor.isfinite().all() for tensor in tensors)

    def _gradients(self, loss: torch.Tensor) -> Sequence[torch.Tensor]:
        if not loss.requires_grad:
            raise UsageError("the loss has no gradient; compute it from the module's outputs, without detach or item.")
        gradients = called("the backward pass", torch.autograd.grad, loss, self.weights, materialize_grads=True)
        return [gradient.to_dense() for gradient in gradients]

    def drawn_gradient(self, samples: Samples, gen: np.random.Generator, out: np.ndarray) -> None:
        """Write the gradient of a batch.  It draws one number for each sample, and then one that seeds the dropout."""
        self._set_mode(dropout=True, batch_statistics=True)
        rows = (gen.random(self.batch) * samples.size).astype(np.int64)
        loss = self._loss_of(samples, rows, int(gen.random() * SEEDS))
        for piece, gradient in zip(self._pieces(out), self._gradients(loss), strict=True):
            piece.copy_(gradient)

    def _in_batches(self, samples: Samples, factor: int = 1) -> list[np.ndarray]:
        """All rows.  They are shuffled once, since batch norm must not see one class at a time."""
        rows = np.random.default_rng(0).permutation(samples.size)
        return np.array_split(rows, math.ceil(samples.size / (factor * max(self.batch, LEAST_PASS))))

    def _shares_of_loss(self, samples: Samples, factor: int = 1) -> Iterator[torch.Tensor]:
        for seed, rows in enumerate(self._in_batches(samples, factor)):
            enough = np.repeat(rows, 2) if len(rows) == 1 else rows  # batch norm refuses a single sample
            yield self._loss_of(samples, enough, seed) * (len(rows) / samples.size)

    def full_gradient(self, samples: Samples, out: np.ndarray) -> None:
        """Write the gradient of ``training_loss``."""
        self._set_mode(dropout=False, batch_statistics=True)
        out[:] = 0.0
        pieces = self._pieces(out)
        for share in self._shares_of_loss(samples):
            for piece, gradient in zip(pieces, self._gradients(share), strict=True):
                piece.add_(gradient.cpu())

    def training_loss(self, samples: Samples) -> float:
        """The mean loss of all samples, without dropout.  Batch norm uses the statistics of each batch."""
        with torch.no_grad():
            self._set_mode(dropout=False, batch_statistics=True)
            return sum(map(float, self._shares_of_loss(samples)))

    def held_out_loss(self, samples: Samples, clients: Sequence[Samples]) -> float:
        """The mean loss in evaluation mode."""
        with torch.no_grad():
            if self.norms:
                self._calibrate(clients)
            self._set_mode(dropout=False, batch_statistics=False)
            return sum(map(float, self._shares_of_loss(samples, WITHOUT_GRADIENTS)))

    def _calibrate(self, clients: Sequence[Samples]) -> None:
        """Set the running statistics to the mean of the clients' batch statistics at the present weights."""
        self._set_mode(dropout=False, batch_statistics=True)
        for layer in self.norms:
            for statistic in layer.buffers(recurse=False):
                statistic.zero_()
        rng = np.random.default_rng(0)
        size = max(self.batch, LEAST_PASS)
        turns = [*clients] * math.ceil(CALIBRATION / (size * len(clients)))
        for count, samples in enumerate(turns, start=1):
            for layer in self.norms:
                vars(layer)["momentum"] = 1 / count
            self._loss_of(samples, rng.integers(samples.size, size=size), count)

    def _constants(self) -> dict[str, torch.Tensor]:
        """The frozen weights, and all buffers but the running statistics."""
        changing = {*self.weights, *(buffer for layer in self.norms for buffer in layer.buffers(recurse=False))}
        named = [*self.module.named_parameters(), *self.module.named_buffers()]
        return {name: tensor for name, tensor in named if tensor not in changing}

    def try_out(self, samples: Samples) -> None:
        """Refuse a module or a loss whose runs would be wrong."""
        buffers = dict(self.module.named_buffers())
        before = {name: tensor.clone() for name, tensor in self._constants().items() if name in buffers}
        gradient = np.empty_like(self.start)
        self.drawn_gradient(samples, np.random.default_rng(0), gradient)
        if not np.isfinite(gradient).all():
            raise UsageError(f"the loss has no finite gradient on {samples.name}, at the module's own weights.")
        after = self._constants()
        for name in (name for name in before if not torch.equal(before[name].to_dense(), after[name].to_dense())):
            raise UsageError(
                f"the module changes its buffer {name} in training, but a run keeps only the weights; "
                "put that layer into evaluation mode."
            )
        self._set_mode(dropout=False, batch_statistics=True)
        rows = np.arange(max(self.batch, 2)) % samples.size
        with torch.no_grad():
            once, twice = (float(self._loss_of(samples, np.tile(rows, copies))) for copies in (1, 2))
        if once and math.isclose(twice, 2 * once, rel_tol=0.01):
            raise UsageError("the loss must be a mean over the batch, but it is a sum; use reduction='mean'.")

    def content(self, data: Sequence[Samples]) -> Iterator[object]:
        """The code, the settings, the fixed tensors and the data, for a digest."""
        is_layer = isinstance(self.loss, nn.Module)
        layers = [*self.module.modules(), *(self.loss.modules() if isinstance(self.loss, nn.Module) else ())]
        classes = dict.fromkeys(base for layer in layers for base in type(layer).__mro__)
        own = [cls for cls in classes if not cls.__module__.startswith(("torch.", "builtins"))]
        functions = [f for cls in own for _, f in sorted(vars(cls).items()) if inspect.isfunction(f)]
        functions += [f for layer in layers for f in vars(layer).values() if inspect.isfunction(f)]
        yield str(torch.__version__), self.dtype, self.device, self.batch
        yield fingerprint((functions, None if is_layer else self.loss))
        yield [(type(layer).__name__, layer in self.trained_layers, _settings(layer)) for layer in layers]
        yield from map(_as_array, self._constants().values())
        for samples in data:
            for rows in self._in_batches(samples, WITHOUT_GRADIENTS):
                yield from map(_as_array, self._take(samples, rows, 0).tensors)


def _settings(layer: nn.Module) -> list[tuple[str, object]]:
    """Its plain attributes, without those that we change."""
    plain = {name: value for name, value in vars(layer).items() if isinstance(value, (int, float, str))}
    return sorted((name, value) for name, value in plain.items() if name not in ("training", "momentum"))


def _as_array(tensor: torch.Tensor) -> np.ndarray:
    plain = tensor.detach().to_dense().cpu()
    return (plain.float() if plain.dtype == torch.bfloat16 else plain).numpy()  # NumPy has no bfloat16


def _copied(module: object) -> nn.Module:
    """In training mode.  Single layers that the user has put into evaluation mode stay there."""
    if not isinstance(module, nn.Module):
        found = "a class" if inspect.isclass(module) else f"a {type(module).__name__}"
        raise UsageError(f"the module must be an instance of torch.nn.Module, not {found}.")
    if any(map(nn.parameter.is_lazy, module.parameters())):
        raise UsageError("the module has lazy layers without weights; call it once on a batch first.")
    copied = called("copying the module", copy.deepcopy, module)
    return copied if copied.training else copied.train()


def _trained_weights(module: nn.Module) -> list[nn.Parameter]:
    """Tied weights occur once."""
    weights = [weight for weight in module.parameters() if weight.requires_grad and weight.numel()]
    if not weights:
        raise UsageError("the module has no weights to train: none of its parameters requires a gradient.")
    if not all(weight.is_floating_point() and not weight.is_meta and weight.isfinite().all() for weight in weights):
        raise UsageError("the module's weights must be finite real numbers.")
    return weights

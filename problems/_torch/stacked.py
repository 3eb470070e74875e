"""The minibatch gradients of many workers in one pass.  On a small model, PyTorch spends its time on calls.

``torch.vmap`` runs the module with each worker's weights on each worker's batch.  It is used only for a module that it
is seen to handle, and every other module takes the loop over the workers.
"""

from __future__ import annotations

import math
import warnings
from collections.abc import Sequence
from contextlib import suppress

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.problems._torch.copies import trained_weights
from verify_rates.problems._torch.data import Samples
from verify_rates.problems._torch.model import Model, loss_in
from verify_rates.problems._torch.nested_tensors import mapped, tensors_in
from verify_rates.problems._torch.random_state import SEEDS
from verify_rates.problems._torch.trial import agree, nearby

with later():
    import torch
    from torch import nn

FEWEST_WORKERS = 6  # that pay for the overhead of vmap
# A model with more weights, or with results too large for so many workers, spends its time on arithmetic.
MOST_WEIGHTS, MOST_WORKERS = 2**14, 64


def stacked_gradients(
    model: Model, clients: Sequence[Samples], points: np.ndarray, gens: Sequence[np.random.Generator], out: np.ndarray
) -> None:
    """Write what ``Model.drawn_gradient`` would for one batch of each client, at the points (1 or n, d)."""
    model.set_mode(dropout=True, batch_statistics=True)
    points = np.broadcast_to(points, out.shape)
    uniform = np.array([gen.random(model.batch + 1) for gen in gens])
    rows = [samples.drawn(own[:-1]) for samples, own in zip(clients, uniform, strict=True)]
    out[:] = math.nan
    for group in _groups(len(clients)):
        with suppress(Exception):  # the loop knows what to make of a failure
            out[group] = _one_pass(model, clients[group], points[group], rows[group])
    # A batch whose targets are all ignored has no finite loss, but the loop gives it the gradient 0.
    for i in np.flatnonzero(~np.isfinite(out).all(axis=1)).tolist():
        model.load(points[i])
        out[i] = 0.0
        model.add_gradient(model.loss_of(clients[i], rows[i], int(SEEDS * uniform[i, -1])), 1.0, out[i])


def _groups(n: int) -> list[slice]:
    count = math.ceil(n / MOST_WORKERS)
    return [slice(n * k // count, n * (k + 1) // count) for k in range(count)]


def _one_pass(model: Model, clients: Sequence[Samples], points: np.ndarray, rows: Sequence[np.ndarray]) -> np.ndarray:
    """Return the gradients, (n, d); NaN for a worker whose loss is not finite."""
    n, first = len(clients), clients[0]
    batches = [tensors_in(samples.take(own)) for samples, own in zip(clients, rows, strict=True)]
    weights = {
        name: torch.tensor(points[:, span].reshape(n, *like.shape), dtype=like.dtype, requires_grad=True)
        for (name, like), span in zip(trained_weights(model.module).items(), model.spans, strict=True)
    }

    def loss_of(own_weights: dict[str, torch.Tensor], *tensors: torch.Tensor) -> torch.Tensor:
        remaining = iter(tensors)
        call = first.form.call(first.name, mapped(lambda _: next(remaining), first.columns), model.device)
        outputs = torch.func.functional_call(model.module, own_weights, tuple(call.inputs), call.named)
        return loss_in(first.name, model.loss, outputs, call)

    losses = torch.vmap(loss_of)(weights, *map(torch.stack, zip(*batches, strict=True)))
    gradients = torch.autograd.grad(losses.sum(), list(weights.values()), materialize_grads=True)
    found = np.hstack([gradient.reshape(n, -1).numpy() for gradient in gradients])
    found[~losses.isfinite().numpy().ravel()] = math.nan
    return found


def may_stack(model: Model, clients: Sequence[Samples]) -> bool:
    """Whether one pass for many workers pays, and gives what the loop gives."""
    is_small = len(model.start) <= MOST_WEIGHTS and model.passes.capacity >= MOST_WORKERS
    if not is_small or len(clients) < FEWEST_WORKERS or model.device.type != "cpu":
        return False
    if model.passes.seeds_python or model.norms or any(model.hooks) or model.hides_weights:
        return False
    is_ragged = len({repr((one.form, mapped(_kind_of_row, one.columns))) for one in clients}) > 1
    if is_ragged or not all(map(_is_plain, model.module.modules())):
        return False
    return _agrees_with_loop(model, clients[:FEWEST_WORKERS])


def _kind_of_row(column: torch.Tensor) -> object:
    return column.shape[1:], column.dtype, column.device


def _is_plain(layer: nn.Module) -> bool:
    """A hook, or a layer that keeps its results, would hold tensors that are valid only inside vmap."""
    own = {name: value for name, value in vars(layer).items() if name not in ("_parameters", "_buffers")}
    has_hooks = any(value for name, value in own.items() if name.endswith("_hooks"))
    return not (has_hooks or tensors_in(own))


def _agrees_with_loop(model: Model, clients: Sequence[Samples]) -> bool:
    """vmap itself refuses a module that draws, as dropout does, or that branches on its data."""
    points = np.array([nearby(model, seed) for seed in range(len(clients))])
    rows = [one.drawn(np.random.default_rng(seed).random(model.batch)) for seed, one in enumerate(clients)]
    model.set_mode(dropout=True, batch_statistics=True)
    # A penalty may read the module's own weights, which this pass does not set.  With NaN, even a tiny one shows.
    model.load(np.full_like(points[0], math.nan))
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("error")  # such as that of an operation which vmap runs in a loop
            found = _one_pass(model, clients, points, rows)
    except Exception:  # a user's module may fail in any way under vmap
        found = np.full_like(points, math.nan)
    expected = np.empty_like(points)
    for seed, samples in enumerate(clients):
        model.load(points[seed])
        model.drawn_gradient(samples, np.random.default_rng(seed), 1, expected[seed])
    return bool(np.isfinite(found).all()) and agree(model, found, expected)

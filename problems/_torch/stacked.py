"""The gradients of many workers and seeds in one pass, and the losses of many models.

On a small model, PyTorch spends its time on calls.  ``torch.vmap`` runs the module with each worker's weights on each
worker's batch.  It is used only for a module that it is seen to handle, and every other module takes the plain loops.
"""

from __future__ import annotations

import math
import warnings
from collections.abc import Mapping, Sequence
from contextlib import suppress

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.problems._torch.batch_formats import Call
from verify_rates.problems._torch.call_recorder import Divisors, watched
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
MOST_MODELS = 32  # whose losses one pass computes
SHARE_OF_ROWS = 8  # that pass takes one in so many of the rows that fit into a plain one
PLAIN_EMBEDDING = {"padding_idx": None, "max_norm": None, "scale_grad_by_freq": False, "sparse": False}


def stacked_gradients(
    model: Model, clients: Sequence[Samples], points: np.ndarray, gens: Sequence[np.random.Generator], out: np.ndarray
) -> None:
    """Write what ``Model.drawn_gradient`` would into ``out``, (n, seeds, d), at the points (1 or n, seeds, d).

    ``gens`` has the generators of all seeds for the first client, then those for the second, and so on.
    """
    model.set_mode(dropout=True, batch_statistics=True)
    points = np.broadcast_to(points, out.shape)
    uniform = np.array([gen.random(model.batch + 1) for gen in gens]).reshape(*out.shape[:2], -1)
    rows = [samples.drawn(own[:, :-1]) for samples, own in zip(clients, uniform, strict=True)]
    out[:] = math.nan
    for group in _groups(len(clients), MOST_WORKERS):
        with suppress(Exception):  # the loop knows what to make of a failure
            out[group] = _one_pass(model, clients[group], points[group], rows[group])
    # A batch whose targets are all ignored has no finite loss, but the loop gives it the gradient 0.
    for i, k in np.argwhere(~np.isfinite(out).all(axis=2)).tolist():
        model.load(points[i, k])
        out[i, k] = 0.0
        model.add_gradient(model.loss_of(clients[i], rows[i][k], int(SEEDS * uniform[i, k, -1])), 1.0, out[i, k])


def _groups(n: int, most: int) -> list[slice]:
    count = math.ceil(n / most)
    return [slice(n * k // count, n * (k + 1) // count) for k in range(count)]


def _stacked_weights(model: Model, points: np.ndarray) -> list[torch.Tensor]:
    return [
        torch.tensor(points[..., span].reshape(-1, *like.shape), dtype=like.dtype, requires_grad=True)
        for like, span in zip(model.weights, model.spans, strict=True)
    ]


def _call_with(model: Model, weights: Sequence[torch.Tensor], call: Call) -> object:
    """Call the module with these tensors in place of its trained weights.

    Each layer is named once.  If PyTorch tied the weights itself, it would swap those of a layer with two names twice,
    and leave our tensors in it.
    """
    stand_ins = dict(zip(model.weights, weights, strict=True))
    by_name = {
        name: stand_ins[weight]
        for path, layer in model.module.named_modules()
        for name, weight in layer.named_parameters(path, recurse=False, remove_duplicate=False)
        if weight in stand_ins
    }
    return torch.func.functional_call(model.module, by_name, tuple(call.inputs), call.named, tie_weights=False)


def _one_pass(model: Model, clients: Sequence[Samples], points: np.ndarray, rows: Sequence[np.ndarray]) -> np.ndarray:
    """Return the gradients in the shape of the points; NaN where the loss is not finite."""
    first, weights = clients[0], _stacked_weights(model, points)
    taken = [tensors_in(samples.take(own.ravel())) for samples, own in zip(clients, rows, strict=True)]
    batches = (torch.cat(column).unflatten(0, (-1, model.batch)) for column in zip(*taken, strict=True))

    def loss_of(own_weights: list[torch.Tensor], *tensors: torch.Tensor) -> torch.Tensor:
        remaining = iter(tensors)
        call = first.form.call(first.name, mapped(lambda _: next(remaining), first.columns), model.device)
        outputs = _call_with(model, own_weights, call)
        return loss_in(first.name, model.loss, outputs, call)

    losses = torch.vmap(loss_of)(weights, *batches)
    gradients = torch.autograd.grad(losses.sum(), weights, materialize_grads=True)
    flat_gradients = np.hstack([gradient.reshape(len(losses), -1).numpy() for gradient in gradients])
    flat_gradients[~losses.isfinite().numpy().ravel()] = math.nan
    return flat_gradients.reshape(points.shape)


def stacked_losses(model: Model, samples: Samples, points: np.ndarray) -> np.ndarray:
    """Return ``Model.training_loss`` at each point.  It is not finite where only the plain loop can tell."""
    model.set_mode(dropout=False, batch_statistics=True)
    losses = np.full(len(points), math.nan)
    passes = samples.in_batches(model.batch * model.passes.capacity // SHARE_OF_ROWS)
    for group in _groups(len(points), MOST_MODELS):
        with suppress(Exception), torch.no_grad():  # the loop knows what to make of a failure
            weights = _stacked_weights(model, points[group])
            counted = [(*_losses_on(model, samples, rows, weights), weight) for rows, weight in passes]
            shares = np.array([count * weight for _, count, weight in counted])
            losses[group] = np.average([means for means, count, _ in counted if count], 0, shares[shares > 0])
    return losses


def _losses_on(
    model: Model, samples: Samples, rows: np.ndarray, weights: list[torch.Tensor]
) -> tuple[np.ndarray, float]:
    """Return the losses of all models on these rows, and the weight of that pass in a mean."""
    call, divisors = samples.form.call(samples.name, samples.take(rows), model.device), Divisors()

    def loss_of(own_weights: list[torch.Tensor]) -> torch.Tensor:
        with watched(divisors if model.passes.divides_inside else None):
            outputs = _call_with(model, own_weights, call)
        with watched(divisors):
            return loss_in(samples.name, model.loss, outputs, call)

    return torch.vmap(loss_of)(weights).double().numpy().ravel(), divisors.count(len(rows))


def may_stack(model: Model, clients: Sequence[Samples]) -> bool:
    """Whether one pass for many workers pays, and gives what the loop gives."""
    is_small = len(model.start) <= MOST_WEIGHTS and model.passes.capacity >= MOST_WORKERS
    if not is_small or model.device.type != "cpu":
        return False
    if model.passes.seeds_python or model.norms or any(model.hooks) or model.hides_weights:
        return False
    is_ragged = len({repr((one.form, mapped(_kind_of_row, one.columns))) for one in clients}) > 1
    if is_ragged or not all(map(_is_plain, model.module.modules())) or _treats_some_tokens_apart(model, clients[0]):
        return False
    return _agrees_with_loop(model, [clients[i % len(clients)] for i in range(FEWEST_WORKERS)])


def _kind_of_row(column: torch.Tensor) -> object:
    return column.shape[1:], column.dtype, column.device


def _is_plain(layer: nn.Module) -> bool:
    """A hook, or a layer that keeps its results, would hold tensors that are valid only inside vmap."""
    own = {name: value for name, value in vars(layer).items() if name not in ("_parameters", "_buffers")}
    has_hooks = any(value for name, value in own.items() if name.endswith("_hooks"))
    return not (has_hooks or tensors_in(own))


def _treats_some_tokens_apart(model: Model, samples: Samples) -> bool:
    """Whether a pass looks up an embedding with an option that acts only on some tokens, as ``padding_idx`` does.

    vmap joins the tables of all workers, and a trial on a few batches may meet no such token.
    """
    has_option: list[bool] = []

    def note(function: object, args: Sequence[object], named: Mapping[str, object], result: object) -> None:
        if getattr(function, "__name__", "") in ("embedding", "embedding_bag"):
            is_plain = all(named.get(option, ...) is default for option, default in PLAIN_EMBEDDING.items())
            has_option.append(not is_plain)

    model.set_mode(dropout=True, batch_statistics=True)
    with watched(note):
        model.loss_of(samples, samples.drawn(np.random.default_rng(0).random(model.batch)), 0)
    return any(has_option)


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
            stacked = _one_pass(model, clients, points, rows)
    except Exception:  # a user's module may fail in any way under vmap
        stacked = np.full_like(points, math.nan)
    expected = np.empty_like(points)
    for seed, samples in enumerate(clients):
        model.load(points[seed])
        model.drawn_gradient(samples, np.random.default_rng(seed), 1, expected[seed])
    return bool(np.isfinite(stacked).all()) and agree(model, stacked, expected)


def may_stack_losses(model: Model, samples: Samples) -> bool:
    """Whether one pass for many models gives what the loop gives."""
    if not (model.passes.stacks and model.passes.is_separable):
        return False
    points = np.array([nearby(model, seed) for seed in range(2)])
    model.load(np.full_like(points[0], math.nan))  # as for the gradients
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        stacked = stacked_losses(model, samples, points)
    expected = []
    for point in points:
        model.load(point)
        expected.append(model.training_loss(samples))
    return bool(np.isfinite(stacked).all()) and agree(model, stacked, np.array(expected))

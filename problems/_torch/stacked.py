"""The gradients of many models, each on a batch of its own, and the losses of many models.

On a small model, and on most models on a GPU, PyTorch spends its time on calls.  ``torch.vmap`` runs the module once,
with each model's weights on that model's batch.  It is used only for a module that it is seen to handle, and only where
``models_in_a_pass`` expects a gain.  Everything else takes a plain loop.
"""

import math
import warnings
import zlib
from collections.abc import Mapping, Sequence
from contextlib import nullcontext, suppress
from typing import NamedTuple, Self, cast

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.problems._torch.batch_formats import Call
from verify_rates.problems._torch.call_recorder import Divisors, empty_means_as_zero, watched
from verify_rates.problems._torch.data import Samples
from verify_rates.problems._torch.devices import Number, room_on, widest_float
from verify_rates.problems._torch.model import Model, loss_in
from verify_rates.problems._torch.nested_tensors import mapped, tensors_in
from verify_rates.problems._torch.pool import Pool, are_alike
from verify_rates.problems._torch.random_state import SEEDS, seed_torch
from verify_rates.problems._torch.trial import agree, nearby

with later():
    import torch
    from torch import nn

    from verify_rates.solvers._engine.torch_arrays import upload

FEWEST_WORKERS, FEWEST_ON_A_GPU = 6, 3  # that pay for the overhead of vmap
# On a CPU, a model with more weights, or with results too large for so many workers, spends its time on arithmetic.
MOST_WEIGHTS, MOST_WORKERS = 2**14, 64
BUSY_GPU = 2**27  # bytes of a pass's weights and results, from which on it keeps a GPU busy by itself
MOST_MODELS = 32  # whose losses one pass computes
SHARE_OF_ROWS = 8  # that pass takes one in so many of the rows that fit into a plain one
PLAIN_EMBEDDING = {"padding_idx": None, "max_norm": None, "scale_grad_by_freq": False, "sparse": False}


class Batches(NamedTuple):
    """Batch k has the first ``counts[k]`` of the ``rows[k]`` of client ``workers[k]``.  Its seed decides dropout."""

    workers: np.ndarray
    rows: np.ndarray
    counts: np.ndarray
    seeds: np.ndarray

    @classmethod
    def drawn(cls, pool: Pool, workers: np.ndarray, uniform: np.ndarray) -> Self:
        """Each has a number for each sample, and one as its seed, as in ``Model.drawn_gradient``."""
        rows = np.array([pool.clients[i].drawn(own) for i, own in zip(workers, uniform[:, :-1], strict=True)])
        return cls(workers, rows, np.full(len(rows), rows.shape[1]), (SEEDS * uniform[:, -1]).astype(np.int64))

    @classmethod
    def of_passes(cls, pool: Pool, workers: np.ndarray, rows: np.ndarray, counts: np.ndarray) -> Self:
        """These rows are numbered through all clients.  Their order is random, and so gives the seed."""
        own = rows - pool.firsts[workers, None]
        seeds = [zlib.crc32(row[:count].tobytes()) for row, count in zip(own, counts, strict=True)]
        return cls(workers, own, counts, np.array(seeds))

    def at(self, places: np.ndarray | slice) -> Batches:
        return Batches(*(column[places] for column in self))


def models_in_a_pass(model: Model) -> int:
    """Return how many may share a pass, or 0 where the loop is faster.  It depends on no clock and no free memory."""
    if model.device.type == "cpu":
        return MOST_WORKERS if len(model.start) <= MOST_WEIGHTS and model.passes.capacity >= MOST_WORKERS else 0
    size = model.passes.size + model.dtype.itemsize * len(model.start)
    return min(model.passes.capacity, room_on(model.device) // size) if size <= BUSY_GPU else 0


def gradients_on(model: Model, pool: Pool, points: torch.Tensor, batches: Batches) -> torch.Tensor:
    """Return the gradient at each of the points (B, d) on its batch.  That of an empty batch is 0."""
    model.set_mode(dropout=True, batch_statistics=True)
    out = _like(points) if batches.counts.all() else _like(points).zero_()
    is_left = batches.counts > 0
    for places in _shared_passes(model, batches.counts) if model.passes.stacks else ():
        with suppress(Exception):  # the loop knows what to make of a failure
            is_left[places] = _write_pass(model, pool, points, batches, places, out)
    for k in np.flatnonzero(is_left).tolist():
        worker, rows, count, seed = (column[k] for column in batches)
        model.load(points[k])
        model.write_gradient(model.loss_of(pool.clients[worker], model.enough(rows[:count]), int(seed)), out[k])
    return out


def _like(points: torch.Tensor) -> torch.Tensor:
    """Unlike PyTorch, NumPy asks for huge pages, which saves most page faults."""
    if not points.is_cpu:
        return points.new_empty(points.shape)
    return torch.from_numpy(np.empty(points.shape, points.numpy().dtype))


def _shared_passes(model: Model, counts: np.ndarray) -> list[np.ndarray]:
    """The batches of one pass are equally long."""
    fewest, most = FEWEST_WORKERS if model.device.type == "cpu" else FEWEST_ON_A_GPU, models_in_a_pass(model)
    alike = [np.flatnonzero(counts == count) for count in set(counts.tolist()) - {0}]
    return [places[part] for places in alike if len(places) >= fewest for part in _groups(len(places), most)]


def _write_pass(
    model: Model, pool: Pool, points: torch.Tensor, batches: Batches, places: np.ndarray, out: torch.Tensor
) -> np.ndarray | bool:
    """Write the gradients at these places, and return which of them the loop must take again."""
    if places[-1] - places[0] == len(places) - 1:
        span = slice(places[0], places[-1] + 1)
        found = _one_pass(model, pool, points[span], batches.at(span), out[span])
    else:
        index = upload(places, points.device)
        found = _one_pass(model, pool, points.index_select(0, index), batches.at(places))
        out.index_copy_(0, index, found)
    # A batch whose targets are all ignored gets NaN here, but 0 in the loop.  A GPU would have to wait for this test.
    return found.is_cpu and ~np.isfinite(found.numpy()).all(axis=1)


def _groups(n: int, most: int) -> list[slice]:
    count = math.ceil(n / most)
    return [slice(n * k // count, n * (k + 1) // count) for k in range(count)]


def _stacked_weights(model: Model, points: torch.Tensor) -> list[torch.Tensor]:
    pieces = points.detach().split([weight.numel() for weight in model.weights], dim=1)
    pairs = zip(pieces, model.weights, strict=True)
    return [piece.view(len(points), *like.shape).to(like.dtype).requires_grad_() for piece, like in pairs]


def _call_with(model: Model, weights: Sequence[torch.Tensor], call: Call) -> object:
    """Call the module with these tensors in place of its trained weights.

    Each layer is named once.  If PyTorch tied the weights itself, it would swap those of a layer with two names twice,
    and leave our tensors in it.  Batch norm keeps no running statistics here, since a measure computes them anew.
    """
    stand_ins: dict[torch.Tensor, torch.Tensor | None] = dict(zip(model.weights, weights, strict=True))
    stand_ins |= dict.fromkeys(buffer for layer in model.norms for buffer in layer.buffers(recurse=False))
    by_name = {
        name: stand_ins[tensor]
        for path, layer in model.module.named_modules()
        for named in (layer.named_parameters, layer.named_buffers)
        for name, tensor in named(path, recurse=False, remove_duplicate=False)
        if tensor in stand_ins
    }
    tensors = cast("dict[str, torch.Tensor]", by_name)  # it takes None too
    return torch.func.functional_call(model.module, tensors, tuple(call.inputs), call.named, tie_weights=False)


def _one_pass(
    model: Model, pool: Pool, points: torch.Tensor, batches: Batches, out: torch.Tensor | None = None
) -> torch.Tensor:
    """Return the gradients on batches of one length."""
    first, weights = pool.clients[0], _stacked_weights(model, points)
    rows = batches.rows[:, model.enough(np.arange(batches.counts[0]))]
    columns = [upload(column, model.device) for column in pool.take(batches.workers, rows)]
    guard = nullcontext if points.is_cpu else empty_means_as_zero

    def loss_of(own_weights: list[torch.Tensor], *tensors: torch.Tensor) -> torch.Tensor:
        remaining = iter(tensors)
        call = first.form.call(first.name, mapped(lambda _: next(remaining), first.columns), model.device)
        with guard() if model.passes.divides_inside else nullcontext():
            outputs = _call_with(model, own_weights, call)
        with guard():
            return loss_in(first.name, model.loss, outputs, call)

    if model.passes.draws:
        seed_torch(zlib.crc32(batches.seeds.tobytes()), model.device)
    losses = torch.vmap(loss_of, randomness="different" if model.passes.draws else "error")(weights, *columns)
    factors = 1 + 0 * losses.detach()  # a loss that is not finite shall spoil its gradient
    gradients = torch.autograd.grad(losses, weights, factors, materialize_grads=True)
    out = torch.empty_like(points) if out is None else out
    return torch.cat([gradient.reshape(len(points), -1) for gradient in gradients], dim=1, out=out)


def stacked_losses(model: Model, samples: Samples, points: torch.Tensor) -> torch.Tensor:
    """Return ``Model.training_loss`` at each point."""
    model.set_mode(dropout=False, batch_statistics=True)
    losses = points.new_empty(len(points), dtype=widest_float(points.device))
    for group in _groups(len(points), MOST_MODELS):
        try:
            with torch.no_grad():
                losses[group] = _mean_losses(model, samples, points[group])
        except Exception:  # the loop knows what to make of a failure
            for loss, point in zip(losses[group], points[group], strict=True):
                model.load(point)
                loss.fill_(model.training_loss(samples))
    return losses


def _mean_losses(model: Model, samples: Samples, points: torch.Tensor) -> torch.Tensor:
    weights = _stacked_weights(model, points)
    total = points.new_zeros(len(points), dtype=widest_float(points.device))
    shares = total.new_zeros(())
    for rows, weight in samples.in_batches(_rows_of_a_pass(model)):
        means, count = _losses_on(model, samples, rows, weights)
        share = total.new_zeros(()).add_(count, alpha=weight)  # 0 if all targets are ignored, and the means are NaN
        total += (share * means.to(total.dtype)).where(share > 0, 0.0)
        shares += share
    return total / shares


def _rows_of_a_pass(model: Model) -> int:
    return max(model.batch, model.batch * model.passes.capacity // SHARE_OF_ROWS)


def pays_to_stack_losses(model: Model, sets: Sequence[Samples]) -> bool:
    rows = min(_rows_of_a_pass(model), max(samples.size for samples in sets))
    return model.passes.stacks and model.passes.size * rows <= BUSY_GPU * model.batch


def _losses_on(
    model: Model, samples: Samples, rows: np.ndarray, weights: list[torch.Tensor]
) -> tuple[torch.Tensor, Number]:
    """Return the losses of all models on these rows, and the weight of that pass in a mean."""
    call, divisors = samples.form.call(samples.name, samples.take(rows), model.device), Divisors()

    def loss_of(own_weights: list[torch.Tensor]) -> torch.Tensor:
        with watched(divisors if model.passes.divides_inside else None):
            outputs = _call_with(model, own_weights, call)
        with watched(divisors):
            return loss_in(samples.name, model.loss, outputs, call)

    return torch.vmap(loss_of)(weights).ravel(), divisors.count(len(rows))


# --- the trials ---


def try_stacking(model: Model, clients: Sequence[Samples]) -> None:
    """Note in the model's passes whether one pass for many workers pays, and gives what the loop gives."""
    if models_in_a_pass(model) < FEWEST_ON_A_GPU or model.passes.seeds_python or any(model.hooks):
        return
    if model.hides_weights or not are_alike(clients) or not all(map(_is_plain, model.module.modules())):
        return
    if _treats_some_tokens_apart(model, clients[0]):
        return
    pool = Pool([clients[i % len(clients)] for i in range(min(FEWEST_WORKERS, models_in_a_pass(model)))])
    plain = model.passes
    if _agrees_with_loop(model, pool, dropout=True):
        model.passes = plain._replace(stacks=True)
    # vmap draws other masks than the loop.  On a CPU the gain is too small to give up the numbers of a single run.
    elif model.device.type != "cpu" and _draws(model, clients[0]) and _agrees_with_loop(model, pool, dropout=False):
        model.passes = plain._replace(stacks=True, draws=True)
        if not np.isfinite(_tried_pass(model, pool, dropout=True)[-1]).all():
            model.passes = plain


def _draws(model: Model, samples: Samples) -> bool:
    """Whether the seed changes the loss in training."""
    model.load(nearby(model))
    model.set_mode(dropout=True, batch_statistics=True)
    rows = samples.drawn(np.random.default_rng(0).random(model.batch))
    return len({model.loss_of(samples, rows, seed).item() for seed in range(2)}) > 1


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


def _tried_pass(model: Model, pool: Pool, *, dropout: bool) -> tuple[torch.Tensor, Batches, np.ndarray]:
    """Return a point and a batch for each client, and their gradients from one pass; NaN if it fails."""
    workers = np.arange(len(pool.clients))
    points = upload(np.array([nearby(model, seed) for seed in range(len(workers))]), model.device)
    uniform = np.array([np.random.default_rng(seed).random(model.batch + 1) for seed in workers])
    batches = Batches.drawn(pool, workers, uniform)
    model.set_mode(dropout=dropout, batch_statistics=True)
    # A penalty may read the module's own weights, which this pass does not set.  With NaN, even a tiny one shows.
    model.load(torch.full_like(points[0], math.nan))
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("error")  # such as that of an operation which vmap runs in a loop
            return points, batches, _one_pass(model, pool, points, batches).numpy(force=True)
    except Exception:  # a user's module may fail in any way under vmap
        return points, batches, np.full(points.shape, math.nan)


def _agrees_with_loop(model: Model, pool: Pool, *, dropout: bool) -> bool:
    """vmap itself refuses a module that draws, as dropout does, or that branches on its data."""
    points, batches, stacked = _tried_pass(model, pool, dropout=dropout)
    expected = np.empty_like(stacked)
    for samples, point, rows, out in zip(pool.clients, points, batches.rows, expected, strict=True):
        model.load(point)
        model.add_gradient(model.loss_of(samples, rows, seed=0), 1.0, out, is_first=True)
    return bool(np.isfinite(stacked).all()) and agree(model, stacked, expected)


def may_stack_losses(model: Model, samples: Samples) -> bool:
    """Whether one pass for many models gives what the loop gives."""
    if not (model.passes.stacks and model.passes.is_separable) or model.norms:
        return False
    points = np.array([nearby(model, seed) for seed in range(2)])
    model.load(np.full_like(points[0], math.nan))  # as for the gradients
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        stacked = stacked_losses(model, samples, upload(points, model.device)).numpy(force=True)
    expected = []
    for point in points:
        model.load(point)
        expected.append(float(model.training_loss(samples)))
    return bool(np.isfinite(stacked).all()) and agree(model, stacked, np.array(expected))

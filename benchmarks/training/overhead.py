"""CPU time and peak memory of a whole training step, on two ranks over the loopback interface."""

from __future__ import annotations

import math
import resource
import time
from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from statistics import median

import torch
import torch.distributed as dist
from processes import on_ranks
from torch import nn

import verify_rates as vr

RANKS, BATCH, LEARNING_RATE, TAU, SHARE = 2, 64, 0.1, 8, 0.01
WARM_STEPS, TIMED_STEPS = 10, 12  # the queue is full before the clock starts
LOOPS = {2048: 3 * ["ddp", "by hand", "dd_ef_sgd"], 6816: ["ddp", "dd_ef_sgd"]}  # by width: 5.3M and 50M weights


def hand_written_step(model: nn.Module) -> Callable[[], None]:
    """Delayed top-k with error feedback, from torch.topk and all_gather."""
    tensors, queue = list(model.parameters()), deque()
    x = nn.utils.parameters_to_vector(tensors).detach()
    nn.utils.vector_to_parameters(x, tensors)
    error = torch.zeros_like(x)

    def step() -> None:
        for piece, tensor in zip(error.split([tensor.numel() for tensor in tensors]), tensors, strict=True):
            piece.add_(tensor.grad.flatten())
        indices = error.abs().topk(math.ceil(SHARE * len(x)), sorted=False).indices
        message = torch.stack([indices.int(), error[indices].view(torch.int32)])
        error[indices] = 0
        messages = [torch.empty_like(message) for _ in range(RANKS)]
        queue.append((dist.all_gather(messages, message, async_op=True), messages))
        if len(queue) > TAU:
            work, messages = queue.popleft()
            work.wait()
            for indices, values in messages:
                x.index_add_(0, indices, values.view(torch.float32), alpha=-LEARNING_RATE / RANKS)

    return step


def peak_mib() -> float:
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024


def train(loop: str, width: int) -> dict[str, float]:
    """The CPU time counts all threads.  The memory is the rise of the peak, and includes the model."""
    peak_before = peak_mib()
    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(512, width), nn.ReLU(), nn.Linear(width, width), nn.ReLU(), nn.Linear(width, 10))
    torch.manual_seed(1 + dist.get_rank())
    if loop == "ddp":
        model = nn.parallel.DistributedDataParallel(model)
        step, finish = torch.optim.SGD(model.parameters(), LEARNING_RATE).step, dist.barrier
    elif loop == "by hand":
        step, finish = hand_written_step(model), dist.barrier
    else:
        hyper = {"lr": LEARNING_RATE, "tau": TAU}
        optimizer = vr.torch_optimizer(loop, model.parameters(), hyper, compressor=f"topk:{SHARE:.0%}")
        step, finish = optimizer.step, optimizer.finish
    clock = []
    for inputs in torch.randn(WARM_STEPS + TIMED_STEPS, BATCH, 512):
        model.zero_grad()
        loss = nn.functional.cross_entropy(model(inputs), inputs[:, :10].argmax(1))
        loss.backward()
        step()
        clock.append(time.process_time())
    finish()
    return {
        "weights": sum(tensor.numel() for tensor in model.parameters()),
        "cpu_seconds": (clock[-1] - clock[WARM_STEPS - 1]) / TIMED_STEPS,
        "peak_mib": peak_mib() - peak_before,
        "last_loss": loss.item(),
    }


def measure() -> Iterator[dict[str, object]]:
    """Medians over ranks and repeats.  The loops take turns, so that a change of the load meets them all."""
    for width, loops in LOOPS.items():
        runs = {loop: [] for loop in loops}
        for loop in loops:
            runs[loop] += on_ranks(partial(train, loop, width), RANKS)
        for loop, rows in runs.items():
            yield {"loop": loop} | {key: median(row[key] for row in rows) for key in rows[0]}

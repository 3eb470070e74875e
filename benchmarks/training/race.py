"""Train with each entrant's tuned settings over the slow network, and record the held-out loss against the clock."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator
from functools import partial

import numpy as np
import torch
import torch.distributed as dist
from adam_steps import BETA_1, BETA_2, EPS
from network import slow_network
from processes import common_start, on_ranks, sleep_until
from results import Row, read_rows
from task import BATCH, COMPUTE, ENTRANTS, HOSTS, LINK, TARGET, digits, new_model
from torch import Tensor, nn
from torch.distributed.algorithms.ddp_comm_hooks.powerSGD_hook import PowerSGDState, powerSGD_hook
from torch.distributed.algorithms.model_averaging.averagers import PeriodicModelAverager
from torch.distributed.optim import PostLocalSGDOptimizer

import verify_rates as vr
from verify_rates.theory._quadratic.prediction.curve import STAYS, arrival

RUN_LENGTH = 1.5  # times the steps that compare expects
FIRST_SEED = 2000  # of PyTorch's generator, which the tuning does not draw its batches from

Trainer = tuple[nn.Module, torch.optim.Optimizer, Callable[[], object]]  # the last ends the run


def our_trainer(model: nn.Module, tuning: Row) -> Trainer:
    entrant = ENTRANTS[tuning["entrant"]]
    hyper = tuning["settings"] | {"lr": tuning["lr"]}
    compressor = hyper.pop("compressor", None)
    optimizer = vr.torch_optimizer(entrant.method, model.parameters(), hyper, compressor=compressor)
    return model, optimizer, optimizer.finish


def pytorch_trainer(model: nn.Module, tuning: Row) -> Trainer:
    settings = tuning["settings"]
    adam = torch.optim.Adam(model.parameters(), tuning["lr"], (BETA_1, BETA_2), EPS)
    if H := settings.get("H"):
        averager = PeriodicModelAverager(period=H, warmup_steps=H - 1)  # the first average follows step H
        return model, PostLocalSGDOptimizer(adam, averager), dist.barrier
    ddp = nn.parallel.DistributedDataParallel(model, init_sync=False)
    if rank := settings.get("rank"):
        # Step 2 is the earliest start that the hook allows.
        state = PowerSGDState(None, int(rank), start_powerSGD_iter=2, min_compression_rate=1)
        ddp.register_comm_hook(state, powerSGD_hook)
    return ddp, adam, dist.barrier


@torch.no_grad()
def held_out_loss(weights: Tensor, pixels: Tensor, labels: Tensor) -> float:
    model = new_model()
    nn.utils.vector_to_parameters(weights, model.parameters())
    return nn.functional.cross_entropy(model(pixels), labels).item()


def train(tuning: Row, data: list[tuple[Tensor, Tensor]], seed: int) -> list[tuple[int, float, float]]:
    """Steps, seconds and loss after each round, when all ranks have the same model.  Evaluation is off the clock."""
    pixels, labels = data[dist.get_rank()]
    trainer = our_trainer if ENTRANTS[tuning["entrant"]].collective == "direct" else pytorch_trainer
    model, optimizer, finish = trainer(new_model(), tuning)
    torch.manual_seed(FIRST_SEED + HOSTS * seed + dist.get_rank())
    snapshots = [(0, 0.0, nn.utils.parameters_to_vector(model.parameters()).detach())]
    start = common_start()
    for step in range(1, math.ceil(RUN_LENGTH * tuning["steps"]) + 1):
        end_of_compute = time.monotonic() + tuning["batches"] * COMPUTE
        samples = torch.randint(len(labels), (tuning["batches"] * BATCH,))
        optimizer.zero_grad()
        loss = nn.functional.cross_entropy(model(pixels[samples]), labels[samples])
        sleep_until(end_of_compute)  # before the backward pass, in which DDP already sends
        loss.backward()
        optimizer.step()
        if step % tuning["settings"].get("H", 1) == 0:
            weights = nn.utils.parameters_to_vector(model.parameters()).detach()
            snapshots.append((step, time.monotonic() - start, weights))
    finish()
    return [(step, seconds, held_out_loss(weights, *data[-1])) for step, seconds, weights in snapshots]


def time_to_target(steps: np.ndarray, seconds: np.ndarray, losses: np.ndarray) -> Row:
    """By the rule of compare: the mean loss reaches the target, and on average stays there for half as long again."""
    # A run that ends before that is taken to keep its last loss.
    crossing = arrival(np.append(steps, STAYS * steps[-1]), np.append(losses, losses[-1]), TARGET)
    if math.isinf(crossing):
        return {"steps": None, "seconds": None}
    record = np.searchsorted(steps, crossing)
    return {"steps": int(steps[record]), "seconds": seconds[record]}


def measure() -> Iterator[Row]:
    data = digits()
    with slow_network(HOSTS, LINK) as network:
        for tuning in read_rows("tuning"):
            seeds = range(ENTRANTS[tuning["entrant"]].seeds)
            runs = np.array([on_ranks(partial(train, tuning, data, seed), HOSTS, network.host) for seed in seeds])
            steps, seconds, losses = runs.mean(axis=1).transpose(2, 0, 1)  # each by seed and round
            outcome = time_to_target(steps[0], seconds.mean(axis=0), losses.mean(axis=0))
            curves = {"clock": seconds.round(3).tolist(), "losses": losses.round(4).tolist()}
            yield {"entrant": tuning["entrant"]} | outcome | curves

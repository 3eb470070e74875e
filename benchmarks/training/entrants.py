"""The ways to train, and the loop that both the tuning and the race run."""

from collections.abc import Callable, Sequence
from contextlib import nullcontext
from typing import NamedTuple

import numpy as np
import torch
import torch.distributed as dist
from task import BUDGET, HOSTS, WARM_UP, Transformer, draw_batch, read_text
from torch import Tensor, nn
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook
from torch.distributed.algorithms.model_averaging.averagers import PeriodicModelAverager
from torch.distributed.optim import PostLocalSGDOptimizer

import verify_rates as vr

PLAN, PERIODIC, DDP = "the line that plan prints", "PyTorch's periodic averaging", "PyTorch's DDP, 16-bit hook"
ALONE, FREE_DDP = "one worker alone", "DDP on a free link"  # yardsticks, which do not use the slow link
ENTRANTS = (PLAN, PERIODIC, DDP, ALONE, FREE_DDP)
BETAS = (0.9, 0.95)  # as in diloco


class Setting(NamedTuple):
    entrant: str
    lr: float
    round_seconds: float  # the price of a round
    H: int = 1  # steps of a round
    batches: int = 1  # of a step
    line: str = ""  # as plan prints it

    @property
    def ranks(self) -> int:
        return 1 if self.entrant == ALONE else HOSTS


def adam(model: nn.Module, lr: float) -> torch.optim.Optimizer:
    return torch.optim.Adam(model.parameters(), lr, BETAS, fused=True)


def prepare(model: nn.Module, setting: Setting) -> tuple[nn.Module, torch.optim.Optimizer, Callable[[], object]]:
    """Return the module to call, its optimiser, and what ends the run."""
    if setting.entrant == PLAN:
        optimizer = eval(setting.line, {"vr": vr, "torch": torch, "model": model, "lr": setting.lr})
        return model, optimizer, optimizer.finish
    if setting.entrant == PERIODIC:
        averager = PeriodicModelAverager(setting.H, warmup_steps=setting.H - 1)  # the first average follows step H
        return model, PostLocalSGDOptimizer(adam(model, setting.lr), averager), dist.barrier
    if setting.entrant == ALONE:
        return model, adam(model, setting.lr), dist.barrier
    ddp = nn.parallel.DistributedDataParallel(model)
    if setting.entrant == DDP:
        ddp.register_comm_hook(None, fp16_compress_hook)
    return ddp, adam(model, setting.lr), dist.barrier


class Run:
    """One rank's training."""

    def __init__(self, setting: Setting, seed: int) -> None:
        torch.manual_seed(seed)
        self.setting = setting
        self.model, self.optimizer, self.finish = prepare(Transformer(), setting)
        torch.manual_seed(1000 + HOSTS * seed + dist.get_rank())
        self.warm_up_steps = WARM_UP * setting.H * BUDGET / setting.round_seconds
        self.steps = 0
        self.snapshots = {0: self._weights()}  # by the steps

    def take_steps(self, count: int) -> None:
        """Then keep a snapshot of the weights."""
        for _ in range(count):
            self._take_step()
        self.snapshots[self.steps] = self._weights()

    def _take_step(self) -> None:
        self.steps += 1
        self.optimizer.param_groups[0]["lr"] = self.setting.lr * min(1, self.steps / self.warm_up_steps)
        self.optimizer.zero_grad()
        for left in reversed(range(self.setting.batches)):
            with self.model.no_sync() if left else nullcontext():
                (self.model(draw_batch(dist.get_rank())) / self.setting.batches).backward()
        self.optimizer.step()

    def _weights(self) -> Tensor:
        return nn.utils.parameters_to_vector(self.model.parameters()).detach()

    def losses_at(self, times: Sequence[float], clock: Sequence[float]) -> list[float]:
        """Interpolate the loss between the snapshots around each time.  ``clock`` has the seconds of each."""
        later, steps = np.searchsorted(clock, times), list(self.snapshots)
        places = np.union1d(later - 1, later)
        losses = [held_out_loss(self._mean_weights(steps[k])) for k in places]
        return np.interp(times, np.take(clock, places), losses).tolist()

    def _mean_weights(self, step: int) -> Tensor:
        are_equal = self.setting.entrant != PLAN and step % self.setting.H == 0
        return self.snapshots[step] if are_equal else mean_over_ranks(self.snapshots[step])


def mean_over_ranks(values: Tensor) -> Tensor:
    total = values.clone()
    dist.all_reduce(total)
    return total / dist.get_world_size()


@torch.no_grad()
def held_out_loss(weights: Tensor) -> float:
    """On this rank's part of the held-out text."""
    model = Transformer()
    nn.utils.vector_to_parameters(weights, model.parameters())
    _, held_out = read_text()
    return model(held_out[dist.get_rank() :: dist.get_world_size()]).item()

"""Tune every entrant for the least held-out loss at the end of the budget.

The runs are those of the race, but on the loopback interface.  Their clock is the price of a round at the CPU time of
a batch, so only that needs an idle machine.  All entrants get the same search, on one seed that the race does not use.
"""

import math
import time
from collections.abc import Iterator
from functools import partial
from typing import NamedTuple

import numpy as np
from entrants import ALONE, DDP, ENTRANTS, FREE_DDP, PERIODIC, PLAN, Run, Setting, adam
from processes import on_ranks
from results import Row
from task import (
    ACCUMULATIONS,
    BUDGET,
    HOSTS,
    LEARNING_RATES,
    LINK,
    PERIODS,
    TUNING_SEED,
    WEIGHTS,
    Transformer,
    draw_batch,
)

import verify_rates as vr

TCP_PAYLOAD = 1448 / 1514  # of an Ethernet frame
NETWORK = {"n": HOSTS, "latency": LINK.latency, "bandwidth": TCP_PAYLOAD * LINK.bandwidth}
TIMED_STEPS = 200
STRIDE = 16  # steps that count as a round of a yardstick; a snapshot after each step would slow it


class CpuSeconds(NamedTuple):
    gradient: float
    update: float


def time_batch() -> CpuSeconds:
    model = Transformer()
    optimizer = adam(model, LEARNING_RATES[0])
    seconds = []
    for _ in range(TIMED_STEPS):
        start = time.process_time()
        optimizer.zero_grad()
        model(draw_batch(0)).backward()
        middle = time.process_time()
        optimizer.step()
        seconds.append((middle - start, time.process_time() - middle))
    return CpuSeconds(*np.median(seconds, axis=0).round(4).tolist())


def candidates(entrant: str, cpu: CpuSeconds) -> list[Setting]:
    """Return the entrant's settings, with the learning rate left at 0."""

    def on_gloo(compute: float, dtype: str) -> float:
        size = f"{WEIGHTS}:{dtype}"
        return vr.timeline("gd", compute=compute, size=size, collective="gloo", **NETWORK).seconds_per_step

    if entrant == DDP:
        return [Setting(DDP, 0, on_gloo(B * cpu.gradient + cpu.update, "fp16"), batches=B) for B in ACCUMULATIONS]
    if entrant == PERIODIC:
        return [Setting(PERIODIC, 0, on_gloo(H * sum(cpu), "fp32"), H) for H in PERIODS]
    if entrant == ALONE:
        return [Setting(ALONE, 0, STRIDE * sum(cpu), STRIDE)]
    if entrant == FREE_DDP:  # with no wait to save, a long accumulation only loses steps
        return [Setting(FREE_DDP, 0, STRIDE * (B * cpu.gradient + cpu.update), STRIDE, B) for B in ACCUMULATIONS[:3]]
    plan = vr.plan(compute=sum(cpu), size=f"{WEIGHTS}:fp32", **NETWORK)
    advice = plan.utilisation.advice
    return [Setting(PLAN, 0, advice.seconds, advice.batches, line=plan.next_step.optimizer)]


def final_loss(setting: Setting) -> float:
    run, clock = Run(setting, TUNING_SEED), [0.0]
    while clock[-1] < BUDGET:
        run.take_steps(setting.H)
        clock.append(clock[-1] + setting.round_seconds)
    run.finish()
    (loss,) = run.losses_at([BUDGET], clock)
    return loss if math.isfinite(loss) else math.inf


def search(entrant: str, cpu: CpuSeconds) -> Iterator[Row]:
    """Try the neighbours of the best point on the grid, until none of them is better."""
    settings = candidates(entrant, cpu)
    grid = {(i, j): one._replace(lr=lr) for i, one in enumerate(settings) for j, lr in enumerate(LEARNING_RATES)}
    losses = {}
    untried = [(len(settings) // 2, len(LEARNING_RATES) // 2)]
    while untried:
        point = untried[0]
        losses[point] = float(np.mean(on_ranks(partial(final_loss, grid[point]), grid[point].ranks)))
        yield grid[point]._asdict() | cpu._asdict() | {"loss": losses[point]}
        i, j = min(losses, key=losses.get)
        neighbours = (i, j + 1), (i, j - 1), (i + 1, j), (i - 1, j)
        untried = [other for other in neighbours if other in grid and other not in losses]


def tune() -> Iterator[Row]:
    cpu = time_batch()
    for entrant in ENTRANTS:
        yield from search(entrant, cpu)

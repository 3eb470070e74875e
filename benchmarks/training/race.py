"""Train with each entrant's tuned settings over the slow network, and record the held-out loss against the clock."""

import math
import multiprocessing
import time
from collections.abc import Iterator
from ctypes import c_double
from functools import partial

import numpy as np
import torch
import torch.distributed as dist
from entrants import ALONE, ENTRANTS, FREE_DDP, PERIODIC, PLAN, Run, Setting, mean_over_ranks
from network import slow_network
from processes import common_start, on_ranks
from results import Row, read_rows
from task import BUDGET, HOSTS, LINK, RACE_SEEDS, read_text
from tuning import CpuSeconds, candidates

TIMES = np.linspace(0, BUDGET, 16)[1:]  # at which the loss is read
SNAPSHOT_STEPS = 64  # at most, in periodic averaging; a line between its rare averages would overstate its loss


def tuned(entrant: str) -> Setting:
    """Return the best setting of the stored tuning, provided that plan still prints the line that was tuned."""
    rows = [row for row in read_rows("tuning") if row["entrant"] == entrant]
    if not rows:
        raise RuntimeError(f"{entrant} is not tuned; run the tuning first.")
    best = min(rows, key=lambda row: row["loss"])
    if best["line"] != candidates(entrant, CpuSeconds(best["gradient"], best["update"]))[0].line:
        raise RuntimeError("plan now prints another line; run the tuning again.")
    return Setting(*(best[name] for name in Setting._fields))


def train(setting: Setting, seed: int, last_round: c_double) -> Row:
    """Rank 0 ends the run through shared memory, which costs the link nothing.  Evaluation is off the clock."""
    run, clock = Run(setting, seed), [0.0]
    stride = min(setting.H, SNAPSHOT_STEPS) if setting.entrant == PERIODIC else setting.H
    lead = 2 if setting.entrant == PLAN else 1  # rounds that a rank can begin before it needs news from rank 0
    start = common_start()
    while run.steps < last_round.value * setting.H:
        run.take_steps(stride)
        clock.append(time.monotonic() - start)
        if dist.get_rank() == 0 and clock[-2] < BUDGET <= clock[-1]:
            last_round.value = run.steps // setting.H + lead
    run.finish()
    clock = mean_over_ranks(torch.tensor(clock)).tolist()
    steps = np.interp(BUDGET, clock, list(run.snapshots))
    return {"losses": run.losses_at(TIMES, clock), "rounds": steps / setting.H}


def fill_kernel_cache(setting: Setting) -> None:
    """Only a machine's first run compiles, so all seeds race as later ones.  Loading the code stays on the clock."""
    run = Run(setting, seed=0)
    run.take_steps(4 * setting.H)
    run.finish()


def measure() -> Iterator[Row]:
    read_text()  # before the ranks are forked, and their clocks run
    settings = [tuned(entrant) for entrant in ENTRANTS]
    on_ranks(partial(fill_kernel_cache, tuned(PLAN)), HOSTS)
    with slow_network(HOSTS, LINK) as network:
        for seed in RACE_SEEDS:
            for setting in settings:
                last_round = multiprocessing.RawValue(c_double, math.inf)
                host = None if setting.entrant in (ALONE, FREE_DDP) else network.host
                ranks = on_ranks(partial(train, setting, seed, last_round), setting.ranks, host)
                means = {key: np.mean([rank[key] for rank in ranks], axis=0).round(4).tolist() for key in ranks[0]}
                yield setting._asdict() | {"seed": seed} | means

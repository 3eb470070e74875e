"""Train with each entrant's tuned settings over the slow network, and record the held-out loss against the clock."""

from __future__ import annotations

import math
import multiprocessing
import time
from collections.abc import Iterator
from ctypes import c_double
from functools import partial

import numpy as np
import torch.distributed as dist
from entrants import DDP, PERIODIC, PLAN, Run, Setting
from network import slow_network
from processes import common_start, on_ranks
from results import Row, read_rows
from task import BUDGET, HOSTS, LINK, RACE_SEEDS, read_text
from tuning import CpuSeconds, candidates

TIMES = np.linspace(0, BUDGET, 16)[1:]  # at which the loss is read
MOST_LEAD = 2  # rounds that a rank can begin before it needs news from another


def tuned(entrant: str) -> Setting:
    """Return the best setting of the stored tuning, provided that plan still prints the line that was tuned."""
    best = min((row for row in read_rows("tuning") if row["entrant"] == entrant), key=lambda row: row["loss"])
    if best["line"] != candidates(entrant, CpuSeconds(best["gradient"], best["update"]))[0].line:
        raise RuntimeError("plan now prints another line; run the tuning again.")
    return Setting(*(best[name] for name in Setting._fields))


def train(setting: Setting, seed: int, last_round: c_double) -> Row:
    """Rank 0 ends the run through shared memory, which costs the link nothing.  Evaluation is off the clock."""
    run, clock = Run(setting, seed), [0.0]
    start = common_start()
    while len(clock) <= last_round.value:
        run.take_round()
        clock.append(time.monotonic() - start)
        if dist.get_rank() == 0 and clock[-2] < BUDGET <= clock[-1]:
            last_round.value = len(clock) - 1 + MOST_LEAD
    run.finish()
    return {"losses": run.losses_at(TIMES, clock), "rounds": np.interp(BUDGET, clock, range(len(clock)))}


def measure() -> Iterator[Row]:
    read_text()  # before the ranks are forked, and their clocks run
    settings = [tuned(entrant) for entrant in (PLAN, PERIODIC, DDP)]
    with slow_network(HOSTS, LINK) as network:
        for seed in RACE_SEEDS:
            for setting in settings:
                last_round = multiprocessing.RawValue(c_double, math.inf)
                ranks = on_ranks(partial(train, setting, seed, last_round), HOSTS, network.host)
                means = {key: np.mean([rank[key] for rank in ranks], axis=0).round(4).tolist() for key in ranks[0]}
                yield setting._asdict() | {"seed": seed} | means

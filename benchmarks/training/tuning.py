"""Tune every entrant in simulation, and store what ``compare`` expects of it.

A coarse grid with one seed picks the settings.  ``compare`` then refines the learning rate and the accumulation, and
times fresh seeds.  Learning rates are constant, so that the time to the target can be read from a curve.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from itertools import product

import numpy as np
from network import Link, slow_network
from results import Row
from task import BATCH, COMPUTE, ENTRANTS, HOSTS, LINK, TARGET, Entrant, digits, new_model
from torch import nn

import verify_rates as vr
from verify_rates.solvers.oracle import Oracle

ACCUMULATION = (16, 4, 1)  # large batches have few steps, and cheaply set a time to beat
LEARNING_RATES = (0.01, 0.03, 0.003)
LONGEST_SECONDS = 100  # simulated
RECORD_EVERY = 8  # steps, unless the method has rounds
FRESH_SEEDS = 8


def problem_with(batches: int) -> Oracle:
    *clients, held_out = digits()
    return vr.torch_problem(new_model(), nn.CrossEntropyLoss(), clients, batch=batches * BATCH, held_out=held_out)


def search_grid(entrant: Entrant, link: Link) -> tuple[Row, int]:
    """The settings and the accumulation that are first at the target.  A run stops when it can no longer win."""
    best, best_seconds = None, LONGEST_SECONDS
    for batches in ACCUMULATION:
        problem = problem_with(batches)
        cluster = {"n": HOSTS, "compute": batches * COMPUTE, "collective": entrant.collective, **link._asdict()}
        sizes = {"size": 4 * problem.d, "shapes": problem.tensor_shapes}
        for values in product(*entrant.grid.values()):
            settings = dict(zip(entrant.grid, values, strict=True))
            hyper = dict(settings)
            compressor, every = hyper.pop("compressor", None), hyper.get("H", RECORD_EVERY)
            price = vr.timeline(entrant.method, hyper, compressor=compressor, **cluster, **sizes).seconds_per_step
            for lr in LEARNING_RATES:
                steps = every * max(1, math.floor(best_seconds / price / every))
                run = vr.simulate(
                    entrant.method, problem, hyper | {"lr": lr}, steps=steps, every=every, compressor=compressor
                )
                seconds = price * np.where(run.values["held_out_loss"][0] <= TARGET, run.steps, math.inf).min()
                if seconds < best_seconds:
                    best, best_seconds = (settings, batches), seconds
    if best is None:
        raise RuntimeError(f"no run on the grid {entrant.grid} reaches the target.")
    return best


def tune() -> Iterator[Row]:
    with slow_network(HOSTS, LINK) as network:
        link = network.probe()
    for name, entrant in ENTRANTS.items():
        settings, batches = search_grid(entrant, link)
        comparison = vr.compare(
            [(entrant.method, settings)],
            problem=problem_with(1),
            loss=TARGET,
            schedule="constant",
            accumulate=sorted({math.ceil(batches / 2), batches, 2 * batches}),
            compute=COMPUTE,
            collective=entrant.collective,
            seeds=FRESH_SEEDS,
            worst_case=False,
            jobs=1,
            **link._asdict(),
        )
        point = comparison.studies[0].points[0]
        choice = {"settings": settings, "lr": point.tuned_gamma, "batches": point.tuned_batches}
        times = {"steps": point.tuned_steps, "seconds": point.tuned, "interval": (point.tuned_low, point.tuned_high)}
        yield {"entrant": name} | link._asdict() | choice | times

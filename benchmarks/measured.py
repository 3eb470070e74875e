"""Compare predicted and measured seconds per step, for DDP and local SGD on two processes with gloo.

    python benchmarks/measured.py [--rounds 10] [--device 0.05] [--keep FOLDER]

This script needs torch.  Each round measures all-reduces of several sizes, a profile of DDP,
and the wall time of each method.
So other load on the machine affects all of them equally.  The predictions use the profile and a fit to the all-reduces.

With ``--device``, every gradient also waits that many seconds, as if a device computed it.
A busy processor then matters less.
Loopback is fast.  For a slower network, run this as root:

    unshare -n sh -c 'ip link set lo up; tc qdisc add dev lo root tbf rate 500mbit burst 256kb limit 64mb;
        python benchmarks/measured.py --device 0.05'
"""

from __future__ import annotations

import argparse
import json
import os
import socket
import tempfile
import time
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np

WORKERS, STEPS, EXCHANGES, BATCH = 2, 16, 4, 8
LAYERS = (256, 1024, 512, 10)
MODEL = 4 * sum(a * b + b for a, b in pairwise(LAYERS))  # bytes
SIZES = tuple(round(MODEL * share / 4) * 4 for share in (0.1, 0.25, 0.5, 1, 2))
ALONE = "steps without exchange"
TRAININGS = {"DDP": ("gd", {}), **{f"local SGD, H = {H}": ("local_sgd", {"H": H}) for H in (1, 4, 16)}}


def trainings(device: float) -> dict[str, Callable[[int], None]]:
    """A step of SGD for each way of training."""
    import torch
    import torch.distributed as dist
    from torch.nn.parallel import DistributedDataParallel

    x, y = torch.randn(BATCH, LAYERS[0]), torch.randint(LAYERS[-1], (BATCH,))

    def made(wrap: Callable[[Any], Any] = lambda net: net, H: int = 0) -> Callable[[int], None]:
        parts = [part for a, b in pairwise(LAYERS) for part in (torch.nn.Linear(a, b), torch.nn.ReLU())]
        net = wrap(torch.nn.Sequential(*parts[:-1]))
        weights = list(net.parameters())
        optimizer = torch.optim.SGD(weights, lr=0.01)

        def step(t: int) -> None:
            optimizer.zero_grad()
            loss = torch.nn.functional.cross_entropy(net(x), y)
            time.sleep(device)
            loss.backward()
            optimizer.step()
            if H and (t + 1) % H == 0:
                with torch.no_grad():
                    mean = torch.nn.utils.parameters_to_vector(weights)
                    dist.all_reduce(mean)
                    torch.nn.utils.vector_to_parameters(mean / WORKERS, weights)

        return step

    local = {name: made(**hyper) for name, (method, hyper) in TRAININGS.items() if method == "local_sgd"}
    return {ALONE: made(), "DDP": made(DistributedDataParallel), **local}


def worker(rank: int, port: int, rounds: int, device: float, folder: Path) -> None:
    """One process.  It writes one trace for each round; rank 0 also writes the measured seconds as JSON."""
    import torch
    import torch.distributed as dist
    from torch.profiler import ProfilerActivity, profile, schedule

    os.environ.update(MASTER_ADDR="127.0.0.1", MASTER_PORT=str(port), GLOO_SOCKET_IFNAME="lo")
    torch.set_num_threads(1)
    torch.manual_seed(0)
    dist.init_process_group("gloo", rank=rank, world_size=WORKERS)
    ways = trainings(device)
    vectors = [torch.zeros(size // 4) for size in SIZES]
    tasks = [(f"{4 * len(v)}", lambda t, v=v: dist.all_reduce(v), EXCHANGES) for v in vectors]
    tasks += [(name, step, STEPS) for name, step in ways.items()]
    took: dict[str, list[float]] = {name: [] for name, *_ in tasks}
    for number in range(-1, rounds):  # the first round warms up
        for name, task, count in tasks:
            dist.barrier()
            began = time.perf_counter()
            for t in range(count):
                task(t)
            dist.barrier()
            took[name] += [(time.perf_counter() - began) / count] * (number >= 0)
        with profile(
            activities=[ProfilerActivity.CPU], schedule=schedule(wait=0, warmup=1, active=STEPS, repeat=1)
        ) as profiler:
            for t in range(STEPS + 1):
                ways["DDP"](t)
                profiler.step()
        if number >= 0:
            profiler.export_chrome_trace(str(folder / f"round{number}-rank{rank}.json.gz"))
    if rank == 0:
        (folder / "seconds.txt").write_text(json.dumps(took))
    dist.destroy_process_group()


def report(folder: Path) -> None:
    from verify_rates.theory._measurements.link_fit import fit
    from verify_rates.theory._measurements.profiles import read_profile
    from verify_rates.theory._timeline import timeline
    from verify_rates.theory._timeline.stragglers import stragglers

    took = json.loads((folder / "seconds.txt").read_text())
    table = folder / "exchanges.csv"
    table.write_text(
        "bytes,seconds\n" + "".join(f"{size},{seconds}\n" for size in SIZES for seconds in took[str(size)])
    )
    law = fit(table)
    profile = read_profile(folder)
    print(f"all-reduce: {law}\n\nDDP: {profile}\n")
    print(
        f"| {MODEL:,} bytes a model | predicted at mean times, ms | predicted at varying times, ms | measured, "
        "ms | error |"
    )
    print("| --- | --- | --- | --- | --- |")
    compute = 1e3 * max(profile.per_worker)
    for name in (ALONE, *TRAININGS):
        at_mean = varying = compute
        if name in TRAININGS:
            method, hyper = TRAININGS[name]
            costs = {"size": MODEL, **law.link()}
            at_mean = 1e3 * timeline(method, hyper, compute=profile.per_worker, **costs).seconds_per_step
            varying = 1e3 * stragglers(method, hyper, compute=profile, **costs).seconds_per_step
        clock = 1e3 * np.array(took[name])
        error = np.std(clock, ddof=1) / np.sqrt(len(clock))
        print(
            f"| {name} | {at_mean:.1f} | {varying:.1f} | {clock.mean():.1f} ± {error:.1f} | "
            f"{varying / clock.mean() - 1:+.0%} |"
        )


def main() -> None:
    import torch.multiprocessing

    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--device", type=float, default=0.0, help="seconds that every gradient waits")
    parser.add_argument("--keep", type=Path, help="a new folder for the traces and exchanges.csv")
    given = parser.parse_args()
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    with tempfile.TemporaryDirectory() as passing:
        folder = given.keep or Path(passing)
        folder.mkdir(parents=True, exist_ok=given.keep is None)
        torch.multiprocessing.spawn(worker, args=(port, given.rounds, given.device, folder), nprocs=WORKERS)
        report(folder)


if __name__ == "__main__":
    main()

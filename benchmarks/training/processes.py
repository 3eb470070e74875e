"""Forked ranks.  They share the parent's imports, and end with it or after a fixed time."""

import ctypes
import json
import multiprocessing
import os
import signal
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from pathlib import Path

import torch
import torch.distributed as dist

LIBC = ctypes.CDLL(None, use_errno=True)
PR_SET_PDEATHSIG = 1
LIFETIME_SECONDS = 900  # several times the longest part
START_SECONDS = 0.6  # for the news of a start to reach all ranks


@contextmanager
def forked(work: Callable[..., object], *arguments: object) -> Iterator[multiprocessing.Process]:
    def bounded_work() -> None:
        LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        signal.alarm(LIFETIME_SECONDS)
        work(*arguments)

    process = multiprocessing.get_context("fork").Process(target=bounded_work)
    process.start()
    try:
        yield process
    finally:
        process.kill()
        process.join()


def on_ranks[Result](
    work: Callable[[], Result], n: int, host: Callable[[int], AbstractContextManager[None]] | None = None
) -> list[Result]:
    """The JSON results of n ranks in one process group, each on its host or else on the loopback interface."""

    def run_rank(rank: int, folder: Path) -> None:
        os.environ["GLOO_SOCKET_IFNAME"] = "wan" if host else "lo"
        dist.init_process_group("gloo", store=dist.FileStore(str(folder / "store"), n), rank=rank, world_size=n)
        (folder / str(rank)).write_text(json.dumps(work()))
        dist.barrier()

    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        processes = []
        for rank in range(n):
            with host(rank) if host else nullcontext():
                processes.append(stack.enter_context(forked(run_rank, rank, folder)))
        for rank, process in enumerate(processes):
            process.join()
            if process.exitcode:
                raise RuntimeError(f"rank {rank} has ended with the code {process.exitcode}.")
        return [json.loads((folder / str(rank)).read_text()) for rank in range(n)]


def sleep_until(moment: float) -> None:
    time.sleep(max(0.0, moment - time.monotonic()))


def common_start() -> float:
    """Wait for one moment of the machine's clock.  A barrier alone would release the ranks some latencies apart."""
    dist.barrier()
    start = torch.tensor(time.monotonic() + START_SECONDS, dtype=torch.float64)
    dist.broadcast(start, 0)
    sleep_until(start.item())
    return start.item()

"""CPU time, peak memory and bytes of the optimiser against a hand-written loop, over the loopback interface.

The time counts all threads of a rank.  The memory includes the model and its gradients.  A run on a small model comes
first, so both leave out the compiler.
"""

import gc
import itertools
import math
import random
import re
import time
import warnings
from collections import deque
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from statistics import mean, median

import torch
import torch.distributed as dist
from processes import LIBC, on_ranks
from results import Row, read_rows
from torch import Tensor

import verify_rates as vr
from verify_rates._training import buffers

H, LEARNING_RATE, TAU, SHARE = 8, 1e-3, 2, 0.01
REPEATS = 3
SMALL, USUAL, LARGE = 112, 512, 1616  # widths, for 1.2M, 25M and 251M weights
NOISE_ENTRIES = 2**20
CASES = {
    "DiLoCo": ("diloco", {"H": H, "wd": 0.1}, None),
    "CO2 with Adam": ("co2_adam", {"H": H, "alpha": 0.3, "beta": 0.5}, None),
    "delayed top-k": ("dd_ef_sgd", {"tau": TAU}, f"topk:{SHARE:.0%}"),
}
WIRE_DTYPES = {"ours": None, "ours in 8 bits": torch.int8}

Case = tuple[str, dict[str, float], str | None]  # a method, its hyper-parameters and its compressor


def transformer_shapes(w: int) -> list[tuple[int, ...]]:
    layer = [(3 * w, w), (3 * w,), (w, w), (w,), (4 * w, w), (4 * w,), (w, 4 * w), *5 * [(w,)]]
    return [(24 * w, w), *6 * layer]


# --- The rivals work in place on flat weights x and gradients g.  Each ``next`` is a step. ---


def diloco_by_hand(x: Tensor, g: Tensor, tensors: list[Tensor]) -> Iterator[None]:
    inner = torch.optim.AdamW(tensors, LEARNING_RATE, (0.9, 0.95), weight_decay=0.1, fused=True)
    n, y, u = dist.get_world_size(), x.clone(), torch.zeros_like(x)
    alpha, beta = 0.7, 0.9
    for t in itertools.count(1):
        inner.step()
        if t % H == 0:
            dist.all_reduce(torch.sub(y, x, out=x))
            u.mul_(beta).add_(x, alpha=1 / n)
            x.copy_(y.add_(u, alpha=-alpha * beta).add_(x, alpha=-alpha / n))
        yield


def co2_by_hand(x: Tensor, g: Tensor, tensors: list[Tensor]) -> Iterator[None]:
    inner = torch.optim.AdamW(tensors, LEARNING_RATE, (0.9, 0.95), weight_decay=0, fused=True)
    y, u, sent, work = x.clone(), torch.zeros_like(x), torch.zeros_like(x), None
    for t in itertools.count(1):
        inner.step()
        if t % H == 0:
            if work:
                work.wait()
            u.mul_(0.5).add_(sent, alpha=1 / dist.get_world_size())
            work = dist.all_reduce(torch.sub(y, x, out=sent), async_op=True)
            x.copy_(y.sub_(u.clamp_(-1, 1)))
        yield


def largest_places(v: Tensor) -> Tensor:
    """Top-k among the entries above a sample's threshold, which is far faster than torch.topk on all."""
    sample, chunk = v[::385].abs(), 2**17
    level = sample.topk(int(1.3 * SHARE * len(sample)) + 16).values[-1]
    places = torch.cat([(u.abs() >= level).nonzero()[:, 0] + i * chunk for i, u in enumerate(v.split(chunk))])
    k = math.ceil(SHARE * len(v))
    return places[v[places].abs().topk(k, sorted=False).indices] if len(places) >= k else v.abs().topk(k).indices


def top_k_by_hand(x: Tensor, g: Tensor, tensors: list[Tensor]) -> Iterator[None]:
    n, error, queue = dist.get_world_size(), torch.zeros_like(x), deque()
    while True:
        places = largest_places(error.add_(g))
        message = torch.stack([places.int(), error[places].view(torch.int32)])
        error[places] = 0
        messages = [torch.empty_like(message) for _ in range(n)]
        queue.append((dist.all_gather(messages, message, async_op=True), messages))
        if len(queue) > TAU:
            work, messages = queue.popleft()
            work.wait()
            for places, values in messages:
                x.index_add_(0, places, values.view(torch.float32), alpha=-LEARNING_RATE / n)
        yield


BY_HAND = {"diloco": diloco_by_hand, "co2_adam": co2_by_hand, "dd_ef_sgd": top_k_by_hand}

# --- the measurement ---


def memory(key: str) -> int:
    return 1024 * int(re.search(rf"{key}:\s*(\d+)", Path("/proc/self/status").read_text())[1])


def fill(v: Tensor, noise: Tensor, draws: random.Random) -> None:
    """Shifted and scaled copies of some noise are much cheaper than new draws."""
    for piece in v.split(NOISE_ENTRIES):
        torch.mul(noise[draws.randrange(NOISE_ENTRIES) :][: len(piece)], draws.uniform(1, 1.1), out=piece)


def train(case: Case, loop: str, width: int) -> dict[str, float]:
    """Memory and bytes are multiples of the weights' size in float32."""
    (method, hyper, compressor), shapes = case, transformer_shapes(width)
    sizes = list(map(math.prod, shapes))
    noise = torch.randn(2 * NOISE_ENTRIES, generator=torch.Generator().manual_seed(0))
    gc.collect()
    buffers.spare.clear()  # of the small run
    LIBC.malloc_trim(0)
    memory_before = memory("VmRSS")

    x, g = torch.empty(sum(sizes)), torch.empty(sum(sizes))
    fill(x, noise, random.Random("weights"))
    tensors = [torch.nn.Parameter(piece.view(shape)) for piece, shape in zip(x.split(sizes), shapes, strict=True)]
    for tensor, piece in zip(tensors, g.split(sizes), strict=True):
        tensor.grad = piece.view_as(tensor)
    optimizer = None
    if loop in WIRE_DTYPES:
        options = {"compressor": compressor, "wire_dtype": WIRE_DTYPES[loop]}
        optimizer = vr.torch_optimizer(method, tensors, {"lr": LEARNING_RATE} | hyper, **options)
    step = optimizer.step if optimizer else partial(next, BY_HAND[method](x, g, tensors))

    timed_steps = max(2 * H, hyper.get("H", 1))  # whole rounds
    warm_steps = 2 * hyper.get("H", H) + 2
    draws, clock, for_gradients = random.Random(dist.get_rank()), [], 0.0
    for _ in range(warm_steps + timed_steps):
        began = time.thread_time()
        fill(g, noise, draws)
        for_gradients += time.thread_time() - began
        step()
        clock.append(time.process_time() - for_gradients)
    row = {
        "weights": len(x),
        "cpu_seconds": (clock[-1] - clock[warm_steps - 1]) / timed_steps,
        "peak": (memory("VmHWM") - memory_before) / x.nbytes,
    }
    if optimizer:
        row["bytes"] = optimizer.summary().bytes_per_step / x.nbytes
        optimizer.finish()
    dist.barrier()
    return row


def run(case: Case, loop: str, width: int, n: int) -> dict[str, float]:
    """The largest peak among n new ranks, and the means of their other figures."""

    def work() -> dict[str, float]:
        warnings.filterwarnings("ignore", "the outer step")
        gc.freeze()  # or a search for garbage would copy the parent's memory
        train(case, loop, SMALL)
        return train(case, loop, width)

    rows = on_ranks(work, n)
    return {key: (max if key == "peak" else mean)(row[key] for row in rows) for key in rows[0]}


def measure() -> Iterator[Row]:
    """The loops take turns, so that a change of the load meets them all."""
    runs = [(case, loop, USUAL, 2) for case in CASES for loop in REPEATS * ["by hand", "ours"]]
    runs += [("DiLoCo", "ours in 8 bits", USUAL, 2), *(("DiLoCo", "ours", width, 1) for width in (USUAL, LARGE))]
    for case, loop, width, n in runs:
        yield {"case": case, "loop": loop, "width": width, "ranks": n} | run(CASES[case], loop, width, n)


def cells(ours: dict[str, float], other: dict[str, float]) -> tuple[str, str]:
    times, peaks = [1000 * r["cpu_seconds"] for r in (ours, other)], (ours["peak"], other["peak"])
    return (
        f"{times[0]:.0f} / {times[1]:.0f} = {times[0] / times[1]:.2f}",
        f"{peaks[0]:.1f} / {peaks[1]:.1f} = {peaks[0] / peaks[1]:.2f}",
    )


def table() -> Iterator[tuple[str, ...]]:
    rows = read_rows("overhead")

    def medians(case: str, loop: str, width: int = USUAL, n: int = 2) -> dict[str, float]:
        runs = [r for r in rows if (r["case"], r["loop"], r["width"], r["ranks"]) == (case, loop, width, n)]
        return {key: median(r.get(key, 0) for r in runs) for key in ("cpu_seconds", "peak", "bytes")}

    yield "ratio", "CPU time of a step, ms", "peak memory, in sizes of the model", "bytes"
    for case in CASES:
        yield f"{case} / by hand", *cells(medians(case, "ours"), medians(case, "by hand")), ""
    short, full = medians("DiLoCo", "ours in 8 bits"), medians("DiLoCo", "ours")
    yield "DiLoCo in 8 / 32 bits", *cells(short, full), f"{short['bytes'] / full['bytes']:.3f}"
    large, usual = (medians("DiLoCo", "ours", width, 1) for width in (LARGE, USUAL))
    yield "DiLoCo on one rank, 251M / 25M weights", *cells(large, usual), ""

"""Seconds and bytes of a step against ``timeline`` and ``traffic``.  A sleep and random numbers are the gradient."""

import math
import time
from collections.abc import Iterator
from functools import partial
from statistics import mean
from typing import NamedTuple

import torch
import torch.distributed as dist
from network import Link, sent_bytes, slow_network
from processes import on_ranks, sleep_until

import verify_rates as vr

LINK = Link(latency=0.06, bandwidth=6e6)
HOSTS = (2, 3, 6)
SHAPES = ((256, 128), (256,), (128, 256), (128,))
D = sum(map(math.prod, SHAPES))
COMPUTE = 0.05  # seconds of a gradient
DRAIN_SECONDS = 0.3  # for a host's last packets and acknowledgements to leave


class Case(NamedTuple):
    """The steps are whole periods of the method.  Half as many come before them, to fill queues and TCP's windows."""

    method: str
    hyper: dict[str, int]
    compressor: str | None
    collective: str
    steps: int
    dtype: str = "float32"  # on the wire


CASES = {
    "dense": Case("gd", {}, None, "direct", 4),
    "dense, gloo": Case("gd", {}, None, "gloo", 4),
    "delayed top-k": Case("dd_ef_sgd", {"tau": 2}, "topk:3%", "direct", 24),
    "delayed top-k, gloo": Case("dd_ef_sgd", {"tau": 2}, "topk:3%", "gloo", 12),
    "block top-k": Case("ef_sgd", {}, "block_topk(k=4, chunk=64)", "direct", 8),
    "block top-k, small blocks": Case("ef_sgd", {}, "block_topk(k=4, chunk=8)", "direct", 8),
    "signs": Case("ef_sgd", {}, "scaled_sign", "direct", 8),
    "4-bit quantiser": Case("ef_sgd", {}, "rounded:4", "direct", 6),
    "PowerSGD": Case("powersgd", {"rank": 4}, None, "direct", 6),
    "CO2": Case("co2", {"H": 6}, None, "direct", 24),
    "DiLoCo": Case("diloco", {"H": 6}, None, "direct", 24),
    "DiLoCo, 8 bits": Case("diloco", {"H": 6}, None, "direct", 24, "int8"),
}


def predict(case: Case, n: int, link: Link, compute: float = COMPUTE) -> dict[str, float]:
    options = {"n": n, "shapes": SHAPES, "compressor": case.compressor, "collective": case.collective}
    size, bits = f"{D}:{case.dtype}", 8 * getattr(torch, case.dtype).itemsize
    timeline = vr.timeline(case.method, case.hyper, compute=compute, size=size, **link._asdict(), **options)
    traffic = vr.traffic(case.method, case.hyper, d=D, dtype_bits=bits, **options)
    return {"predicted_seconds": timeline.seconds_per_step, "predicted_bytes": traffic.up_per_step / 8}


def bytes_when_idle(optimizer: torch.optim.Optimizer) -> int:
    optimizer.state_dict()  # it waits for the messages under way
    time.sleep(DRAIN_SECONDS)
    return sent_bytes()


def draw_gradient(tensors: list[torch.Tensor]) -> None:
    for tensor in tensors:
        tensor.grad = torch.randn_like(tensor)


def time_steps(case: Case) -> dict[str, float]:
    """The optimiser's own work is on the clock, although the prediction leaves it out."""
    torch.manual_seed(dist.get_rank())
    tensors = [torch.zeros(shape, requires_grad=True) for shape in SHAPES]
    optimizer = vr.torch_optimizer(
        case.method,
        tensors,
        {"lr": 0.01, **case.hyper},
        compressor=case.compressor,
        collective=case.collective,
        wire_dtype=getattr(torch, case.dtype),
    )
    draw_gradient(tensors)
    optimizer.step()  # the first one also compares the ranks' weights
    bytes_before, cpu_before, clock = bytes_when_idle(optimizer), time.process_time(), [time.monotonic()]
    steps = case.steps // 2 + case.steps
    for _ in range(steps):
        draw_gradient(tensors)
        sleep_until(clock[-1] + COMPUTE)
        optimizer.step()
        clock.append(time.monotonic())
    row = {
        "seconds": (clock[-1] - clock[-1 - case.steps]) / case.steps,
        "bytes": (bytes_when_idle(optimizer) - bytes_before) / steps,
        "cpu_seconds": (time.process_time() - cpu_before) / steps,
    }
    optimizer.finish()
    return row


def measure() -> Iterator[dict[str, object]]:
    with slow_network(max(HOSTS), LINK) as network:
        link = network.probe()
        for n in HOSTS:
            for name, case in CASES.items():
                prediction = predict(case, n, link)
                ranks = on_ranks(partial(time_steps, case), n, network.host)
                means = {key: mean(rank[key] for rank in ranks) for key in ranks[0]}
                yield {"case": name, "hosts": n} | link._asdict() | prediction | means

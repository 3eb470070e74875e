"""The race's task, network and entrants."""

from __future__ import annotations

from typing import NamedTuple

import torch
from adam_steps import BETA_2, delayed_topk_adam, powersgd_adam
from network import Link
from sklearn.datasets import load_digits
from torch import Tensor, nn

from verify_rates.solvers.method import Method

LINK = Link(latency=0.025, bandwidth=4e6)
HOSTS, SAMPLES_PER_HOST, BATCH = 4, 350, 8
COMPUTE = 0.02  # seconds to which a sleep fills up each batch, so that the hosts need not compete for cores
TARGET = 0.15  # held-out cross-entropy
TOP_K = ["topk:25%", "topk:10%", "topk:3%"]
LOCAL_STEPS = [4, 8, 16, 32]


class Entrant(NamedTuple):
    """PyTorch's entrants are tuned as step functions, at the prices of gloo."""

    method: str | Method
    grid: dict[str, list[float] | list[str]]
    collective: str
    seeds: int  # of the race; fewer where a run is long


ENTRANTS = {
    "delayed top-k": Entrant(delayed_topk_adam, {"tau": [1, 2, 4], "compressor": TOP_K}, "direct", 4),
    "CO2": Entrant("co2_adam", {"H": LOCAL_STEPS, "tau": [1], "alpha": [0.5, 1], "beta": [0, 0.5]}, "direct", 5),
    "DiLoCo": Entrant("diloco", {"H": LOCAL_STEPS, "tau": [0], "beta": [0.5, 0.9]}, "direct", 5),
    "DDP": Entrant("adam", {"theta": [BETA_2]}, "gloo", 2),
    "PowerSGD hook": Entrant(powersgd_adam, {"rank": [2, 4, 8]}, "gloo", 2),
    "periodic averaging": Entrant("diloco", {"H": LOCAL_STEPS, "tau": [0], "alpha": [1], "beta": [0]}, "gloo", 5),
}


def new_model() -> nn.Module:
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(64, 128), nn.ReLU(), nn.Linear(128, 10))


def digits() -> list[tuple[Tensor, Tensor]]:
    """An IID share for each host, and last the held-out images."""
    pixels, labels = map(torch.tensor, load_digits(return_X_y=True))
    order = torch.randperm(len(labels), generator=torch.Generator().manual_seed(0))
    parts = order.split([SAMPLES_PER_HOST] * HOSTS + [len(labels) - HOSTS * SAMPLES_PER_HOST])
    return [(pixels[part].float() / 16, labels[part]) for part in parts]

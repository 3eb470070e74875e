"""A worker's state as tensors and plain containers, which ``torch.load`` opens with ``weights_only=True``.

The messages under way are waited for and stored, but not applied.  The state may lie in the middle of a step, so it
holds nodes of the step's graph by their numbers.  A value that several places share is stored once.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TypedDict, cast

import numpy as np
import torch
from torch import Tensor

from verify_rates._training.values import PerGroup, Value
from verify_rates._training.worker import Progress, Worker

FORMAT = "verify-rates optimizer 1"


class WorkerState(TypedDict):
    values: list[object]  # each refers only to earlier ones, as {"value": its place}
    progress: object
    takes_part: bool | None
    generators: list[Mapping[str, object]]


def _generators(worker: Worker) -> list[np.random.BitGenerator]:
    return [rng.bit_generator for rng in (worker.operations.own_rng, worker.operations.shared_rng())]


def state_of(worker: Worker) -> WorkerState:
    places: dict[Value, int] = {}
    values: list[object] = []

    def plain(item: object) -> object:
        match item:
            case Value():
                if item not in places:
                    item.get()
                    values.append(plain(vars(item) | {"scope": int(item.scope)}))
                    places[item] = len(values) - 1
                return {"value": places[item]}
            case PerGroup():
                return {"per_group": plain(list(item))}
            case dict():
                return {key: plain(entry) for key, entry in item.items()}
            case list() | tuple():
                return [plain(entry) for entry in item]
        return item.item() if isinstance(item, np.generic) else item

    return WorkerState(
        progress=plain(vars(worker.progress)),
        values=values,
        takes_part=worker.operations.takes_part,
        generators=[generator.state for generator in _generators(worker)],
    )


def restore(worker: Worker, state: WorkerState, device: torch.device) -> None:
    values: list[Value] = []

    def restored(item: object) -> object:
        match item:
            case {"value": int(place)}:
                return values[place]
            case {"per_group": [numbers, sizes]}:
                return PerGroup(numbers, sizes)
            case dict():
                return {key: restored(entry) for key, entry in item.items()}
            case list():
                return [restored(entry) for entry in item]
        return item.to(device) if isinstance(item, Tensor) else item

    values.extend(Value(**cast(dict, restored(attributes))) for attributes in state["values"])
    progress = Progress(**cast(dict, restored(state["progress"])))
    for i in range(len(progress.mixtures)):
        if isinstance(field := progress.values[i], Value):
            progress.mixtures[i] = field.mixtures  # they are one dict, to which the rest of the step may add
    for generator, draws in zip(_generators(worker), state["generators"], strict=True):
        generator.state = draws
    worker.operations.takes_part = state["takes_part"]
    worker.resume(progress)

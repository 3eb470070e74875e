"""The spells in which each client is on, and the published forms of them that are no tables."""

from collections.abc import Iterable, Mapping, Sequence
from typing import cast

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers._data_paths import natural_order
from verify_rates.solvers._inputs.worker_names import NamedInput


class Spells(NamedInput):
    """For each client the rows of starts and ends, and the moments between which all was recorded."""

    def __init__(self, of_each: Mapping[str, np.ndarray], begin: float, end: float, file: str = "") -> None:
        super().__init__(of_each, file)
        self.of_each, self.begin, self.end = list(of_each.values()), float(begin), float(end)

    def in_order(self, order: Sequence[int]) -> Spells:
        return Spells({self.names[k]: self.of_each[k] for k in order}, self.begin, self.end, self.file)

    def _content(self) -> bytes:
        return np.concatenate([[self.begin, self.end, *map(len, self.of_each)], *self.of_each], axis=None).tobytes()


def while_on(times: np.ndarray, states: np.ndarray, last: float) -> np.ndarray:
    """Each state lasts until the next.  Before its first row, a client is off."""
    order = np.argsort(times, kind="stable")
    return np.column_stack([times[order], np.r_[times[order][1:], last]])[states[order]]


def of_fedscale(clients: Mapping[object, Mapping[str, object]], path: str) -> Spells:
    """As in FedScale, a client's spells repeat after its own ``finish_time``."""
    of_each, ends = [], []
    for name in (names := sorted(clients, key=lambda name: natural_order(str(name)))):
        try:
            spells = zip(*(cast(Iterable, clients[name][key]) for key in ("active", "inactive")), strict=True)
            of_each.append(np.array(list(spells), float).reshape(-1, 2))
            ends.append(max(of_each[-1].max(initial=0), float(cast(float, clients[name].get("finish_time", 0)))))
        except KeyError, TypeError, ValueError:
            ends.append(np.nan)
        if not (np.isfinite(ends[-1]) and np.all(of_each[-1] >= 0)):
            raise UsageError(
                f"{path or 'available'}: {name!r:.30} needs equally long lists of seconds, active and inactive."
            )
    last = max(ends)
    for k, name in enumerate(names):
        if clients[name].get("finish_time"):
            starts = np.arange(0, last, ends[k])
            of_each[k] = (of_each[k] + starts[:, None, None]).reshape(-1, 2).clip(max=last)
    return Spells(dict(zip(map(str, names), of_each, strict=True)), 0.0, last, path)


def of_skypilot(zones: Mapping[str, object], path: str) -> Spells:
    """A zone is a client, and is on while it has a machine.  The recording ends with its shortest zone."""
    of_each, last = {}, np.inf
    for name, zone in zones.items():
        try:
            gap, counts = float(cast(dict, zone)["metadata"]["gap_seconds"]), np.array(cast(dict, zone)["data"], float)
        except KeyError, TypeError, ValueError:
            gap, counts = np.nan, np.zeros(0)
        if not (0 < gap < np.inf and counts.ndim == 1 and len(counts) and np.all(counts >= 0)):
            raise UsageError(f"{path}: {name!r:.30} needs gap_seconds in its metadata, and a list of counts as data.")
        of_each[name] = while_on(gap * np.arange(len(counts)), counts > 0, gap * len(counts))
        last = min(last, gap * len(counts))
    return Spells({name: spells.clip(max=last) for name, spells in of_each.items()}, 0.0, last, path)

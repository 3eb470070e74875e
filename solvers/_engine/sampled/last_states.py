"""The last states of runs that were too large to hold a row for every worker."""

from collections import UserDict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np


@dataclass(frozen=True, repr=False)
class Stored:
    """One field of all seeds, in the run's format.  A single row stands for those of all workers."""

    by_seed: Sequence[np.ndarray]
    shape: tuple[int, ...]

    def __repr__(self) -> str:
        return f"<an array of shape {(len(self.by_seed), *self.shape)}>"


class LastStates(UserDict[str, np.ndarray]):
    """``History.final``, whose arrays (seeds, ...) are made when they are first read."""

    def __getitem__(self, name: str) -> np.ndarray:
        field = self.data[name]
        if isinstance(field, Stored):
            self.data[name] = np.array([np.broadcast_to(one, field.shape) for one in field.by_seed], float)
        return self.data[name]


def of_each_seed(final: Mapping[str, np.ndarray], name: str) -> Sequence[np.ndarray]:
    """Return a field of ``History.final`` without a copy.  Equal rows of all workers may come as one."""
    field = final.data[name] if isinstance(final, LastStates) else final[name]
    return field.by_seed if isinstance(field, Stored) else list(field)

"""The last states of runs that were too large to hold a row for every worker."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

import numpy as np


class LastStates(Mapping[str, np.ndarray]):
    """For each field, the array (seeds, ...) that ``History.final`` promises.  It is made when it is first read.

    ``stored`` has each field for all seeds, in the run's format.  A single row stands for those of all workers.
    """

    def __init__(self, stored: Mapping[str, Sequence[np.ndarray]], shapes: Mapping[str, tuple[int, ...]]) -> None:
        self._stored = dict(stored)
        self._shapes = dict(shapes)
        self._arrays: dict[str, np.ndarray] = {}

    def __getitem__(self, name: str) -> np.ndarray:
        if name not in self._arrays:
            fields = [np.broadcast_to(field, self._shapes[name]) for field in self._stored[name]]
            self._arrays[name] = np.array(fields, float)
        return self._arrays[name]

    def __contains__(self, name: object) -> bool:
        return name in self._stored

    def __iter__(self) -> Iterator[str]:
        return iter(self._stored)

    def __len__(self) -> int:
        return len(self._stored)

    def __repr__(self) -> str:
        return f"<the last values of {', '.join(self)}>"


def of_each_seed(final: Mapping[str, np.ndarray], name: str) -> Sequence[np.ndarray]:
    """Return a field of ``History.final`` without a copy.  Equal rows of all workers may come as one."""
    return final._stored[name] if isinstance(final, LastStates) else list(final[name])

"""Finished runs are kept on disk, so that a stopped comparison goes on, and another network needs no new run."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from verify_rates.solvers.kernels import cache
from verify_rates.support.plain import plain

Numbers = list[float]


def folder() -> Path:
    return cache.root() / "comparisons"


@dataclass
class Kept:
    """Lists of numbers by a key.  ``stamp`` is the hash of the code and data; without one nothing goes to disk."""

    stamp: str = ""
    _known: dict[str, Numbers] = field(default_factory=dict)

    def get(self, key: object, compute: Callable[[], Numbers]) -> Numbers:
        """What is kept under the key, or else the computed numbers."""
        name = hashlib.sha256(json.dumps([self.stamp, plain(key)], sort_keys=True).encode()).hexdigest()[:32]
        if name not in self._known:
            self._known[name] = self._on_disk(name, compute) if self.stamp else compute()
        return self._known[name]

    @staticmethod
    def _on_disk(name: str, compute: Callable[[], Numbers]) -> Numbers:
        file = folder() / f"{name}.json"
        with suppress(OSError, ValueError, TypeError, KeyError):  # it is missing, or a kill cut it short
            return [float(number) for number in json.loads(file.read_text())["numbers"]]
        numbers = [float(number) for number in compute()]
        try:
            file.parent.mkdir(exist_ok=True)
            file.write_text(json.dumps({"numbers": numbers}))
        except OSError as error:
            cache.warn_not_kept(f"the folder {file.parent} cannot be written ({error.strerror})")
        return numbers

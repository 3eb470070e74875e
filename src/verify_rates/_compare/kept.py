"""Finished runs are kept on disk, so that a stopped comparison goes on, and another network needs no new run."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeVar, cast

from verify_rates.solvers.kernels import cache
from verify_rates.support.plain import plain

Data = TypeVar("Data")


def folder() -> Path:
    return cache.root() / "comparisons"


@dataclass
class Kept:
    """JSON data by a key.  ``stamp`` is the hash of the code and the data; without one nothing goes to disk."""

    stamp: str = ""
    _known: dict[str, object] = field(default_factory=dict)

    def get(self, key: object, compute: Callable[[], Data]) -> Data:
        """What is kept under the key, or else what is computed."""
        name = hashlib.sha256(json.dumps([self.stamp, plain(key)], sort_keys=True).encode()).hexdigest()[:32]
        if name not in self._known:
            self._known[name] = _on_disk(folder() / f"{name}.json", compute) if self.stamp else compute()
        return cast(Data, self._known[name])


def _on_disk(file: Path, compute: Callable[[], Data]) -> Data:
    with suppress(OSError, ValueError, TypeError, KeyError):  # it is missing, or a kill cut it short
        return json.loads(file.read_text())["kept"]
    text = json.dumps({"kept": compute()}, default=float)
    try:
        file.parent.mkdir(exist_ok=True)
        file.write_text(text)
    except OSError as error:
        cache.warn_not_kept(f"the folder {file.parent} cannot be written ({error.strerror})")
    return json.loads(text)["kept"]

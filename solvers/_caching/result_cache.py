"""Finished work is kept on disk, so that a stopped call goes on, and a similar one repeats nothing."""

import hashlib
import json
from collections.abc import Callable
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import cast

from verify_rates._support.permissions import make_folders_for
from verify_rates._support.plain_data import plain
from verify_rates.solvers._kernels import cache_keys
from verify_rates.solvers._kernels.locks import in_turn

PATIENCE = 120  # seconds to wait for the result of another process
MOST_BYTES = 2**28  # of one topic; beyond them its oldest files go
TRIM_EVERY = 2**22  # written bytes, on average


def folder() -> Path:
    return cache_keys.root()


@dataclass
class Kept:
    """JSON data by a key.  ``stamp`` is the hash of the code and the data; without one nothing goes to disk."""

    stamp: str = ""
    topic: str = "comparisons"
    root: Path | None = None
    _known: dict[str, object] = field(default_factory=dict)

    def __reduce__(self) -> tuple[type[Kept], tuple[str, str, Path]]:
        return Kept, (self.stamp, self.topic, self.root or folder())

    def get[Data](self, key: object, compute: Callable[[], Data]) -> Data:
        """What is kept under the key, or else what is computed."""
        if self.find(key) is None:
            self.keep(key, compute())
        return cast(Data, self.find(key))

    def get_in_turn[Data](self, key: object, compute: Callable[[], Data]) -> Data:
        """The same for long work, which another process may have begun already."""
        with in_turn(self._file(self._name(key)), PATIENCE) if self.stamp else nullcontext():
            return self.get(key, compute)

    def find(self, key: object) -> object | None:
        name = self._name(key)
        if self.stamp and name not in self._known:
            with suppress(OSError, ValueError, TypeError, KeyError, RecursionError):  # it is missing or damaged
                stored = json.loads(cache_keys.read_trusted(self._file(name)))
                if stored["checksum"] == _checksum(name, stored["kept"]):
                    self._known[name] = stored["kept"]
        return self._known.get(name)

    def keep(self, key: object, data: object) -> None:
        name = self._name(key)
        self._known[name] = data = json.loads(json.dumps(data, default=float))
        if not self.stamp:
            return
        file = self._file(name)
        text = json.dumps({"kept": data, "checksum": _checksum(name, data)})
        # Listing a folder is slow.  The name is a hash, so it serves as a coin that needs no count of what was written.
        if int(name, 16) % TRIM_EVERY < len(text):
            _remove_oldest(file.parent)
        try:
            make_folders_for(file)
            file.write_text(text)
        except OSError as error:
            cache_keys.warn_not_kept(f"the folder {file.parent} cannot be written ({error.strerror})")

    def _name(self, key: object) -> str:
        return hashlib.sha256(json.dumps([self.stamp, plain(key)], sort_keys=True).encode()).hexdigest()[:32]

    def _file(self, name: str) -> Path:
        return (self.root or folder()) / self.topic / f"{name}.json"


def _checksum(name: str, data: object) -> str:
    return hashlib.sha256(json.dumps([name, data]).encode()).hexdigest()[:16]


def _remove_oldest(topic: Path) -> None:
    with suppress(OSError):  # other processes remove files too
        facts = {file: file.stat() for file in topic.glob("*.json")}
        size = 0
        for file in sorted(facts, key=lambda file: facts[file].st_mtime, reverse=True):
            size += facts[file].st_size
            if size > MOST_BYTES:
                file.unlink(missing_ok=True)

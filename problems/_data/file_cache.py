"""One question needs its data several times, so the last files are read only once while they stay as they are."""

import hashlib
import os
import time
import weakref
from collections.abc import Callable, Sequence
from typing import NamedTuple, cast

from verify_rates._support.outputs import note_input

MOST_KEPT = 2**27  # bytes; larger data stay only while something else holds them
SETTLED = 2 * 10**9  # nanoseconds; a file system may give two changes within this span the same time


class _File(NamedTuple):
    """``checksum`` is that of a file which had changed just before, since its times may not show the next change."""

    status: tuple[object, ...]
    checksum: str

    @classmethod
    def of(cls, path: str, with_checksum: bool | None = None) -> _File:
        status = os.stat(path)
        if with_checksum is None:
            with_checksum = os.path.isfile(path) and time.time_ns() - status.st_ctime_ns < SETTLED
        facts = os.path.abspath(path), status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
        if not with_checksum:
            return cls(facts, "")
        with open(path, "rb") as file:
            return cls(facts, hashlib.file_digest(file, "sha256").hexdigest())


class _Entry(NamedTuple):
    question: str
    files: list[_File]
    data: Callable[[], object]
    kept: object  # the data themselves, unless they are large


class Remembered[Data]:
    """What was last made of some files."""

    def __init__(self, size: Callable[[Data], int]) -> None:
        self._size = size
        self._last: _Entry | None = None

    def get(self, question: str, paths: Sequence[str], read: Callable[[], Data]) -> Data:
        """``question`` holds all beside the files that the data depend on."""
        for path in paths:
            note_input(path)
        try:
            last = self._last
            known = last.data() if last and last.question == question and _are_unchanged(paths, last.files) else None
            if known is not None:
                return cast(Data, known)
            files = list(map(_File.of, paths))
        except OSError:  # reading names the fault
            return read()
        self._last = None
        data = read()
        self._last = _Entry(question, files, weakref.ref(data), data if self._size(data) <= MOST_KEPT else None)
        return data


def _are_unchanged(paths: Sequence[str], files: Sequence[_File]) -> bool:
    pairs = zip(paths, files, strict=False)
    return len(paths) == len(files) and all(_File.of(path, bool(file.checksum)) == file for path, file in pairs)

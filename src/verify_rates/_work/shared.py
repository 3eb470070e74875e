"""Pieces of work go to other processes, also if their methods and problems come from a notebook."""

from __future__ import annotations

import io
import logging
import os
import pickle
from collections.abc import Callable, Iterator, Sequence
from types import NotImplementedType
from typing import NamedTuple, TypeVar, cast

import cloudpickle

from verify_rates._arguments import userfile
from verify_rates._support.garbage import collected_rarely, skip_last_collection
from verify_rates._work.stamps import loaded_files, stamp_of_files
from verify_rates.checks._processes import DIFFERS, KILLED, _one_thread, side_by_side
from verify_rates.errors import UsageError
from verify_rates.solvers.method import REGISTRY, Method, get_method, home

Item = TypeVar("Item")
Answer = TypeVar("Answer")


class _Parcel(NamedTuple):
    """A piece of work, and what a process needs before it can unpack it."""

    number: int
    work: bytes
    item: bytes
    files: tuple[str, ...]
    stamp: str
    folder: str | None  # for relative paths; a cluster sees to its own


class _Failure(NamedTuple):
    reason: str


class _Packer(cloudpickle.Pickler):
    def reducer_override(self, thing: object) -> tuple[object, ...] | NotImplementedType:
        """A method from a file travels by its name, so that its stored theorems are found."""
        if isinstance(thing, Method) and REGISTRY.get(thing.name) is thing:
            has_file = thing.program.ours or userfile.loaded(home(thing.step))
            return (get_method, (thing.name,)) if has_file else NotImplemented
        return super().reducer_override(thing)


def shared_out(
    work: Callable[[Item], Answer],
    items: Sequence[Item],
    jobs: int,
    scheduler: str | None = None,
    data: Sequence[str] = (),
    if_killed: Answer | None = None,
) -> Iterator[tuple[int, Answer]]:
    """The number of each item with its answer, as they finish.  What cannot be done elsewhere is done here.

    ``data`` are files that a cluster must see.  Without an answer ``if_killed``, a killed process is an error.
    """
    parcels = _parcels(work, items, scheduler) if scheduler or jobs > 1 else []
    if not parcels:
        yield from (_one_thread(number, item, work) for number, item in enumerate(items))
        return
    for parcel, answer in side_by_side(_unpacked, parcels, jobs, scheduler, [*loaded_files(), *data]):
        if isinstance(failure := answer, _Failure):
            _, answer = _one_thread(parcel.number, items[parcel.number], work)  # a fault of the input is raised here
            tell(f"a part of the work ran in this process, since it failed in another ({failure.reason})")
        if answer is None and if_killed is None:
            raise UsageError(f"a part of the work has failed: {KILLED}.")
        yield parcel.number, cast(Answer, if_killed if answer is None else answer)


def tell(sentence: str) -> None:
    """Say something about the work that is no part of its answer."""
    logging.getLogger("verify_rates").warning("verify-rates: %s.", sentence)


def _parcels(work: Callable[[Item], Answer], items: Sequence[Item], scheduler: str | None) -> list[_Parcel]:
    try:
        packed, *each = map(_packed, (work, *items))
    except Exception as error:  # any object may refuse in its own way
        if scheduler:
            raise UsageError(f"your method or problem cannot be sent to a cluster ({error}); run it here.") from None
        tell(f"going on in one process, since your method or problem cannot be sent to another ({error})")
        return []
    files = loaded_files()
    stamp, folder = stamp_of_files(files), None if scheduler else os.getcwd()
    return [_Parcel(number, packed, item, files, stamp, folder) for number, item in enumerate(each)]


def _packed(thing: object) -> bytes:
    buffer = io.BytesIO()
    _Packer(buffer).dump(thing)
    return buffer.getvalue()


@collected_rarely()
def _unpacked(parcel: _Parcel) -> object:
    if parcel.folder:
        os.chdir(parcel.folder)
        skip_last_collection()
    if stamp_of_files(parcel.files) != parcel.stamp:
        raise UsageError(DIFFERS)
    try:
        userfile.load_all(parcel.files)
        return _one_thread(parcel.number, pickle.loads(parcel.item), pickle.loads(parcel.work))[1]
    except Exception as error:  # it may lack something that only the user's process has registered
        if parcel.folder is None:
            raise
        return _Failure(str(error).rstrip("."))

"""Run tasks in several processes or on a dask cluster.  Checks, attacks, sweeps and comparisons all use this runner."""

import logging
import math
import os
import pickle
import sys
import threading
import time
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures.process import BrokenProcessPool
from dataclasses import dataclass, field
from logging.handlers import BufferingHandler

from verify_rates._support.lazy_imports import later
from verify_rates._support.limits import free_memory
from verify_rates._work.cluster import on_cluster
from verify_rates._work.shared_arrays import LARGE, Blocks, SharedArrays, SharingReader
from verify_rates._work.task_parcels import Declined, Parcel, done_here, parcels_of, unpacked
from verify_rates.errors import UsageError

with later():
    from joblib import Parallel, delayed, parallel_config

KILLED = "its process was killed, also when it ran alone, probably for lack of memory"
DIFFERS = (
    "a worker sees other code, data or library versions than this process; make them equal and run the command again."
)
AHEAD = 2  # tasks for each process that are handed out at any moment
IDLE = 300  # seconds without work after which a process ends
OWN_MEMORY = 400e6  # bytes of a process with its imports and kernels
WATCH = 0.5  # seconds between two looks of a worker at its parent

type Reply = bytes | Declined | None  # None if the process was killed


@dataclass
class _Workers:
    """The processes of this machine, which outlive a call."""

    generation: int = 0  # a new number replaces them
    last_use: float = -math.inf  # on the monotonic clock
    in_vain: set[tuple[str, str]] = field(default_factory=set)  # what new ones declined too, and the files then


_workers = _Workers()


def has_idle_processes() -> bool:
    """Return whether the processes of an earlier call still wait for work."""
    return time.monotonic() - _workers.last_use < IDLE


def tell(sentence: str) -> None:
    """Say something about the work that is no part of its answer."""
    logging.getLogger("verify_rates").warning("verify-rates: %s.", sentence)


def side_by_side[Task, Answer](
    work: Callable[[Task], Answer],
    tasks: Sequence[Task],
    jobs: int,
    scheduler: str | None = None,
    files: Sequence[str] = (),
    *,
    code: Sequence[str] = (),
    names: Iterable[str] = (),
) -> Iterator[tuple[Task, Answer | None]]:
    """Yield ``(task, work(task))`` in the order in which the tasks finish.

    Another process takes a task only if it has the caller's code.  What cannot be done elsewhere is done here, unless a
    cluster was asked for.  The tasks of a killed process run again, and the answer is None for a task that keeps
    killing its process.

    ``files`` are those that the workers of a cluster must see as this process does.  ``code`` are the user's files of
    Python that a worker loads, and ``names`` the words by which the work may look up a part of them.
    """
    waiting = dict(enumerate(tasks))
    if waiting and (scheduler or jobs > 1):
        parcels, shared = _packed(work, tasks, code, names, is_local=not scheduler)
        if scheduler:
            answers = _from_cluster(parcels, shared.blocks, scheduler, [*code, *files])
        else:
            answers = _while_there_is_room(_from_workers(parcels, shared.blocks, jobs))
        for number, answer in answers:
            if not isinstance(answer, Declined):
                yield waiting.pop(number), None if answer is None else SharingReader(answer, shared).load()
                continue
            task = waiting.pop(number)
            result = done_here(work, task)  # a fault of the input is raised here
            tell(f"a part of the work ran in this process, since it failed in another ({answer.reason})")
            yield task, result
    for task in waiting.values():
        yield task, done_here(work, task)


def _packed[Task, Answer](
    work: Callable[[Task], Answer], tasks: Sequence[Task], code: Sequence[str], names: Iterable[str], is_local: bool
) -> tuple[list[Parcel], SharedArrays]:
    try:
        return parcels_of(work, tasks, code, names, is_local)
    except Exception as error:  # any object may refuse in its own way
        if not is_local:
            raise UsageError(f"your method or problem cannot be sent to a cluster ({error}); run it here.") from None
        tell(f"going on in one process, since your method or problem cannot be sent to another ({error})")
        return [], SharedArrays()


def _from_cluster(
    parcels: Sequence[Parcel], blocks: Blocks, scheduler: str, files: Sequence[str]
) -> Iterator[tuple[int, Reply]]:
    for parcel, answer in on_cluster(unpacked, parcels, blocks, scheduler, files):
        if isinstance(answer, Declined):
            advice = "save your changes to the files and restart the workers, or run it here"
            raise UsageError(f"a dask worker has other code than this process ({answer.reason}); {advice}.")
        yield parcel.number, answer


def _jobs_that_fit(parcels: Sequence[Parcel], blocks: Blocks) -> int:
    """Beside the shared data, a process may hold a copy of its own, in another order or number format."""
    sizes = {number: block.content.nbytes for number, block in blocks.items()}
    largest = max((len(one.work) + len(one.task) + sum(sizes[k] for k in one.blocks) for one in parcels), default=0)
    return int((free_memory() - sum(sizes.values())) // (OWN_MEMORY + largest))


def _while_there_is_room(answers: Iterator[tuple[int, Reply]]) -> Iterator[tuple[int, Reply]]:
    """The parcels are bytes already, so joblib can only fail at writing the shared arrays and its own files."""
    try:
        yield from answers
    except pickle.PicklingError, OSError:
        tell("going on in one process, since the data cannot be shared with others; the temporary folder may be full")


def _from_workers(parcels: Sequence[Parcel], blocks: Blocks, jobs: int) -> Iterator[tuple[int, Reply]]:
    """It leaves out the parcels for which not even a new process has the caller's code, or the memory."""
    if (jobs := min(jobs, _jobs_that_fit(parcels, blocks))) < 2:
        tell("going on in one process, since further ones would not fit into the memory")
        return
    left = {parcel.number: parcel for parcel in parcels}
    for are_new in (False, True):
        reason = ""
        for number, answer in _answers(left, blocks, jobs):
            if isinstance(answer, Declined) and answer.has_other_code:
                reason = answer.reason
                continue
            del left[number]
            yield number, answer
        if not left or (case := (reason, parcels[0].identity.sources)) in _workers.in_vain:
            return
        if are_new:
            _workers.in_vain.add(case)
            tell(f"going on in one process, since another would not compute with your code ({reason})")
        else:
            _workers.generation += 1


def _answers(parcels: Mapping[int, Parcel], blocks: Blocks, jobs: int) -> Iterator[tuple[int, Reply]]:
    waiting = dict(parcels)
    jobs = min(jobs, max(2, len(waiting)))  # with 1, joblib would run the task in this process
    while waiting:
        for number, answer in _until_killed(list(waiting.values()), blocks, jobs):
            del waiting[number]
            yield number, answer
        under_way = list(waiting)[: AHEAD * jobs]
        for number in under_way:  # each runs alone, to find the one that kills
            yield number, dict(_until_killed([waiting.pop(number)], blocks, jobs)).get(number)


def _until_killed(parcels: Sequence[Parcel], blocks: Blocks, jobs: int) -> Iterator[tuple[int, Reply]]:
    # Compiled code makes workers grow, and then they are replaced.
    warnings.filterwarnings("ignore", "A worker stopped", UserWarning)
    start = {"initializer": _end_with, "initargs": (os.getpid(), _workers.generation)}
    sharing = {"max_nbytes": LARGE - 1, "mmap_mode": "c"}  # what a task writes stays in its own process
    calls = (delayed(_numbered)(parcel, {k: blocks[k] for k in parcel.blocks}) for parcel in parcels)
    try:
        with parallel_config(backend="loky", inner_max_num_threads=1, idle_worker_timeout=IDLE, **start, **sharing):
            pool = Parallel(n_jobs=jobs, return_as="generator_unordered", batch_size=1, pre_dispatch=AHEAD * jobs)
            for number, answer, said in pool(calls):
                for level, sentence in said:
                    logging.getLogger("verify_rates").log(level, "%s", sentence)
                yield number, answer
    except BrokenProcessPool:
        return
    _workers.last_use = time.monotonic()


def _numbered(parcel: Parcel, blocks: Blocks) -> tuple[int, Reply, list[tuple[int, str]]]:
    """What a worker logs goes back with its answer, since a notebook does not show the worker's own output."""
    logger, log = logging.getLogger("verify_rates"), BufferingHandler(capacity=sys.maxsize)
    logger.addHandler(log)
    try:
        answer = unpacked(parcel, blocks)
    finally:
        logger.removeHandler(log)
    return parcel.number, answer, [(record.levelno, record.getMessage()) for record in log.buffer]


def _end_with(parent: int, generation: int) -> None:
    """End this worker once its parent is gone.  joblib starts new workers whenever these arguments change."""

    def watch() -> None:
        while os.getppid() == parent:
            time.sleep(WATCH)
        os._exit(1)

    if os.name == "posix":  # elsewhere the number of the parent tells nothing
        threading.Thread(target=watch, daemon=True).start()

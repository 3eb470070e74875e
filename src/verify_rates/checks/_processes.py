"""Run tasks in several processes or on a dask cluster.  Checks, attacks and sweeps all use this runner."""

from __future__ import annotations

import importlib
import warnings
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures.process import BrokenProcessPool
from types import ModuleType
from typing import TypeVar

from threadpoolctl import threadpool_limits

from verify_rates._support.later import later
from verify_rates.checks._cluster import on_cluster
from verify_rates.errors import UsageError

with later():
    from joblib import Parallel, delayed, parallel_config

KILLED = "its process was killed, also when it ran alone, probably for lack of memory"
DIFFERS = (
    "a worker sees other code, data or library versions than this process; make them equal and run the command again."
)
AHEAD = 2  # tasks for each process that are handed out at any moment

Task = TypeVar("Task")
Answer = TypeVar("Answer")


def optional(module: str, extra: str) -> ModuleType:
    """Import a library of an extra; UsageError says how to install it."""
    try:
        return importlib.import_module(module)
    except ImportError:
        advice = f"install it with: pip install {module}"
        raise UsageError(f"this needs {module}, of the extra '{extra}'; {advice}") from None


def side_by_side(
    work: Callable[[Task], Answer],
    tasks: Sequence[Task],
    jobs: int,
    scheduler: str | None = None,
    files: Sequence[str] = (),
) -> Iterator[tuple[Task, Answer | None]]:
    """Yield ``(task, work(task))`` in the order in which the tasks finish.

    The tasks of a killed process run again.  The answer is None for a task that keeps killing its process.
    ``files`` are those that the workers of a cluster must see as this process does.
    """
    if scheduler and tasks:
        optional("distributed", "cluster")
        answers = on_cluster(lambda numbered: _one_thread(*numbered, work)[1], list(enumerate(tasks)), scheduler, files)
        yield from ((task, answer) for (_, task), answer in answers)
        return
    waiting = dict(enumerate(tasks))
    jobs = min(jobs, max(2, len(tasks)))  # with 1, joblib would run the task in this process
    while waiting:
        for number, answer in _until_killed(work, dict(waiting), jobs):
            yield waiting.pop(number), answer
        under_way = list(waiting)[: AHEAD * jobs]
        for number in under_way:  # each runs alone, to find the one that kills
            task = waiting.pop(number)
            yield task, dict(_until_killed(work, {number: task}, jobs)).get(number)


def _until_killed(work: Callable[[Task], Answer], tasks: dict[int, Task], jobs: int) -> Iterator[tuple[int, Answer]]:
    # Compiled code makes workers grow, and then they are replaced.
    warnings.filterwarnings("ignore", "A worker stopped", UserWarning)
    try:
        with parallel_config(backend="loky", inner_max_num_threads=1):
            pool = Parallel(n_jobs=jobs, return_as="generator_unordered", batch_size=1, pre_dispatch=AHEAD * jobs)
            yield from pool(delayed(_one_thread)(number, task, work) for number, task in tasks.items())
    except BrokenProcessPool:
        return


def _one_thread(number: int, task: Task, work: Callable[[Task], Answer]) -> tuple[int, Answer]:
    """Do a task with one BLAS thread, so that its bits do not depend on the number of processors."""
    importlib.import_module("scipy.linalg")  # the limit reaches only libraries that are already loaded
    with threadpool_limits(1):
        return number, work(task)

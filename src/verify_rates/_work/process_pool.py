"""Pieces of work go to other processes, also if their methods and problems come from a notebook."""

import os
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import cast

from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import stage
from verify_rates._work.cluster import is_open
from verify_rates._work.fingerprints import loaded_files
from verify_rates._work.processes import KILLED, has_idle_processes, side_by_side
from verify_rates._work.processes import tell as tell
from verify_rates.errors import UsageError

with later():
    from joblib import cpu_count

WORTH_PROCESSES = 2.5  # seconds; a new process needs about two for its imports, its data and its kernels
LARGE_MODEL = 4  # times as long, since each process also imports PyTorch and holds a copy of the data
WARM_START = 0.2  # the share of that time which a running process needs, to receive the data


def shared_out[Item, Answer](
    work: Callable[[Item], Answer],
    items: Sequence[Item],
    jobs: int,
    scheduler: str | None = None,
    data: Sequence[str] = (),
    names: Iterable[str] = (),
    if_killed: Answer | None = None,
) -> Iterator[tuple[int, Answer]]:
    """The number of each item with its answer, as they finish.  What cannot be done elsewhere is done here.

    ``data`` are files that a cluster must see, and ``names`` may stand for compressors, graphs or measures of the user.
    Without an answer ``if_killed``, a killed process is an error.
    """
    numbered = list(enumerate(items))
    answers = side_by_side(partial(_on_item, work), numbered, jobs, scheduler, data, code=loaded_files(), names=names)
    for (number, _), answer in answers:
        if answer is None and if_killed is None:
            raise UsageError(f"a part of the work has failed: {KILLED}.")
        yield number, cast(Answer, if_killed if answer is None else answer)


@dataclass(frozen=True)
class Pool:
    """Where pieces of work of an unknown size are done.  The first fields are arguments of ``shared_out``.

    Without ``jobs`` they begin in this process.  The rest goes to all cores once both the finished and the remaining
    pieces are worth the start of processes.  The clock decides only where a piece is done, and never its answer.
    """

    jobs: int | None = None
    scheduler: str | None = None
    names: frozenset[str] = frozenset()
    has_large_model: bool = False

    def or_local(self) -> Pool:
        """Return the same pool, or one on this machine if its cluster has closed."""
        if not self.scheduler or is_open(self.scheduler):
            return self
        tell("going on here, since the dask cluster is closed")
        return replace(self, scheduler=None)

    def map[Item, Answer](
        self, work: Callable[[Item], Answer], items: Sequence[Item], stages: Sequence[str] = ()
    ) -> Iterator[tuple[int, Answer]]:
        """Yield the number of each item with its answer, as they finish.  ``stages`` name the items on the bar."""
        waiting = dict(enumerate(stages or ["working"] * len(items)))
        answers = self._answers(work, items)
        for done in range(len(items)):
            with stage(waiting[min(waiting)], done, len(items)):
                number, answer = next(answers)
            del waiting[number]
            yield number, answer
        yield from answers  # none is left, but processes that are cut off before their end are killed

    def _answers[Item, Answer](
        self, work: Callable[[Item], Answer], items: Sequence[Item]
    ) -> Iterator[tuple[int, Answer]]:
        seconds: list[float] = []
        for done, item in enumerate(items):
            left = len(items) - done
            jobs = min(left, self.jobs or (cpu_count() if self._pays(seconds, left) else 1))
            if jobs > 1 or self.scheduler:
                files = sorted(filter(os.path.isfile, self.names))
                for number, answer in shared_out(work, items[done:], jobs, self.scheduler, files, self.names):
                    yield done + number, answer
                return
            began = time.thread_time()  # compiled runs have their own threads, and gain nothing from processes
            answer = work(item)
            seconds.append(time.thread_time() - began)
            yield done, answer

    def _pays(self, seconds: Sequence[float], left: int) -> bool:
        """Processes save at least half of the time that is left, and those of an earlier call cost no start."""
        start = WORTH_PROCESSES * (LARGE_MODEL if self.has_large_model else 1)
        if has_idle_processes():
            start *= WARM_START
        return sum(seconds) > start and left * seconds[-1] / 2 > start


def _on_item[Item, Answer](work: Callable[[Item], Answer], numbered: tuple[int, Item]) -> Answer:
    return work(numbered[1])

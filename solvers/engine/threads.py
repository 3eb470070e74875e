"""Runs trials in threads.  One thread does a whole trial, so the numbers do not depend on the number of threads."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

REPORT = 0.2  # seconds between two reports of progress


def in_threads(
    run: Callable[[Any], Any],
    tasks: Sequence[Any],
    jobs: int | None,
    progress: Callable[[float], None] | None,
    share: Callable[[Any], float],
    stop: Callable[[], None],
) -> list[Any]:
    """The result of every task.  ``share`` tells how much of a task is done, and ``stop`` asks all tasks to end."""
    from joblib import cpu_count

    with ThreadPoolExecutor(jobs or cpu_count()) as pool:
        try:
            waiting = [pool.submit(run, task) for task in tasks]
            while wait(waiting, timeout=REPORT).not_done:
                if progress:
                    progress(sum(map(share, tasks)) / len(tasks))
        except BaseException:  # an interrupt as well
            stop()
            pool.shutdown(cancel_futures=True)
            raise
    results = [future.result() for future in waiting]
    if progress:
        progress(1.0)
    return results

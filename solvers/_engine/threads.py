"""Runs trials in threads.  One thread does a whole trial, so the numbers do not depend on the number of threads."""

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.plan import Progress

with later():
    from joblib import cpu_count

REPORT_SECONDS = 0.2  # between two reports of progress


def in_groups[Task](tasks: Sequence[Task], jobs: int | None) -> list[Sequence[Task]]:
    """One group of tasks for each thread."""
    count = min(jobs or cpu_count(), len(tasks))
    return [tasks[first::count] for first in range(count)]


def before_the_end(progress: Progress) -> Callable[[float], None]:
    """For tasks that are only a part of the work, so that their end is not reported as that of all."""

    def report(share: float) -> None:
        if progress and share < 1:
            progress(share)

    return report


def in_threads[Task, Result](
    run: Callable[[Task], Result],
    tasks: Sequence[Task],
    jobs: int | None,
    progress: Progress,
    share: Callable[[Task], float],
    stop: Callable[[], None],
) -> list[Result]:
    """The result of every task.  ``share`` tells how much of a task is done, and ``stop`` asks all tasks to end."""
    with ThreadPoolExecutor(jobs or cpu_count()) as pool:
        return _in_pool(pool, run, tasks, progress, share, stop)


def _in_pool[Task, Result](
    pool: ThreadPoolExecutor,
    run: Callable[[Task], Result],
    tasks: Sequence[Task],
    progress: Progress,
    share: Callable[[Task], float],
    stop: Callable[[], None],
) -> list[Result]:
    """The same in threads that serve several calls."""
    try:
        waiting = [pool.submit(run, task) for task in tasks]
        while wait(waiting, timeout=REPORT_SECONDS).not_done:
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

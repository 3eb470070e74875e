"""Jobs that spare cores do while the runs are tuned.  They only fill the cache, so they have no part in any answer.

Each finds a method's theorem, and searches for a run that contradicts it.

An ``Entrant`` is one method on one problem, and its ``plan`` has the options of the comparison.  Its tuning takes
one process.  Without these jobs, that process would also prove after its runs.
"""

from collections.abc import Callable, Sequence
from functools import partial

from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._support.lazy_imports import later

with later():
    from verify_rates._job.compare.theory.bounds import find_bound
    from verify_rates._job.compare.theory.verdict import verdict_by_search

Job = Callable[[], None]


def proof_jobs(entrants: Sequence[Entrant], spare_cores: int) -> list[Job]:
    """Return a job for each spare core, with the theorem and the verdict of one entrant.  Searches come first."""
    ready = sorted(filter(_has_bound_without_runs, entrants), key=_needs_search, reverse=True)
    if len(entrants) == 1:  # a verdict alone is not worth the start of two processes
        ready = list(filter(_needs_search, ready))
    return [partial(_prove, entrant) for entrant in ready[: max(spare_cores, 0)]]


def _has_bound_without_runs(entrant: Entrant) -> bool:
    """Return whether its bound is wanted, can be cached, and does not wait for the runs."""
    plan, entry = entrant.plan, entrant.entry
    if plan.predict_only or not plan.worst_case:
        return False
    if entrant.task.is_training or entrant.acts_on_tensors or entrant.follows_table:  # these have no bounds
        return False
    is_cached_on_disk = bool(entrant.cache.stamp)
    # A parameter with a list, as in beta=[0, 0.9], enters the bound with the value that the runs choose.
    return is_cached_on_disk and not entry.lists and not entry.control  # DeCo's rule waits for their batch


def _needs_search(entrant: Entrant) -> bool:
    """Return whether a theorem must be searched.  A built-in method or a claim needs no search."""
    entry = entrant.entry
    is_built_in = entry.method.program.ours
    return not (is_built_in or entry.claim_on(entrant.task) or entrant.plan.formula_seconds == 0)


def _prove(entrant: Entrant) -> None:
    """Find the bound, and search for a run that contradicts it.  A map of parameters shows no such verdict."""
    bounded = find_bound(entrant, [])
    if bounded.formula and not entrant.plan.is_map:
        verdict_by_search(bounded)

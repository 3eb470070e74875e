"""The limit on runs that nobody has asked for.  It counts work and reads no clock, so that an answer repeats."""

from __future__ import annotations

from verify_rates._experiment.runs import setup_of
from verify_rates.problems.base import Family
from verify_rates.solvers._engine.history import History

MAX_WORK = 6e10  # entries of dense samples that the runs read: about ten seconds
SPARSE_ENTRY = 8  # the cost of a stored entry of sparse data, in that unit
COMPILED_STEP, INTERPRETED_STEP = 5e4, 1e6  # the overhead of a step


def affordable_steps(like: History, *, every_step: bool) -> int:
    """Return the steps of all seeds together, for runs like these.  To measure ``every_step`` reads all samples."""
    setup = setup_of(like)
    problem = setup.problem
    data = getattr(problem, "base", None) or problem  # of a sum
    all_rows = getattr(data, "offsets", [problem.n * problem.d])[-1]  # without data, those of a Hessian
    batch = getattr(data, "batch", None)
    rows = (problem.n * batch if batch else all_rows) + (all_rows if every_step else 0)
    work = rows * problem.d
    samples = getattr(data, "A", None)
    if samples is not None and hasattr(samples, "nnz") and samples.shape[1] == problem.d:
        work = min(work, SPARSE_ENTRY * (rows * samples.nnz / all_rows + problem.n * problem.d))
    may_compile = setup.options["engine"] in ("auto", "numba") and like.settings["dtype"] == "float64"
    is_compiled = may_compile and isinstance(problem, Family) and "not_compiled" not in like.settings
    return int(MAX_WORK / (work + (COMPILED_STEP if is_compiled else INTERPRETED_STEP)))

"""The tasks that nobody has to name: the one on a user's data, and the two of a comparison that is given no data."""

from verify_rates.problems import get_problem
from verify_rates.solvers.oracle import Oracle

ON_DATA, BATCH_ON_DATA = "logistic", 16  # of every entry point that is given only data

# A strongly convex and a nonconvex classifier, on workers with unlike data.
DATA = "digits_squares"
WORKERS = 4
BATCH = 8
# Without a ridge, one long step reaches a plateau of the sigmoid loss, where the gradient is small.
RIDGES = {"logistic": 2e-4, "sigmoid": 5e-5}
# Shares of the first gap, and of the first squared gradient.  A tenth takes one to five steps, which ranks nothing.
TARGETS = {"logistic": 0.01, "sigmoid": 0.001}


def default_tasks(workers: int | None = None) -> list[Oracle]:
    """Logistic regression and the sigmoid loss on the digits, which are dealt by label.

    >>> [(task.name, task.n, task.d) for task in default_tasks()]
    [('logistic', 4, 128), ('sigmoid', 4, 128)]
    """
    shared = {"data": DATA, "n": WORKERS if workers is None else workers, "batch": BATCH, "shards": "label"}
    return [get_problem(name, lam=ridge, **shared) for name, ridge in RIDGES.items()]

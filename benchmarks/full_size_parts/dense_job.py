"""A linear model on Fashion-MNIST: the methods are proved and tuned to a test accuracy, and their runs are drawn.

    python dense_job.py FOLDER TASK

The task "column" is the sorted split of ``examples/published/scaffold.py``.  The CPU seconds end with the table.
"""

import sys
import tempfile
import time

import numpy as np
from dense_tasks import TASKS, make_data, report

import verify_rates as vr


def main(folder, name):
    task = TASKS[name]
    data, test = (folder, folder) if name == "column" else make_data(name, folder, np.float64)
    is_sampled = task.drawn < task.clients
    split = {"similarity": 0} if is_sampled else {}
    family = "softmax" if is_sampled else "logistic"
    problem = vr.get_problem(family, data=data, held_out=test, lam=task.lam, batch=task.batch, n=task.clients, **split)
    del data, test
    local = f"H={task.H}, p={task.drawn / task.clients}, alpha=1"
    methods = {
        "sgd": "sgd",
        "gd": ("sgd", {"accumulate": "full"}),
        "local_sgd": f"local_sgd(H={task.H})",
        "fedavg": f"fedavg({local})",
        "scaffold": f"scaffold_sampled({local})",
    }
    sampled = task.drawn if is_sampled else None
    experiment = vr.Experiment("sgd", problem, sampled=sampled, measure="held_out_accuracy", target=task.target)
    checks = vr.guarantee(experiment, over={"method": {method: methods[method] for method in task.methods}}, jobs=1)
    print(checks)
    seconds = time.process_time()
    with tempfile.TemporaryDirectory() as figures:
        checks.plot_errors(f"{figures}/errors.png", x="rounds", width="page", caption=False)
    figure_seconds = time.process_time() - seconds
    results = {method: {"steps": steps, "learning_rate": rate} for method, steps, rate in tuned_values(checks)}
    report(results, cpu_seconds=seconds, figure_seconds=figure_seconds)


def tuned_values(checks):
    return checks.to_frame()[["label", "tuned_steps", "tuned_gamma"]].values.tolist()


if __name__ == "__main__":
    main(*sys.argv[1:])

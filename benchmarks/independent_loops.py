"""A sweep's tuning against plain loops that a grid has tuned: python benchmarks/independent_loops.py [TASK ...]

The toolkit gets only H, tau, the compressor, the graph and a network.  The loops share no code with it, but their steps
get its time per step.  All tasks take about ten CPU minutes of a 2 GHz Xeon.  It fails if the two sides' steps
differ by more than a factor of 1.5.
"""

import argparse
import math
import sys

from independent_loops_parts.grid_search import measure, tune
from independent_loops_parts.tasks import TASKS

import verify_rates as vr
from verify_rates.problems import get_problem

FAIR_FACTOR = 1.5
NETWORK = {"latency": "100ms", "bandwidth": "1Gbit/s", "compute": "100ms", "size": "50MB"}
SPELLINGS = {
    "H": "H={}",
    "tau": "tau={}",
    "top_k": "compressor=topk:{}",
    "rand_k": "compressor=randk(k={}, scaled=true)",
}
COLUMNS = (
    "task",
    "method",
    "sweep's steps",
    "grid's steps",
    "ratio",
    "loop's steps at the sweep's values",
    "sweep's seconds",
    "grid's seconds",
    "sweep's values",
    "grid's values",
)


def method_text(rival):
    options = ", ".join(SPELLINGS[name].format(value) for name, value in rival.given.items())
    return f"{rival.loop.__name__}({options})" if options else rival.loop.__name__


def experiment(task):
    f = task.objective
    clients = [(f.A[rows], f.y[rows]) for rows in f.shards]
    problem = get_problem(f.family, data=clients, lam=f.lam, batch=f.batch)
    first = method_text(task.rivals[0])
    return vr.Experiment(
        first, problem, topology=task.topology, network=NETWORK, measure="function_gap", target=task.target
    )


def sweep(task):
    """The toolkit's answer."""
    methods = [method_text(rival) for rival in task.rivals]
    return vr.guarantee(experiment(task), over={"method": methods}, prove=False, jobs=1)


def number_text(number, decimals=0):
    return f"{number:.{decimals}f}" if math.isfinite(number) else "-"


def values_text(values):
    return ", ".join(f"{name} = {value:.3g}" for name, value in values.items())


def compare(task, rival, record):
    """Whether the two sides agree, and the cells of this method's row."""
    grid_values = tune(task, rival)
    grid_steps = measure(task, rival, grid_values) if grid_values else math.inf
    sweep_values = {name: record[f"tuned_{name}"] for name in rival.grid}
    ratio = record["tuned_steps"] / grid_steps
    neither_arrives = not math.isfinite(record["tuned_steps"]) and not math.isfinite(grid_steps)
    agrees = neither_arrives or 1 / FAIR_FACTOR <= ratio <= FAIR_FACTOR
    return agrees, [
        method_text(rival),
        number_text(record["tuned_steps"]),
        number_text(grid_steps),
        number_text(ratio, 2),
        number_text(measure(task, rival, sweep_values)),
        number_text(record["tuned_seconds"], 1),
        number_text(record["tuned_seconds"] / ratio, 1) if ratio else "-",
        values_text(sweep_values),
        values_text(grid_values),
    ]


def print_row(cells):
    print("|", " | ".join(cells), "|", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tasks", nargs="*", metavar="TASK", help=f"some of {', '.join(TASKS)}; by default all")
    names = parser.parse_args().tasks or list(TASKS)
    if not set(names) <= set(TASKS):
        parser.error(f"the tasks are {', '.join(TASKS)}")

    print_row(COLUMNS)
    print_row(["---"] * len(COLUMNS))
    is_fair = True
    for name in names:
        task = TASKS[name]()
        records = sweep(task).to_frame().to_dict("records")
        for rival, record in zip(task.rivals, records, strict=True):
            agrees, cells = compare(task, rival, record)
            print_row([name, *cells])
            is_fair &= agrees
    return 0 if is_fair else 1


if __name__ == "__main__":
    sys.exit(main())

"""Count the work of some small jobs, so that a slowdown fails a test without a clock.

    python tests/package/work_counts.py [--write]

It prints the counts as JSON, or renews their record.  Each job runs in a forked process with an empty cache.  What
compiled code does is not seen.
"""

import argparse
import cProfile
import importlib
import json
import multiprocessing
import os
import sys
import tempfile
from collections import Counter
from math import sqrt
from pathlib import Path
from typing import NamedTuple

import verify_rates as vr

RECORD = Path(__file__).parents[1] / "data" / "work_counts.json"
SHARED_IMPORTS = ("scipy.linalg", "scipy.sparse", "scipy.optimize", "sympy")  # once for all jobs
STEP_SIZES = (1.414, 2.414, 1.5)


class State(NamedTuple):
    x: vr.Shared
    y: vr.Shared


class Hyper(NamedTuple):
    gamma: float


def theta(k):
    return (1 + sqrt(1 + 4 * theta(k - 1) ** 2)) / 2 if k else 1


def momentum_step(s, w, h, t):
    return State(s.x - h.gamma * vr.mean(w, vr.grad(w, s.x)) + 0.3 * (s.x - s.y), s.x)


def nesterov_step(s, w, h, t):
    y = s.x - h.gamma * vr.mean(w, vr.grad(w, s.x))
    return State(y + (theta(t) - 1) / theta(t + 1) * (y - s.y), y)


def table_step(s, w, h, t):
    return State(s.x - STEP_SIZES[t] * h.gamma * vr.mean(w, vr.grad(w, s.x)), s.x)


def own(step):
    return vr.method(state=State, hyper=Hyper, start=("x", "y"))(step)


def worst_case(method, steps):
    """With its text.  At the default accuracy, a processor's rounding decides whether a second solver is needed."""
    return str(vr.worst_case(method, {"gamma": 1}, steps=steps, n=1, accuracy=1e-6))


def digits():
    return vr.get_problem("logistic", data="digits", n=4, batch=8)


JOBS = {
    "worst_case_gd": lambda: worst_case("gd", steps=10),
    "worst_case_momentum": lambda: worst_case(own(momentum_step), steps=3),
    "worst_case_nesterov": lambda: worst_case(own(nesterov_step), steps=3),
    "worst_case_table": lambda: worst_case(own(table_step), steps=3),
    "contraction": lambda: vr.contraction(own(momentum_step), {"gamma": 0.5}, mu=0.1, n=1),
    "rate_ef": lambda: vr.rate("ef_sgd", {"gamma": 0.01}, mu=0.1, delta=0.5, sigma2=1, workers=4),
    "rate_local": lambda: vr.rate("local_sgd", {"gamma": 0.01, "H": 4}, mu=0.1, sigma2=1, workers=4),
    "simulate": lambda: vr.simulate(own(momentum_step), digits(), {"gamma": 0.1}, steps=100),
    "guarantee": lambda: vr.guarantee(vr.simulate("gd", digits(), {"gamma": 0.01}, steps=50)),
    "prediction": lambda: vr.compare(
        ["gd"], problem=digits(), latency="1s", bandwidth="1Gbit/s", predict_only=True, jobs=1
    ),
    "load_a9a": lambda: vr.get_problem("logistic", data="a9a", n=4),
    "command_line": lambda: importlib.import_module("verify_rates.cli"),
}


def counted(name):
    """The calls of the package's functions, some of them by kind, and the imported modules."""
    modules = len(sys.modules)
    with tempfile.TemporaryDirectory() as folder:
        os.environ.update(VERIFY_RATES_CACHE=folder, VERIFY_RATES_PROGRESS="0", VERIFY_RATES_KEEP_THEOREMS="0")
        with cProfile.Profile(subcalls=False, builtins=False) as profile:
            JOBS[name]()
    counts = Counter(modules=len(sys.modules) - modules)
    for entry in profile.getstats():
        if isinstance(entry.code, str):  # a built-in function
            continue
        file, function = entry.code.co_filename, entry.code.co_name
        kinds = {
            "calls": file.startswith(vr.__path__[0]),
            "steps": file == __file__ and function.endswith("_step"),
            "gradients": function in ("grads", "_sampled_for_seeds"),
            "compilations": function == "_compile_core",
        }
        counts.update({kind: entry.callcount for kind, applies in kinds.items() if applies})
    return dict(counts)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true", help="renew the record")
    given = parser.parse_args()
    for module in SHARED_IMPORTS:
        importlib.import_module(module)
    with multiprocessing.get_context("fork").Pool(1, maxtasksperchild=1) as pool:
        counts = dict(zip(JOBS, pool.map(counted, JOBS, chunksize=1), strict=True))
    text = json.dumps(counts, indent=1, sort_keys=True)
    if given.write:
        RECORD.write_text(text + "\n", encoding="utf-8")
    else:
        print(text)


if __name__ == "__main__":
    main()

"""The field's usual experiments, each beside a plain script: python benchmarks/full_size.py FOLDER [JOB ...]

FOLDER has the four files of Fashion-MNIST.  Each job and each script runs in a new process, on one thread and with no
results in its cache.  All take about twenty minutes.  It fails if a ratio exceeds twice its aim.
"""

import argparse
import compileall
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]
PARTS = ROOT / "benchmarks" / "full_size_parts"
SOURCES = ("src", "solvers", "problems", "theory", "proofs_check")
TOLERATED = 2  # times the aim


class Job(NamedTuple):
    """The scripts ``family_job.py`` and ``family_plain.py`` get the same arguments.  An aim is a largest ratio."""

    family: str
    arguments: str
    aims: dict[str, float]


BOTH = {"cpu_seconds": 1.5, "peak_mb": 1.5}
JOBS = {
    "given": Job("neural", "mlp given 20 fedavg scaffold topk", BOTH),
    "open": Job("neural", "mlp open 10 fedavg scaffold", BOTH),
    "yogi_randk": Job("neural", "mlp given 20 fedavg fedyogi randk", BOTH),
    "network": Job("neural", "network given 20 fedavg scaffold", {"cpu_seconds": 1.5}),
    "softmax": Job("softmax", "", {"verdict_seconds": 0.6, "cpu_seconds": 1.5}),
    "column": Job("dense", "column", {"cpu_seconds": 1, "figure_seconds": 0.1}),
    # These two were chosen before the engine was written, and it was not profiled on them.
    "cnn": Job("neural", "cnn given 10 fedadam fedprox", {}),
    "tokens": Job("neural", "tokens given 15 fedavg qsgd", {}),
    # And these two before the register tiles.
    "binary": Job("dense", "binary", {"cpu_seconds": 2}),
    "features": Job("dense", "features", {"cpu_seconds": 2}),
}


def measure(script, folder, arguments):
    """Run one script, and return the data in its last line."""
    with tempfile.TemporaryDirectory() as cache:
        settings = {"OMP_NUM_THREADS": "1", "VERIFY_RATES_PROGRESS": "0", "VERIFY_RATES_CACHE": cache}
        command = [sys.executable, PARTS / script, folder, *arguments.split()]
        done = subprocess.run(command, env=os.environ | settings, stdout=subprocess.PIPE, text=True, check=True)
    return json.loads(done.stdout.splitlines()[-1])


def describe(result):
    return ", ".join(
        f"{key} {value:.3g}" if isinstance(value, float) else f"{key} {value}" for key, value in result.items()
    )


def compare(name, job, folder):
    """Print the ratios of one job, and return whether they are tolerated."""
    plain, ours = (measure(f"{job.family}_{side}.py", folder, job.arguments) for side in ("plain", "job"))
    print(name)
    is_tolerated = True
    for key in (key for key in ours if key != "results"):
        theirs = plain.get(key, plain["cpu_seconds"])  # a script has no such parts, so all its time counts
        ratio, aim = ours[key] / theirs, job.aims.get(key)
        print(f"  {key}: {ours[key]:.0f} / {theirs:.0f} = {ratio:.2f}" + (f" (aim {aim:g})" if aim else ""))
        is_tolerated &= aim is None or ratio <= TOLERATED * aim
    for method, result in ours["results"].items():
        print(f"  {method}: {describe(result)}; the script: {describe(plain['results'][method])}", flush=True)
    return is_tolerated


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder")
    parser.add_argument("jobs", nargs="*", metavar="JOB", help=f"of {', '.join(JOBS)}; by default all")
    options = parser.parse_args()
    if unknown := [name for name in options.jobs if name not in JOBS]:
        parser.error(f"unknown job {unknown[0]}; the jobs are {', '.join(JOBS)}")
    for source in SOURCES:  # as in an installed package
        compileall.compile_dir(ROOT / source, quiet=1)
    are_tolerated = [compare(name, JOBS[name], options.folder) for name in options.jobs or JOBS]
    return 0 if all(are_tolerated) else 1


if __name__ == "__main__":
    sys.exit(main())

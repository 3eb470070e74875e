"""Whole jobs at the sizes of real benchmarks: python benchmarks/real_sizes.py [JOB ...] [--mushrooms FILE] [--docs]

Each job is a sweep with its proofs, its tuning and its text, in a new process with nothing kept but compiled kernels.
The first three also run as a plain NumPy script of their tuned runs.  All take about half an hour, and need Linux and
1.5 GB of disk.  It fails if a job is cut off, or takes more memory than twice its data plus 1 GB.
"""

import argparse
import compileall
import json
import math
import os
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from page import origin, write_section

ROOT = Path(__file__).resolve().parents[1]
PARTS = ROOT / "benchmarks" / "real_sizes_parts"
SOURCES = ("src", "solvers", "problems", "theory", "proofs_check")


class Job(NamedTuple):
    title: str
    data: str  # the file that it reads


JOBS = {
    "mushrooms": Job("mushrooms by label, exact gradients", "mushrooms.gz"),
    "w8a": Job("w8a's shape", "w8a.libsvm"),
    "a9a": Job("a9a, 100 workers", "a9a.gz"),
    "covtype": Job("covtype's shape", "covtype.npz"),
    "rcv1": Job("rcv1's shape", "rcv1.libsvm"),
    "epsilon": Job("epsilon's shape, 40,000 rows", "epsilon.npz"),
    "mnist": Job("PyTorch: linear, MNIST's shape", "mnist.npz"),
    "digits": Job("PyTorch: a network on the digits", ""),
    "demo": Job("the demo", ""),
    "ijcnn1": Job("ijcnn1's shape, 32 workers", "ijcnn1.npz"),
    "real-sim": Job("real-sim's shape, delays", "real-sim.libsvm"),
    "gisette": Job("gisette's shape by label, SCAFFOLD", "gisette.npz"),
}
BY_HAND = ("mushrooms", "w8a", "a9a")
MOST_SECONDS = 900  # of any job
SPARE_MEGABYTES = 1024

HEADER = "| job | seconds | until the verdict | NumPy script | MB | verdicts | tuned steps |\n" + "| --- " * 7 + "|"
TEXT = """## Whole jobs at real sizes

{origin}
Times are CPU seconds of a whole sweep on one core, with its imports, data, proofs, tuning and text.
Only compiled kernels are at hand. A shape has synthetic data.
The methods are `sgd`, `local_sgd(H=8)` and `dd_ef_sgd(tau=2, delta=0.1)`; on mushrooms, FedAvg, SCAFFOLD and Scaffnew.
The NumPy scripts only repeat the tuned runs, and are told their values.
The demo has other methods, and so have the last three jobs.

{table}
"""


def make_data(name, folder):
    data = JOBS[name].data
    if data and not (folder / data).exists():
        script = "dense_shapes.py" if data.endswith(".npz") else "shapes.py"
        subprocess.run([sys.executable, PARTS / script, name], cwd=folder, check=True)


def run(script, arguments, folder, most_seconds=None):
    """Return the facts that one process has printed.  It has no "seconds" if it was cut off."""
    cache = folder / "cache"
    for topic in cache.glob("*"):
        if topic.is_dir() and topic.name != "kernels":
            shutil.rmtree(topic)
    settings = {"PYTHONPATH": str(ROOT / "src"), "VERIFY_RATES_CACHE": str(cache), "VERIFY_RATES_PROGRESS": "0"}
    # With one core no further process starts, whose time would be missed.
    settings |= dict.fromkeys(["LOKY_MAX_CPU_COUNT", "OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS"], "1")

    def limit_time():
        if most_seconds:
            resource.setrlimit(resource.RLIMIT_CPU, (most_seconds, most_seconds))

    command = [sys.executable, PARTS / script, *arguments]
    done = subprocess.run(
        command, cwd=folder, env=os.environ | settings, capture_output=True, text=True, preexec_fn=limit_time
    )
    (folder / f"{arguments[0]}.{Path(script).stem}.txt").write_text(done.stdout + done.stderr)
    if done.returncode and not (most_seconds and done.returncode == -signal.SIGKILL):
        sys.exit(done.stderr)
    lines = (json.loads(line) for line in done.stdout.splitlines() if line.startswith("{"))
    return {name: value for facts in lines for name, value in facts.items()}


def warm_up(folder):
    for source in SOURCES:
        compileall.compile_dir(ROOT / source, quiet=1)
    run("real_jobs.py", ["kernels"], folder)


def beside_script(name, today, folder):
    arrived = {method: runs for method, runs in today["tuned"].items() if "hyper" in runs}
    by_hand = run("tuned_by_hand.py", [name, JOBS[name].data, json.dumps(arrived)], folder)
    missed = "" if all(by_hand["arrivals"].values()) else ", and it misses the target"
    return f"{by_hand['seconds']:.0f}{missed}"


def name_verdicts(facts):
    return ", ".join(dict.fromkeys(verdict for verdict, _ in facts.get("verdicts", {}).values()))


def measure(name, folder):
    """Return the job's line of the table, and what is wrong with it."""
    job = JOBS[name]
    make_data(name, folder)
    today = run("real_jobs.py", [name], folder, MOST_SECONDS)
    if "seconds" not in today:
        until_verdict = f"{today['until_verdict']:.0f}" if today else ""
        cells = f"over {MOST_SECONDS} | {until_verdict} | | | {name_verdicts(today)} | cut off"
        return f"| {job.title} | {cells} |", ["it was cut off"]

    beside = beside_script(name, today, folder) if name in BY_HAND else ""
    faults = []
    data_megabytes = (folder / job.data).stat().st_size / 2**20 if job.data else 0
    if today["megabytes"] > 2 * data_megabytes + SPARE_MEGABYTES:
        faults.append(f"it takes {today['megabytes']} MB")
    needed = (runs["needed"] for runs in today["tuned"].values())
    tuned = "; ".join(f"{steps:,}" if math.isfinite(steps) else "none" for steps in needed)
    seconds = f"{today['seconds']:.0f} | {today['until_verdict']:.0f}"
    return f"| {job.title} | {seconds} | {beside} | {today['megabytes']:,} | {name_verdicts(today)} | {tuned} |", faults


def measure_all(names, folder, mushrooms):
    """Print the table line by line.  Return it, and all faults."""
    shutil.copyfile(ROOT / "problems" / "_data" / "a9a.gz", folder / "a9a.gz")
    if mushrooms:
        shutil.copyfile(mushrooms, folder / "mushrooms.gz")
    warm_up(folder)

    lines, faults = [HEADER], []
    print(HEADER)
    for name in names:
        line, own_faults = measure(name, folder)
        print(line, flush=True)
        lines.append(line)
        faults += [f"{name}: {fault}" for fault in own_faults]
    return "\n".join(lines), faults


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("jobs", nargs="*", metavar="JOB", help=f"of {', '.join(JOBS)}; by default all")
    parser.add_argument(
        "--mushrooms", metavar="FILE", help="LIBSVM's data set, gzipped; without it, that job is left out"
    )
    parser.add_argument("--folder", type=Path, help="keep the data, the kernels and each job's text there")
    parser.add_argument("--docs", action="store_true", help="write the manual's table")
    given = parser.parse_args()
    if unknown := set(given.jobs) - set(JOBS):
        parser.error(f"there is no job {min(unknown)}; the jobs are {', '.join(JOBS)}.")
    if "mushrooms" in given.jobs and not given.mushrooms:
        parser.error("the job mushrooms needs --mushrooms FILE.")

    names = given.jobs or [name for name in JOBS if name != "mushrooms" or given.mushrooms]
    with tempfile.TemporaryDirectory() as scratch:
        folder = (given.folder or Path(scratch)).resolve()
        folder.mkdir(parents=True, exist_ok=True)
        table, faults = measure_all(names, folder, given.mushrooms)
    if given.docs:
        write_section(TEXT.format(origin=origin(__file__), table=table))
    sys.exit("\n".join(faults) or None)


if __name__ == "__main__":
    main()

"""The main job beside version 1.6.0 and two scripts by hand: python benchmarks/main_job.py [ROW ...] [--docs]

It needs the repository's history, and Linux for the memory.  All rows take about half an hour.  It fails if a verdict
differs from that of 1.6.0, if a proved time has risen, or if the cache changes an answer.
"""

import argparse
import compileall
import json
import os
import re
import subprocess
import sys
import tempfile
from functools import cache
from pathlib import Path

from page import origin, write_section

ROOT = Path(__file__).resolve().parents[1]
PARTS = ROOT / "benchmarks" / "main_job_parts"
RELEASE = "f9a5bcdc"  # the commit of 1.6.0
SOURCES = ("src", "solvers", "problems", "theory", "proofs_check")
ROWS = {
    "demo": "the demo without tuning",
    "tuned": "the demo with tuning, which 1.6.0 lacks",
    "numpy": "the demo's curves by hand, in NumPy",
    "numba": "the demo's curves by hand, in Numba",
    "theorem": "a theorem, and runs under it",
    "hard": "delayed EF-SGD at a rate that no bound covers",
    "scaffold": "SCAFFOLD",
    "sweep": "EF-SGD at three compression ratios",
    "nonconvex": "SGD without convexity",
    "readme": "the three programs of 1.6.0's README, with tuning",
    "sgd": "SGD on a9a, 2,000 steps and 8 seeds",
    "rows": "ten times the rows",
    "steps": "ten times the steps",
    "seeds": "ten times the seeds",
    "w8a": "synthetic data of w8a's shape",
    "real-sim": "synthetic data of real-sim's shape",
    "rcv1": "synthetic data of rcv1's shape",
}
BY_HAND = ("numpy", "numba")
WITH_DATA = ("rows", "w8a", "real-sim", "rcv1")

TEXT = """## The main job against version 1.6.0

{origin}
Times are CPU seconds of `guarantee` on one core, with its imports, text and figure. A first call has an empty cache.
The ratios are over the first call of 1.6.0. These calls are not held out.
The scripts by hand prove nothing, and are told the learning rates and steps that 1.6.0 chose.

| call | 1.6.0 | first call | again, new process | again, same process | MB |
| --- | --- | --- | --- | --- | --- |
{rows}
"""


def prepare(folder):
    """Unpack the release, and leave neither side any bytecode to compile."""
    archive = subprocess.check_output(["git", "archive", RELEASE, "README.md", *SOURCES], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    programs = re.findall(r"```python\n(.*?)```", (folder / "README.md").read_text(), flags=re.DOTALL)
    (folder / "readme.py").write_text("\n".join(programs))
    for source in SOURCES:
        compileall.compile_dir(folder / source, quiet=1)
        compileall.compile_dir(ROOT / source, quiet=1)


def run(row, tree, folder, *options):
    """Return the results of one process.  Each row has its own cache for each version."""
    kept = str(folder / "caches" / tree.name / row)
    settings = {"PYTHONPATH": str(tree / "src"), "VERIFY_RATES_CACHE": kept, "NUMBA_CACHE_DIR": kept}
    settings |= {"VERIFY_RATES_PROGRESS": "0", "VERIFY_RATES_KEEP_THEOREMS": "1", "MPLBACKEND": "Agg"}
    # With one core no further process starts, whose time would be missed.
    settings |= dict.fromkeys(["LOKY_MAX_CPU_COUNT", "OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS"], "1")
    if row in BY_HAND:
        command = [PARTS / "by_hand.py", row, ROOT / "problems" / "_data" / "a9a.gz"]
    else:
        command = [PARTS / "calls.py", row, *options]
    output = subprocess.check_output([sys.executable, *command], cwd=folder, env=os.environ | settings, text=True)
    return json.loads(output.splitlines()[-1])


@cache
def run_release(row, folder):
    return run(row, folder, folder)[0]


def find_faults(old, first, repeats):
    if any(again["answers"] != first["answers"] for again in repeats):
        yield "the cache changes the answer"
    for (old_verdict, old_steps), (verdict, steps) in zip(old["answers"], first["answers"], strict=True):
        if verdict != old_verdict or steps > old_steps:
            yield f"{old_verdict} with {old_steps} proved steps became {verdict} with {steps}"


def measure(row, folder):
    """Return the row's line of the table, and what is wrong with its answers."""
    if row in WITH_DATA:
        subprocess.run([sys.executable, PARTS / "shapes.py", row], cwd=folder, check=True)
    old = run_release("demo" if row in ("tuned", *BY_HAND) else row, folder)
    (first,) = run(row, ROOT, folder)
    repeats = run(row, ROOT, folder, "--twice")

    times = [f"{one['seconds']:.1f} ({one['seconds'] / old['seconds']:.2f})" for one in (first, *repeats)]
    if row in BY_HAND:
        times.append("-")
    line = f"| {ROWS[row]} | {old['seconds']:.1f} | {' | '.join(times)} | {first['megabytes']} |"
    return line, [] if row in BY_HAND else [f"{row}: {fault}" for fault in find_faults(old, first, repeats)]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"of {', '.join(ROWS)}; by default all")
    parser.add_argument("--docs", action="store_true", help="write these rows as the manual's table")
    given = parser.parse_args()
    if unknown := set(given.rows) - set(ROWS):
        parser.error(f"there is no row {min(unknown)}; the rows are {', '.join(ROWS)}.")

    lines, faults = [], []
    with tempfile.TemporaryDirectory() as folder:
        prepare(Path(folder))
        for row in given.rows or ROWS:
            line, own_faults = measure(row, Path(folder))
            print(line, *own_faults, sep="\n", flush=True)
            lines.append(line)
            faults += own_faults
    if given.docs:
        write_section(TEXT.format(origin=origin(__file__), rows="\n".join(lines)))
    sys.exit(bool(faults))


if __name__ == "__main__":
    main()

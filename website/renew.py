"""Write the generated files again: python website/renew.py [--check] [STEP ...]

The steps run in the order in which they build on each other, and an interrupted run goes on where it stopped.
``--check`` writes nothing, and repeats only a sample of the searches.  ``replay.py`` checks what these have stored.
The other commands run in a copy of the checkout, whose texts and data are compared, but not its pixels or timings.
"""

from __future__ import annotations

import argparse
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

from turns import in_turn

from verify_rates._pages.compare import difference, text_difference

ROOT = Path(__file__).resolve().parents[1]
JOURNAL = Path("build", "renewed.txt")  # the finished commands of a run that has not ended
CHECKED = Path("build", "checked.txt")  # the hash of all files, and the commands that have found them up to date
REPLAY = "website/replay.py"
ONE_PAPER_IN = 10  # is tuned again
TABLES_OF_SEARCHES = ("exact_tables", "outer_map", "plan_map")
TOOL = "-m verify_rates.cli"
PICTURES = (".png", ".pdf")
TIMING = re.compile(r"(?<=passed in )[\d.]+s(?: \([\d:]+\))?")
ADDRESS = re.compile(r"(?<= at )0x[0-9a-f]+")  # of an object in memory
REPORT = "measured/bound"  # a heading of a report's table, whose last column has the time of each check
CHECK_TIME = re.compile(r"(?:[\d.]+ s|cached)(?= *$|</td></tr>)", re.MULTILINE)
PADDING = re.compile(r"[ ─]+")  # it follows the width of that column
DEMO = re.compile(r"/verify-rates (.* --plot) build/(\S+)")  # a command of `make demo`, and its figure
FIGURES = (
    *(
        f"{TOOL} {command} docs/figures/{file}"
        for command, file in DEMO.findall((ROOT / "Makefile").read_text("utf-8"))
    ),
    f"{TOOL} simulate ef_sgd gamma=0.15/L_max --problem 'logistic(lam=0.1, batch=32)' --compressor topk:20 --steps 100"
    " --seeds 20 --measure distance --guarantee --worst-cases 2,4,6 --plot docs/figures/guarantee.png",
    f"{TOOL} figures --out docs/figures --only error-feedback",
)
Steps = Mapping[str, Sequence[str]]


def names(pattern: str) -> list[str]:
    return sorted(path.name.removesuffix(".json") for path in ROOT.glob(pattern))


def steps() -> Steps:
    """The commands of each step, as arguments of Python."""
    return {
        "theorems": [f"website/complexities.py {name}" for name in names("theory/_lyapunov/stored/*.json")],
        "verdicts": ["website/verdicts.py"],
        "proofs": [f"benchmarks/all_parameters.py {claim}" for claim in names("src/*/checks/_by_theorem/kept/*")],
        "comparisons": [f"website/comparisons.py --again {paper}" for paper in names("src/*/_pages/comparisons/*")]
        + ["website/comparisons.py"],  # those that are newly declared
        "complexities": ["website/complexities.py"],
        "limits": ["website/limits.py"],
        "tables": [f"benchmarks/{name}.py" for name in ("theorems", *TABLES_OF_SEARCHES)],
        "docs": [f"{TOOL} docs --out docs/papers --index docs/papers.md"],
        "gallery": ["website/gallery.py"],
        "figures": FIGURES,
        "notebooks": [f"notebooks/execute.py notebooks/{name}" for name in names("notebooks/*.ipynb")],
        "reference": ["website/reference.py"],
        "stub": ["tests/package/write_stub.py"],
    }


def checks() -> Steps:
    """The commands that check each step."""
    writes, papers = steps(), names("src/*/_pages/comparisons/*")
    tables = in_turn(TABLES_OF_SEARCHES, len(TABLES_OF_SEARCHES))
    return {
        **writes,
        "theorems": writes["complexities"],  # the checker accepts each certificate before its row is written
        "proofs": [f"{REPLAY} proofs"],
        "verdicts": ["website/verdicts.py --missing"],  # it searches only where a theorem has changed
        "comparisons": [f"{REPLAY} tuning {paper}" for paper in in_turn(papers, ONE_PAPER_IN)]
        + [f"{REPLAY} runs {paper}" for paper in papers],
        # No row has this name, so the page is written from the stored rows.  The tests compute these again.
        "tables": ["benchmarks/theorems.py no-row", *(f"benchmarks/{name}.py" for name in tables)],
        "docs": [*writes["docs"], f"{REPLAY} witnesses"],
        "figures": [command for command in writes["figures"] if " figures " in command],  # the others leave no data
        # A last bit can change what a tuner chooses.  The tests run these notebooks, and look for their findings.
        "notebooks": [command for command in writes["notebooks"] if "notebooks/compare" not in command],
    }


def renew(root: Path, commands: Sequence[str]) -> None:
    """Raises CalledProcessError if a command fails.  The next call then begins with that command."""
    journal = root / JOURNAL
    journal.parent.mkdir(exist_ok=True)
    finished = journal.read_text().splitlines() if journal.exists() else []
    for command in commands:
        if command in finished:
            print(f"Finished before, as {JOURNAL} says: python {command}", flush=True)
            continue
        print(f"python {command}", flush=True)
        _run(root, command)
        finished.append(command)
        journal.write_text("\n".join(finished))
    journal.write_text("\n".join(command for command in finished if command not in commands))


def _run(root: Path, command: str) -> None:
    environment = os.environ | {"PYTHONPATH": str(root / "src")}
    subprocess.run([sys.executable, *shlex.split(command)], cwd=root, env=environment, check=True)


def check(root: Path, commands: Sequence[str], jobs: int = 1) -> list[str]:
    """One sentence for each fault.  A command that has found none is not repeated until a file changes."""
    journal, digest = root / CHECKED, _digest(root)
    journal.parent.mkdir(exist_ok=True)
    lines = journal.read_text().splitlines() if journal.exists() else []
    passed = lines[1:] if lines[:1] == [digest] else []
    faults = []
    pool = ThreadPoolExecutor(jobs)
    try:
        running = {pool.submit(_faults, root, one): one for one in dict.fromkeys(commands) if one not in passed}
        for done in as_completed(running):
            faults += done.result()
            if not done.result():
                passed.append(running[done])
                journal.write_text("\n".join([digest, *passed]))
    finally:
        pool.shutdown(cancel_futures=True)
    return sorted(faults)


def _faults(root: Path, command: str) -> list[str]:
    try:
        if not command.startswith(REPLAY):
            return stale(root, [command])
        print(f"python {command}", flush=True)
        _run(root, command)
    except subprocess.CalledProcessError:
        return [f"This command failed: python {command}"]
    return []


def _digest(root: Path) -> str:
    digest = hashlib.sha256()
    for name in sorted(_files(root)):
        if (root / name).is_file():
            digest.update(name.encode() + hashlib.sha256((root / name).read_bytes()).digest())
    return digest.hexdigest()


def stale(root: Path, commands: Sequence[str]) -> list[str]:
    """One sentence for each file that the commands would change, add or remove."""
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder)
        stored = _files(root)
        for name in stored:
            (copy / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(root / name, copy / name, follow_symlinks=False)
        subprocess.run(["git", "init", "--quiet"], cwd=copy, check=True)  # so that its .gitignore applies
        renew(copy, commands)
        changes = {name: _change(copy / name, root / name) for name in sorted({*stored, *_files(copy)})}
    return [f"{name}: {change}" for name, change in changes.items() if change]


def _files(root: Path) -> list[str]:
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    names = subprocess.run(listing, cwd=root, check=True, capture_output=True, text=True).stdout.split("\0")
    return [name for name in names if name and os.path.lexists(root / name)]


def _change(new: Path, old: Path) -> str:
    """Empty if the two files say the same."""
    if old.is_symlink():
        return ""
    if not old.exists():
        return "it is missing"
    if not new.exists():
        return "it is no longer written"
    if old.suffix in PICTURES or new.read_bytes() == old.read_bytes():
        return ""
    now, then = new.read_text(encoding="utf-8"), old.read_text(encoding="utf-8")
    if old.suffix == ".json":
        return difference(json.loads(now), json.loads(then))
    if old.suffix == ".ipynb":
        return text_difference("\n".join(_outputs(now)), "\n".join(_outputs(then)))
    return text_difference(now, then)


def _outputs(notebook: str) -> Iterator[str]:
    """The texts that the cells show, in each of their forms."""
    for cell in json.loads(notebook)["cells"]:
        for output in cell.get("outputs", ()):
            forms = output.get("data", {"text/plain": output.get("text", "")})
            yield from (_repeatable("".join(text)) for form, text in forms.items() if form.startswith("text/"))


def _repeatable(output: str) -> str:
    """A cell's output without what differs from run to run.  Predicted seconds are results, and stay."""
    if REPORT in output:
        output = PADDING.sub(" ", CHECK_TIME.sub("", output))
    return ADDRESS.sub("", TIMING.sub("", output))


def main(arguments: Sequence[str]) -> int:
    known = steps()
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("steps", nargs="*", metavar="STEP", help=f"only these: {', '.join(known)}")
    parser.add_argument("--check", action="store_true", help="write nothing, and exit with 1 if a file is stale")
    parser.add_argument("--jobs", type=int, default=1, help="processes of a check")
    options = parser.parse_args(arguments)
    if unknown := [step for step in options.steps if step not in known]:
        parser.error(f"{unknown[0]} is no step; the steps are {', '.join(known)}.")
    of_step = checks() if options.check else known
    commands = [command for step in known if step in (options.steps or known) for command in of_step[step]]
    if options.check:
        faults = check(ROOT, commands, max(options.jobs, 1))
        print("\n".join(faults) or "The generated files are up to date.")
        return 1 if faults else 0
    try:
        renew(ROOT, commands)
    except subprocess.CalledProcessError as failure:
        print(f"This command failed: {shlex.join(failure.cmd)}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

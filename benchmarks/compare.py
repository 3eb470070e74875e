"""Waits and bounds of ``compare``: python benchmarks/compare.py --waits | --theorems | --papers [--write]

With --waits [ROW ...], it times the first answers.  The rows are demo, prediction, compare, check and plan; by default
all.  Run it on two idle cores.
With --theorems, it measures how far the stored theorems lie above runs on the hard function.
With --papers [NAME ...], it times ``compare`` for each paper's optimiser, as the paper runs it.
"""

import compileall
import math
import os
import re
import shlex
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from joblib import cpu_count
from page import processor, write_section

import verify_rates as vr
from verify_rates._compare.question.entries import Entry
from verify_rates._compare.question.messages import CONTRACTIVE, UNBIASED, Messages
from verify_rates._compare.runs.runner import Runner
from verify_rates._compare.theory.bound_tester import BoundTester
from verify_rates._compare.theory.hard_tasks import HARD_TARGETS, make_hard_task
from verify_rates._compare.theory.promises import run_at_promised_step
from verify_rates._guarantees.laws import OF_VARIANTS
from verify_rates.theory._lyapunov.stored import stored_names, stored_theorem
from verify_rates.theory._time_complexity.theorem_law import law_of_theorem
from verify_rates.theory.claims import papers

ROOT = Path(__file__).resolve().parents[1]
PLAN = "plan --latency 80ms --bandwidth 2Gbit/s --workers 4 --size 7B:bf16 --compute 2.5s --sigma2 1 --zeta2-star 0"
NO_NOTE = "^(?!verify-rates:).*"  # the start of a line of the answer
INCONCLUSIVE = 4  # an exit code that comes with a whole answer
MOST_OF_A_PAPER = 120  # CPU seconds
SETTINGS = {"H": 4, "tau": 2, "delta": 0.5}
ERRORS = (1, 100)  # the noise and the heterogeneity, in units of the accuracy


class Seconds(NamedTuple):
    cpu: float  # of all processes
    wall: float


class Watched(NamedTuple):
    """Some commands in a row.  Each line of their output has the seconds after which it came."""

    seconds: Seconds
    lines: list[tuple[float, str]]

    def until(self, pattern: str) -> float:
        for seconds, line in self.lines:
            if re.search(pattern, line, re.IGNORECASE):
                return seconds
        sys.exit(f"no line matches {pattern}:\n{''.join(line for _, line in self.lines)}")


class Wait(NamedTuple):
    """A row of the table of waits.  ``command`` is empty for the demo."""

    title: str
    command: str
    seconds: Callable[[Watched], float]


def wall(watched: Watched) -> float:
    return watched.seconds.wall


def cpu(watched: Watched) -> float:
    return watched.seconds.cpu


def until(pattern: str) -> Callable[[Watched], float]:
    return lambda watched: watched.until(pattern)


VERDICT = until(NO_NOTE + r"\b(holds|consistent|certified|refuted|inconclusive)\b")
TABLE = until(NO_NOTE + r"\d ?%")
WAITS = {
    "demo": Wait("`make demo`, wall time", "", wall),
    "prediction": Wait(
        "the first predicted times of `compare gd ef_sgd`", "compare gd ef_sgd", until(r"predicted.*\d")
    ),
    "compare": Wait("`compare gd ef_sgd`, CPU time", "compare gd ef_sgd", cpu),
    "check": Wait("`check --from` the file of `new`, until the verdict", "check --from mine.py", VERDICT),
    "plan": Wait("the first table of `plan`", PLAN, TABLE),
}


def environment_of(source: Path, folder: Path) -> dict[str, str]:
    """For this version of the package.  Its cache is in the folder."""
    environment = os.environ | {"PYTHONPATH": str(source), "VERIFY_RATES_CACHE": str(folder / "cache")}
    environment.pop("VERIFY_RATES_PROGRESS", None)
    return environment | dict.fromkeys(["OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS"], "1")


def python_of(source: Path, arguments: list[str], folder: Path) -> str:
    """The output of Python with this version of the package."""
    environment = environment_of(source, folder)
    done = subprocess.run([sys.executable, *arguments], cwd=folder, env=environment, capture_output=True, text=True)
    if done.returncode not in (0, INCONCLUSIVE):
        sys.exit(f"{' '.join(arguments)} failed with {source}:\n{done.stdout}{done.stderr}")
    return done.stdout


def prepared(checkout: Path, folder: Path) -> Path:
    """The source folder of a checkout, with its bytecode, as after an installation."""
    source = checkout / "src"
    for part in (source / "verify_rates").iterdir():  # some are links, which compileall does not follow by itself
        (compileall.compile_dir if part.is_dir() else compileall.compile_file)(part, quiet=1)
    imported = python_of(source, ["-c", "import verify_rates.solvers as part; print(part.__file__)"], folder)
    if not Path(imported.strip()).is_relative_to(checkout):
        sys.exit(f"Python does not import the package from {checkout}, but {imported}")
    return source


def watched(source: Path, commands: list[str], folder: Path) -> Watched:
    """Each runs in a new process."""
    lines = []
    options = {"cwd": folder, "env": environment_of(source, folder), "stdout": subprocess.PIPE, "text": True}
    before = os.times()
    for command in commands:
        arguments = [sys.executable, "-m", "verify_rates.cli", *shlex.split(command)]
        with subprocess.Popen(arguments, stderr=subprocess.STDOUT, **options) as process:
            lines += [(os.times().elapsed - before.elapsed, line) for line in process.stdout]
        if process.returncode not in (0, INCONCLUSIVE):
            sys.exit(f"{command} failed with {source}:\n{''.join(line for _, line in lines)}")
    after = os.times()
    used = after.children_user + after.children_system - before.children_user - before.children_system
    seconds = Seconds(used, after.elapsed - before.elapsed)
    print(f"{source.parent.name}: {'; '.join(commands)}: {seconds.wall:.1f} s, {used:.1f} CPU s", file=sys.stderr)
    return Watched(seconds, lines)


def demo_of(checkout: Path) -> list[str]:
    """The commands of its ``make demo``, without the installation and without redirections."""
    text = (checkout / "Makefile").read_text(encoding="utf-8").replace("\\\n", " ")
    recipe = re.search(r"^demo:.*\n((?:\t.*\n)+)", text, re.MULTILINE)
    return re.findall(r"/verify-rates ([^>\n]*)", recipe[1])


def from_cold(source: Path, command: str) -> Watched:
    """The command or the demo, in a new folder with an empty cache."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name).resolve()
        (folder / "build").mkdir()
        if "mine.py" in command:
            python_of(source, ["-m", "verify_rates.cli", "new", "mine.py"], folder)
        return watched(source, [command] if command else demo_of(source.parent), folder)


def time_waits(names: list[str]) -> None:
    if unknown := [name for name in names if name not in WAITS]:
        sys.exit(f"there is no row {unknown[0]}; choose among {', '.join(WAITS)}")
    waits = [WAITS[name] for name in names or WAITS]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name).resolve()
        source = prepared(ROOT, folder)
        calls = {command: from_cold(source, command) for command in dict.fromkeys(wait.command for wait in waits)}
    lines = [
        "## The wait for a first answer",
        "",
        f"`python benchmarks/compare.py --waits` times these on {cpu_count()} cores of {processor()}."
        " Each time is that of one call from an empty cache.",
        f"The plan is `verify-rates {PLAN}`.",
        "",
        "| case | seconds |",
        "| --- | --- |",
        *(f"| {wait.title} | {wait.seconds(calls[wait.command]):.1f} |" for wait in waits),
        "",
        "A profile shows that `compare gd ef_sgd` spends half of its time on compilation if the cache is empty.",
    ]
    report(lines)


def over_hard_run(theorem, errors: float) -> float:
    """The steps that a theorem promises, over those of a run with its step size.  NaN without a promise or a run."""
    law = law_of_theorem(theorem)
    convex = law.take == "last"
    task = make_hard_task(convex, HARD_TARGETS[convex], n=4, d=30, mu=0.1, noise=errors, heterogeneity=errors)
    messages = Messages.of(UNBIASED if law.unbiased else CONTRACTIVE, 30) if "delta" in law.settings else None
    runner = Runner(law.method, law.measure, law.take, messages, Entry(law.method, {}).operations)
    tester = BoundTester(runner, law, {})
    settings = tester.complete(task.values, {name: SETTINGS[name] for name in law.settings})
    promise = tester.promise(task.values, settings, runner.eps(task))
    if math.isinf(promise.steps):
        return math.nan
    return promise.steps / run_at_promised_step(runner, task, settings, runner.eps(task), promise)


def theorems_over_runs() -> list[str]:
    """Of the theorems that ``compare`` takes: without gossip, samples or delays that vary."""
    ratios = {"strong": [], "nonconvex": []}
    for name in stored_names():
        theorem = stored_theorem(name)
        if OF_VARIANTS.isdisjoint(theorem.problem) and not theorem.problem.get("mixing"):
            own = [over_hard_run(theorem, errors) for errors in ERRORS]
            print(name, *(f"{ratio:.2f}" for ratio in own), file=sys.stderr)
            ratios[name.rpartition(".")[2]] += filter(math.isfinite, own)
    rows = {"strongly convex": ratios["strong"], "nonconvex": ratios["nonconvex"]}
    rows["both"] = ratios["strong"] + ratios["nonconvex"]
    return [
        "## Theorems over hard runs",
        "",
        "`python benchmarks/compare.py --theorems` divides the steps that a [stored theorem](complexities.md) promises"
        " by those of a run on the [hard function](../reference/compare.md#why-a-bound-lies-so-far-above-the-runs)"
        " with the same step size.",
        "There are 4 workers, mu = 0.1 L, H = 4, tau = 2 and delta = 0.5."
        " Noise and heterogeneity are 1 and 100 times the accuracy. Theorems with gossip or samples are left out.",
        "",
        "| functions | cases | least | median | most |",
        "| --- | --- | --- | --- | --- |",
        *(f"| {k} | {len(v)} | {min(v):.1f} | {statistics.median(v):.1f} | {max(v):.1f} |" for k, v in rows.items()),
    ]


def of_optimiser(optimiser) -> tuple[float, list[str]]:
    """The CPU seconds of its comparison over the default networks, and how its runs end on each problem."""
    began = time.process_time()
    result = vr.compare(
        (optimiser.method, optimiser.hyper),
        compressor=optimiser.compressor or None,
        topology=optimiser.topology or "ring",
        workers=optimiser.workers,
        problem=optimiser.problem or None,
        jobs=1,  # the time of other processes would not count
    )
    return time.process_time() - began, [study.shortfall or "a time" for study in result.studies]


def time_papers(names: list[str]) -> bool:
    """Whether all end in time.  No run is kept from before, and the cache starts without compiled code."""
    optimisers = {slug: module.PAPER.optimiser for slug, module in papers().items() if module.PAPER.optimiser}
    seconds = {}
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        os.environ["VERIFY_RATES_CACHE"] = folder
        for slug in names or optimisers:
            seconds[slug], endings = of_optimiser(optimisers[slug])
            rows.append(f"| {slug} | {seconds[slug]:.0f} | {'; '.join(dict.fromkeys(endings))} |")
            print(rows[-1], file=sys.stderr)
    lines = [
        "## The time of each paper's comparison",
        "",
        "`python benchmarks/compare.py --papers` times `compare` for each paper's optimiser alone, on the default"
        f" networks and problems, or on its own problem. The processor is {processor()}.",
        "",
        "| paper | CPU seconds | the runs end with |",
        "| --- | --- | --- |",
    ]
    report(lines + rows)
    return max(seconds.values()) <= MOST_OF_A_PAPER


def report(lines: list[str]) -> None:
    print("\n".join(lines))
    if "--write" in sys.argv:
        write_section("\n".join(lines))


if __name__ == "__main__" and "--theorems" in sys.argv:
    report(theorems_over_runs())
elif __name__ == "__main__" and "--waits" in sys.argv:
    time_waits([name for name in sys.argv[1:] if not name.startswith("--")])
elif __name__ == "__main__" and "--papers" in sys.argv:
    sys.exit(not time_papers([name for name in sys.argv[1:] if not name.startswith("--")]))
elif __name__ == "__main__":
    sys.exit(__doc__)

"""Check a release: its stored results, its archives, and its share of the tests.  `make release-check` runs this.

A part that has passed is not repeated, so an interrupted check goes on.  After a new commit, the stored results and
the archives are checked again, while the tests that have passed still count.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import tomllib
import venv
from pathlib import Path

import case_seconds
from index_page import index_page
from releasing import RELEASED, SEARCHES, Changes

ROOT = Path(__file__).resolve().parents[2]
README = (ROOT / "README.md").read_text(encoding="utf-8")
GUIDE = (ROOT / "docs" / "guides" / "methods.md").read_text(encoding="utf-8")  # it tries each job on the template
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
COMMAND = re.compile(r"(?:^    |^\$ |\| `)(verify-rates [^`\n]*)", re.MULTILINE)
# The guide leaves train.py to its reader.  This loop is the template's method.
TRAINING_LOOP = """
def optimiser(x, w):
    while True:
        models = [x] * w.n
        for _ in range(2):
            models = [model - 0.1 * w.grad(model, i) for i, model in enumerate(models)]
        x = sum(models) / w.n
        yield x
"""
PROGRAM = re.compile(r"^```python\n(.*?)^```", re.MULTILINE | re.DOTALL)
REQUIRED = dict.fromkeys(("REQUIRE_LEAN", "REQUIRE_TEX", "REQUIRE_BROWSER"), "1")  # a test fails without them


def objection(version: str, changelog: str) -> str:
    """Why this version cannot be released; empty if it can."""
    if version in RELEASED.findall(changelog):
        return f"{version} is released already; give this release a version of its own."
    if f"## {version} (not yet released)" not in changelog.splitlines():
        return f"The changelog needs the heading '## {version} (not yet released)'."
    return ""


def built(folder: Path) -> list[Path]:
    """The source archive of the last commit, and the wheel that is built from that archive."""
    subprocess.run(["git", "clone", "--quiet", ROOT, folder / "clone"], check=True)
    readme = folder / "clone" / "README.md"
    repository = PROJECT.get("urls", {}).get("Repository")
    readme.write_text(index_page(readme.read_text(encoding="utf-8"), repository, PROJECT["version"]), encoding="utf-8")
    subprocess.run([sys.executable, "-m", "build", "--outdir", folder / "dist", folder / "clone"], check=True)
    return sorted((folder / "dist").iterdir())


def try_out(archive: Path, folder: Path) -> None:
    """Raises CalledProcessError if an example fails.  The wheel is built from the other archive, so it runs them."""
    venv.create(folder / "venv", with_pip=True)
    programs = folder / "venv" / "bin"
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    environment["XDG_CACHE_HOME"] = str(folder / "cache")

    def run(program: str, *arguments: str) -> None:
        print(f"{archive.name}: {shlex.join([program, *arguments])}", flush=True)
        subprocess.run([programs / program, *arguments], cwd=folder, env=environment, check=True)

    run("pip", "install", "--quiet", "--constraint", str(ROOT / "constraints.txt"), str(archive))
    run("python", "-c", f"import verify_rates; assert verify_rates.__version__ == {json.dumps(PROJECT['version'])}")
    if archive.suffix != ".whl":
        return
    (folder / "readme.py").write_text("\n".join(PROGRAM.findall(README)), encoding="utf-8")
    run("python", "readme.py")
    (folder / "train.py").write_text(TRAINING_LOOP, encoding="utf-8")
    for command in COMMAND.findall(README + GUIDE):
        if "examples/" not in command:  # that folder is not installed
            run(*shlex.split(command, comments=True))


def archives_work(folder: Path) -> bool:
    """If so, they lie in this folder, which is named for their commit."""
    if folder.exists():
        return True
    with tempfile.TemporaryDirectory() as building:
        try:
            for archive in built(Path(building)):
                with tempfile.TemporaryDirectory() as empty:
                    try_out(archive, Path(empty))
        except subprocess.CalledProcessError as failure:
            print(f"This command failed: {shlex.join(map(str, failure.cmd))}", file=sys.stderr)
            return False
        unfinished = shutil.copytree(Path(building, "dist"), folder.with_name("unfinished"), dirs_exist_ok=True)
        unfinished.rename(folder)
    return True


def stored_results_hold(jobs: int) -> bool:
    return _succeeds(["website/renew.py", "--check", f"--jobs={jobs}"])


def cases_pass(folder: Path, jobs: int) -> bool:
    changes = Changes()
    for name, search in SEARCHES.items():
        if any(map(changes.has_changed, search.code)):
            print(f"The search for {name} has changed, so all its cases run.", flush=True)
    options = [f"-n={jobs}", "--dist=worksteal", "--listed-skips", "--release", f"--outcomes={folder}/outcomes.jsonl"]
    return _succeeds(["-m", "pytest", *options], VERIFY_RATES_CACHE=str(folder / "cache"), **REQUIRED)


def take_from_ci(folder: Path, commit: str) -> None:
    """The cases that CI has passed at this commit need not run again."""
    outcomes = folder / "outcomes.jsonl"
    known = case_seconds.entries(outcomes)
    folder.mkdir(parents=True, exist_ok=True)
    with outcomes.open("a") as file:
        for case, entry in case_seconds.entries(ROOT / "build" / "ci" / "outcomes.jsonl").items():
            if case not in known and (entry["outcome"], entry["commit"]) == ("passed", commit):
                file.write("\n" + json.dumps(entry))


def _succeeds(arguments: list[str], **variables: str) -> bool:
    environment = os.environ | {"PYTHONPATH": str(ROOT / "src")} | variables
    environment.pop("PYTHONDONTWRITEBYTECODE", None)  # the tests start many processes
    return subprocess.run([sys.executable, *arguments], cwd=ROOT, env=environment).returncode == 0


def _git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=ROOT, check=True, capture_output=True, text=True).stdout.strip()


def check(version: str, jobs: int) -> int:
    """All parts run, so that one check shows all faults."""
    if _git("status", "--porcelain"):
        print("The archives are built from the last commit; commit or remove your changes first.", file=sys.stderr)
        return 1
    commit, folder = _git("describe", "--always"), ROOT / "build" / f"release-{version}"
    archives = folder / f"dist-{commit.replace('/', '-')}"
    take_from_ci(folder, commit)
    passed = {
        "the stored results": stored_results_hold(jobs),
        "the archives": archives_work(archives),
        "the tests": cases_pass(folder, jobs),
    }
    if failed := [part for part in passed if not passed[part]]:
        print(f"{version} fails the check of {' and '.join(failed)}; the lines above say why.", file=sys.stderr)
        return 1
    shutil.copytree(archives, ROOT / "dist", dirs_exist_ok=True)
    print(f"{version} has passed at {commit}. The wheel and the source archive are in dist/.")
    cases = case_seconds.entries(folder / "outcomes.jsonl").values()
    if earlier := sum(case["commit"] != commit for case in cases):
        print(
            f"But {earlier:,} of the {len(cases):,} test cases ran at earlier commits. "
            f"To run them again, delete {folder.relative_to(ROOT)}."
        )
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--jobs", type=int, default=2, help="processes")
    jobs = parser.parse_args().jobs
    if reason := objection(PROJECT["version"], (ROOT / "docs" / "changelog.md").read_text(encoding="utf-8")):
        print(reason, file=sys.stderr)
        return 1
    return check(PROJECT["version"], jobs)


if __name__ == "__main__":
    sys.exit(main())

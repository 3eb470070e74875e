"""The stored CPU seconds of the cases, and the marks that follow from them.

``python case_seconds.py OUTCOMES ...`` stores the times that runs with ``--outcomes`` have recorded.
"""

import json
import re
import sys
from collections import Counter
from functools import cache
from pathlib import Path

ROOT = Path(__file__).parents[2]
FILE = ROOT / "tests" / "data" / "seconds.json"
SLOW = 0.05  # CPU seconds from which a case leaves `make test`
EXHAUSTIVE = 1.0  # and from which it leaves CI
DIGITS = 3  # after the point
JOBS_OF_THE_README = "tests/interface/test_readme_jobs.py"  # they stay in `make test`
NEVER_MOVED_OUT_OF_CI = re.compile(  # they guard against false answers, or try what is shipped as a whole
    r"tests/(soundness|package)/|/test_(lean_library|net|notebooks|site)\.py|of_the_readme"
)


def marks(name, seconds, own):
    """Which of "slow" and "exhaustive" a case gets.  ``own`` are those of its source, and ``seconds`` may be None.

    A case that its source marks never enters `make test`, because it may need a library that is missing there.
    """
    if seconds is None or name.startswith(JOBS_OF_THE_README):
        return {"slow", *own} if own else set()
    may_leave_ci = "exhaustive" in own or not NEVER_MOVED_OUT_OF_CI.search(name)
    if seconds >= EXHAUSTIVE and may_leave_ci:
        return {"slow", "exhaustive"}
    return {"slow"} if own or seconds >= SLOW else set()


@cache
def stored(file=FILE):
    """The seconds by the names of the cases."""
    tests = json.loads(file.read_text())
    return {test + parameters: seconds for test, cases in tests.items() for parameters, seconds in cases.items()}


def store(cases, file=FILE):
    """One line for each test function."""
    tests = {}
    for name, seconds in sorted(cases.items()):
        test, bracket, parameters = name.partition("[")
        tests.setdefault(test, {})[bracket + parameters] = round(seconds, DIGITS)
    lines = (f"{json.dumps(test)}:{json.dumps(cases, separators=(',', ':'))}" for test, cases in tests.items())
    file.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    stored.cache_clear()


def entries(file):
    """The last line of each case in a file of outcomes."""
    lines = file.read_text().splitlines() if file.exists() else []
    whole = [json.loads(line) for line in lines if line.endswith('"}')]  # an interrupt may cut a line
    return {entry["case"]: entry for entry in whole}


def recorded(file):
    """The seconds of the cases that have passed.  Those that share a fixture pay equal parts of its time."""
    passed = [entry for entry in entries(file).values() if entry["outcome"] == "passed" and "seconds" in entry]
    users = Counter(fixture for entry in passed for fixture in entry["shared"])
    return {
        entry["case"]: entry["seconds"] + sum(seconds / users[name] for name, seconds in entry["shared"].items())
        for entry in passed
    }


def renewed(old, files, root=ROOT):
    """The latest run of a case counts.  A test that is no longer defined is forgotten."""

    @cache
    def words_in(path):
        return set(re.findall(r"\w+", (root / path).read_text(encoding="utf-8"))) if (root / path).exists() else set()

    def is_defined(name):
        path, *_, test = name.partition("[")[0].split("::")
        return test in words_in(path)

    cases = {name: seconds for name, seconds in old.items() if is_defined(name)}
    for file in sorted(files, key=lambda file: file.stat().st_mtime):
        cases |= recorded(file)
    return cases


def main(arguments):
    files = [Path(argument) for argument in arguments if Path(argument).exists()]
    if not any(map(recorded, files)):
        print("No times are recorded there; run .ci/run or make test-all first.", file=sys.stderr)
        return 2
    cases = renewed(stored(), files)
    store(cases)
    print(f"{FILE.name} has the times of {len(cases):,} cases, {sum(cases.values()) / 60:.1f} CPU minutes in all.")
    for threshold in (SLOW, EXHAUSTIVE):
        below = [seconds for seconds in cases.values() if seconds < threshold]
        print(f"Below {threshold:g} s lie {len(below):,} cases, with {sum(below) / 60:.1f} CPU minutes.")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

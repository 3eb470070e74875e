"""The stored choice of the cases that `make test` or CI leave out, with their CPU seconds.

A stored case gets the mark under which it stands.  Any other case keeps the marks of its source.
"""

import json
from pathlib import Path
from typing import NamedTuple

FILE = Path(__file__).parents[1] / "data" / "seconds.json"


class Stored(NamedTuple):
    mark: str
    seconds: float


def stored(file=FILE):
    return {
        test + parameters: Stored(mark, seconds)
        for test, by_mark in json.loads(file.read_text()).items()
        for mark, cases in by_mark.items()
        for parameters, seconds in cases.items()
    }


def store(cases, file=FILE):
    """One line for each test function."""
    tests = {}
    for name, (mark, seconds) in sorted(cases.items()):
        test, bracket, parameters = name.partition("[")
        tests.setdefault(test, {}).setdefault(mark, {})[bracket + parameters] = round(seconds, 2)
    lines = (f"{json.dumps(test)}:{json.dumps(by_mark, separators=(',', ':'))}" for test, by_mark in tests.items())
    file.write_text("{\n" + ",\n".join(lines) + "\n}\n")

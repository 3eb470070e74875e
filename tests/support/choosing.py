"""Choose the cases of `make test` and of CI from a measured run: `python choosing.py FOLDER`.

Cheap cases stay.  The rest of each budget goes to those that add the most covered lines in a second.
"""

import gzip
import heapq
import json
import re
import sys
from collections import defaultdict
from functools import cache
from pathlib import Path
from typing import NamedTuple

import case_seconds
import numpy as np

ROOT = Path(__file__).parents[2]
AGAIN = 0.3  # each case that covers a line multiplies its worth by this
OWN_ASSERTIONS = 5  # a test function is worth so many lines, since it asserts what no other does


class Tier(NamedTuple):
    budget: float  # CPU seconds, without the collection
    cheap: float  # a case below this stays
    always: str  # and so does a case in whose name this pattern is found


QUICK = Tier(budget=105, cheap=0.01, always="test_readme_jobs")
IN_EVERY_CI = (
    r"tests/(soundness|compare|package)/",
    r"tests/proofs/(?!test_lean\.)",
    r"/test_(net|notebooks|site|pages|planner_guide)\.py",
    "of_the_readme",
)
CI = Tier(budget=1900, cheap=0.1, always="|".join(IN_EVERY_CI))


class Case(NamedTuple):
    seconds: float
    lines: np.ndarray  # as numbers, with those of its fixtures
    fixtures: dict  # the seconds of each shared one
    slow: bool  # by the marks of its source


def measured(folder, numbers):
    """The cases by name.  ``numbers`` gets a number for each line."""
    cases = {}
    for file in sorted(Path(folder).glob("*.jsonl.gz")):
        latest = {}  # a fixture with parameters is set up several times
        with gzip.open(file, "rt") as entries:
            for place, entry in enumerate(map(json.loads, entries)):
                lines = np.array([numbers.setdefault(line, len(numbers)) for line in entry["lines"]], dtype=np.int32)
                if "fixture" in entry:
                    latest[entry["fixture"]] = Case(0, lines, {(file, place): entry["seconds"]}, False)
                elif "case" in entry:
                    used = [latest[name] for name in entry["fixtures"] if name in latest]
                    cases[entry["case"]] = joined([Case(entry["seconds"], lines, {}, entry["slow"]), *used])
    return cases


def joined(cases):
    return Case(
        seconds=sum(case.seconds for case in cases),
        lines=np.unique(np.concatenate([case.lines for case in cases])),
        fixtures={name: seconds for case in cases for name, seconds in case.fixtures.items()},
        slow=any(case.slow for case in cases),
    )


@cache
def has_cache(file):
    path = ROOT / file
    return path.exists() and bool(re.search(r"@(functools\.)?(lru_)?cache", path.read_text(encoding="utf-8")))


def groups(names):
    """Where a file caches answers, the first case with some parameters pays for the others.  They stay together."""
    found = defaultdict(list)
    for name in sorted(names):
        file = name.partition("::")[0]
        parameters = name.partition("[")[2]
        found[(file, parameters) if parameters and has_cache(file) else name].append(name)
    return list(map(tuple, found.values()))


class Choice:
    """The cases so far, and what a further group would add and cost."""

    def __init__(self, cases):
        self.groups = {group: joined([cases[name] for name in group]) for group in groups(cases)}
        self.line_worth = np.ones(1 + max(case.lines.max(initial=0) for case in cases.values()))
        self.test_worth = defaultdict(lambda: OWN_ASSERTIONS)
        self.paid = set()
        self.names = set()
        self.seconds = 0.0

    def cost(self, group):
        case = self.groups[group]
        return case.seconds + sum(seconds for name, seconds in case.fixtures.items() if name not in self.paid)

    def worth_a_second(self, group):
        of_tests = sum(self.test_worth[name.partition("[")[0]] for name in group)
        return (self.line_worth[self.groups[group].lines].sum() + of_tests) / self.cost(group)

    def add(self, group):
        self.seconds += self.cost(group)
        case = self.groups.pop(group)
        self.paid.update(case.fixtures)
        self.names.update(group)
        self.line_worth[case.lines] *= AGAIN
        for name in group:
            self.test_worth[name.partition("[")[0]] *= AGAIN

    def add_cheap(self, seconds):
        for group in [group for group in self.groups if self.cost(group) < seconds]:
            self.add(group)


def chosen(cases, tier, required=frozenset()):
    """The names of the cases that fill the tier's budget."""
    choice = Choice(cases)
    for group in list(choice.groups):
        if any(name in required or re.search(tier.always, name) for name in group):
            choice.add(group)
    choice.add_cheap(tier.cheap)
    waiting = sorted((-choice.worth_a_second(group), group) for group in choice.groups)
    while waiting:
        before, group = heapq.heappop(waiting)
        if (now := -choice.worth_a_second(group)) > before:
            heapq.heappush(waiting, (now, group))
        elif choice.seconds + choice.cost(group) <= tier.budget:
            choice.add(group)
    choice.add_cheap(tier.cheap)  # their fixtures may now be paid for
    return choice.names


def marks(cases):
    """What to store.  A cheap case whose source marks it as slow needs no entry."""
    quick = chosen({name: case for name, case in cases.items() if not case.slow}, QUICK)
    in_ci = chosen(cases, CI, required=quick)
    return {
        name: case_seconds.Stored("slow" if name in in_ci else "exhaustive", case.seconds)
        for name, case in cases.items()
        if name not in quick and not (name in in_ci and case.slow and case.seconds < CI.cheap)
    }


if __name__ == "__main__":
    cases = measured(sys.argv[1], {})
    others = {name: entry for name, entry in case_seconds.stored().items() if name not in cases}
    case_seconds.store(others | marks(cases))

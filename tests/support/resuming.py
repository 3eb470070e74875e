"""A run of all tests takes hours.  It can be split into parts of equal cost, and it goes on after an interrupt."""

import json
import subprocess
from itertools import accumulate
from pathlib import Path

import case_seconds
import pytest

PARTS = 6
UNTIMED = 8.0  # CPU seconds; the guess for an exhaustive case without a stored time
CHEAP = 0.05  # the guess for any other case without one
DONE = ("passed", "skipped")


def keep_only(items, config, kept):
    config.hook.pytest_deselected(items=[item for item in items if item.nodeid not in kept])
    items[:] = [item for item in items if item.nodeid in kept]


class Part:
    """A part is a stretch of neighbouring cases, which share their costly fixtures."""

    def __init__(self, number):
        self.number = number
        self.seconds = case_seconds.stored()

    def cost(self, item):
        guess = UNTIMED if item.get_closest_marker("exhaustive") else CHEAP
        return self.seconds.get(item.nodeid, guess)

    def pytest_collection_modifyitems(self, config, items):
        *starts, total = accumulate(map(self.cost, items), initial=0.0)
        parts = [int(PARTS * start / total) + 1 for start in starts]
        keep_only(items, config, {item.nodeid for item, part in zip(items, parts, strict=True) if part == self.number})


class Outcomes:
    """A file with one line for each finished case.  A case whose last line says that it is done is not run again."""

    def __init__(self, file, writes):
        self.file = Path(file)
        self.writes = writes  # the main process does, and its workers do not
        self.running = {}
        asked = subprocess.run(["git", "describe", "--always", "--dirty"], capture_output=True, text=True)
        self.commit = asked.stdout.strip()

    def recorded(self):
        return {case: entry["outcome"] for case, entry in case_seconds.entries(self.file).items()}

    @pytest.hookimpl(trylast=True)  # after the parts are cut, so that these stay the same
    def pytest_collection_modifyitems(self, config, items):
        recorded = self.recorded()
        keep_only(items, config, {item.nodeid for item in items if recorded.get(item.nodeid) not in DONE})

    def pytest_runtest_logreport(self, report):
        if self.running.get(report.nodeid) != "failed" and (report.when == "call" or not report.passed):
            self.running[report.nodeid] = report.outcome
        if self.writes and report.when == "teardown":
            outcome = self.running.pop(report.nodeid)
            entry = {"case": report.nodeid, "outcome": outcome, **report.cpu, "commit": self.commit}
            self.file.parent.mkdir(parents=True, exist_ok=True)
            with self.file.open("a") as file:
                file.write("\n" + json.dumps(entry))

    def pytest_sessionfinish(self, session, exitstatus):
        if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and self.recorded():
            session.exitstatus = pytest.ExitCode.OK

    def pytest_terminal_summary(self, terminalreporter):
        outcomes = list(self.recorded().values())
        counts = ", ".join(f"{outcomes.count(outcome)} {outcome}" for outcome in (*DONE, "failed"))
        terminalreporter.write_line(f"In all, {self.file} records {counts}.")

"""The CPU seconds of the dearer test cases are stored.  A stored case is ``slow``, also without a mark.

``make test-seconds`` measures them again.  A case that does not run keeps its stored time.
"""

import json
import os
from pathlib import Path

import pytest

FILE = Path(__file__).parents[1] / "data" / "seconds.json"
QUICK = 0.3  # CPU seconds; `make test` runs the cases up to this


def stored():
    return json.loads(FILE.read_text())


def spent():
    """By this process, and by those that it has waited for."""
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


class Recorder:
    """A case's time counts its fixtures.  Workers measure, and the main process writes."""

    def __init__(self):
        self.began = 0.0
        self.measured = {}

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self):
        self.began = spent()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self):
        report = yield
        report.cpu_seconds = spent() - self.began
        return report

    def pytest_runtest_logreport(self, report):
        self.measured[report.nodeid] = report.cpu_seconds

    def pytest_sessionfinish(self, session):
        if hasattr(session.config, "workerinput"):
            return
        seconds = stored() | self.measured
        dear = {case: round(took, 2) for case, took in seconds.items() if took > QUICK}
        FILE.write_text(json.dumps(dear, indent=0, sort_keys=True) + "\n")

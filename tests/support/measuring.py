"""Measure the CPU seconds and the covered lines of each case, and of each fixture that cases share."""

import gzip
import json
import os
import sys
import time
from pathlib import Path

import covered_lines
import pytest


def spent():
    """By this process, and by those that it has waited for."""
    times = os.times()
    return time.process_time() + times.children_user + times.children_system


def name_of(fixture):
    return f"{fixture.baseid}::{fixture.argname}"


class Recorder:
    """Each process appends to a file of its own in the folder."""

    def __init__(self, folder):
        if sys.version_info < (3, 12):
            raise pytest.UsageError(
                "measuring needs Python 3.12 or newer; add VENV=build/venv PYTHON=python3.13 to make."
            )
        folder = Path(folder).resolve()
        folder.mkdir(parents=True, exist_ok=True)
        self.file = folder / f"{time.time_ns()}-{os.getpid()}.jsonl.gz"
        self.lines = covered_lines.Lines(folder / f"{os.getpid()}.lines")
        self.began = spent()

    def write(self, **entry):
        entry["seconds"] = spent() - self.began
        entry["lines"] = sorted(self.lines.take())
        with self.file.open("ab") as file:
            file.write(gzip.compress(f"{json.dumps(entry)}\n".encode(), compresslevel=1))
        self.began = spent()

    def pytest_collectreport(self, report):
        self.write(collected=report.nodeid)

    def pytest_collection_finish(self):
        self.write(collected="")

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef):
        value = yield
        if fixturedef.scope != "function":
            self.write(fixture=name_of(fixturedef))
        return value

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item):
        fixtures = [overrides[-1] for overrides in item._fixtureinfo.name2fixturedefs.values()]
        shared = [name_of(fixture) for fixture in fixtures if fixture.scope != "function"]
        result = yield
        self.write(case=item.nodeid, fixtures=shared, slow=bool(item.get_closest_marker("slow")))
        return result

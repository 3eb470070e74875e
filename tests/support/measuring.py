"""The CPU seconds of each case, and of each fixture that cases share."""

import os
import time

import pytest

NEGLIGIBLE = 0.002  # seconds of a shared fixture
DIGITS = 4  # after the point


def spent():
    """By this process, and by those that it has waited for.  Workers that outlive a case are not counted."""
    times = os.times()
    return time.process_time() + times.children_user + times.children_system


class Clock:
    """Gives the last report of a case its ``cpu``: its own seconds, and those of its shared fixtures by name."""

    def __init__(self):
        self.case = ""
        self.began = spent()
        self.fixtures = {}  # the name and the seconds of each one's latest setup

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item):
        self.case = item.nodeid
        self.began = spent()

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef):
        before = spent()
        value = yield
        if fixturedef.scope != "function":
            seconds = spent() - before
            self.fixtures[fixturedef] = (f"{fixturedef.argname} of {self.case}", round(seconds, DIGITS))
            self.began += seconds
        return value

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item, call):
        report = yield
        if call.when == "teardown":
            definitions = [overrides[-1] for overrides in item._fixtureinfo.name2fixturedefs.values()]
            used = [self.fixtures[one] for one in definitions if one in self.fixtures]
            shared = {name: seconds for name, seconds in used if seconds > NEGLIGIBLE}
            report.cpu = {"seconds": round(spent() - self.began, DIGITS), "shared": shared}
        return report

"""For all tests: one thread for the linear algebra, which is set before the libraries are loaded."""

from __future__ import annotations

import gc
import os

import case_seconds
import pytest

for _name in ("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS"):
    os.environ.setdefault(_name, "1")
os.environ["VERIFY_RATES_PROOF_SECONDS"] = "0"  # most claims of the tests are about something else
os.environ["VERIFY_RATES_PROGRESS"] = "0"  # what a command prints must not depend on the speed of the machine

pytest_plugins = ["pytester"]


def pytest_addoption(parser):
    parser.addoption("--store-seconds", action="store_true", help="store the CPU seconds of the dearer cases")


def pytest_configure(config):
    if config.getoption("--store-seconds"):
        config.pluginmanager.register(case_seconds.Recorder())


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    dear = case_seconds.stored()
    for item in items:
        if item.nodeid in dear or item.get_closest_marker("exhaustive"):
            item.add_marker("slow")


def pytest_collection_finish():
    """The collected tests and the libraries stay to the end.  Searching them for garbage took a tenth of the time."""
    gc.freeze()


@pytest.fixture(autouse=True, scope="module")
def _forget_temporary_files(tmp_path_factory):
    """A file that one module's tests have loaded must not reach the sweeps of another module."""
    yield
    from verify_rates.arguments import userfile

    for file in [file for file in userfile._LOADED if file.is_relative_to(tmp_path_factory.getbasetemp())]:
        userfile.forget(file)

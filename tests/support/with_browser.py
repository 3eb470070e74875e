"""A real browser for tests.  They are skipped without one, unless REQUIRE_BROWSER=1."""

import os
import shutil
import subprocess

import pytest
from waiting import HUNG

OFFLINE = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"]
HEADLESS = ["--headless", "--disable-gpu", "--no-first-run"]


def rendered(address, profile, *options):
    """The page's HTML after its scripts have run."""
    if not shutil.which("chromium"):
        (pytest.fail if os.environ.get("REQUIRE_BROWSER") == "1" else pytest.skip)("chromium is not installed")
    as_root = ["--no-sandbox"] if hasattr(os, "geteuid") and os.geteuid() == 0 else []
    command = ["chromium", *HEADLESS, *OFFLINE, *as_root, f"--user-data-dir={profile}", *options, "--dump-dom", address]
    return subprocess.run(command, capture_output=True, text=True, timeout=HUNG, check=True).stdout

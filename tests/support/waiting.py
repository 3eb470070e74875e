"""Wait for an event and not for a time, so that a busy machine changes no result."""

import time

HUNG = 600  # seconds; only a process that will never get there takes so long


def wait_until(has_happened, process=None):
    deadline = time.monotonic() + HUNG
    while not has_happened():
        assert process is None or process.poll() is None, f"the process ended first, with code {process.returncode}"
        assert time.monotonic() < deadline, "it never happened"
        time.sleep(0.01)

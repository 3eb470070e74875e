"""Which lines of the package's functions run, in this process and in those that it starts.

Each line reports once and is then switched off, so the times of the cases hardly change.  This needs Python 3.12.
"""

import atexit
import functools
import inspect
import os
import sys

VARIABLE = "COVERED_LINES_FILE"  # the file to which a started process appends its lines
ROOT = os.path.realpath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))
FOLDERS = ("src", "solvers", "problems", "theory", "proofs_check", "website")


@functools.cache
def source_file(filename):
    """Its path in the checkout, or None if it is no source file."""
    if not os.path.isabs(filename):
        return None
    path = os.path.relpath(os.path.realpath(filename), ROOT)
    return path if path.split(os.sep)[0] in FOLDERS else None


def watch(note):
    """Call ``note("file:line")`` when a line first runs."""
    monitoring = sys.monitoring
    tool = monitoring.COVERAGE_ID

    def started(code, offset):
        if code.co_flags & inspect.CO_OPTIMIZED and source_file(code.co_filename):
            monitoring.set_local_events(tool, code, monitoring.events.LINE)
        return monitoring.DISABLE

    def reached(code, line):
        note(f"{source_file(code.co_filename)}:{line}")
        return monitoring.DISABLE

    if monitoring.get_tool(tool) is None:
        monitoring.use_tool_id(tool, "covered lines")
    monitoring.register_callback(tool, monitoring.events.PY_START, started)
    monitoring.register_callback(tool, monitoring.events.LINE, reached)
    monitoring.set_events(tool, monitoring.events.PY_START)
    for event in (monitoring.events.PY_START, monitoring.events.LINE):  # at the exit, this module is emptied
        atexit.register(monitoring.register_callback, tool, event, None)


def report_to_parent():
    if os.path.exists(os.environ.get(VARIABLE, "")) and hasattr(sys, "monitoring"):
        descriptor = os.open(os.environ[VARIABLE], os.O_WRONLY | os.O_APPEND)
        watch(lambda line: os.write(descriptor, f"{line}\n".encode()))


class Lines:
    def __init__(self, file):
        self.own = set()
        self.file = file
        file.write_text("")
        os.environ[VARIABLE] = str(file)
        path = [os.environ.get("PYTHONPATH"), os.path.dirname(__file__)]
        os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, path))
        os.register_at_fork(after_in_child=report_to_parent)
        watch(self.own.add)

    def take(self):
        """The lines that ran since the last call."""
        lines = self.own | set(self.file.read_text().split())
        self.own.clear()
        os.truncate(self.file, 0)
        sys.monitoring.restart_events()
        return lines

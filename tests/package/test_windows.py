"""The package uses nothing that Python lacks on Windows, except behind a test of the platform."""

import ast
import subprocess
import sys
from pathlib import Path

import pytest
from waiting import HUNG

ROOT = Path(__file__).parents[2]
MODULES = {"curses", "fcntl", "grp", "posix", "pty", "pwd", "readline", "resource", "syslog", "termios", "tty"}
NAMES = {
    "os": """O_DIRECTORY O_NOFOLLOW O_NONBLOCK WNOHANG chown fchmod fork getegid geteuid getgid getloadavg getpgid
        getpriority getuid killpg mkfifo nice pread register_at_fork sched_getaffinity sched_setaffinity setpgid setsid
        statvfs sysconf uname wait wait4""",
    "signal": "ITIMER_REAL SIGALRM SIGCHLD SIGHUP SIGKILL SIGPIPE SIGQUIT SIGUSR1 alarm pthread_sigmask setitimer",
    "time": "clock_gettime tzset",
}
POSIX = MODULES | {f"{module}.{name}" for module, names in NAMES.items() for name in names.split()}
ON_WINDOWS = {"sys.platform == 'win32'": "body", "sys.platform != 'win32'": "orelse"}  # the branch that it takes


def used_on_windows(node):
    """The modules that are imported, and the attributes that are read."""
    if isinstance(node, ast.Import):
        yield from (alias.name for alias in node.names)
    elif isinstance(node, ast.ImportFrom):
        yield from (node.module, *(f"{node.module}.{alias.name}" for alias in node.names))
    elif isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name):
        yield f"{node.value.id}.{node.attr}"
    branch = isinstance(node, ast.If) and ON_WINDOWS.get(ast.unparse(node.test))
    for child in getattr(node, branch) if branch else ast.iter_child_nodes(node):
        yield from used_on_windows(child)


def test_the_search_sees_what_no_test_of_the_platform_guards():
    source = "import resource\nfrom os import fork\nif sys.platform != 'win32':\n    import pwd\nsignal.SIGKILL"
    assert POSIX.intersection(used_on_windows(ast.parse(source))) == {"resource", "os.fork", "signal.SIGKILL"}


@pytest.mark.slow
@pytest.mark.parametrize("folder", ["src", "problems", "solvers", "theory", "proofs_check"])
def test_no_file_needs_posix(folder):
    sources = {file: ast.parse(file.read_text(encoding="utf-8")) for file in (ROOT / folder).rglob("*.py")}
    needs = {file: POSIX.intersection(used_on_windows(source)) for file, source in sources.items()}
    assert needs
    assert {file: names for file, names in needs.items() if names} == {}


PROGRAM = """
import sys
sys.modules["resource"] = None
import verify_rates
real, sys.platform = sys.platform, "win32"
from verify_rates._support import limits
sys.platform = real
limits.require_memory(1e9, "a job", "take less")
from verify_rates.cli import main
main("timeline gd --compute 1s --latency 1s --bandwidth 1Gbit/s --size 1MB".split())
"""


@pytest.mark.slow
def test_a_command_answers_without_the_module_resource():
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True, timeout=HUNG)
    assert done.returncode == 0, done.stderr
    assert "2.008" in done.stdout

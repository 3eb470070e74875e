"""Record what made the snapshots that differ from the last commit: python website/snapshots.py [FILE ...]

A snapshot is a stored page, figure, table or notebook.  Its last digits depend on the version and the processor,
so docs/snapshots.json names both, and the site prints them under the page.
"""

import datetime
import json
import platform
import re
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

from verify_rates import __version__
from verify_rates._pages.experiment.stored_results import Stored

ROOT = Path(__file__).resolve().parents[1]
RECORD = Path("docs", "snapshots.json")
PATTERNS = (
    "docs/papers/*.md",
    "docs/gallery/*.md",
    "docs/figures/*.png",
    "docs/findings/exact_tables.md",
    "docs/findings/outer.md",
    "docs/findings/theorems.md",
    "notebooks/*.ipynb",
    "src/verify_rates/_pages/comparisons/*.json",
)


def list_snapshots(root: Path = ROOT) -> set[str]:
    return {file.relative_to(root).as_posix() for pattern in PATTERNS for file in root.glob(pattern)}


def read_origins(root: Path = ROOT) -> dict[str, str]:
    """Return the version, date and processor of each snapshot, by its path."""
    return json.loads((root / RECORD).read_text(encoding="utf-8"))


def describe_origin(file: str) -> str:
    """Say what has made a snapshot; nothing for another file.  A paper's page may show runs that are older than it."""
    origin = read_origins().get(file, "")
    if file.startswith("docs/papers/") and (oldest := Stored(Path(file).stem).oldest_version):
        return f"the oldest runs are from verify-rates {oldest}, and the page is from {origin}"
    return origin


def record_origin(files: Iterable[str], root: Path = ROOT) -> None:
    """Record that these files were made here and now.  Files that are no snapshots are passed over."""
    origin = f"verify-rates {__version__}, {datetime.date.today()}, {_read_processor()}"
    origins = read_origins(root) | dict.fromkeys(files, origin)
    current = {path: origins[path] for path in sorted(list_snapshots(root) & origins.keys())}
    (root / RECORD).write_text(json.dumps(current, indent=0) + "\n", encoding="utf-8")


def list_changed_files(root: Path = ROOT) -> list[str]:
    status = ["git", "status", "--porcelain", "--no-renames", "--untracked-files=all"]
    return [line.split(maxsplit=1)[1] for line in subprocess.check_output(status, cwd=root, text=True).splitlines()]


def _read_processor() -> str:
    description = Path("/proc/cpuinfo")  # on Linux, `platform` knows only the architecture
    if description.exists() and (model := re.search(r"model name\s*: (.+)", description.read_text())):
        return model[1]
    return platform.processor() or platform.machine()


if __name__ == "__main__":
    record_origin(sys.argv[1:] or list_changed_files())

"""What is too dear for every release takes turns."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterable
from pathlib import Path

PYPROJECT = Path(__file__).resolve().parents[1] / "pyproject.toml"
VERSION = tomllib.loads(PYPROJECT.read_text(encoding="utf-8"))["project"]["version"]


def in_turn(names: Iterable[str], one_in: int, version: str = VERSION) -> list[str]:
    """One in so many of the names.  The next minor version gets the next ones."""
    turn = sum(map(int, re.findall(r"\d+", version)))
    return sorted(names)[turn % one_in :: one_in]

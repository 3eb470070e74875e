"""The witnesses in the cache folder, which ``replay`` finds by their names."""

import hashlib
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from verify_rates._support.lazy_imports import later
from verify_rates.cli._common.output import say

with later():
    from verify_rates.checks.reports._store import write_entry
    from verify_rates.solvers._kernels.cache_keys import subfolder


def kept_path(claim_id: str) -> Path:
    """Where the witness of a claim lies by default."""
    return subfolder("witnesses") / f"{file_name(claim_id)}.json"


def file_name(claim_id: str) -> str:
    safe = re.sub(r"[^A-Za-z0-9._-]", "_", claim_id).lstrip(".")
    return safe if safe == claim_id else f"{safe}-{hashlib.sha256(claim_id.encode()).hexdigest()[:8]}"


def keep_stalls(witnesses: Iterable[Mapping[str, object] | None]) -> None:
    """Keep one witness for each method that stalls, and name the command that replays it."""
    for name, witness in {one["claim"]: one for one in witnesses if one and one["kind"] == "stall"}.items():
        with suppress(OSError):  # the JSON has it too
            write_entry(kept_path(str(name)), dict(witness))
            say(f"Replay the stall with: verify-rates replay {name}")

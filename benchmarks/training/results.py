"""The stored rows of each part, with the machine and its load."""

import json
import os
from collections.abc import Iterable
from pathlib import Path

import torch
from llvmlite.binding import get_host_cpu_name

FOLDER = Path(__file__).parent / "results"

Row = dict[str, object]


def read_rows(part: str) -> list[Row]:
    return json.loads((FOLDER / f"{part}.json").read_text())["rows"]


def write_rows(part: str, rows: Iterable[Row]) -> None:
    """Print each row as it comes.  A part that fails leaves its former file."""
    lines = []
    for row in rows:
        lines.append(json.dumps(row | {"load": round(os.getloadavg()[0], 1)}))
        print({key: value for key, value in row.items() if not isinstance(value, list)}, flush=True)
    machine = json.dumps({"processor": get_host_cpu_name(), "cores": os.cpu_count(), "torch": torch.__version__})
    table = ",\n".join(lines)
    FOLDER.mkdir(exist_ok=True)
    (FOLDER / f"{part}.json").write_text(f'{{"machine": {machine}, "rows": [\n{table}\n]}}\n')

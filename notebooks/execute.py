"""Execute notebooks and store their outputs in place: python notebooks/execute.py NOTEBOOK.ipynb ..."""

from __future__ import annotations

import os
import sys
import tempfile
from pathlib import Path

import nbclient
import nbformat

CELL_SECONDS = 600


def executed(path: Path, folder: Path) -> nbformat.NotebookNode:
    """The notebook with fresh outputs.  It runs in ``folder`` and leaves its files there; a failing cell raises."""
    client = nbclient.NotebookClient(
        nbformat.read(path, as_version=4),
        timeout=CELL_SECONDS,
        record_timing=False,
        coalesce_streams=True,
        resources={"metadata": {"path": str(folder)}},
    )
    return client.execute(env=os.environ | {"VERIFY_RATES_PROGRESS": "0"})  # a bar depends on the machine's speed


if __name__ == "__main__":
    for notebook in map(Path, sys.argv[1:]):
        with tempfile.TemporaryDirectory() as empty_folder:
            nbformat.write(executed(notebook, Path(empty_folder)), notebook)
        print(f"Executed {notebook}.")

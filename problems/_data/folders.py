"""What the files of a folder or a pattern stand for, and which are not read."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import unquote

from verify_rates.problems._data.usage_report import Account, account_of, listed
from verify_rates.solvers._data_paths import HELD_OUT, entries_in, is_no_data

_NO_VALUE = "__HIVE_DEFAULT_PARTITION__"


def account_of_files(given: object, files: Sequence[str]) -> Account:
    """All that a folder or a pattern holds beside these files.  A folder without any of them is named as a whole."""
    read = set(map(Path, files))
    entered = {folder for file in read for folder in file.parents}
    found, waiting = [], list(map(Path, entries_in(given)))
    while waiting:
        found += [entry for entry in waiting if entry not in entered]
        waiting = [inner for entry in waiting if entry in entered for inner in sorted(entry.iterdir())]
    found += [folder for folder in _searched_folders(given) if folder not in entered]
    parts = {entry: f"the {'subfolder' if entry.is_dir() else 'file'} {_short(entry, given)}" for entry in found}
    endings = {file.suffix for file in read} - {"", ".txt"}
    harmless = [
        entry for entry in found if is_no_data(entry.name) and (entry.name[0] in ".~" or entry.suffix not in endings)
    ]
    account = account_of(
        parts.values(),
        used=(parts[entry] for entry in found if entry in read),
        reasons={parts[entry]: "no data" for entry in harmless},
        advice="a pattern such as 'FOLDER/*/train.csv' chooses the files",
    )
    held_out = [os.path.basename(file) for file in files if HELD_OUT.search(Path(file).stem)]
    if held_out and found and (len(held_out) < len(files) or account.warnings):
        return account.warning(f"the training data include {listed(held_out)}; a pattern with * chooses the files")
    return account


def _searched_folders(given: object) -> list[Path]:
    """Return the folders in which a pattern such as ``sites/*/train.csv`` looks for its files."""
    if not isinstance(given, (str, os.PathLike)) or os.path.exists(given):
        return []
    innermost = next((folder for folder in Path(given).parents if "*" in folder.name), None)
    return [Path(entry) for entry in entries_in(innermost) if os.path.isdir(entry)]


def _short(entry: Path, given: object) -> str:
    is_inside = isinstance(given, (str, os.PathLike)) and entry.is_relative_to(given)
    return str(entry.relative_to(str(given)) if is_inside else entry)


def partition_of(file: str, given: object) -> dict[str, str]:
    """The columns that pandas and Spark write into the names of subfolders, as in ``client_id=3``.

    >>> partition_of("visits/ward=St%20Ann/0.parquet", "visits")
    {'ward': 'St Ann'}
    """
    if not (isinstance(given, (str, os.PathLike)) and Path(file).is_relative_to(given)):
        return {}
    pairs = (re.fullmatch(r"([^=]+)=(.*)", name) for name in Path(file).relative_to(given).parts[:-1])
    return {unquote(pair[1]): "" if pair[2] == _NO_VALUE else unquote(pair[2]) for pair in pairs if pair}

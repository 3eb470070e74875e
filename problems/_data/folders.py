"""What the files of a folder or a pattern stand for, and which are not read."""

import os
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from urllib.parse import unquote

from verify_rates.errors import UsageError
from verify_rates.problems._data.purpose import Purpose
from verify_rates.problems._data.usage_report import Account, account_of, private
from verify_rates.solvers._data_paths import entries_in, is_no_data, names_two_sets, set_of, words_around_set

_ONLY_A_SET = re.compile(r"(test|validation|h[eo]ld.?out)([_ -]?(set|data(set)?))?(\.|$)", re.IGNORECASE)
_PACKED = re.compile(r"\.(gz|bz2|xz)$", re.IGNORECASE)
_NO_VALUE = "__HIVE_DEFAULT_PARTITION__"


def choose_files(given: object, files: list[str], purpose: Purpose) -> tuple[list[str], Account]:
    """Of a folder or a pattern, training reads no test files.  Testing reads these, or else the validation files."""
    found = set(files) - set(map(os.fspath, given)) if isinstance(given, list | tuple) else set(files)
    labels = _labels_of_sets(files)
    sets = {file: set_of(labels[file]) for file in files}
    held_out = [file for file in files if file in found and sets[file] in ("test", "validation")]
    training = [file for file in files if file not in held_out]
    for file in held_out:
        if training and not purpose.is_test and names_two_sets(labels[file]):
            raise _unclear_name(file, labels[file])
    if training and "training" not in sets.values():
        clients = _names_of_clients([labels[file] for file in training])
        for file in held_out:
            _require_clear_name(file, labels[file], clients, purpose)
    if purpose.is_test and held_out and training:
        chosen = [file for file in held_out if sets[file] == "test"] or held_out
    else:
        chosen = training or files
        _require_one_set(given, chosen)
    reasons = {Path(file): "training data" if purpose.is_test else "test data" for file in files if file not in chosen}
    reasons |= {Path(file): "validation data" for file in held_out if purpose.is_test and file not in chosen}
    account = _account_of_files(given, chosen, reasons)
    if not (training or purpose.is_test) and account.warnings and os.path.isdir(str(given)):
        raise UsageError(f"{given} has only test files, such as {Path(files[0]).name}; give the data to train on.")
    return chosen, account


def _labels_of_sets(files: Sequence[str]) -> dict[str, str]:
    """Return the name that tells each file's set: that of a folder which not all files share, or else its own."""
    shared = set.intersection(*(set(Path(file).parent.parts) for file in files))
    own = {file: [part for part in Path(file).parent.parts if part not in shared] for file in files}
    return {file: next(filter(set_of, own[file]), Path(file).name) for file in files}


def _require_clear_name(file: str, label: str, clients: set[str], purpose: Purpose) -> None:
    """Beside no training file, val.csv and paris_blood_tests.csv may be clients, unless they are read as test data."""
    before, after = map(_letters, words_around_set(label))
    is_read = purpose.is_test or purpose.shares_source
    is_asked_for = not after if is_read else os.path.abspath(file) in purpose.test_files
    if not (is_asked_for or not clients.isdisjoint([before + after, after]) or _ONLY_A_SET.match(label)):
        raise _unclear_name(file, label)


def _unclear_name(file: str, label: str) -> UsageError:
    return UsageError(
        f"{file} may be a client or {set_of(label)} data; rename it, give it as held_out, "
        "or name each file to train on, in a list or each by --data."
    )


def _names_of_clients(labels: Sequence[str]) -> set[str]:
    """Return the names without their endings.  What site.a and site.k share names neither of them."""
    names = Counter(_letters(Path(_PACKED.sub("", label)).stem) for label in labels)
    return {name for name, count in names.items() if count == 1}


def _letters(name: str) -> str:
    return "".join(filter(str.isalnum, name.lower()))


def _require_one_set(given: object, files: Sequence[str]) -> None:
    """Beside a file that is named as training data, another one may be anything.  A pattern has chosen it."""
    names = {set_of(file): Path(file).name for file in files}
    if {"training", None} <= names.keys() and os.path.isdir(str(given)):
        raise UsageError(
            f"{given} has {names['training']} beside {names[None]}, which may be test data; "
            f"choose the files by a pattern, as {os.path.join(str(given), '*' + Path(names[None]).suffix)!r} for all."
        )


def _account_of_files(given: object, files: Sequence[str], reasons: Mapping[Path, str]) -> Account:
    """All that a folder or a pattern holds beside these files.  A folder without any of them is named as a whole."""
    read = set(map(Path, files))
    entered = {folder for file in read for folder in file.parents}
    found, waiting = [], list(map(Path, entries_in(given)))
    while waiting:
        found += [entry for entry in waiting if entry not in entered]
        waiting = [inner for entry in waiting if entry in entered for inner in sorted(entry.iterdir())]
    found += [folder for folder in _searched_folders(given) if folder not in entered]
    endings = {file.suffix for file in read} - {"", ".txt"}
    harmless = [
        entry for entry in found if is_no_data(entry.name) and (entry.name[0] in ".~" or entry.suffix not in endings)
    ]
    parts = {}
    for entry in found:
        kind = "subfolder" if entry.is_dir() else "file"
        may_name_client = len(read) > 1 and not is_no_data(entry.name)
        part = f"the {kind} {_short(entry, given)}"
        parts[entry] = private(part, f"a {kind}") if may_name_client else part
    of_folders = {folder: why for file, why in reasons.items() for folder in file.parents if set_of(folder.name)}
    reasons = dict.fromkeys(harmless, "no data") | of_folders | dict(reasons)
    return account_of(
        parts.values(),
        used=(parts[entry] for entry in found if entry in read),
        reasons={parts[entry]: reasons[entry] for entry in found if entry in reasons},
        advice="a pattern such as 'FOLDER/*/train.csv' chooses the files",
    )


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

"""Which files a name of data stands for.  Both the readers and the keys of kept results need to know."""

import glob
import os
import re
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TypeGuard

from verify_rates._support.lists import join_with_and
from verify_rates._support.outputs import note_input
from verify_rates.errors import UsageError
from verify_rates.solvers._specs import option, split_spec

_NO_DATA = re.compile(r"[._~]|(readme|licen[cs]e|thumbs\.db|desktop\.ini)\b", re.IGNORECASE)  # how such names begin
_SETS = {  # in the order in which a name is read
    "test": r"tests?|testing|(?<=\.)t",  # LIBSVM's collection has a9a and a9a.t
    "validation": r"val|valid(ation)?|dev|eval(uation)?|h[eo]ld.?out",
    "training": r"train(ing)?",
}
_DATA_ENDINGS = frozenset({".csv", ".tsv", ".parquet", ".npy", ".npz", ".libsvm", ".svm"})
IDX_NAME = re.compile(  # as train-images-idx3-ubyte.gz, t10k-labels.idx1-ubyte or emnist-digits-test-images-idx3-ubyte
    r"(?P<collection>(?![._~]).*?)(?P<part>train|t10k|test)[-_](?P<kind>images|labels)[-_.]idx\d[-_.]\w+(\.(gz|bz2|xz))?",
    re.IGNORECASE,
)
_ROW_OF_NUMBERS = re.compile(rb"^ *[-+]?\.?\d[-+.eE\d]*[ ,;\t]+[-+]?\.?\d", re.MULTILINE)
_WITH_OPTIONS = re.compile(r"(.+?)\s*(\(\s*\w+\s*=.*\))\s*")


def without_options(given: object) -> tuple[object, dict[str, object]]:
    """The data, and the options that follow their name.  In a list, those of any item are for all.

    >>> without_options("visits (2).csv(label=Outcome, client=1)")
    ('visits (2).csv', {'label': 'Outcome', 'client': 1})
    """
    if _is_list_of_paths(given):
        split = list(map(without_options, given))
        options = {key: value for _, own in split for key, value in own.items()}
        if not all(own.items() <= options.items() for _, own in split):
            raise UsageError("the files have different options; give the options once, and they hold for all files.")
        return [path for path, _ in split], options
    given = in_home(given)
    if not isinstance(given, str) or os.path.exists(given) or not (parts := _WITH_OPTIONS.fullmatch(given)):
        return given, {}
    _, unnamed, named = split_spec(f"data{parts[2]}", "the data")
    if unnamed:
        raise UsageError(f"{unnamed[0]!r} in {given!r} is not of the form key=value, as in FILE(label=NAME).")
    return parts[1], {key: option(text) for key, text in named.items()}


def in_home[Given](given: Given) -> Given | str:
    """Expand the ~ of a path.  Within a problem's text, or in Python, no shell has done that."""
    is_in_home = isinstance(given, (str, os.PathLike)) and str(given).startswith("~") and not os.path.exists(given)
    return os.path.expanduser(str(given)) if is_in_home else given


def paths_in(given: object) -> list[str]:
    """All files that these data are read from, perhaps by another process, or by the call whose result was kept."""
    paths = []
    with suppress(UsageError, OSError):  # reading the data reports it
        data, _ = without_options(given)
        paths = files_in(data) or ([os.fspath(data)] if isinstance(data, (str, os.PathLike)) else [])
    for path in paths:
        note_input(path)
    return paths


def _is_list_of_paths(given: object) -> TypeGuard[Sequence[str | os.PathLike[str]]]:
    return isinstance(given, (list, tuple)) and bool(given) and all(isinstance(v, (str, os.PathLike)) for v in given)


def files_in(given: object) -> list[str] | None:
    """The files of a folder, of a pattern such as ``site_*.csv``, or of a list of paths.  None for anything else."""
    if _is_list_of_paths(given):
        return [file for item in given for file in files_in(item) or [os.fspath(in_home(item))]]
    if not isinstance(given, (str, os.PathLike)):
        return None
    path = os.fspath(in_home(given))
    if idx_files := idx_files_in(path, yields_to_tables=True):
        return idx_files
    if os.path.isfile(path):
        return None
    if os.path.isdir(path):
        entries = [entry for entry in entries_in(path) if not is_no_data(os.path.basename(entry))]
        nothing = f"{path} is a folder without a data file."
    elif "*" in path:
        entries = entries_in(path)
        nothing = f"no file matches {path!r}."
    else:
        return None
    files = list(filter(os.path.isfile, entries)) or _in_subfolders(path, list(filter(os.path.isdir, entries)))
    if not files:
        raise UsageError(nothing)
    return files


def idx_files_in(path: str, *, yields_to_tables: bool = False) -> list[str]:
    """The IDX files of a folder or a pattern, or those of the set to which one file belongs.

    torchvision stores them in ROOT/MNIST/raw, and each of these three folders stands for them.
    """
    if os.path.isfile(path):
        folder, name = os.path.split(path)
        if not (own := IDX_NAME.fullmatch(name)):
            return []
        beside = _idx_files_among(entries_in(folder or os.curdir))
        return [file for file in beside if os.path.basename(file).startswith(name[: own.end("part")])]
    entries = entries_in(path) if os.path.isdir(path) or "*" in path else []
    if files := _idx_files_among(entries):
        return files
    entries = [entry for entry in entries if not is_no_data(os.path.basename(entry))]
    folders = [folder for entry in filter(os.path.isdir, entries) for folder in (entry, os.path.join(entry, "raw"))]
    sets = {folder: files for folder in folders if (files := _idx_files_among(entries_in(folder)))}
    if not sets or (yields_to_tables and any(map(_may_be_a_table, filter(os.path.isfile, entries)))):
        return []
    if in_raw := sets.get(os.path.join(path, "raw")):
        return in_raw
    # One set may be spread over several folders, as when each file was unpacked into its own.
    names = [name for files in sets.values() for name in {_part_of_set(file) for file in files}]
    if len(set(names)) < len(names):
        raise UsageError(f"{path} has IDX files in {join_with_and(list(sets)[:4])}; give one of these folders.")
    return [file for files in sets.values() for file in files]


def _part_of_set(file: str) -> tuple[str, ...]:
    name = IDX_NAME.fullmatch(os.path.basename(file).lower())
    return name.group("part", "kind") if name else ()


def _idx_files_among(entries: list[str]) -> list[str]:
    return [entry for entry in entries if IDX_NAME.fullmatch(os.path.basename(entry)) and os.path.isfile(entry)]


def _may_be_a_table(file: str) -> bool:
    """Tell samples from notes, scripts and archives, by the file's ending or by a row of numbers."""
    endings = set(Path(file.lower()).suffixes)
    if endings & {*_DATA_ENDINGS, ".gz", ".bz2", ".xz"}:
        return ".tar" not in endings
    with suppress(OSError), open(file, "rb") as content:
        start = content.read(4096)
        return b"\0" not in start and (b'"user' in start or _ROW_OF_NUMBERS.search(start) is not None)  # LEAF, or text
    return True


def entries_in(given: object) -> list[str]:
    """All files and subfolders of a folder, of a pattern, or of those in a list."""
    if _is_list_of_paths(given):
        return [entry for item in given for entry in entries_in(item)]
    if not isinstance(given, (str, os.PathLike)) or os.path.isfile(path := os.fspath(in_home(given))):
        return []
    try:
        entries = [os.path.join(path, name) for name in os.listdir(path)] if os.path.isdir(path) else glob.glob(path)
    except OSError as error:
        raise UsageError(f"the folder {path} cannot be read: {error.strerror}.") from None
    return sorted(entries, key=natural_order)


def is_no_data(name: str) -> bool:
    """Whether a file of this name only accompanies the data in its folder."""
    return _NO_DATA.match(name) is not None


def _in_subfolders(path: str, folders: list[str]) -> list[str]:
    """The one file in each client's folder.  A folder that is named as ``column=value`` is a part of one table."""
    files = []
    for folder in folders:
        name = os.path.basename(folder.rstrip(os.sep))
        inside = [entry for entry in entries_in(folder) if not is_no_data(os.path.basename(entry))]
        own = list(filter(os.path.isfile, inside))
        if "=" in name:
            own = own or _in_subfolders(path, [entry for entry in inside if "=" in os.path.basename(entry)])
        elif re.fullmatch(rf"({_SETS['test']}|{_SETS['validation']})([_ -]?(set|data))?", name, re.IGNORECASE):
            raise UsageError(f"{path} has the subfolder {name}, which is no client; give the folder to train on.")
        elif len(own) > 1 or (inside and not own):
            pattern = _pattern_for_all(path, folders, own or inside)
            how = f"as in {pattern!r}" if pattern else "and put them into one folder"
            raise UsageError(
                f"the subfolder {folder} does not have exactly one file; choose one for each client, {how}."
            )
        files += own
    return files


def _pattern_for_all(path: str, folders: list[str], examples: list[str]) -> str | None:
    """Find a pattern with exactly one match in every client's folder.  The examples are the entries of one folder."""
    names = [Path(entry).name for entry in examples if not _is_beside_training_data(entry)]
    names = [name for name in names if "train" in name] or names
    names = [name for name in names if _DATA_ENDINGS.intersection(Path(name.lower()).suffixes)] or names
    if len(names) != 1:  # several may be the parts of a client's data, and a pattern for one would lose the others
        return None
    name, ending = names[0], Path(names[0]).suffix
    clients = os.path.join(glob.escape(path), "*") if os.path.isdir(path) else path
    for files in (name, re.sub("[0-9]+", "*", Path(name).stem) + ending, f"*train*{ending}", f"*{ending}"):
        pattern = os.path.join(clients, files)
        matches = glob.glob(pattern)
        has_one_each = sorted(Path(match).parent for match in matches) == sorted(map(Path, folders))
        if has_one_each and not any(map(_is_beside_training_data, matches)):
            return pattern
    return None


def set_of(file: str) -> str | None:
    """Tell by its name whether a file holds the "training", "validation" or "test" set.

    >>> [set_of(name) for name in ("SiteTest.csv", "adult.test", "a9a.t.bz2", "trainset.npz", "contest.csv")]
    ['test', 'test', 'test', 'training', None]
    """
    return _split_at_set(file)[0]


def names_two_sets(file: str) -> bool:
    """Whether a test or validation file is also called training data, so that the other word may name its client.

    >>> [names_two_sets(name) for name in ("val_de_marne_train.csv", "site.t.train.csv", "site_test.csv")]
    [True, True, False]
    """
    return set_of(file) != "training" and _find_word(_SETS["training"], file) is not None


def words_around_set(file: str) -> tuple[str, str]:
    """What comes before and after the word for the set.  It may be the rest of a client's name.

    >>> [words_around_set(name) for name in ("val_de_marne.csv", "Site1TestData.csv.gz", "a9a.t")]
    [('', '_de_marne'), ('site1', ''), ('a9a.', '')]
    """
    return _split_at_set(file)[1:]


def _split_at_set(file: str) -> tuple[str | None, str, str]:
    for kind, name in _SETS.items():
        if word := _find_word(name, file):
            return kind, word.string[: word.start()], word.string[word.end() :].partition(".")[0]
    return None, "", ""


def _find_word(pattern: str, file: str) -> re.Match[str] | None:
    words = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", Path(file).name).lower()
    return re.search(rf"(?<![a-z])({pattern})([_ -]?(set|data(set)?))?(?![a-z])", words)


def _is_beside_training_data(entry: str) -> bool:
    return is_no_data(Path(entry).name) or set_of(entry) in ("test", "validation")


def natural_order(name: str) -> tuple[str, str]:
    """A key that sorts client2 before client10."""
    return re.sub(r"[0-9]+", lambda digits: digits[0].zfill(30), name), name

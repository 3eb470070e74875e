"""A text becomes numbered tokens."""

import gzip
import hashlib
import re
import unicodedata
from collections import Counter
from collections.abc import Sequence
from functools import cache
from itertools import chain
from pathlib import Path

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.limits import require_memory
from verify_rates.errors import UsageError
from verify_rates.problems._data.files import text_of, unpacked
from verify_rates.problems._data.formats import is_json, leaf_users
from verify_rates.problems._data.usage_report import Account

with later():
    from pydoc_data import topics

TOKENS = ("letters", "words")
MANUAL = "the manual of verify-rates 1.1"
INSTALLED = "Python's language reference"
NAME_OF_INSTALLED = "python_reference"  # as the option data
BYTES_A_LETTER = 60  # while a text is split and numbered
_JOINERS = "\u2019\u200c\u200d"  # the curly apostrophe, and what stands inside Persian and Indic words
_TABLE = re.compile(r"\.[ct]sv(\.\w+)?$", re.IGNORECASE)


def built_in_text(name: str | None, sha256: str) -> tuple[str, str]:
    """Its source in words, and the text.  Descriptions from version 1.1 name Python's text only by its checksum."""
    if name is None and sha256 in ("", checksum_of([manual_text()])):
        return MANUAL, manual_text()
    return INSTALLED, installed_text()


def checksum_of(texts: Sequence[str]) -> str:
    return hashlib.sha256("\n".join(texts).encode()).hexdigest()


@cache
def manual_text() -> str:
    """A frozen copy, without its markup and its generated pages.  Stored results rest on it, so it is never renewed."""
    return _plain(gzip.decompress(Path(__file__).with_name("manual.txt.gz").read_bytes()).decode())


@cache
def installed_text() -> str:
    """The reference that ``help()`` shows, without its repeated paragraphs.  It differs between versions of Python."""
    try:
        chapters = [text for _, text in sorted(topics.topics.items())]
    except ImportError:
        raise UsageError("this Python comes without its language reference; give language a text file.") from None
    paragraphs = (_plain(paragraph) for chapter in chapters for paragraph in chapter.split("\n\n"))
    return " ".join(filter(None, dict.fromkeys(paragraphs)))


def texts_in(paths: Sequence[str]) -> tuple[dict[str, str], Account]:
    """The text of each file, or of each user in LEAF's JSON, by its source.  A file may be compressed."""
    texts: dict[str, str] = {}
    accounts = []
    for path in paths:
        if path in texts:
            raise UsageError(f"{path} is given twice; give each client's file once.")
        content = text_of(path, unpacked(path)[0], "data").text
        if is_json(content) and '"user_data"' in content:
            users, keys = leaf_users(path, content)
            for user, pair in users.items():
                source = f"user {user}"
                texts[source] = f"{texts.get(source, '')} {_plain(_of_windows(f'{source} in {path}', *pair))}".strip()
            accounts.append(keys)
            continue
        require_memory(BYTES_A_LETTER * len(content), f"the text {path}", "take a part of it")
        texts[path] = _plain(content)
        if kind := "JSON" if is_json(content) else "a table" if _TABLE.search(path) else "":
            accounts.append(Account(warnings=(f"{kind} is read as prose, with all its signs; save the text alone",)))
    return texts, Account().beside(*accounts)


def _of_windows(source: str, windows: object, following: object) -> str:
    """The text whose samples are windows of letters, each with the next letter as its label.

    >>> _of_windows("a user", ["to b", "o be", "or n"], ["e", ",", "o"])
    'to be, or no'
    """
    if not (isinstance(windows, list) and isinstance(following, list) and len(windows) == len(following)):
        raise UsageError(f"{source} needs one label for each sample of the JSON file.")
    if not all(isinstance(one, str) for one in chain(windows, following)):
        raise UsageError(f"language reads LEAF's JSON only if each x is a text and y the next letter, unlike {source}.")
    pieces, expected = [], None
    for window, letter in zip(windows, following, strict=True):
        pieces.append(letter if window == expected else f" {window}{letter}")
        expected = (window + letter)[len(letter) :]
    return "".join(pieces).lstrip()


def _plain(text: str) -> str:
    """In lower case, and with one space for any white space."""
    return " ".join(unicodedata.normalize("NFC", text).lower().split())


def _word_or_sign(texts: Sequence[str]) -> re.Pattern[str]:
    """Vowel signs and other marks belong to their word, though Python counts them as no letters."""
    marks = "".join(sign for sign in set(chain.from_iterable(texts)) if unicodedata.category(sign).startswith("M"))
    return re.compile(rf"[\w'][\w'{marks}{_JOINERS}]*|\S")


def numbered(texts: Sequence[str], tokens: str, vocabulary: int) -> list[np.ndarray]:
    """The most frequent tokens get the lowest numbers, and all rare ones share the last.

    >>> numbered(["to be or not to be"], "words", 3)[0].tolist()
    [0, 1, 2, 2, 0, 1]
    """
    split: Sequence[Sequence[str]] = list(map(_word_or_sign(texts).findall, texts)) if tokens == "words" else texts
    counts = Counter(chain.from_iterable(split))
    numbers = dict.fromkeys(counts, vocabulary - 1)
    numbers |= {token: rank for rank, (token, _) in enumerate(counts.most_common(vocabulary - 1))}
    return [np.fromiter(map(numbers.__getitem__, text), np.int32) for text in split]

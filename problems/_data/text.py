"""A text becomes numbered tokens."""

from __future__ import annotations

import re
import unicodedata
from collections import Counter
from collections.abc import Sequence
from functools import cache

import numpy as np

from verify_rates._support.later import later
from verify_rates._support.limits import require_memory
from verify_rates.errors import UsageError
from verify_rates.problems._data.files import text_bytes, unpacked

with later():
    from pydoc_data import topics

TOKENS = ("letters", "words")
INSTALLED = "Python's language reference"
BYTES_A_LETTER = 60  # while a text is split and numbered
_WORD_OR_SIGN = re.compile(r"[\w']+|\S")


@cache
def installed_text() -> str:
    """The reference that ``help()`` shows, without its repeated paragraphs.  It differs between versions of Python."""
    try:
        chapters = [text for _, text in sorted(topics.topics.items())]
    except ImportError:
        raise UsageError("this Python comes without its language reference; give language a text file.") from None
    paragraphs = (_plain(paragraph) for chapter in chapters for paragraph in chapter.split("\n\n"))
    return " ".join(filter(None, dict.fromkeys(paragraphs)))


def read_text(path: str) -> str:
    """The text of a file, which may be compressed."""
    content = text_bytes(path, unpacked(path)[0], "plain text")
    require_memory(BYTES_A_LETTER * len(content), f"the text {path}", "take a part of it")
    try:
        return _plain(content.decode())
    except UnicodeDecodeError:
        return _plain(content.decode("cp1252", "replace"))


def _plain(text: str) -> str:
    """In lower case, and with one space for any white space."""
    return " ".join(unicodedata.normalize("NFC", text).lower().split())


def numbered(texts: Sequence[str], tokens: str, vocabulary: int) -> list[np.ndarray]:
    """The most frequent tokens get the lowest numbers, and all rare ones share the last.

    >>> numbered(["to be or not to be"], "words", 3)[0].tolist()
    [0, 1, 2, 2, 0, 1]
    """
    split = [_WORD_OR_SIGN.findall(text) if tokens == "words" else text for text in texts]
    counts: Counter[str] = sum(map(Counter, split), Counter())
    numbers = dict.fromkeys(counts, vocabulary - 1)
    numbers |= {token: rank for rank, (token, _) in enumerate(counts.most_common(vocabulary - 1))}
    return [np.fromiter(map(numbers.__getitem__, text), np.int32) for text in split]

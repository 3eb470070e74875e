"""The bytes of a data file with their checksum, and its text."""

import hashlib
import os

from verify_rates._support.limits import require_memory
from verify_rates._support.textfiles import Text, as_text, read_bytes
from verify_rates.errors import UsageError

SMALLER = "give a file with fewer samples"


class NoSamples(UsageError):
    """A file or a table is empty.  Among the test sets of several clients, that is no fault."""


def unpacked(path: str) -> tuple[bytes, str]:
    """The bytes of a file, decompressed if need be, and the SHA-256 of the file itself."""
    if not os.path.isfile(path):  # a pipe can be read only once
        content = read_bytes(path, "file", instead=SMALLER)
        return content, hashlib.sha256(content).hexdigest()
    require_memory(os.path.getsize(path), path, SMALLER)
    content = read_bytes(path, "file", instead=SMALLER)
    with open(path, "rb") as file:
        return content, hashlib.file_digest(file, "sha256").hexdigest()


def text_of(path: str, content: bytes, what: str = "table of samples") -> Text:
    file = as_text(path, what, content)
    if not file.text or file.text.isspace():
        raise NoSamples(f"{path} is empty.")
    return file

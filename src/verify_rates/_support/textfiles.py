"""Text files as people save them: any usual encoding and line end, compressed or not."""

import bz2
import csv
import gzip
import io
import json
import lzma
import re
import unicodedata
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates._support.limits import require_memory
from verify_rates._support.outputs import note_input
from verify_rates.errors import UsageError

with later():
    import click

MOST_BYTES = 200_000_000  # of a table or a log
_PIECE = 2**20  # bytes that are unpacked at once; reading reserves them, however short the file is
# By their first bytes, since downloads and pipes often have no ending.
_UNPACKERS: dict[bytes, Callable[[io.BufferedReader], io.BufferedIOBase]]
_UNPACKERS = {b"\x1f\x8b": gzip.open, b"BZh": bz2.BZ2File, b"\xfd7zXZ": lzma.LZMAFile}
_NOISE = re.compile(r"[\0\ufeff\u200b]|^```.*$", re.MULTILINE)  # invisible signs and code fences
_CONTROL = re.compile(r"[\x01-\x06\x0e-\x19]")
_MARKDOWN = re.compile(r"(\*\*|__|[*`])(?P<emphasised>.{1,200})\1|\[(?P<linked>[^\]]+)\]\([^)]*\)")
_WINDOWS = {0xDC00 + code: bytes([code]).decode("cp1252", "ignore") or chr(code) for code in range(128, 256)}

Row = tuple[int, list[str]]  # the number of the line, and its cells


def read_bytes(path: str | Path, what: str, most: int | None = None, *, instead: str = "give a part of it") -> bytes:
    """The unpacked content of a file.  It stops before the memory is full, or the system would end the process."""
    note_input(path)
    content = io.BytesIO()
    try:
        with open(path, "rb") as file:
            unpackers = (unpack(file) for start, unpack in _UNPACKERS.items() if file.peek(8).startswith(start))
            source = next(unpackers, file)
            while piece := source.read(_PIECE):
                content.write(piece)
                if most and content.tell() > most:
                    raise UsageError(f"{path} has more than {most // 10**6} MB; give a shorter {what}.")
                require_memory(2 * content.tell(), f"the unpacked start of {path}", instead)
    except IsADirectoryError:
        raise UsageError(f"{path} is a folder; give the {what} itself.") from None
    except (OSError, EOFError, zlib.error, lzma.LZMAError) as error:
        cause = getattr(error, "strerror", None) or error
        raise UsageError(f"cannot read the {what} {str(path)!r}: {cause}.") from None
    return content.getvalue()


def decode(raw: bytes) -> tuple[str, bool]:
    """Return the text, and whether it was Unicode.  Other bytes count as Windows-1252, in which Excel often saves.

    Libraries that guess the code page misread tables, whose few words give them too little to go by.

    >>> decode("Liège".encode("utf-16")), decode("Liège".encode("cp1252"))
    (('Liège', True), ('Liège', False))
    """
    try:
        return raw.decode(json.detect_encoding(raw)), True
    except UnicodeDecodeError:
        return raw.decode("utf-8-sig", "surrogateescape").translate(_WINDOWS), False


class Text(NamedTuple):
    """A file, read once.  ``what`` says in messages what it should be."""

    path: str | Path
    what: str
    text: str
    is_unicode: bool = True

    def refusal(self, sentence: str) -> UsageError:
        """If it quotes letters that may be misread, it names the encoding."""
        if self.is_unicode or sentence.replace(str(self.path), "").isascii() or "Windows-1252" in sentence:
            return UsageError(sentence)
        return UsageError(
            f"{sentence} The file was read as Windows-1252; if it has another encoding, save it as UTF-8."
        )

    def fault(self, line: int, sentence: str) -> UsageError:
        return self.refusal(f"{self.path}, line {line}: {sentence}")

    def cleaned(self) -> Text:
        """The same with plain digits and spaces, and without a terminal's colours."""
        return self._replace(text=_NOISE.sub("", click.unstyle(unicodedata.normalize("NFKC", self.text))))

    def lines(self) -> Iterator[tuple[int, str]]:
        """The lines that are not empty, with their numbers."""
        return ((k, line.strip()) for k, line in enumerate(io.StringIO(self.text), 1) if line.strip())

    def rows(self, separator: str) -> Iterator[Row]:
        """The rows that are neither empty nor a drawn line."""
        reader = csv.reader(io.StringIO(self.text), delimiter=separator[0], skipinitialspace=True)
        split = ((k, re.split(separator, re.sub(r"^#\s+", "#", line))) for k, line in self.lines())
        try:
            for line, cells in ((reader.line_num, cells) for cells in reader) if len(separator) == 1 else split:
                if any(cell.strip(" \t-:=+") for cell in cells):
                    cells = [" ".join(cell.split()) for cell in cells]
                    yield line, list(map(_without_markdown, cells)) if separator == "|" else cells
        except csv.Error as error:
            raise self.fault(reader.line_num, f"this is no row of a {self.what} ({error}).") from None


def _without_markdown(cell: str) -> str:
    """The text of a cell that is bold, italic, code or a link."""
    while marked := _MARKDOWN.fullmatch(cell):
        cell = marked["emphasised"] or marked["linked"]
    return cell


def as_text(path: str | Path, what: str, raw: bytes) -> Text:
    """These bytes with plain line ends.  Raises UsageError if they are no text."""
    text, is_unicode = decode(raw)
    start = text[:8192]
    if start.startswith("\0") or ("\0" in start and _CONTROL.search(start)):  # logs and exports may have one of the two
        kinds = "a spreadsheet, an archive or a pickle"
        raise UsageError(f"{path} is a binary file, such as {kinds}; save the {what} as text, such as CSV.")
    return Text(path, what, text.replace("\r\n", "\n").replace("\r", "\n"), is_unicode)


def decoded(path: str | Path, what: str, most: int | None = MOST_BYTES) -> str:
    return as_text(path, what, read_bytes(path, what, most)).text


def read_text(path: str | Path, what: str) -> Text:
    """A table or a log."""
    return as_text(path, what, read_bytes(path, what, MOST_BYTES)).cleaned()

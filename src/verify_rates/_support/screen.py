"""A short answer fits one screen: its first line answers the question, and its last one says where the rest is."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable

LINES, COLUMNS = 25, 100


def fitting(layouts: Iterable[str], lines: int = LINES) -> str:
    r"""The first of these texts that has at most so many lines.  If none has, the last one.

    >>> fitting(["a\n\nb", "a\nb", "a b"], lines=2)
    'a\nb'
    """
    for text in layouts:
        if len(text.splitlines()) <= lines:
            break
    return text


def paragraphs(*parts: Iterable[str], gap: bool = True) -> str:
    """Groups of lines, with an empty line between two groups if ``gap`` is set.  An empty group leaves no trace."""
    return ("\n\n" if gap else "\n").join(filter(None, ("\n".join(part) for part in parts)))


def wrapped(text: str, first: str = "", later: str | None = None) -> str:
    """A paragraph within the columns.  ``first`` opens its first line, and ``later`` the others (as many blanks).

    >>> print(wrapped("word " * 20, "Run  ").splitlines()[1])
         word
    """
    indent = " " * len(first) if later is None else later
    return textwrap.fill(
        text, COLUMNS, initial_indent=first, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False
    )

"""A short answer fits one screen: its first line answers the question, and its last one says where the rest is."""

from __future__ import annotations

import textwrap

LINES, COLUMNS = 25, 100


def wrapped(text: str, first: str = "", later: str | None = None) -> str:
    """A paragraph within the columns.  ``first`` opens its first line, and ``later`` the others (as many blanks).

    >>> print(wrapped("word " * 20, "Run  ").splitlines()[1])
         word
    """
    indent = " " * len(first) if later is None else later
    return textwrap.fill(
        text, COLUMNS, initial_indent=first, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False
    )

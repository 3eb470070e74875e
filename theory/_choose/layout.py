"""An answer as lines and tables, for a terminal and for a notebook."""

from __future__ import annotations

import html
from collections.abc import Iterable, Sequence
from typing import NamedTuple


class Table(NamedTuple):
    """Texts in rows."""

    header: Sequence[str]
    rows: Sequence[Sequence[str]]

    def __str__(self) -> str:
        rows = [self.header, *self.rows]
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        return "\n".join("  ".join(map(str.ljust, row, widths)).rstrip() for row in rows)

    def html(self) -> str:
        """The same as an element."""

        def row(cells: Sequence[str], tag: str) -> str:
            return "<tr>" + "".join(f"<{tag}>{html.escape(cell)}</{tag}>" for cell in cells) + "</tr>"

        body = "".join(row(cells, "td") for cells in self.rows)
        return f"<table><thead>{row(self.header, 'th')}</thead><tbody>{body}</tbody></table>"


def as_text(blocks: Iterable[str | Table]) -> str:
    """One block below the other."""
    return "\n".join(map(str, blocks))


def as_html(blocks: Iterable[str | Table]) -> str:
    """An empty line leaves a gap."""
    return "".join(
        block.html() if isinstance(block, Table) else f"<div>{html.escape(block) or '&nbsp;'}</div>" for block in blocks
    )

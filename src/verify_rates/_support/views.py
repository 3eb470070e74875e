"""The door from a result to its views.

A result names no picture and no page.  The ``__init__.py`` of ``_plots/`` and of ``_pages/`` list who shows what.
"""

from __future__ import annotations

import html
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Protocol, TypeVar

if TYPE_CHECKING:
    from matplotlib.figure import Figure

View = TypeVar("View")


class Printer(Protocol):
    """IPython's printer of plain text."""

    def text(self, text: str, /) -> None:
        """Print it."""


def figure(result: object, *arguments: object, **options: object) -> Figure:
    """The picture of a result."""
    draw: Callable[..., Figure] = _viewer("_plots", "FIGURES", result)
    return draw(result, *arguments, **options)


def page(result: object) -> str:
    """A result as a whole HTML page."""
    write: Callable[..., str] = _viewer("_plots", "PAGES", result)
    return write(result)


def cell(result: object) -> str:
    """A result as the output of a notebook's cell."""
    write: Callable[..., str] = _viewer("_pages", "CELLS", result)
    return write(result)


def preformatted(text: str) -> str:
    """A printed text as HTML, with its lines and columns."""
    return f"<pre style='white-space: pre-wrap'>{html.escape(text)}</pre>"


def with_details(answer: str, details: str) -> str:
    """A notebook's cell: the short answer, and under it the details, folded.  Both are HTML, or both are Markdown."""
    return f"{answer}\n\n<details><summary>Details</summary>\n\n{details}\n\n</details>"


class _Table(Protocol):
    """Columns of numbers, which print as a table."""

    columns: dict[str, list[float]]

    def plot(self, path: str | Path | None = None) -> Figure:
        """Draw them."""

    def to_dict(self) -> dict[str, object]:
        """Them and their notes as plain data."""


def _assumptions(result: object, *arguments: object) -> _Table:
    """What was measured along a run."""
    measure: Callable[..., _Table] = _viewer("_guaranteed", "_ASSUMPTIONS", result)
    return measure(result, *arguments)


class Typeset:
    """Base of a result that a notebook shows as Markdown with formulas."""

    def _repr_markdown_(self) -> str:
        return cell(self)


def _viewer(folder: str, table: str, result: object) -> Callable[..., View]:
    """The function that the table lists for the class of the result, or for its nearest base."""
    viewers = getattr(import_module(f"verify_rates.{folder}"), table)
    listed = next(kind.__name__ for kind in type(result).__mro__ if kind.__name__ in viewers)
    file, _, function = viewers[listed].partition(".")
    return getattr(import_module(f"verify_rates.{folder}.{file}"), function)

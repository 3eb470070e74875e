"""The door from a result to its views.

A result names no picture and no page.  The ``__init__.py`` of ``_plots/`` and of ``_pages/`` list who shows what.
"""

import html
from collections.abc import Callable, Mapping, Sequence
from importlib import import_module
from pathlib import Path
from typing import Protocol, TypedDict, Unpack

from verify_rates._support.calls import public_call
from verify_rates._support.lazy_imports import later

with later():
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure
    from matplotlib.typing import ColorType


class Printer(Protocol):
    """IPython's printer of plain text."""

    def text(self, text: str, /) -> None:
        """Print it."""


class _Look(TypedDict, total=False):
    """The options of every ``plot``.

    Attributes
    ----------
    venue : whose fonts and page the figure fits, such as "icml" or "neurips".
    width : "column", "page", or inches.
    labels, colors : a list for the methods or the legend's entries, in their order; or a dict by their present names.
        A dict of labels may rename any text.  The colors of a map are the name of a colour map.
    title : replaces the title.  An empty one also removes the note under the figure.
    caption : False removes that note alone.
    """

    venue: str
    width: str | float
    labels: Mapping[str, str] | Sequence[str]
    colors: Mapping[str, ColorType] | Sequence[ColorType]
    title: str
    caption: bool


class _Style(_Look, total=False):
    """The same, and the axes on which a single panel is drawn."""

    ax: Axes


@public_call()
def figure(result: object, *arguments: object, style: _Look | None = None, **options: object) -> Figure:
    """The picture of a result."""
    return _drawn_by("FIGURES", result, *arguments, style=style, **options)


def _drawn_by(table: str, result: object, *arguments: object, style: _Look | None, **options: object) -> Figure:
    draw: Callable[..., Figure] = _viewer("_plots", table, result)
    with import_module("verify_rates._plots.canvas").styled(style or {}):
        return draw(result, *arguments, **options)


def _widget(result: object, **options: object) -> object:
    """A result with controls, for a notebook."""
    build: Callable[..., object] = _viewer("_plots", "_WIDGETS", result)
    return build(result, **options)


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

    def plot(self, path: str | Path | None = None, **style: Unpack[_Style]) -> Figure:
        """Draw them."""

    def to_dict(self) -> dict[str, object]:
        """Them and their notes as plain data."""


def _assumptions(result: object, *arguments: object) -> _Table:
    """What was measured along a run."""
    measure: Callable[..., _Table] = _viewer("_job.guarantees", "_ASSUMPTIONS", result)
    return measure(result, *arguments)


class _Packed:
    """The base by which our pickler knows the results that call it."""


class _Histories:
    """The base of ``vr.Histories``, by which the layers below it know one."""


class _Experiment:
    """The base of ``vr.Experiment``, by which the layers below it know one."""

    network: Mapping[str, object] | None
    target: float | str
    replace: Callable[..., _Experiment]


@public_call()
def _derived(folder: str, table: str, result: object, *arguments: object) -> object:
    """What a higher layer computes from a result, such as its time to a target."""
    compute: Callable[..., object] = _viewer(folder, table, result)
    return compute(result, *arguments)


class Typeset:
    """Base of a result that a notebook shows as Markdown with formulas."""

    def _repr_markdown_(self) -> str:
        return cell(self)


def _viewer[View](folder: str, table: str, result: object) -> Callable[..., View]:
    """The function that the table lists for the class of the result, or for its nearest base."""
    viewers = getattr(import_module(f"verify_rates.{folder}"), table)
    listed = next(kind.__name__ for kind in type(result).__mro__ if kind.__name__ in viewers)
    file, _, function = viewers[listed].rpartition(".")
    return getattr(import_module(f"verify_rates.{folder}.{file}"), function)

"""An empty figure, and the writing of a finished one."""

from __future__ import annotations

import io
import json
from pathlib import Path

from matplotlib.figure import Figure

from verify_rates._support.plain import plain

FILE_DPI = 200
NOTEBOOK_DPI = 130
# The field of each format that may hold a text.
NOTE_FIELDS = {".png": "Description", ".pdf": "Subject", ".svg": "Description"}


class _ShownFigure(Figure):
    """A notebook shows a plain Figure only after pyplot has made one."""

    def _repr_png_(self) -> bytes:
        picture = io.BytesIO()
        self.savefig(picture, format="png", dpi=NOTEBOOK_DPI)
        return picture.getvalue()


def new_figure(width: float, height: float) -> Figure:
    """A figure of that size in inches.  It needs no pyplot, and shows itself in a notebook."""
    return _ShownFigure(figsize=(width, height), layout="constrained")


def save(figure: Figure, path: str | Path | None, about: object) -> None:
    """Write the figure if there is a path.  ``about`` goes into its metadata as JSON."""
    if path is None:
        return
    field = NOTE_FIELDS.get(Path(path).suffix.lower())
    metadata = {field: json.dumps(plain(about))} if field else None
    figure.savefig(path, dpi=FILE_DPI, metadata=metadata)

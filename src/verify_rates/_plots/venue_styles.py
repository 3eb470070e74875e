"""The fonts, sizes and lines of a figure for each venue.  This file computes no data."""

import inspect
import re
from collections.abc import Mapping
from contextlib import AbstractContextManager
from typing import Any

import matplotlib as mpl
from matplotlib.figure import Figure
from tueplots import bundles

from verify_rates.errors import UsageError, nearest

LIGHT = "#dddddd"
NARROW = 4.0  # inches; a narrower figure gets a legend with fewer columns
# What every figure shares beside the venue's sizes.  The fonts ship with matplotlib, so that a figure is the same
# everywhere; LaTeX is never run; Type 3 fonts, which venues refuse, are not written.
_HOUSE = {
    "text.usetex": False,
    "font.family": "STIXGeneral",
    "mathtext.fontset": "stix",
    "pdf.fonttype": 42,
    "svg.hashsalt": "verify-rates",
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.linewidth": 0.6,
    "axes.grid": True,
    "axes.axisbelow": True,
    "grid.color": LIGHT,
    "grid.linewidth": 0.4,
    "xtick.major.width": 0.6,
    "ytick.major.width": 0.6,
    "xtick.minor.width": 0.4,
    "ytick.minor.width": 0.4,
    "lines.linewidth": 1.2,
    "lines.markersize": 3.5,
    "legend.frameon": False,
    "legend.handlelength": 2.2,
}


def venues() -> dict[str, str]:
    """Venues by name, each with the name of the latest bundle of tueplots for it.

    >>> "neurips" in venues() and "icml" in venues()
    True
    """
    found = (re.fullmatch(r"([a-z]+)(\d{4})", name) for name in sorted(dir(bundles)))
    return {m[1]: m[0] for m in found if m}


def style(venue: str = "neurips", wide: bool = False, height: float = 0.62) -> dict[str, Any]:
    """The settings of a venue's column (``wide``: of the page where the venue has two columns);
    ``height`` is a share of the width.

    Errors: UsageError for an unknown venue, with the nearest known one.

    >>> style("icml")["figure.figsize"][0], style("icml", wide=True)["figure.figsize"][0]
    (3.25, 6.75)
    """
    known = venues()
    if venue not in known:
        raise nearest(venue, known, "venue")
    bundle = getattr(bundles, known[venue])
    options = inspect.signature(bundle).parameters
    columns = {"column": "full" if wide else "half"} if "column" in options else {}
    settings = bundle(**columns, **({"usetex": False} if "usetex" in options else {}))
    width = settings["figure.figsize"][0]
    return {**settings, **_HOUSE, "figure.figsize": (width, width * height), "figure.constrained_layout.use": True}


def context(settings: Mapping[str, object]) -> AbstractContextManager[None]:
    """Apply a style temporarily, on top of matplotlib's defaults instead of the user's settings."""
    everything: dict[Any, Any] = {**mpl.rcParamsDefault, "backend": mpl.rcParams["backend"], **settings}
    return mpl.rc_context(everything)


def check_label(label: str) -> None:
    """UsageError if matplotlib cannot draw the formula between the dollar signs of a label."""
    figure = Figure()
    figure.text(0, 0, label, usetex=False)
    try:
        figure.draw_without_rendering()
    except ValueError:
        raise UsageError(
            f"the formula in the label {label!r} cannot be drawn; correct it, or write \\$ for a dollar sign."
        ) from None

"""``figures``: the figures as PDF, PNG and data in a folder, each file with its parameters inside."""

from __future__ import annotations

import importlib.metadata
import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import zip_longest
from pathlib import Path
from typing import Any

from verify_rates._plots import comparison, data
from verify_rates._plots.data import Frame
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import Plain
from verify_rates._support.private_data import for_others
from verify_rates._support.progress import doing, shown
from verify_rates.errors import UsageError, nearest
from verify_rates.solvers.method import Method

with later():
    from verify_rates._plots import canvas
    from verify_rates._plots import figures as figure_plots
    from verify_rates._plots.figures import check_label

DPI = 200
MOST_METHODS = 8  # the number of line styles


@dataclass(frozen=True)
class Recipe:
    """One figure: ``make()`` gives its data, ``draw`` of :mod:`verify_rates._plots.figures` draws them.

    ``rtol`` is the relative difference allowed between machines.  It covers rounding of closed forms (1e-9), the ends
    of a worst case (1e-5: they are 1e-6 apart at most, on both sides), or rounding of runs,
    1e-14 of f against gaps of 1e-10 (1e-4).
    """

    make: Callable[..., Frame]
    draw: str
    wide: bool
    height: float
    rtol: float
    caption: str


FIGURES = {
    "error-feedback": Recipe(
        data.data_error_feedback,
        "fig_error_feedback",
        False,
        0.68,
        1e-5,
        "Error feedback at the step size of its bound: the published bound (line), the exact worst case for every "
        "number of workers >= 2 (dots), the instance that attains it, run (rings), and runs of ten workers on "
        "logistic regression with breast_cancer (dashed: top-k; dotted: mean of rand-k over the seeds, "
        "range shaded). The workers hold the same data, since the bound assumes a common minimiser.",
    ),
    "time-per-step": Recipe(
        data.data_time_per_step,
        "fig_time_per_step",
        True,
        0.45,
        1e-9,
        "Time per step against latency and bandwidth, from the data dependencies of each step function (lines: "
        "maximum cycle ratio; dots: event simulation). Both: compressed and delayed aggregation (dd_ef_sgd).",
    ),
    "time-to-accuracy": Recipe(
        data.data_time_to_accuracy,
        "fig_time_to_accuracy",
        False,
        0.62,
        1e-6,
        "Guaranteed time to a mean squared gradient norm of eps for dd_ef_sgd, relative to its optimum (star). "
        "Steps: the derived bound deco.5, solved for T with the best step size, with the constants of logistic "
        "regression on breast_cancer, the same data at every worker. Time per step: the exact time line of a model "
        "of d numbers, of which top-k sends delta*d with indices. An average lasts as long as the download of the "
        "other workers' messages, at most a whole vector. The model's size and the network are assumptions. "
        "Inside the white edge communication is hidden behind compute.",
    ),
    "methods": Recipe(
        comparison.data_methods,
        "fig_methods",
        True,
        0.42,
        1e-4,
        "Error of every method. Unless gamma was given, a method is tuned for the fewest seconds to the target "
        "(grey line). Bits: those of one worker, indices included. Time: the exact time line. "
        "Random runs: mean and range of the seeds, smoothed.",
    ),
}


@dataclass(frozen=True)
class Made(Plain):
    """One figure as it was written, or compared.

    Attributes
    ----------
    name, caption : of the figure.
    files : what was written; empty after a comparison.
    difference : one sentence on where the data differ from the stored ones; "" where they agree, or were not compared.
    notes : for the figure "methods": the setting and the chosen step sizes.
    """

    name: str
    caption: str
    files: tuple[Path, ...]
    difference: str = ""
    notes: tuple[str, ...] = ()

    def _repr_png_(self) -> bytes | None:
        png = next((f for f in self.files if f.suffix == ".png"), None)
        return png.read_bytes() if png else None


@shown("figures")
def figures(
    out: str | Path,
    *,
    only: str | Iterable[str] | None = None,
    methods: Sequence[str | Method] = (),
    labels: Sequence[str] = (),
    venue: str = "neurips",
    width: str | float | None = None,
    colors: Sequence[str] | Mapping[str, str] | None = None,
    title: str | None = None,
    check: bool = False,
    progress: Callable[[str], None] | None = None,
    **setting: Any,
) -> list[Made]:
    """Write the figures as PDF and PNG, and their data as JSON, into a folder.

    The parameters are in each file's metadata as JSON (PDF: Keywords; PNG: the text ``parameters``).  Sizes are those
    of the venue's column, or page where a figure has several panels.  LaTeX is not needed.
    The same versions give the same bytes.

    Parameters
    ----------
    out : folder; it is made where it does not exist.
    only : names of figures; by default all.
    methods : what the figure "methods" compares, as ``"ef_sgd(compressor=topk:3)"`` or ``"local_sgd(H=8)"``;
        then no other is made.  ``"gd(gamma=0.5/L)"`` fixes the step size,
        and ``"heavy_ball(beta=[0.5, 0.9])"`` also tunes beta.
    labels : their names in the legend, in the same order.
    setting : of that figure: ``problem``, ``workers``, ``rounds``, ``compute``, ``latency``, ``bandwidth``, ``size``,
        ``engine``, ``xscale``, ``seeds``, ``accumulate``, ``measure``, and ``bits`` ("up", "down" or "both").
        Methods are tuned as in :func:`verify_rates.compare`, for ``target``, a share of the starting gap.
        ``overshoot=False`` rejects step sizes at which the gap rises above its start.
        With ``only="time-to-accuracy"``, the workers, the size and the network are those of that figure.
    venue : as in tueplots, without the year: "neurips", "icml", "iclr", "jmlr", "aistats", ...
    width : "column", "page", or inches.
    colors, title : of the legend's entries, in their order or by their names; and a title above each figure.
    check : write nothing, but compute the data and compare them with those stored in the folder.
    progress : called with the name of the figure, or of the run, that is begun.

    Returns
    -------
    A list with one ``Made`` for each figure.  It has the ``name``, the ``caption`` and the ``files``; after a check,
    also the ``difference``.

    Raises
    ------
    UsageError for an unknown figure or venue, a folder that cannot be written, or data that are missing where they are
    compared.

    Examples
    --------
    >>> import tempfile
    >>> import verify_rates as vr
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     (made,) = vr.figures(folder, only="time-per-step")
    >>> made.name, len(made.files)
    ('time-per-step', 3)
    """
    setting = {"n" if k == "workers" else k: v for k, v in setting.items() if v is not None}
    if labels and len(labels) != len(methods):
        raise UsageError(
            f"there are {len(labels)} labels for {len(methods)} methods; give one label for each method, or none."
        )
    for label in labels:
        check_label(label)
    if (methods or setting) and only is None:
        only = "methods"
    chosen = list(FIGURES) if only is None else [only] if isinstance(only, str) else list(only)
    if chosen == ["time-to-accuracy"] and not methods:
        setting = data.accuracy_arguments(setting)
    elif len(methods) > MOST_METHODS or ((methods or setting) and chosen != ["methods"]):
        raise UsageError(f"methods are compared in the figure 'methods', at most {MOST_METHODS} of them.")
    for name in chosen:
        if name not in FIGURES:
            raise nearest(str(name), FIGURES, "figure")
    look = {"width": width, "colors": colors or None, "title": title}
    with canvas.styled({"venue": venue, **look}):
        pass  # a wrong option is refused before the work
    if methods:
        setting["compared"] = [comparison.compared(m, label) for m, label in zip_longest(methods, labels)]
    folder = Path(out)
    if check:
        stored = {name: _stored(folder / f"{name}.json") for name in chosen}
    else:
        make_folder(folder)
    made = []
    tell = progress or doing
    for name in chosen:
        tell(name)
        compares = name == "methods" and setting
        frame = comparison.data_methods(**setting, progress=tell) if compares else FIGURES[name].make(**setting)
        recipe = FIGURES[name]
        if check:
            made.append(Made(name, recipe.caption, (), frame.difference(stored[name], recipe.rtol)))
        else:
            made.append(Made(name, recipe.caption, write(frame, folder, venue, **look), notes=frame.notes))
    return made


def write(frame: Frame, folder: Path, venue: str = "neurips", **look: object) -> tuple[Path, ...]:
    """Draw one frame, write PDF, PNG and JSON, and return their paths."""
    frame = replace(frame, parameters=for_others(frame.parameters))
    recipe = FIGURES[frame.name]
    settings = figure_plots.style(venue, recipe.wide, recipe.height)
    if look.get("width") is not None:
        look["venue"] = venue
    with canvas.styled(look), figure_plots.context(settings):
        width, _ = canvas.size_for(*settings["figure.figsize"])
        settings["figure.figsize"] = width, width * recipe.height
        figure = getattr(figure_plots, recipe.draw)(frame, settings)
        canvas.finish(figure)
    version = importlib.metadata.version("verify-rates")
    about = json.dumps(
        {"figure": frame.name, "verify-rates": version, "venue": venue, "parameters": frame.parameters}, allow_nan=False
    )
    paths = tuple(folder / f"{frame.name}.{kind}" for kind in ("pdf", "png", "json"))
    title = {"Title": frame.name}
    try:
        with figure_plots.context(settings):
            figure.savefig(
                paths[0], metadata={**title, "Subject": recipe.caption, "Keywords": about, "CreationDate": None}
            )
            figure.savefig(paths[1], dpi=DPI, metadata={**title, "Description": recipe.caption, "parameters": about})
        paths[2].write_text(frame.to_json())
    except OSError as error:
        raise UsageError(f"cannot write into {str(folder)!r}: {error.strerror or error}.") from None
    return paths


def make_folder(folder: Path) -> None:
    """Create a folder, or raise UsageError."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise UsageError(f"cannot make the folder {str(folder)!r}: {error.strerror or error}.") from None


def _stored(path: Path) -> Frame:
    try:
        return Frame.from_json(path.read_text())
    except OSError as error:
        raise UsageError(f"there are no stored data {str(path)!r} to compare with ({error.strerror}).") from None

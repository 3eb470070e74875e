"""Several runs on the same axes: each has one colour and one entry in the legend, and its bound is dashed.

A run does not know that others will follow.  So it is drawn in full, and its curve remembers what belongs to it.  Once
the axes hold a second run, ``name_by_differences`` reduces them all.  Labels and colours that a user has given stay.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import combinations

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.colors import to_hex
from matplotlib.lines import Line2D

from verify_rates._plots.curves.colours import COLOURS, GREY
from verify_rates._support.plain_data import no_formula
from verify_rates.solvers._engine.history import History

_ATTRIBUTE = "_drawn_run"
SAME_CURVE = 0.03  # the relative distance within which one line hides another
WIDER = 1.5  # points by which a hidden line is widened
HIDDEN = "_hidden"  # a legend leaves out a label that begins with an underscore
# The style of each curve that is known about a run.  Its entry in the legend is shared by all runs.
STYLES = {"proved bound": "--", "exact expectation": ":"}


@dataclass
class DrawnRun:
    """The artists of one run.  ``settings`` has the texts that may name it, and ``known`` has keys of ``STYLES``."""

    settings: dict[str, str]
    curve: Line2D
    band: Artist | None = None
    known: dict[str, Line2D] = field(default_factory=dict)
    floor: Line2D | None = None
    remark: str = ""
    spread: str = ""  # what the curve and its band show
    marks: dict[str, Line2D] = field(default_factory=dict)  # a claim and worst cases, which keep their style
    _as_drawn: dict[Artist, tuple[object, str]] = field(default_factory=dict)
    _own_name: str = ""
    _is_reduced: bool = False

    @property
    def artists(self) -> list[Artist]:
        return [
            one
            for one in (*self.known.values(), self.floor, *self.marks.values(), self.curve, self.band)
            if one is not None
        ]

    def remember(self) -> None:
        """Note its present look, so that a user's changes can be told from it."""
        self._as_drawn = {one: (one.get_label(), _colour_of(one)) for one in self.artists}
        setattr(self.curve, _ATTRIBUTE, self)

    def paint(self, colour: str) -> None:
        for artist in self.artists:
            artist.set(color=colour)
        self.remember()

    def reduce(self, name: str, free_colour: str) -> None:
        """Leave one colour and one entry, unless the user has named several of its curves."""
        labels = [str(one.get_label()) for one in self.artists if one.get_label() != self._as_drawn[one][0]]
        if len(labels) > 1:
            return
        self._own_name = labels[0] if labels else self._own_name
        if not self._is_reduced:
            colours = [_colour_of(one) for one in self.artists if _colour_of(one) != self._as_drawn[one][1]]
            for one in self.artists:
                one.set(color=colours[0] if colours else free_colour, label=HIDDEN)
            for kind, line in self.known.items():
                line.set(linestyle=STYLES[kind], linewidth=self.curve.get_linewidth())
            if self.floor:
                self.floor.set_visible(False)  # the bound levels off there
            self._is_reduced = True
        self.curve.set_label(self._own_name or name + self.remark)
        self.remember()


def _colour_of(artist: Artist) -> str:
    return to_hex(artist.get_color()) if isinstance(artist, Line2D) else ""


def runs_on(axes: Axes) -> list[DrawnRun]:
    return [getattr(line, _ATTRIBUTE) for line in axes.lines if hasattr(line, _ATTRIBUTE)]


def method_title(history: History) -> str:
    return (history.setup and history.setup.method.title) or history.settings.get("method", "run")


def describe_value(name: str, value: float | Sequence[float]) -> str:
    """Write a hyper-parameter, or the ends of its schedule."""
    symbol = rf"$\{name}$" if name in ("gamma", "tau", "beta") else name
    if not isinstance(value, Sequence):
        return f"{symbol} = {value:{'.0f' if value % 1 == 0 else '.3g'}}"
    peak = f" to {max(value):.3g}" if max(value) > max(value[0], value[-1]) else ""  # of a warm-up
    return f"{symbol} = {value[0]:.3g}{peak} to {value[-1]:.3g}"


def settings_of(history: History, quantity: str, network: object) -> dict[str, str]:
    """Return all that may tell this run from another, as texts for a legend."""
    given = history.settings
    texts = {"method": method_title(history), "quantity": quantity}
    texts |= {name: given.get(name) or "" for name in ("compressor", "topology", "problem")}
    texts |= {name: f"{name} = {given[name]}" for name in ("n", "sampled", "seed") if name in given}
    if history.setup:
        if texts["compressor"].startswith(("topk(", "randk(")) and (k := getattr(history.setup.compressor, "k", 0)):
            texts["compressor"] += f": {100 * k / given['d']:.3g} %"  # a larger model is charged this share
        options = {name: getattr(history.setup.problem, name, None) for name in ("batch", "lam", "sigma2")}
        texts |= {f"problem {name}": f"{name} = {value}" for name, value in options.items() if value}
    if isinstance(network, dict):
        texts |= {f"network {name}": f"{name} {value!s:.20}" for name, value in network.items()}
    values = {f"hyper {name}": describe_value(name, value) for name, value in given.get("hyper", {}).items()}
    return {name: no_formula(str(text)) for name, text in texts.items()} | values


def names_of(runs: Sequence[DrawnRun]) -> list[str]:
    """Name each run by the settings that have several values.  Runs that differ in none are numbered."""

    def varies(key: str) -> bool:
        return len({run.settings[key] for run in runs if key in run.settings}) > 1

    names = [", ".join(text for key, text in run.settings.items() if text and varies(key)) for run in runs]
    return [
        name if name and names.count(name) == 1 else f"{name}, run {number}".removeprefix(", ")
        for number, name in enumerate(names, start=1)
    ]


def name_by_differences(axes: Axes) -> None:
    """Reduce all runs on the axes, and write their legend."""
    runs = runs_on(axes)
    used: list[str] = []
    for run, name in zip(runs, names_of(runs), strict=True):
        run.reduce(name, min(COLOURS, key=lambda colour: used.count(to_hex(colour))))
        used.append(_colour_of(run.curve))
    if len({run.settings["quantity"] for run in runs}) > 1:
        axes.set_ylabel("value of each measure")
    kinds = {kind: line for run in runs for kind, line in (run.known | run.marks).items() if line.get_label() == HIDDEN}
    shared = [
        Line2D([], [], color=GREY, linestyle=line.get_linestyle(), marker=line.get_marker(), label=kind)
        for kind, line in kinds.items()
    ]
    uncover([run.curve for run in runs])
    uncover([run.known["proved bound"] for run in runs if "proved bound" in run.known])
    spreads = {run.spread for run in runs if run.band}
    legend = axes.legend(handles=[*axes.get_legend_handles_labels()[0], *shared])
    if len(spreads) == 1:
        legend.set_title(spreads.pop(), legend.prop)


def uncover(lines: Sequence[Line2D]) -> None:
    """Widen each line that a later one would mostly hide."""
    for above, below in combinations(lines[::-1], 2):
        x, y = np.asarray(below.get_xydata()).T
        x_above, y_above = np.asarray(above.get_xydata()).T
        is_hidden = np.isfinite(y) & np.isclose(y, np.interp(x, x_above, y_above), rtol=SAME_CURVE, atol=0)
        if is_hidden.mean() > 1 / 2:
            below.set_linewidth(max(below.get_linewidth(), above.get_linewidth() + WIDER))
            below.set_markersize(max(below.get_markersize(), above.get_markersize() + 2 * WIDER))

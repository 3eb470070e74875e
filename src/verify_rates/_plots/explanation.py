"""The causes of the factor between a proved and a tuned time, as bars."""

from __future__ import annotations

import math
from pathlib import Path

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from verify_rates._guarantees.explanation.result import Explanation, Explanations, format_figure
from verify_rates._plots import canvas, figures
from verify_rates._plots.history import check_format
from verify_rates._support.plain_data import no_formula

REST = "not explained"
MOST_ACROSS = 3
PANEL_WIDTH, NAMES_WIDTH, BAR_HEIGHT, MARGIN = 1.7, 1.5, 0.2, 0.7  # inches
CAPTION = "Estimated from the constants of one tuned run. The factors depend on their order, and do not rank methods."


def explanation_figure(result: Explanation | Explanations, path: str | Path | None = None) -> Figure:
    """Draw a panel for each setting.  On the logarithmic axis, its bars add up to its ratio."""
    check_format(path)
    settings = {"": result} if isinstance(result, Explanation) else dict(result)
    names = [*dict.fromkeys(cause.name for one in settings.values() for cause in one.causes), REST]
    across = min(len(settings), MOST_ACROSS)
    down = math.ceil(len(settings) / across)
    size = NAMES_WIDTH + PANEL_WIDTH * max(across, 1.3), down * (MARGIN + BAR_HEIGHT * len(names))
    with figures.context(canvas.settings("neurips", wide=across > 1)):
        if len(settings) == 1:
            figure, first = canvas.new_axes(*size)
            panels = [first]
        else:
            figure = canvas.new_figure(*size)
            panels = list(canvas.panels(figure, down, across).flat)
        for axes in panels[len(settings) :]:
            axes.remove()
        for axes, (setting, explanation) in zip(panels, settings.items(), strict=False):
            axes.sharex(panels[0])
            _draw_bars(axes, explanation, names)
            ratio = f"proved/tuned = {format_figure(explanation.ratio)}"
            axes.set_title(no_formula(f"{setting}\n{ratio}".strip()), size="medium")
            if len(settings) > 1:
                axes.label_outer()
        canvas.set_caption(figure, CAPTION)
        canvas.save(figure, path, result.to_dict())
    return figure


def _draw_bars(axes: Axes, explanation: Explanation, names: list[str]) -> None:
    factors = {cause.name: cause.factor for cause in explanation.causes} | {REST: explanation.unexplained}
    places, lengths = [names.index(name) for name in factors], [factor - 1 for factor in factors.values()]
    bars = axes.barh(places, lengths, left=1, color=["0.65" if name == REST else "C0" for name in factors])
    axes.bar_label(bars, list(map(format_figure, factors.values())), padding=2, size="small")
    axes.set(xscale="log", xlabel="estimated factor", ylim=(len(names) - 0.5, -0.5), xmargin=0.25)
    axes.set_yticks(range(len(names)), names)
    axes.xaxis.set_major_formatter(lambda value, _: format_figure(value))
    axes.tick_params(which="minor", labelbottom=False)
    axes.grid(False)

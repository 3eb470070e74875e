"""The constants that were measured along a run, and its learning rate beside the theorem's limit."""

from pathlib import Path

import numpy as np
from matplotlib.figure import Figure

from verify_rates._plots import canvas, venue_styles
from verify_rates._plots.history import check_format
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import no_formula

with later():
    from verify_rates._job.guarantees.measured.constants import MeasuredAssumptions

PANELS = {  # with the columns that each shows, and their labels
    "learning rate": {"gamma": "the run's", "limit": "theorem's limit"},
    "curvature": {"L": "$L$"},
    "variances": {"sigma2": r"noise $\sigma^2$", "zeta2": r"heterogeneity $\zeta^2$"},
    "compressor": {"delta": r"$\delta$", "omega": r"$\omega$"},
}
WIDE_RANGE = 30  # an axis is logarithmic if its values differ by more than this factor


def assumptions_figure(measured: MeasuredAssumptions, path: str | Path | None = None) -> Figure:
    """One panel for each kind of constant."""
    check_format(path)
    columns = measured.columns
    titles = [title for title, labels in PANELS.items() if labels.keys() & columns.keys()]
    with venue_styles.context(canvas.settings("neurips")):
        figure = canvas.new_figure(1.9 * len(titles), 2.3)
        for axes, title in zip(canvas.panels(figure, 1, len(titles))[0], titles, strict=True):
            names = [name for name in PANELS[title] if name in columns]
            for name, style in zip(names, ("o-", "s--"), strict=False):
                axes.plot(columns["step"], columns[name], style, markersize=3, label=PANELS[title][name])
            values = np.array([columns[name] for name in names])
            positive = values[values > 0]
            if positive.size and positive.max() > WIDE_RANGE * positive.min():
                axes.set_yscale("log", nonpositive="mask")
            else:
                axes.update_datalim([(0, 0)])
            axes.set(title=title, xlabel="steps")
            axes.legend()
        figure.suptitle(no_formula(f"Estimates along one run of {measured.title}"))
        canvas.save(figure, path, measured.to_dict())
    return figure

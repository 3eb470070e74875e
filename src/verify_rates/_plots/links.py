"""Pictures of measured links."""

from itertools import pairwise
from pathlib import Path

import numpy as np
from matplotlib.figure import Figure

from verify_rates._plots.canvas import new_axes, new_figure, save
from verify_rates.theory._measurements.link_fit import Fit
from verify_rates.theory._measurements.traces import Trace

LINE_COLOUR = "#5577bb"
OUTAGE_COLOUR = "#d9d9d9"


def fit_figure(fit: Fit, path: str | Path | None = None) -> Figure:
    """Times against bytes, with the fitted line."""
    sizes, seconds = np.array(fit.table).T
    between = np.geomspace(max(sizes[sizes > 0].min(), 1.0), sizes.max(), 200)
    figure, axes = new_axes(4.5, 3)
    axes.plot(sizes, seconds, ".", label="measured")
    fitted = fit.latency + 8 * between / fit.bandwidth
    axes.plot(between, fitted, color="black", linewidth=1, label="latency + bytes/bandwidth")
    axes.set(xlabel="bytes", ylabel="seconds", xscale="symlog" if sizes.min() == 0 else "log", yscale="log")
    axes.set_title(f"{fit.latency:.3g} s, {fit.bandwidth:.3g} bit/s, residuals {fit.rms:.1%}", fontsize=9)
    axes.legend()
    save(figure, path, {"measured": fit.measured})
    return figure


def trace_figure(trace: Trace, path: str | Path | None = None) -> Figure:
    """Bandwidth and latency over time, with the outages shaded."""
    figure = new_figure(7, 3.2)
    above, below = figure.subplots(2, 1, sharex=True, height_ratios=(3, 1))
    edges = [float(t) for t in (*trace.times, trace.period)]
    above.stairs([float(rate) / 1e6 for rate in trace.bandwidth], edges, baseline=None, color=LINE_COLOUR)
    above.axhline(trace.mean_bandwidth / 1e6, color="black", linewidth=0.8, linestyle="--", label="mean")
    for (start, end), rate in zip(pairwise(edges), trace.bandwidth, strict=True):
        if rate == 0:
            above.axvspan(start, end, color=OUTAGE_COLOUR, linewidth=0)
    below.stairs([1e3 * float(latency) for latency in trace.latency], edges, baseline=None, color=LINE_COLOUR)
    above.set(ylabel="Mbit/s", ylim=(0, None))
    below.set(xlabel="seconds (grey: nothing passes)", ylabel="latency, ms")
    above.legend(fontsize=7)
    save(figure, path, {"seconds": edges[-1]})
    return figure

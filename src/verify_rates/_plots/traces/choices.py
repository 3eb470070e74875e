"""The bandwidth of a trace over time, above the delay and the compression ratio that each method has chosen."""

import numpy as np
from matplotlib.figure import Figure

from verify_rates._job.compare.answer.text import group_by_problem
from verify_rates._plots import canvas
from verify_rates._support.folders import without_folders
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import no_formula
from verify_rates.errors import UsageError, whole

with later():
    from verify_rates._job.compare.answer.comparison import Comparison

HEIGHT = 3.6  # inches
SAMPLES = 2000  # of the bandwidth
LABELS = ("Mbit/s", r"delay $\tau$", r"ratio $\delta$")


def choices_figure(sweep: Comparison, place: int, width: float, start: int) -> Figure:
    """Draw a column for each problem.  A static choice is a dashed line."""
    groups = group_by_problem(sweep.studies)
    figure = canvas.new_figure(width, HEIGHT)
    columns = figure.subplots(len(LABELS), len(groups), sharex="col", squeeze=False).T
    lines = {}
    for (link, delays, ratios), group in zip(columns, groups, strict=True):
        courses = {study.title: study._courses[place] for study in group if study._courses and study._courses[place]}
        for number, study in enumerate(group):
            chosen, colour = study.points[place].tuned_settings, f"C{number}"
            if study.title in courses:
                if whole(start, "start", 0) >= len(courses[study.title]):
                    raise UsageError(f"the starts have the numbers 0 to {len(courses[study.title]) - 1}, not {start}.")
                course = courses[study.title][start]
                lines[study.title] = delays.stairs(course.tau, course.seconds, baseline=None, color=colour, zorder=3)
                ratios.stairs(course.delta, course.seconds, baseline=None, color=colour, zorder=3)
            elif chosen.keys() >= {"tau", "delta"}:
                lines[study.title] = delays.axhline(chosen["tau"], color=colour, ls="--", lw=1)
                ratios.axhline(chosen["delta"], color=colour, ls="--", lw=1)
        if longest := max((own[start] for own in courses.values()), key=lambda one: one.seconds[-1], default=None):
            times = np.linspace(0, longest.seconds[-1], SAMPLES)
            link.plot(times, longest.bandwidth_at(times) / 1e6, color="0.3", lw=0.8)
            link.set_xlim(0, times[-1])
        link.set(title=no_formula(without_folders(group[0].problem)), ylim=(0, None))
        delays.update_datalim([(0, 0), (0, 1)])
        delays.locator_params("y", integer=True)
        ratios.set_yscale("log", base=2)
        ratios.yaxis.set_major_formatter(lambda delta, _: f"1/{1 / delta:g}" if delta < 1 else f"{delta:g}")
        ratios.set_xlabel("simulated time (s)")
    for axes, label in zip(columns[0], LABELS, strict=True):
        axes.set_ylabel(label)
    figure.legend(list(lines.values()), list(map(no_formula, lines)), loc="outside upper center", ncols=2)
    canvas.set_caption(figure, f"The choices from start {start} in the trace, until the runs reach the target.")
    return figure

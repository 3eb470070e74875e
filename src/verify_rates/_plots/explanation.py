"""The causes of the factor between a proved and a tuned time, as bars."""

from pathlib import Path

from matplotlib.figure import Figure

from verify_rates._job.experiment.explained_times import Explanation, Explanations, roughly
from verify_rates._plots import canvas, venue_styles
from verify_rates._plots.history import check_format

REST = "not explained"
WIDTH, BAR_HEIGHT, MARGIN = 4.2, 0.13, 0.7  # inches
CAPTION = "Estimated from the constants of one tuned run. The factors depend on their order, and do not rank methods."


def explanation_figure(result: Explanation | Explanations, path: str | Path | None = None) -> Figure:
    """Draw a group of bars for each cause.  On the logarithmic axis, those of a setting add up to its ratio."""
    check_format(path)
    settings = {"": result} if isinstance(result, Explanation) else result
    labels = {} if isinstance(result, Explanation) else result._labels
    names = [*dict.fromkeys(cause.name for one in settings.values() for cause in one.causes), REST]
    group = len(settings) + 1  # bars, with a gap
    with venue_styles.context(canvas.settings("neurips", wide=False)):
        figure, axes = canvas.new_axes(WIDTH, MARGIN + BAR_HEIGHT * (group * len(names) + len(settings)))
        for number, (setting, one) in enumerate(settings.items()):
            factors = {cause.name: cause.factor for cause in one.causes} | {REST: one.unexplained}
            places = [group * names.index(name) + number for name in factors]
            label = f"{labels.get(setting, '')}: proved/tuned = {roughly(one.ratio)}".removeprefix(": ")
            if one.forced_error:
                label += f", forced/tuned = {roughly(one.forced_rounds / one.tuned_rounds)}"
            bars = axes.barh(places, [factor - 1 for factor in factors.values()], height=1, left=1, label=label)
            axes.bar_label(bars, list(map(roughly, factors.values())), padding=2, size="small")
        axes.set_yticks([group * (place + 0.5) - 1 for place in range(len(names))], names)
        axes.set(xscale="log", xlabel="estimated factor", xmargin=0.15, ylim=(group * len(names) - 1, -1))
        axes.xaxis.set_major_formatter(lambda value, _: roughly(value))
        axes.tick_params(which="minor", labelbottom=False)
        axes.grid(False)
        canvas.legend(axes, loc="outside upper center")
        canvas.set_caption(figure, CAPTION)
        canvas.save(figure, path, result.to_dict())
    return figure

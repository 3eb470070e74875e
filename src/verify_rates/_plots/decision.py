"""The picture of a plan: its advice, or its race."""

from pathlib import Path

from matplotlib.figure import Figure

from verify_rates._job.plan.decision import Decision
from verify_rates._job.race.caption import caption_of_plot
from verify_rates._job.race.layout import Layout, Roles
from verify_rates._plots import canvas
from verify_rates._plots.advice import advice_figure
from verify_rates._plots.race.figure import draw_race


def decision_figure(decision: Decision, path: str | Path | None = None, *, details: bool = False) -> Figure:
    """Draw the advice for the network.  With ``details``, or if there is no advice, draw the race."""
    if decision.utilisation.advice and not details:
        return advice_figure(decision.utilisation, path, decision.inputs)
    layout = Layout(decision._races.on_problem.records, canvas.style().get("labels"), ("method",))
    with canvas.house_style():
        figure, looks = draw_race(layout, layout.choose_blocks(None), Roles())
        canvas.set_caption(figure, caption_of_plot(layout, None, setup=False))
        looks.save(figure, path, decision.inputs)
    return figure

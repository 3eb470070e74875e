"""The options on a race's figure and table, which ``compare`` and ``guarantee`` share."""

import click

from verify_rates.cli._common.options import together

figure_options = together(
    click.option("--hue", metavar="KEY", help="The varied quantity whose values get the colours."),
    click.option("--row", metavar="KEY", help="The one whose values get a row of panels each."),
    click.option("--col", metavar="KEY", help="The one whose values get a column of panels each."),
    click.option("--label", "labels", multiple=True, help="A name for the next curve or row; may be repeated."),
    click.option("--caption/--no-caption", default=True, help="Write the figure's conditions under it."),
    click.option("--intervals/--no-intervals", default=None, help="Whether the LaTeX table has the 95 % intervals."),
    click.option("--venue", help="Whose page the figures fit, as icml or neurips."),
    click.option("--width", type=click.Choice(["column", "page"]), help="How wide they, or the table, are on it."),
)

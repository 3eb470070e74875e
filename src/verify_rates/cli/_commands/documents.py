"""``figures`` and ``docs``: pictures and pages, generated or compared with the stored ones."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import click

from verify_rates._arguments.userfile import load_all
from verify_rates._support.lazy_imports import later
from verify_rates.cli._common.options import AS_JSON, COUNT, FROM, NUMBER
from verify_rates.cli._common.output import print_json, say
from verify_rates.cli._common.quantity_options import Measured
from verify_rates.cli._common.status_line import doing
from verify_rates.cli._front import main

with later():
    from verify_rates._pages.page_writer import write_pages
    from verify_rates._plots.files import figures as make

if TYPE_CHECKING:
    from verify_rates._pages.page_writer import Written
    from verify_rates._plots.files import Made


@main.command()
@click.option("--out", required=True, metavar="DIR", help="Folder for the figures (PDF, PNG) and their data (JSON).")
@click.option(
    "--only",
    multiple=True,
    metavar="NAME",
    help="error-feedback, time-per-step, time-to-accuracy or methods; may be repeated.",
)
@click.option(
    "--method",
    "methods",
    multiple=True,
    metavar="METHOD",
    help="Compare these, as 'ef_sgd(compressor=topk:3)' or 'gossip_sgd(topology=ring)'; may be repeated.",
)
@click.option("--label", "labels", multiple=True, help="Name in the legend; one for each --method, in the same order.")
@click.option(
    "--problem", help="The problem, as 'logistic(data=digits)' (default: logistic regression on breast_cancer)."
)
@click.option("--workers", type=COUNT, help="Number of workers (default: 10, or that of --problem).")
@click.option("--rounds", type=COUNT, help="Communication rounds of a run (default: 600).")
@click.option("--compute", type=Measured("slowest"), help="Time of one gradient (default: 1ms).")
@click.option("--latency", type=Measured("latency"), help="Latency of the network (default: 1ms).")
@click.option("--bandwidth", type=Measured("bandwidth"), help="Bandwidth of the network (default: 100kbit/s).")
@click.option(
    "--size",
    type=Measured("size"),
    help="Count bits and seconds for a model of this size, as 400MB (default: the problem's).",
)
@click.option(
    "--overshoot/--no-overshoot",
    default=None,
    help="Allow learning rates whose gap rises above its start (default: allow).",
)
@click.option(
    "--target", type=NUMBER, help="Tune for the fewest seconds to this share of the starting gap (default: 1e-4)."
)
@click.option(
    "--xscale", type=click.Choice(["linear", "log"]), help="The x axes (default: linear if the problem has mu > 0)."
)
@click.option(
    "--bits", type=click.Choice(["up", "down", "both"]), help="Count uploads (the default), downloads or both."
)
@click.option("--measure", help="function_gap (the default), distance or grad_norm.")
@click.option("--seeds", type=COUNT, help="Runs of a random method (default: 8).")
@click.option(
    "--accumulate", metavar="B", help="Gradient accumulation steps, as 1 or 1,4,16 (default: each method's best)."
)
@click.option("--engine", help="numba (default) or numpy.")
@click.option(
    "--venue", default="neurips", show_default=True, help="Sets the width and the fonts: neurips, icml, iclr, jmlr, ..."
)
@click.option("--width", type=click.Choice(["column", "page"]), help="How wide the figures are on its page.")
@click.option("--color", "colors", multiple=True, help="Colour of a --method, in the same order.")
@click.option("--title", help="A title above each figure.")
@click.option("--check", is_flag=True, help="Write nothing; compute the data and compare them with those in DIR.")
@FROM
@AS_JSON
def figures(out, only, methods, venue, check, files, as_json, **setting):
    """Draw figures for a paper, as PDF and PNG with their data.

    Example: figures --out figures --venue icml --method gd --method 'local_sgd(H=8)'

    With --method, it plots the function gap against rounds, bits and seconds.
    It tunes each method as compare does. 'gd(gamma=0.5/L)' fixes the learning rate instead, and
    'heavy_ball(beta=[0.5, 0.9])' also tunes beta.

    The parameters are stored in each file's metadata.
    With --check, exits with 1 when the data differ from the stored ones.
    """
    load_all(files)
    made = make(
        out,
        only=only[0] if len(only) == 1 else only or None,
        methods=methods,
        venue=venue,
        check=check,
        progress=doing,
        **setting,
    )
    return _tell(made, as_json, "caption", "notes")


@main.command()
@click.option(
    "--out", required=True, metavar="DIR", help="Folder for the pages (Markdown), their figures (PNG) and data (JSON)."
)
@click.option("--index", metavar="FILE", help="Also write an index of all pages to this file.")
@click.option(
    "--only", multiple=True, metavar="PAPER", help="A paper as in 'list --kind papers'; may be repeated (default: all)."
)
@click.option("--check", is_flag=True, help="Write nothing; compare texts and data with what is stored.")
@click.option(
    "--suite",
    type=click.Choice(["quick", "full"]),
    default="quick",
    show_default=True,
    help="How much the claims are checked.",
)
@click.option("--jobs", type=COUNT, help="Processes at once (default: all processors).")
@AS_JSON
def docs(out, index, only, check, suite, jobs, as_json):
    """Write a page for every paper, with its claims and verdicts.

    Example: docs --out pages --only gtopk

    It reuses the results of earlier checks.  With --check, exits with 1 when a page differs from the stored one,
    and names it.
    """
    options = {"only": only or None, "index": index, "check": check, "suite": suite, "jobs": jobs}
    made = write_pages(out, **options, progress=lambda name: say(f"{name} ..."))
    return _tell(made, as_json)


def _tell(made: Sequence[Made | Written], as_json: bool, *more: str) -> int:
    """Print the written files, or their differences from the stored ones.  Returns the exit code."""
    if as_json:
        print_json(
            [
                {
                    "name": m.name,
                    "files": [str(f) for f in m.files],
                    **{k: getattr(m, k) for k in ("difference", *more)},
                }
                for m in made
            ]
        )
    else:
        for m in made:
            _print(m)
    return int(any(m.difference for m in made))


def _print(written: Made | Written) -> None:
    """The answer first, then the files and the notes."""
    answer, *notes = getattr(written, "notes", ()) or [f"wrote {len(written.files)} files"]
    if written.difference:
        answer = f"differs: {written.difference}"
    elif not written.files:
        answer = "as stored"
    click.echo(f"{written.name}: {answer}")
    for line in (*written.files, *notes):
        click.echo(f"  {line}".replace("overshoot=False", "--no-overshoot"))

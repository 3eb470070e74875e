"""``sweep``: one analysis at every point of a grid."""

import io
import math
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import click

from verify_rates._arguments.userfile import load_all
from verify_rates._arguments.values import split
from verify_rates._support.csv_text import as_csv
from verify_rates._support.extras import optional
from verify_rates._support.folders import without_folders
from verify_rates._support.lazy_imports import later
from verify_rates._support.outputs import write_file
from verify_rates._support.plain_data import answer_first
from verify_rates._support.progress import doing
from verify_rates.cli._common.options import AS_JSON, COUNT, FROM, OUTPUT, PAIRS, PICTURE, together
from verify_rates.cli._common.output import print_json, print_rows, say
from verify_rates.cli._front import main
from verify_rates.errors import UsageError, found
from verify_rates.solvers.measures import MEASURES
from verify_rates.solvers.method import get_method
from verify_rates.theory._symbolic.assumptions.table import Analysis, Written, taken_by

with later():
    import pyarrow
    from pyarrow import parquet

    from verify_rates import _sweeps as sweeps
    from verify_rates._plots.sweep import draw_sweep
    from verify_rates.theory._notation import result_base

KEYS = (
    "steps",
    "functions",
    "L",
    "mu",
    "delta",
    "zeta2_star",
    "mixing",
    "workers",
    "problem",
    "data",
    "compressor",
    "topology",
    "seeds",
)
KEYS_OF_NOISE = ("sigma2", "zeta2_sup", "omega", "target")
NUMBERS = [name for name, row in taken_by(Analysis.ALL).items() if row.written is Written.NUMBER]
KEY_OPTIONS = [
    click.option(f"--{key.replace('_', '-')}", key, metavar="VALUES", help=f"The same as {key}=VALUES.")
    for key in dict.fromkeys([*KEYS, *KEYS_OF_NOISE, *NUMBERS, "sampled"])
]


@main.command()
@click.argument("method")
@PAIRS
@click.option(
    "--measure",
    default="worst-case",
    show_default=True,
    help="worst-case, rate, contraction or simulate. A measure such as distance means its worst case.",
)
@click.option("--out", type=OUTPUT, metavar="FILE", help="Write the table as .csv or .parquet.")
@click.option("--plot", type=PICTURE, metavar="FILE", help="Draw the values over one or two keys (png, pdf or svg).")
@click.option("--jobs", type=COUNT, help="Processes at once (default: all processors).")
@click.option("--scheduler", metavar="ADDRESS", help="Let this dask cluster do the work.")
@together(*KEY_OPTIONS)
@FROM
@AS_JSON
def sweep(
    method: str,
    pairs: Any,
    measure: str,
    out: str,
    plot: str,
    jobs: int,
    scheduler: str,
    files: Any,
    as_json: bool,
    **keys: Any,
) -> int:
    """Analyse a method at every point of a grid of parameters.

    Example: sweep ef_sgd gamma=0.1:2:20 delta=0.1,0.5 --steps 3 --out results.csv --plot map.png

    A KEY is a parameter of the method or an option of the analysis. Its values are LOW:HIGH:COUNT, LOW:HIGH:COUNT:log,
    or a list with commas or bars. Finished points are kept, so the same command continues a stopped sweep.

    Exits with 4 if a point was refused or the solver failed there.
    """
    load_all(files)
    if measure in MEASURES:
        measure, keys["measure"] = "worst-case", measure
    measure = found(measure, sweeps.MEASURES, "measure of a sweep")
    axes = sweeps.axes_of(get_method(method), measure, split(pairs), {k: v for k, v in keys.items() if v is not None})
    varied = {name: values for name, values in axes.items() if len(values) > 1}
    if plot and len(varied) not in (1, 2):
        raise UsageError(f"--plot needs one or two keys with several values, not {len(varied)}.")
    if out and Path(out).suffix not in (".csv", ".parquet"):
        raise UsageError(f"cannot write {out!r}; the name must end in .csv or .parquet.")
    if out and out.endswith(".parquet"):
        optional("pyarrow", "tables")
    rows = sweeps.rows_of(method, axes, measure=measure, jobs=jobs, scheduler=scheduler, progress=doing)
    if out:
        _write(without_folders(rows), out)
    if plot:
        draw_sweep(rows, without_folders(varied), f"{method}: {measure}", plot)
    if as_json:
        print_json(rows)
    elif out:
        click.echo(f"Wrote {len(rows)} rows to {out}.")
    else:
        click.echo(answer_first(_least(rows, list(varied))))
        print_rows([{k: f"{v:.9g}" if isinstance(v, float) else v for k, v in row.items()} for row in rows])
    if not as_json:
        value = "the measure after the last step" if measure == "simulate" else "the upper bound"
        if measure == "rate":
            value = "the steps to the target" if "target" in axes else "the bound" if "rounds" in axes else "the floor"
        shared = (
            " All workers share a minimiser; zeta2_star=any drops this."
            if measure != "simulate" and "zeta2_star" not in axes
            else ""
        )
        unchecked = f" Worst cases are {result_base.UNCHECKED}." if measure == "worst-case" else ""
        defaults = "with that command's defaults for all other keys"
        say(f"note: value is {value} from '{measure}', {defaults}.{shared}{unchecked}")
    if bad := [row["status"] for row in rows if row["status"].startswith((sweeps.REFUSED, "failed", "inaccurate"))]:
        say(f"warning: {len(bad)} of {len(rows)} points have no reliable value. The status of the first is {bad[0]}")
    return 4 if bad else 0


def _least(rows: Sequence[Mapping[str, object]], varied: Sequence[str]) -> str:
    """The least value of the grid, and where it lies."""
    values = {k: value for k, row in enumerate(rows) if isinstance(value := row["value"], int | float)}
    finite = [k for k, value in values.items() if math.isfinite(value) and rows[k].get("status") != "diverged"]
    if not finite:
        return (
            "no point has a finite value without diverging"
            if any(map(math.isfinite, values.values()))
            else "no point has a finite value"
        )
    best = min(finite, key=values.__getitem__)
    place = {name: rows[best][name] for name in varied}
    where = ", ".join(f"{name} = {v:.6g}" if isinstance(v, float) else f"{name} = {v}" for name, v in place.items())
    return f"the least value is {values[best]:.6g}, at {where}" if where else f"the value is {values[best]:.6g}"


def _write(rows: list[dict[str, Any]], path: str) -> None:
    if path.endswith(".parquet"):
        columns = {name: [row[name] for row in rows] for name in rows[0]}
        columns |= {
            name: list(map(str, column)) for name, column in columns.items() if any(isinstance(v, str) for v in column)
        }
        parquet.write_table(pyarrow.table(columns), content := io.BytesIO())
        write_file(path, content.getvalue())
        return
    write_file(path, as_csv(rows))

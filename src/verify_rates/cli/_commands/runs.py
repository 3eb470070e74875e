"""``simulate``: a method on a problem."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

import verify_rates
from verify_rates._arguments.userfile import load_all, measure
from verify_rates._arguments.values import split
from verify_rates._plots.history import X_LABELS, draw_history
from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import doing as counting
from verify_rates._support.screen import COLUMNS, Table, fitting, in_columns, paragraphs, wrapped
from verify_rates.cli._common.options import (
    _DATA,
    _WEIGHTS,
    AS_JSON,
    COUNT,
    DETAILS,
    FROM,
    FUNCTIONS,
    NATURAL,
    NUMBER,
    OBJECTIVE,
    PAIRS,
    PICTURE,
)
from verify_rates.cli._common.output import print_facts, print_json, print_rows, print_short, say
from verify_rates.cli._common.quantity_options import Measured
from verify_rates.cli._common.status_line import doing
from verify_rates.cli._front import main
from verify_rates.errors import UsageError, found
from verify_rates.solvers._value_lists import split_list
from verify_rates.theory._notation.result_base import ROOM, of_measure
from verify_rates.theory._symbolic.vectors.hints import in_shell

if TYPE_CHECKING:
    from verify_rates._guarantees.curves import Guarantee
    from verify_rates.solvers._engine.history import History

with later():
    import numpy as np

    from verify_rates._guarantees.covered_run import learning_rate_name
    from verify_rates.theory.claims import claims

RECORDS_SHOWN, FEW_RECORDS = 12, 6
IN_DETAILS = ("engine", "dtype", "bits")  # rows that a short answer leaves out
NETWORK = ("compute", "latency", "bandwidth")
NO_GUARANTEE = 4


@main.command()
@click.argument("method")
@PAIRS
@click.option(
    "--problem",
    help="A problem with options, as 'quadratic(L=1, mu=0.1)' (default: quadratic, or logistic where --data is given).",
)
@click.option("--functions", help=f"Run on random members of classes instead. {FUNCTIONS}")
@OBJECTIVE
@click.option("--L", "L", type=NUMBER, help="Smoothness, for --functions or a problem that has this option.")
@click.option("--mu", type=NUMBER, help="Strong convexity, likewise.")
@click.option("--zeta2-star", metavar="NUMBER|any", help="Variance of the workers' gradients at x*, likewise.")
@click.option("--d", type=COUNT, help="Dimension, likewise.")
@_DATA
@_WEIGHTS
@click.option("--compressor", help="A compressor, as topk:10 or topk:1%. See 'list compressors'.")
@click.option("--topology", help="A graph for gossip, as ring or 'torus(rows=2)'.")
@click.option("--workers", type=COUNT, help="Number of workers n.")
@click.option("--sampled", type=COUNT, metavar="M", help="Every step draws M of the workers to take part.")
@click.option("--delays", metavar="any", help="Draw the delay (staleness) of every step uniformly from 0 to tau.")
@click.option("--steps", type=COUNT, required=True, help="Steps T.")
@click.option(
    "--until",
    type=NUMBER,
    help="Stop once the runs' mean of the first measure has stayed at most this large for a third of the steps.",
)
@click.option("--seeds", type=COUNT, default=1, show_default=True, help="Number of independent runs.")
@click.option("--seed", type=NATURAL, default=0, show_default=True, help="Seed that all runs share.")
@click.option(
    "--engine",
    default="auto",
    show_default=True,
    help="numpy, numba (compiled), cupy (GPU), or auto: compile only long runs.",
)
@click.option(
    "--dtype", help="float64, or float32 with the engines numpy and cupy (default: float64, or a PyTorch model's)."
)
@click.option(
    "--measure",
    "measures",
    multiple=True,
    help="What to record, as distance, loss or 'running_mean(grad_norm)'; may be repeated "
    "(default: held_out_loss if there are held-out data, else function_gap).",
)
@click.option("--every", type=COUNT, help="Steps between two records (default: at most 200 records).")
@click.option("--jobs", type=COUNT, help="Threads (default: all processors).")
@click.option("--plot", type=PICTURE, metavar="FILE", help="Draw the runs (png, pdf or svg).")
@click.option(
    "--guarantee",
    is_flag=True,
    help="Prove a convergence rate at the problem's own constants. On ridge, also compute the exact expected error. "
    "If no bound covers the learning rate, --plot adds runs at one that has a bound.",
)
@click.option("--claim", metavar="ID", help="Also show the bound of this claim.")
@click.option("--worst-cases", metavar="STEPS", help="Also show the exact worst case after these steps, as 1,2,4.")
@click.option("--x", type=click.Choice(list(X_LABELS)), help="The x axis of the plot (default: steps).")
@click.option("--compute", type=Measured("slowest"), help="Time of one gradient, for simulated wall-clock time.")
@click.option("--latency", type=Measured("latency"), help="Latency of the network, likewise.")
@click.option("--bandwidth", type=Measured("bandwidth"), help="Bandwidth of the network, likewise.")
@FROM
@DETAILS
@AS_JSON
def simulate(
    method, pairs, problem, data, workers, measures, plot, guarantee, claim, worst_cases, x, files, as_json, **given
):
    """Run a method on a problem.

    Example: simulate ef_sgd gamma=1/L --problem logistic:data=digits --compressor topk:5 --steps 500

    A problem may be a sum: simulate proximal_gradient gamma=1/L --problem 'f: ridge(data=digits) + h:
    l1(lam=0.01)' --steps 500

    Values may use the problem's constants L, L_max, mu, mu_min and n. A schedule is a formula in t, as
    gamma='1/(L*(t+1))', or a list, as gamma='[0.2, 0.1]'.

    With --guarantee, exits with 4 if an assumption fails or no bound is found for the given learning rate.
    """
    modules = load_all(files)
    details = given.pop("details")
    x, network = _axis(x, {name: given.pop(name) for name in NETWORK}, plot)
    horizons = [COUNT.convert(steps, None, None) for steps in split_list(worst_cases or "", "--worst-cases")]
    if claim:
        catalogue = claims(*modules)
        claim = catalogue[found(claim, catalogue, "claim")]
    if given["zeta2_star"] is None:
        del given["zeta2_star"]
    given |= {"n": workers, "data": data, "measures": [measure(m, modules) for m in measures] or None}
    doing("preparing the run")
    history = verify_rates.simulate(method, problem, split(pairs), progress=_progress, **given)
    proved = None
    if guarantee or claim or horizons:
        doing("proving a rate")
        proved = verify_rates.guarantee(history, claim=claim, worst_cases=horizons)
    if plot:
        doing("drawing")
        if proved:
            proved.plot(plot, x=x, network=network)
        else:
            draw_history(history, plot, x, network)
    covered = proved.covered if proved and plot else None
    if as_json:
        bounds = {"guarantee": proved, "covered": covered}
        print_json(history.to_dict() | {name: bound.to_dict() for name, bound in bounds.items() if bound})
    elif details:
        _print_answer(history, proved)
        if covered:
            click.echo(in_shell(f"\nThe figure also has runs at another learning rate, under this bound:\n{covered}"))
    elif proved and covered and not proved.ok:
        print_short(_short_with_covered(history, covered))
    else:
        print_short(_short_with_bound(history, proved) if proved else _short(history))
    if "not_compiled" in history.settings:
        say(
            f"note: the run used the slower array engine: {history.settings['not_compiled'].partition('; engine=')[0]}."
        )
    if history.growing.any():
        say(
            f"warning: {history.growing.sum()} of {len(history.growing)} runs diverged: {_how_it_diverged(history)}. "
            "Try a smaller learning rate."
        )
    return NO_GUARANTEE if proved and not proved.ok else 0


def _how_it_diverged(history: History) -> str:
    if history.diverged.any():
        return "the values left the finite numbers"
    return "the workers' models drift apart" if history.drifts else "the values keep growing"


def _axis(x: str | None, network: dict[str, object], plot: str | None) -> tuple[str, dict[str, object] | None]:
    """The x axis, and the network if the axis needs one."""
    missing = [f"--{name}" for name, value in network.items() if value is None]
    has_network = len(missing) < len(network)
    if (x or has_network) and not plot:
        raise UsageError("--x, --compute, --latency and --bandwidth describe a picture; add --plot FILE.")
    x = x or ("seconds" if has_network else "steps")
    if x == "seconds" and missing:
        raise UsageError(f"an axis of seconds needs {' and '.join(missing)}.")
    return x, network if has_network else None


def _print_answer(history: History, proved: Guarantee | None) -> None:
    if proved:
        click.echo(in_shell(str(proved)))
    else:
        click.echo(history.summary)
    click.echo()
    print_facts(_facts(history))
    click.echo()
    print_rows(_rows(history, RECORDS_SHOWN))


def _short(history: History, lines: int = ROOM) -> str:
    """What became of the measure, the task, and as many steps as fit."""
    facts = _facts(history)
    facts["method"] += f" with {facts.pop('hyper')}" if "hyper" in facts else ""
    facts["problem"] += f"; workers: {history.settings['n']}, dimension: {history.settings['d']}"
    facts = {name: text for name, text in facts.items() if name not in (*IN_DETAILS, "n", "d")}
    width = max(map(len, facts)) + 2
    task = [wrapped(str(text), name.ljust(width)) for name, text in facts.items()]
    summary = [wrapped(history.summary, later="  ")]
    layouts = [paragraphs(summary, task, _table(history, records)) for records in range(FEW_RECORDS, 1, -1)]
    return fitting([*layouts, paragraphs(summary, task, gap=False)], lines)


def _table(history: History, records: int) -> list[str]:
    """With the columns that fit."""
    rows = _rows(history, records)
    for columns in range(len(rows[0]), 0, -1):
        cells = [list(map(str, row.values()))[:columns] for row in rows]
        lines = str(Table(list(rows[0])[:columns], cells)).splitlines()
        if max(map(len, lines)) <= COLUMNS:
            break
    return lines


def _short_with_bound(history: History, proved: Guarantee) -> str:
    if proved.rate is None:
        refusal = in_columns(in_shell(str(proved)))
        return f"{refusal}\n\n{_short(history, ROOM - len(refusal.splitlines()) - 1)}"
    facts = [f"{name}: {text}" for name, text in proved.facts()]
    of_the_run = in_columns(in_shell("\n".join([*proved.notes, *facts, history.summary])))
    return f"{proved.rate._short(ROOM - len(of_the_run.splitlines()))}\n{of_the_run}"


def _short_with_covered(history: History, covered: Guarantee) -> str:
    assert covered.rate is not None and history.setup is not None
    name = str(learning_rate_name(history.setup))
    opening = [
        "No bound was found for this run's learning rate.",
        history.summary,
        f"The figure adds runs at {name} = {covered.rate.hyper[name]:g}, for which this is proved:",
    ]
    before = in_columns("\n".join(opening))
    after = in_columns("\n".join(f"{name}: {text}" for name, text in covered.facts()))
    return "\n".join([before, covered.rate._short(ROOM - len(before.splitlines()) - len(after.splitlines())), after])


def _progress(share: float) -> None:
    compiling = "compiling or loading machine code (it is kept for later runs)"
    counting(f"{share:.0%} of the steps are done" if share else compiling, share)


def _rows(history: History, records: int) -> list[dict[str, object]]:
    """A few steps of the history: the median over the seeds and its range."""
    shown = np.unique(np.linspace(0, len(history.steps) - 1, min(records, len(history.steps))).round().astype(int))
    rows = []
    for k in shown:
        row: dict[str, object] = {
            "step": int(history.steps[k]),
            "round": f"{history.rounds[k]:g}",
            "bits sent": f"{history.bits[:, k].mean():.6g}",
        }
        for name, values in history.values.items():
            at = values[:, k]
            row[name] = f"{np.median(at):.6g}" + (f"  [{at.min():.3g}, {at.max():.3g}]" if len(at) > 1 else "")
        rows.append(row)
    return rows


def _facts(history: History) -> dict[str, str]:
    hyper = (
        f"{k}={v[0]:.6g} ... {v[-1]:.6g}" if isinstance(v, list) else f"{k}={v:.6g}"
        for k, v in history.settings["hyper"].items()
    )
    s, runs = history.settings, len(history.bits)
    facts = {
        "method": s["method"],
        "hyper": ", ".join(hyper),
        "problem": s["problem"],
        "n": f"{s['n']}  (number of workers)",
        "d": f"{s['d']}  (dimension)",
        **s["problem_facts"],
        "compressor": s["compressor"],
        "topology": s["topology"]
        and f"{s['topology']}  (rho: the factor by which gossip shrinks the workers' squared disagreement)",
        "engine": s.get("engine"),
        "dtype": s.get("dtype"),
        "bits": f"{s['bits']}  (since the start, with indices; a number counts as 32 bits; no downloads)",
        "measures": "; ".join(
            name if of_measure(name) == name else f"{name} is {of_measure(name)}" for name in history.values
        ),
        "runs": f"{runs}  (the table shows median [least, largest])" if runs > 1 else None,
    }
    return {name: text for name, text in facts.items() if text}

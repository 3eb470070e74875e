"""Compute docs/findings/exact_tables.csv: the best step sizes of several methods, and their exact worst cases.

A full run takes a few minutes on one core; ``--help`` lists the options. L = 1 in all rows. Each upper end is proved at
the row's step size, for any number of workers from 2.
"""

import argparse
import csv
import itertools
import json
import math
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

DOCS = Path(__file__).parents[1] / "docs"
TABLE, FIGURE = DOCS / "findings" / "exact_tables.csv", DOCS / "figures" / "exact-tables"
FIELDS = (
    "method",
    "by",
    "setting",
    "tau",
    "delta",
    "H",
    "zeta2_star",
    "lam",
    "gamma",
    "lower",
    "upper",
    "steps_per_efold",
)
MU = 0.1
TAUS, DELTAS = (0, 1, 2, 3, 4), (1.0, 0.75, 0.5, 0.25, 0.1)
LOCAL, HETEROGENEITY = (1, 2, 4, 8), (0.0, 0.01, 1.0)
CO2_LOCAL = (1, 2, 4, 8)
MIXING = (0.0, 0.5, 0.9, 0.99)
RTOL = 1e-4  # for a recomputed row; the best step lies at a kink, which limits the search's accuracy


def _row(method: str, found: Any, setting: str, **parameters: Any) -> dict[str, Any]:
    best = found.best
    known = {"gamma": f"{found.hyper['gamma']:.6g}", "upper": f"{best.upper:.8g}"}
    known["lower"] = f"{best.lower:.8g}" if math.isfinite(best.lower) else ""
    if found.by == "contraction":
        known["steps_per_efold"] = (
            f"{-2 / math.log(best.upper):.5g}"  # the factor 2 turns the squared distance into a distance
        )
    return dict.fromkeys(FIELDS, "") | {"method": method, "by": found.by, "setting": setting} | parameters | known


def rows(wanted: str = "") -> Iterator[dict[str, Any]]:
    """All rows, or those of one method."""
    from verify_rates.theory._planning.tune import tune

    contracting, convex = f"mu={MU}", "mu=0; ||x0-x*||<=1; f(xN)-f*"
    if wanted in ("", "dd_ef_sgd"):
        for tau in TAUS:
            for delta in DELTAS:
                low = 0.3 * (1 - math.sqrt(1 - delta)) / (1 + math.sqrt(1 - delta)) / (tau + 1)
                given = {"compressor": {"delta": delta}, "mu": MU, "over": {"gamma": (low, 2.0 / (tau + 1))}}
                yield _row("dd_ef_sgd", tune("dd_ef_sgd", {"tau": tau}, **given), contracting, tau=tau, delta=delta)
    if wanted in ("", "acco"):
        for method in ("gd", "acco"):
            yield _row(method, tune(method, mu=MU, over={"gamma": (0.1, 2.0)}), contracting)
            given = {"by": "worst_case", "steps": 5, "over": {"gamma": (0.3, 1.95)}}
            yield _row(method, tune(method, **given), f"{convex}; N=5")
    if wanted in ("", "local_sgd"):
        for zeta2 in HETEROGENEITY:
            for H in LOCAL:
                given = {"by": "worst_case", "steps": 2 * H, "zeta2_star": zeta2, "over": {"gamma": (0.1 / H, 1.95)}}
                yield _row(
                    "local_sgd", tune("local_sgd", {"H": H}, **given), f"{convex}; 2 rounds", H=H, zeta2_star=zeta2
                )
    if wanted in ("", "co2"):
        for H in CO2_LOCAL:
            for tau in (0, 1):
                given = {"mu": MU, "over": {"gamma": (0.02, 2.0)}}
                yield _row(
                    "co2", tune("co2", {"H": H, "tau": tau}, **given), f"{contracting}; alpha=1; beta=0", tau=tau, H=H
                )
    if wanted in ("", "gossip_sgd"):
        for lam in MIXING:
            given = {"by": "worst_case", "steps": 4, "zeta2_star": 1.0, "mixing": lam, "over": {"gamma": (0.05, 1.95)}}
            yield _row("gossip_sgd", tune("gossip_sgd", **given), f"{convex}; N=4", lam=lam, zeta2_star=1.0)


def kept() -> list[dict[str, str]]:
    """Read the stored table."""
    with TABLE.open(newline="") as file:
        return list(csv.DictReader(file))


def write(table: list[dict[str, Any]]) -> None:
    """Replace the stored table."""
    with TABLE.open("w", newline="") as file:
        writer = csv.DictWriter(file, FIELDS, lineterminator="\n")
        writer.writeheader()
        writer.writerows(table)


class Panel(NamedTuple):
    """One panel: the rows of a method, with one curve for each value of the column ``curve``."""

    method: str
    title: str
    x: str
    across: str
    y: str
    up: str
    curve: str
    label: str


GAP, DELTA, ZETA2 = r"$f(x)-f^\star$ after {}", r"$\delta={:g}$", r"$\zeta_\star^2={:g}$"
PACE = "steps_per_efold"
PANELS = (
    Panel("dd_ef_sgd", "error feedback, delayed", "tau", r"staleness $\tau$", PACE, "steps per e-fold", "delta", DELTA),
    Panel("local_sgd", "local SGD", "H", "local steps $H$", "upper", GAP.format("two rounds"), "zeta2_star", ZETA2),
    Panel("co2", "CO2", "H", "local steps $H$", PACE, "rounds per e-fold", "tau", r"$\tau={:g}$"),
    Panel(
        "gossip_sgd",
        "decentralised SGD",
        "lam",
        r"largest $|\lambda|$ of $W$",
        "upper",
        GAP.format("4 steps"),
        "zeta2_star",
        ZETA2,
    ),
)
Curves = dict[str, dict[str, list[list[float]]]]


def curves(table: list[dict[str, str]]) -> Curves:
    """The points of each curve in each panel."""
    made: Curves = {panel.method: {} for panel in PANELS}
    for panel in PANELS:
        for row in table:
            if row["method"] == panel.method and row[panel.x] and row[panel.y]:
                y = float(row[panel.y])
                if panel.y == PACE:  # near a factor of 1, the solver's margin moves the fourth digit of the steps
                    y = float(f"{y:.3g}")
                made[panel.method].setdefault(row[panel.curve], []).append([float(row[panel.x]), y])
    return made


def label_ends(axes: Any, ends: Sequence[tuple[float, float, str, str]]) -> None:
    """Label the curves at their last points ``(x, y, text, colour)``, without overlap.

    Call this after all other drawing.
    """
    import matplotlib as mpl

    size = mpl.rcParams["legend.fontsize"]
    notes = [
        axes.annotate(
            text,
            (1.015, 0.5),
            xycoords="axes fraction",
            color=colour,
            fontsize=size,
            va="center",
            annotation_clip=False,
        )
        for *_, text, colour in ends
    ]
    axes.figure.draw_without_rendering()  # the positions depend on the final layout
    line = 1.2 * size / 72 * axes.figure.dpi / axes.get_window_extent().height
    places = [axes.transAxes.inverted().transform(axes.transData.transform((x, y)))[1] for x, y, *_ in ends]
    order = np.argsort(places)
    for below, above in itertools.pairwise(order):
        places[above] = max(places[above], places[below] + line)
    for note, place in zip(notes, places, strict=True):
        note.set_position((1.015, place))
        note.xy = (1.015, place)


def figure(drawn: Curves) -> Any:
    """Draw the panels in the style of the other figures."""
    from matplotlib.figure import Figure

    from verify_rates._plots.curves.colours import BLUE, CYAN, MAGENTA, ORANGE, TEAL
    from verify_rates._plots.venue_styles import context, style

    with context(style(height=0.75)):
        made = Figure(layout="constrained")
        for axes, panel in zip(made.subplots(2, 2).flat, PANELS, strict=True):
            ends = []
            for (value, points), colour in zip(
                drawn[panel.method].items(), (BLUE, ORANGE, TEAL, MAGENTA, CYAN), strict=False
            ):
                axes.plot(*zip(*points, strict=True), "o-", color=colour)
                ends.append((*points[-1], panel.label.format(float(value)), colour))
            axes.set(xlabel=panel.across, ylabel=panel.up, title=panel.title)
            axes.set_yscale("log" if panel.y == PACE else "linear")
            label_ends(axes, ends)
        return made


def draw(table: list[dict[str, str]]) -> None:
    """The figure as PDF and PNG, its data as JSON."""
    drawn = curves(table)
    made = figure(drawn)
    made.savefig(FIGURE.with_suffix(".pdf"), metadata={"CreationDate": None, "Producer": None})
    made.savefig(FIGURE.with_suffix(".png"), dpi=160, metadata={"Software": None})
    FIGURE.with_suffix(".json").write_text(json.dumps(drawn, indent=1) + "\n")


def check(method: str) -> bool:
    """Recompute the rows of a method.  Compare them and the figure's data with the stored files."""
    before = [row for row in kept() if row["method"] in (method, "gd")]
    again = [row for row in rows(method) if row["method"] in (method, "gd")]
    before = before if method == "acco" else [row for row in before if row["method"] == method]
    same = [abs(float(a["upper"]) / float(b["upper"]) - 1) <= RTOL for a, b in zip(again, before, strict=True)]
    drawn = json.loads(FIGURE.with_suffix(".json").read_text()) == curves(kept())
    print(
        f"{sum(same)} of {len(same)} rows are unchanged; "
        f"the figure {'matches' if drawn else 'does not match'} the table"
    )
    return bool(same) and all(same) and drawn


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument(
        "--check", metavar="METHOD", nargs="?", const="acco", help="Compute the rows of a method again and compare."
    )
    parser.add_argument("--only", metavar="METHOD", help="Compute the rows of this method alone; the others stay.")
    parser.add_argument("--figures", action="store_true", help="Draw the figure from the stored table.")
    options = parser.parse_args()
    if options.check:
        return 0 if check(options.check) else 1
    if not options.figures:
        stay = [row for row in kept() if row["method"] != options.only] if options.only else []
        made: list[dict[str, Any]] = []
        for row in rows(options.only or ""):
            if not options.only or row["method"] == options.only:
                made.append(row)
                print(" ".join(f"{k}={v}" for k, v in row.items() if v != ""), file=sys.stderr)
        if not made:
            parser.error(f"no rows belong to {options.only!r}")
        write([*stay, *made])
    draw(kept())
    return 0


if __name__ == "__main__":
    raise SystemExit(main())

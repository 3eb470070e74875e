"""Pictures of collectives: transfers over time, and bandwidth against size."""

from pathlib import Path

import matplotlib as mpl
from matplotlib.figure import Figure

from verify_rates._plots.canvas import legend, new_axes, save
from verify_rates.theory._timeline.one_collective.answer import CollectiveTable, CollectiveTime

MOST_ROWS = 64  # senders in one picture; more would be unreadable
PLAIN = "#9ecae1"
MARKED = "#5577bb"


def transfers_figure(found: CollectiveTime, path: str | Path | None = None) -> Figure:
    """Draw one row for each directed pair, or for each sender if there are too many pairs.  The critical path is dark.

    A thin line is latency.
    """
    pairs = sorted({(e.source, e.target) for e in found.events})
    by_pair = len(pairs) <= MOST_ROWS
    if by_pair:
        rows = {pair: i for i, pair in enumerate(pairs)}
        names = [f"{source} to {target}" for source, target in pairs]
    else:
        rows = {pair: pair[0] for pair in pairs}
        names = [str(sender) for sender in range(max(rows.values()) + 1)]
    with mpl.rc_context({"font.size": 8, "text.usetex": False}):
        figure, axes = new_axes(7, 1.2 + 0.16 * min(len(names), MOST_ROWS))
        for i, e in enumerate(found.events):
            row = rows[e.source, e.target]
            critical = i in found.path
            axes.broken_barh(
                [(e.start, e.end - e.start)],
                (row - 0.4, 0.8),
                facecolors=MARKED if critical else PLAIN,
                edgecolor="black" if critical else "white",
                linewidth=1.2 if critical else 0.5,
            )
            if e.arrives > e.end:
                axes.plot([e.end, e.arrives], [row, row], color="black" if critical else PLAIN, linewidth=1)
        if len(names) <= MOST_ROWS:
            axes.set_yticks(range(len(names)), names)
        axes.invert_yaxis()
        axes.set_xlabel("seconds (dark: critical path; a thin line is latency)")
        axes.set_ylabel("transfer" if by_pair else "sender")
        title = f"{found.kind}, n = {found.n}: {found.seconds:.4g} s, {found.latency_share:.0%} latency"
        axes.set_title(title, fontsize=9)
    save(figure, path, {"collective": found.kind, **found.inputs})
    return figure


def table_figure(table: CollectiveTable, path: str | Path | None = None) -> Figure:
    """Bus bandwidth against bytes, both logarithmic, a line for every kind and n."""
    lines: dict[tuple[str, int], list[tuple[float, float]]] = {}
    for row in table.rows:
        if row["busbw"] is not None:
            lines.setdefault((row["kind"], row["n"]), []).append((row["bytes"], row["busbw"] / 1e9))
    with mpl.rc_context({"font.size": 8, "text.usetex": False}):
        figure, axes = new_axes(4.5, 3)
        for (kind, n), points in lines.items():
            axes.loglog(*zip(*sorted(points), strict=True), marker="o", markersize=3, label=f"{kind}, n = {n}")
        axes.set(xlabel="bytes", ylabel="busbw (Gbit/s)")
        if lines:
            legend(axes, loc="outside right upper", fontsize=6, frameon=False)
    save(figure, path, {"link": table.link, "rows": table.rows})
    return figure

"""Write the table of theorems: its stored numbers, the tables in docs/findings/theorems.md, and the figure.

    python benchmarks/theorems.py [PATTERN ...]

Only the rows that match a pattern are computed again. Without a pattern all are, which takes some minutes.
"""

import json
import re
import sys
from fnmatch import fnmatch
from pathlib import Path

from verify_rates.checks._tightness_table import (
    STORED,
    Entry,
    bound_cells,
    computed,
    judges_a_paper,
    step_cells,
    stored,
)
from verify_rates.theory._tightness.rows import FAMILIES, RATE, ROWS

PAGE = Path(__file__).resolve().parents[1] / "docs" / "findings" / "theorems.md"
COLOURS = ("#0072B2", "#CC79A7", "#009E73", "#E69F00")


def table(rows: list[dict[str, str]]) -> str:
    """A Markdown table."""
    lines = [list(rows[0]), ["---"] * len(rows[0]), *(row.values() for row in rows)]
    return "\n".join("| " + " | ".join(re.sub(r"([|*])", r"\\\1", cell) for cell in line) + " |" for line in lines)


def page(entries: dict[str, Entry]) -> str:
    """The page with its two tables written anew."""
    # A recollection that fails says nothing about its paper.
    entries = {name: e for name, e in entries.items() if (e["verdict"], e["source"]) != ("refuted", "from memory")}

    def bounds(name: str) -> dict[str, str]:
        cells = bound_cells(name, entries[name])
        method = ", ".join(filter(None, (cells["method"], ROWS[name].functions)))
        return cells | {"theorem": f"[{name}](../papers/{name.partition('.')[0]}.md)", "method": method}

    parts = {
        "bounds": "\n\n".join(
            f"### {title}\n\n{table([bounds(row.claim) for row in rows if row.claim in entries])}"
            for title, rows in FAMILIES.items()
        ),
        "steps": table([step_cells(name, e) for name, e in entries.items() if "steps" in e]),
    }
    old = PAGE.read_text(encoding="utf-8")
    return re.sub(
        r"<!-- (\w+) -->.*?<!-- end -->", lambda m: f"<!-- {m[1]} -->\n\n{parts[m[1]]}\n\n<!-- end -->", old, flags=re.S
    )


def draw(entries: dict[str, Entry], path: Path) -> None:
    """All ratios on one axis."""
    from matplotlib.figure import Figure
    from matplotlib.lines import Line2D

    colour = {row.claim: c for rows, c in zip(FAMILIES.values(), COLOURS, strict=True) for row in rows}
    shown = sorted((name for name in colour if judges_a_paper(entries[name])), key=lambda name: -entries[name]["ratio"])
    figure = Figure(figsize=(9, 9), layout="constrained")
    axes = figure.subplots()
    for y, name in enumerate(shown):
        e = entries[name]
        axes.plot(
            [e["least ratio"], e["largest ratio"]],
            [y, y],
            color=colour[name],
            alpha=0.4,
            linewidth=3,
            solid_capstyle="butt",
        )
        axes.plot(
            e["ratio"],
            y,
            "X" if e["verdict"] == "refuted" else "s" if ROWS[name].bounds == RATE else "o",
            color=colour[name],
        )
    labels = [f"{ROWS[name].method} ({name})" + "*" * (entries[name]["source"] == "from memory") for name in shown]
    axes.set_yticks(range(len(shown)), labels, fontsize=8)
    axes.set(xscale="log", ylim=(-1, len(shown)), title="How loose is each theorem?")
    axes.set_xlabel(
        "bound / worst case; 1 is exact\nMark: the example in the table. Bar: all checked parameters.\n"
        "*Stated from memory."
    )
    axes.xaxis.set_major_formatter("{x:g}")
    axes.axvline(1, color="black", linewidth=0.8)
    axes.grid(alpha=0.2)
    marks = {
        "o": "error after a few steps",
        "s": "steps needed at a linear rate",
        "X": "refuted in the submitted version",
    }
    handles = [Line2D([], [], color=c, linewidth=3, label=title) for title, c in zip(FAMILIES, COLOURS, strict=True)]
    axes.legend(
        handles=handles + [Line2D([], [], color="grey", marker=m, linestyle="", label=t) for m, t in marks.items()],
        fontsize=8,
        loc="upper right",
    )
    figure.savefig(path, dpi=120, metadata={"Software": None})


def main(patterns: list[str]) -> None:
    entries = stored()
    for name in ROWS:
        if name not in entries or any(fnmatch(name, pattern) for pattern in patterns or ["*"]):
            print(name, file=sys.stderr)
            entries[name] = computed(name)
            lines = (f"{json.dumps(k)}: {json.dumps(entries[k])}" for k in ROWS if k in entries)
            STORED.write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="utf-8")
    PAGE.write_text(page(stored()), encoding="utf-8")
    draw(stored(), PAGE.parents[1] / "figures" / "theorems.png")


if __name__ == "__main__":
    main(sys.argv[1:])

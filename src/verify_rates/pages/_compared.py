"""The comparison on a paper's page.

The paper's file declares it as ``COMPARED``, the arguments of ``vr.compare``.  Its result is kept in ``_comparisons/``,
so that a page needs no run.  ``make comparisons`` writes these files.
"""

from __future__ import annotations

import io
import json
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import ModuleType

from verify_rates._compare.comparison import Comparison
from verify_rates.errors import UsageError
from verify_rates.support.later import later
from verify_rates.support.plain import plain

with later():
    from PIL import Image

FOLDER = Path(__file__).with_name("_comparisons")
DPI = 130
COLOURS = 128
Asked = Mapping[str, str | float | Sequence[str]]


def kept_comparison(slug: str, module: ModuleType) -> Comparison | None:
    """None if the paper declares none."""
    if not hasattr(module, "COMPARED"):
        return None
    file = FOLDER / f"{slug}.json"
    kept = json.loads(file.read_text(encoding="utf-8")) if file.exists() else {}
    if kept.get("asked") != plain(module.COMPARED):
        raise UsageError(f"the comparison of {slug} is new or has changed; run 'make comparisons'.")
    return Comparison.from_dict(kept)


def keep(slug: str, asked: Asked, result: Comparison) -> None:
    """Numbers get five digits."""
    data = json.loads(result.to_json(), parse_float=lambda digits: float(f"{float(digits):.5g}"))
    (FOLDER / f"{slug}.json").write_text(json.dumps({"asked": asked, **data}) + "\n", encoding="utf-8")


def draw_comparison(result: Comparison, path: Path) -> None:
    """A palette makes the file a third as large."""
    drawn = io.BytesIO()
    result.plot().savefig(drawn, format="png", dpi=DPI)
    picture = Image.open(drawn).convert("RGB")
    picture.quantize(COLOURS).save(path, optimize=True)


def figure_name(slug: str) -> str:
    return f"{slug}.seconds.png"


def section(slug: str, module: ModuleType) -> str:
    """The command, the figure and the table, as Markdown; empty if the paper declares no comparison."""
    result = kept_comparison(slug, module)
    if result is None:
        return ""
    parts = [
        "## Runs beside bounds",
        f"    {_command(module.COMPARED)}",
        f"![{slug}: seconds to an accuracy, as measured, as predicted and in the worst case]({figure_name(slug)})",
        'A "proved" worst case is our own theorem of the method, or our own rate, and not the paper\'s bound.'
        " [The manual](../compare.md) explains the figure and the table.",
        f"```text\n{result}\n```",
    ]
    return "\n\n".join(parts)


def _command(asked: Asked) -> str:
    words = ["verify-rates", "compare"]
    for name, given in asked.items():
        for value in given if isinstance(given, list | tuple) else [given]:
            words += [str(value)] if name == "methods" else [f"--{name.replace('_', '-')}", str(value)]
    return shlex.join(words)

"""What the details of a comparison say on each method's bound: its theorem, its values, and its gap to the runs."""

import math
import textwrap
from collections.abc import Sequence

from verify_rates._job.compare.answer.result import Basis, Gap, Point
from verify_rates._job.compare.answer.text import Sweep, wrap_item
from verify_rates._job.pricing.number_formats import (
    format_quantity,
    format_seconds,
    format_settings,
    format_two_digits,
)
from verify_rates._support.screen import Table


def describe_study(sweeps: Sequence[Sweep], index: int) -> str:
    """Write the bound of one study, its verdict, the settings of every point, and the gap."""
    study = sweeps[0].studies[index]
    lines = [f"{study.method}, {study.problem}"]
    if statement := study.statement:
        is_said = "is claimed to be" if study.is_claim else "is"
        lines.append(f"  after k rounds, {statement.quantity} {is_said} at most {statement.bound}")
        compressor = [f"the compressor is {statement.compressor}"] if statement.compressor else []
        lines.append(f"  if {', '.join([*statement.region, *compressor])}")
        lines += [textwrap.indent(statement.seconds, "  ")] if statement.seconds else []
    if study.finding:
        lines.append(wrap_item(f"{study.outcome}: {study.finding}."))
    for sweep in sweeps if study.basis is not Basis.RUNS else ():
        lines += _tabulate_points(sweep.axis, sweep.studies[index].points)
    if study.gap:
        where = f"{sweeps[0].axis} {format_quantity(sweeps[0].axis, study.gap.value)}"
        lines.append(wrap_item(f"The bound over the tuned runs, at {where}: {_write_gap(study.gap)}."))
    return "\n".join(lines)


def _tabulate_points(axis: str, points: Sequence[Point]) -> list[str]:
    """Return a line for each network, with the choices and the seconds of the runs and of the bound."""
    cells = [[axis, "runs choose", "the bound chooses", "limited by", "bound", "rate", "tuned"]]
    for point in points:
        choices = [
            describe_choice(point.tuned_settings, point.tuned_batches, point.tuned_gamma),
            describe_choice(point.settings, point.batches, point.gamma),
        ]
        seconds = map(format_seconds, (point.bound, point.at_numbers, point.tuned))
        cells.append([format_quantity(axis, point.value), *choices, point.regime or "-", *seconds])
    return [f"  {line}" for line in str(Table(cells[0], cells[1:])).splitlines()]


def describe_choice(settings: dict[str, float], batches: int, gamma: float) -> str:
    """Write settings, batches and step size, as ``H=4 batches=2 gamma=0.1``; a dash if nothing was chosen."""
    accumulated = {"batches": batches} if batches > 1 else {}
    return "-" if math.isnan(gamma) else format_settings({**settings, **accumulated, "gamma": gamma})


def _write_gap(gap: Gap) -> str:
    """Write the gap as the product of its factors."""
    product = " x ".join(f"{format_two_digits(size)} {cause}" for cause, size in gap.factors.items())
    return f"{format_two_digits(gap.total)} = {product}"

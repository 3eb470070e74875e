"""Write the tables in the details of a comparison.

``write_tables`` writes a table for each problem, with a column for each network.  A method's rows are the measured and
the predicted times, the time that an explicit hard function forces, and that of the bound.  ``describe_study`` adds one
method's theorem, its settings, and its gap: the bound's time over the measured one, as a product of three causes.

A ``Sweep`` has the results over one range, of latencies or of bandwidths.  In it, a ``Study`` is one method on one
problem, with a ``Point`` for each network.  A point's ``tuned`` is the measured seconds.
"""

from __future__ import annotations

import math
import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence

from verify_rates._compare.answer.result import Arrived, Basis, Gap, Point, Study
from verify_rates._compare.answer.text import Sweep, group_by_problem, upper_edge, wrap_item
from verify_rates._pricing.number_formats import (
    format_duration,
    format_number,
    format_quantity,
    format_settings,
    format_two_digits,
)

# The label of the bound's row.  ORDER is a claim in O(...), and RATE a proof for the chosen numbers alone.
BOUND_LABELS = {Basis.THEOREM: "proved", Basis.CLAIM: "claimed", Basis.ORDER: "order", Basis.RATE: "proved"}
SPACE = "  "


def describe_fixed(sweep: Sweep) -> str:
    """Write what stays the same along a sweep, as ``at 10 Gbit/s``."""
    parts = []
    for name, value in sweep.fixed.items():
        text = format_quantity(name, value)
        parts.append(f"delta {text}" if name == "delta" else text)  # the others have units, which name them
    return f"at {', '.join(parts)}" if parts else ""


def write_tables(sweeps: Sequence[Sweep]) -> Iterator[str]:
    """Yield a table of seconds for each problem, with the sweeps side by side."""
    for title, cells in cells_of_seconds(sweeps):
        yield "\n".join([title, _write_sweep_header(sweeps, cells), *align_columns(cells, left=2)])


def cells_of_seconds(sweeps: Sequence[Sweep]) -> Iterator[tuple[str, list[list[str]]]]:
    """Yield the title and the rows of each table.  The first row has the networks, and two columns name the others."""
    for groups in zip(*(group_by_problem(sweep.studies) for sweep in sweeps), strict=True):
        cells = [["", "", *(format_quantity(sweep.axis, value) + " " for sweep in sweeps for value in sweep.values)]]
        for studies in zip(*groups, strict=True):
            points = [point for study in studies for point in study.points]
            rows = rows_of_study(studies[0], points, [updates for study in studies for updates in study.arrivals])
            for index, (name, row) in enumerate(rows.items()):
                cells.append(["" if index else studies[0].title, name, *row])
        yield _write_title(groups[0]), cells


def rows_of_study(study: Study, points: Sequence[Point], arrivals: Sequence[Arrived] = ()) -> dict[str, list[str]]:
    """Return one method's rows by their labels.  A row without any number is left out.

    Every cell ends in a space, or in "!" for a prediction that misses, so that the digits stay aligned.
    """
    if not study.is_measured:
        return _predicted_rows(study, points)
    return _measured_rows(study, points, arrivals) | _theory_rows(study, points)


def _measured_rows(study: Study, points: Sequence[Point], arrivals: Sequence[Arrived]) -> dict[str, list[str]]:
    """Return the measured seconds, their interval, and what tuning has chosen."""
    rows = {"simulated": [f"{format_number(point.tuned)} " for point in points]}
    if any(point.tuned_low < point.tuned_high for point in points):
        rows["  from"] = [f"{format_number(point.tuned_low)} " for point in points]
        rows["  to"] = [f"{format_number(point.tuned_high)} " for point in points]
    if study.tuning:
        for name in study.tuning.settings:
            rows[f"  with {name}"] = [_setting_cell(point.tuned, point.tuned_settings[name]) for point in points]
        if len(study.tuning.batches) > 1:
            rows["  batches B"] = [_setting_cell(point.tuned, point.tuned_batches) for point in points]
    if arrivals:
        pairs = zip(points, arrivals, strict=True)
        rows["  mean age"] = [_setting_cell(point.tuned, updates.mean_age) for point, updates in pairs]
    if not all(math.isnan(point.at_given_batch) for point in points):  # plain SGD, with one batch a gradient
        rows["at B = 1"] = [f"{format_number(point.at_given_batch)} " for point in points]
    return rows


def _theory_rows(study: Study, points: Sequence[Point]) -> dict[str, list[str]]:
    """Return the predicted seconds and the edges of the worst case."""
    rows = {}
    if not all(math.isnan(point.predicted) for point in points):
        rows["predicted"] = [
            format_number(point.predicted) + ("!" if point.is_mispredicted else " ") for point in points
        ]
    if not all(math.isnan(point.forced) for point in points):
        rows["forced"] = [f"{format_duration(point.forced)} " for point in points]
    if study.basis in BOUND_LABELS:
        rows[BOUND_LABELS[study.basis]] = [f"{format_duration(point.bound)} " for point in points]
    # `upper_edge` is below the bound where `rate` has proved less for the same numbers.  The gap asks for that on one
    # network alone, which makes no row.
    if sum(upper_edge(point) < point.bound for point in points) > 1:
        rows["rate"] = [f"{format_duration(upper_edge(point))} " for point in points]
    return rows


def _predicted_rows(study: Study, points: Sequence[Point]) -> dict[str, list[str]]:
    """Return the predicted seconds and settings, for a comparison without runs."""
    rows = {"predicted": [f"{format_number(point.predicted)} " for point in points]}
    if study.why_no_prediction or not study.tuning:
        return rows
    for name in study.tuning.settings:
        rows[f"  with {name}"] = [_setting_cell(p.predicted, p.predicted_settings.get(name, math.nan)) for p in points]
    if len(study.tuning.batches) > 1:
        rows["  batches B"] = [_setting_cell(point.predicted, point.predicted_batches) for point in points]
    return rows


def _setting_cell(seconds: float, value: float) -> str:
    """Write the value of a setting, or a dash if there is no time to which it belongs."""
    return f"{format_setting(value) if math.isfinite(seconds) else '-'} "


def format_setting(value: float) -> str:
    """Write a whole number in full, and any other with three digits."""
    return f"{value:{'.0f' if value % 1 == 0 else '.3g'}}"


def _write_title(group: Sequence[Study]) -> str:
    """Name the problem and the accuracy, and that of the worst case where it is another."""
    first = group[0]
    lines = [f"{first.problem}: seconds until {first.accuracy}"]
    others = Counter(study.bound_accuracy for study in group if study.bound_accuracy not in ("", first.accuracy))
    for accuracy, count in others.items():
        names = ", ".join(study.title for study in group if study.bound_accuracy == accuracy)
        whose = "" if count == len(group) else f" of {names}"
        lines.append(f"  in the worst case{whose}, until {accuracy}")
    return ";\n".join(lines)


def _write_sweep_header(sweeps: Sequence[Sweep], cells: Sequence[Sequence[str]]) -> str:
    """Return the line that stands above the columns and names each sweep."""
    widths = [max(map(len, column)) + len(SPACE) for column in zip(*cells, strict=True)]
    line = " " * (len(SPACE) + sum(widths[:2]))
    first = 2
    for sweep in sweeps:
        last = first + len(sweep.values)
        line += f"{sweep.axis} {describe_fixed(sweep)}{SPACE}".ljust(sum(widths[first:last]))
        first = last
    return line.rstrip()


def align_columns(cells: Sequence[Sequence[str]], left: int = 1) -> list[str]:
    """Return the rows as lines.  The first ``left`` columns stand left, and the others right."""
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    lines = []
    for row in cells:
        padded = [cell.ljust(widths[k]) if k < left else cell.rjust(widths[k]) for k, cell in enumerate(row)]
        lines.append(f"{SPACE}{SPACE.join(padded)}".rstrip())
    return lines


# --- the details ------------------------------------------------------------------------------------------------------


def describe_study(sweeps: Sequence[Sweep], index: int) -> str:
    """Write the bound of one study, its verdict, the settings of every point, and the gap."""
    study = sweeps[0].studies[index]
    lines = [f"{study.method}, {study.problem}"]
    if statement := study.statement:
        is_said = "is claimed to be" if study.is_claim else "is"
        lines.append(f"  after k rounds, {statement.quantity} {is_said} at most {statement.bound}")
        compressor = [f"the compressor is {statement.compressor}"] if statement.compressor else []
        lines.append(f"  if {', '.join([*statement.region, *compressor])}")
        lines += [textwrap.indent(statement.seconds, SPACE)] if statement.seconds else []
    if study.finding:
        lines.append(wrap_item(f"{study.outcome}: {study.finding}."))
    table = _tabulate_points if study.is_measured else _tabulate_predicted_points
    for sweep in sweeps:
        lines += table(sweep.axis, sweep.studies[index].points)
    if study.gap:
        where = f"{sweeps[0].axis} {format_quantity(sweeps[0].axis, study.gap.value)}"
        lines.append(wrap_item(f"The bound over the tuned runs, at {where}: {_write_gap(study.gap)}."))
    return "\n".join(lines + _tabulate_exponents(study))


def _tabulate_points(axis: str, points: Sequence[Point]) -> list[str]:
    """Return a line for each network: the choices of the runs and of the bound, and the times that explain the gap.

    These are the seconds of the bound, and of a proof by ``rate`` for just its numbers (``at_numbers``).  Then come
    runs at the bound's step size, on the hard function and on the data, and last the tuned runs.
    """
    cells = [[axis, "runs choose", "the bound chooses", "limited by", "bound", "rate", "hard", "data", "tuned"]]
    for point in points:
        choices = [
            describe_choice(point.tuned_settings, point.tuned_batches, point.tuned_gamma),
            describe_choice(point.settings, point.batches, point.gamma),
        ]
        seconds = map(format_number, (point.bound, point.at_numbers, point.hard, point.data, point.tuned))
        cells.append([format_quantity(axis, point.value), *choices, point.regime or "-", *seconds])
    return align_columns(cells, left=4)


def _tabulate_predicted_points(axis: str, points: Sequence[Point]) -> list[str]:
    cells = [[axis, "the prediction chooses", "predicted"]]
    for point in points:
        choice = describe_choice(point.predicted_settings, point.predicted_batches, point.predicted_gamma)
        cells.append([format_quantity(axis, point.value), choice, format_number(point.predicted)])
    return align_columns(cells, left=2)


def describe_choice(settings: dict[str, float], batches: int, gamma: float) -> str:
    """Write settings, batches and step size, as ``H=4 batches=2 gamma=0.1``; a dash if nothing was chosen."""
    accumulated = {"batches": batches} if batches > 1 else {}
    return "-" if math.isnan(gamma) else format_settings({**settings, **accumulated, "gamma": gamma})


def _write_gap(gap: Gap) -> str:
    """Write the gap as the product of its three factors."""
    factors = {"proof": gap.proof, "short step": gap.short_step, "easier problem": gap.easy_data}
    product = " x ".join(f"{format_two_digits(size)} {cause}" for cause, size in factors.items())
    sharp = f"; with `rate` for these values the proof costs {gap.at_numbers:.2f}"
    return f"{format_two_digits(gap.total)} = {product}{sharp if math.isfinite(gap.at_numbers) else ''}"


def _tabulate_exponents(study: Study) -> list[str]:
    """Return the powers with which the steps grow in H, the noise and so on: by the bound, and in tuned runs."""
    if not study.exponents:
        return []
    cells = [["exponent in", "", "bound", "tuned runs", "95 % of draws"]]
    for exponent in study.exponents:
        # The bound has one exponent between the two runs and one far out.  Equal ones are written once.
        low, high = map(_format_exponent, sorted((exponent.near, exponent.bound)))
        bound = low if low == high else f"{low} to {high}"
        interval = f"{_format_exponent(exponent.low)} to {_format_exponent(exponent.high)}"
        cells.append([exponent.name, exponent.growth, bound, _format_exponent(exponent.measured), interval])
    return align_columns(cells, left=2)


def _format_exponent(number: float) -> str:
    return "-" if math.isnan(number) else f"{round(number, 2) + 0.0:.2f}"  # adding 0 turns -0.0 into 0.0

"""Write the text of a map: the best cell, the tables, and whether the prediction and the bound agree with the runs.

A map is a table of the seconds to the accuracy over one or two quantities, such as the delay tau and the compression
ratio delta.  A ``Panel`` is one such table.  ``rows`` has a row of panels for each problem.  The first panel has the
simulated seconds, and the others have the predicted and the proved ones.  In each of them, a point's ``tuned`` is the
panel's own kind of seconds.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from string import ascii_uppercase

from verify_rates._compare.answer.caveats import list_map_caveats
from verify_rates._compare.answer.map_choices import explain_choices, tabulate_cell_choices, tabulate_choices
from verify_rates._compare.answer.notes import write_notes
from verify_rates._compare.answer.panels import (
    Map,
    Panel,
    Source,
    describe_cell,
    format_tick,
    legend_of_methods,
    panels_of,
)
from verify_rates._compare.answer.races import Race
from verify_rates._compare.answer.short_answer import heading_of, name_defaults, warn_of_step_sizes, write_closing
from verify_rates._compare.answer.tables import align_columns, describe_choice
from verify_rates._compare.answer.tuned_values import describe_settings, tuned_values
from verify_rates._pricing.number_formats import format_number, format_range, format_ratio
from verify_rates._support.lists import join_with_and
from verify_rates._support.screen import COLUMNS, paragraphs, wrapped
from verify_rates._tuning.question.grid import NETWORK, Cell
from verify_rates._tuning.ranking import fastest, is_undecided

LIMITS = {"tau": (0,), "H": (1,), "delta": (1,), "buffer": (1,)}  # no map can reach past these; by default past 0


def short_map(result: Map) -> str:
    remarks = [*findings(result, panels_of(result)), describe_modelling(result)]
    return paragraphs([tabulate_runs(result)], write_closing(remarks, result.advice))


def tabulate_runs(result: Map) -> str:
    """Write the headlines and the tables alone, to be read while the bounds are proved."""
    rows = panels_of(result)
    return paragraphs(map(wrapped, headlines(rows)), *(_lay_out_panels(result, row, is_short=True) for row in rows))


def long_map(result: Map) -> str:
    """Write all tables, a line for each cell with its interval and its tuned values, and the notes."""
    rows = panels_of(result)
    return paragraphs(
        map(wrapped, [*headlines(rows), *findings(result, rows)]),
        *(_lay_out_panels(result, row, is_short=False) for row in rows),
        *(lines for row in rows for lines in _tabulate_cells(row[0])),
        *(_tabulate_rivals(row[0]) for row in rows),
        [write_notes([result], _describe_network(result))],
        result.advice,
    )


def describe_modelling(result: Map) -> str:
    return f"Wall-clock time is simulated: {_describe_network(result)}."


def _describe_network(result: Map) -> str:
    return ", ".join(filter(None, [describe_cell(result.fixed), result.network]))


def race_of(panel: Panel) -> Race:
    """Return the panel as a race whose cases are the cells."""
    cases = [[panel.point_at(study, index) for study in panel.studies] for index in range(len(panel.cells))]
    return Race(panel.studies, panel.cells, cases, panel.doubts)


def headlines(rows: Sequence[Sequence[Panel]]) -> list[str]:
    return [_end_sentence(sentence, row[0], len(rows)) for row in rows for sentence in _describe_outcome(row[0])]


def _describe_outcome(panel: Panel) -> list[str]:
    """Name the fastest cell, the strongest rival, and a tied cell that we prefer.  A winning rival comes first."""
    if panel.doubts:
        return ["These runs cannot rank the cells"]
    sentences = [_describe_fastest_cell(panel)]
    index = panel.fastest_cell if panel.cells_with_time else 0
    if panel.rivals:
        sentences.insert(0 if panel.is_beaten(index) else 1, _describe_strongest_rival(panel, index))
    if panel.cells_with_time and (best := panel.best) != index and panel.is_recommended(best):
        cell, seconds = _name_cell(panel, best), format_number(panel.points[best].tuned)
        sentences.append(f"Of the tied cells, we recommend {cell} ({seconds} s), which is nearest to plain SGD")
    return sentences


def _name_cell(panel: Panel, index: int) -> str:
    cell = describe_cell(panel.cells[index])
    return f"{panel.leader(index).title} at {cell}" if len(panel.studies) > 1 else cell


def _describe_strongest_rival(panel: Panel, index: int) -> str:
    """Hold the fastest rival, with its settings, against the cells on this one's network."""
    rival = panel.strongest_rival(index)
    point = panel.point_at(rival, index)
    if not math.isfinite(point.tuned):
        return f"No baseline has a {panel.source} time to the target"
    settings = describe_settings(rival, [point])
    name = f"{rival.title} ({settings})" if settings else rival.title
    seconds = f"{format_number(point.tuned)} s"
    if panel.is_beaten(index):
        network = _describe_own_network(panel.cells[index])
        beats = "beats" if panel.source is Source.RUNS else "is predicted to beat"
        cell = "cell with a known time" if any(math.isnan(own.tuned) for own in panel.points) else "cell"
        return f"{name} {beats} every {cell}{f' at {network}' if network else ''}: {seconds}"
    pair = [point, panel.points[index]]
    if fastest(pair) == (1,):
        outcome = f"{format_ratio(point.tuned / panel.points[index].tuned)} times as long"
    elif fastest(pair) == (0,):
        outcome = "less than that cell, but not clearly less than every other"
    elif is_undecided(pair):
        outcome = f"{'less' if point.tuned < pair[1].tuned else 'more'}, but the 95 % intervals overlap"
    else:
        outcome = "a tie"
    return f"The strongest baseline, {name}, needs {seconds}: {outcome}"


def _describe_own_network(cell: Cell) -> str:
    """Write the latency and the bandwidth of a cell, as far as the map varies them."""
    return describe_cell({name: value for name, value in cell.items() if name in NETWORK})


def _cells_by_network(panel: Panel) -> dict[str, int]:
    """Return the index of one cell on each network."""
    return {_describe_own_network(cell): index for index, cell in enumerate(panel.cells)}


def _end_sentence(sentence: str, panel: Panel, problems: int) -> str:
    """Add the full stop, and before it the name of the problem if there are several."""
    return f"{sentence} ({race_of(panel).name})." if problems > 1 else f"{sentence}."


def _describe_fastest_cell(panel: Panel) -> str:
    """Name the fastest cell with its method, its seconds and its gain over SGD."""
    if not panel.cells_with_time:
        return f"No cell has a {panel.source} time to the target"
    best = panel.fastest_cell
    own, sgd = panel.points[best], panel.point_at(panel.sgd, best)
    first = fastest([own, sgd])  # the indices of those that are not clearly slower
    if not math.isfinite(sgd.tuned):
        gain = "while SGD has no time"
    elif first == (0,):
        gain = f"{format_ratio(panel.gain(best))} times faster than SGD"
    elif first == (1,):
        gain = f"{format_ratio(1 / panel.gain(best))} times slower than SGD"
    else:
        gain = "with no clear gain over SGD"
    title, is_run = panel.leader(best).title, panel.source is Source.RUNS
    if settings := describe_cell({name: value for name, value in panel.cells[best].items() if name not in NETWORK}):
        claim = f"{title} {'does' if is_run else 'is predicted to do'} best at {settings}:"
    else:
        claim = f"{title} {'needs' if is_run else 'is predicted to need'}"
    if network := _describe_own_network(panel.cells[best]):  # a faster network has shorter times
        is_compared_everywhere = all(math.isfinite(panel.gain(index)) for index in panel.cells_with_time)
        claim = f"At {network}, {'where SGD compares worst, ' if is_compared_everywhere else ''}{claim}"
    tuned = describe_settings(panel.leader(best), [own], known=panel.cells[best])
    return f"{claim} {format_number(own.tuned)} s{f' (with {tuned})' if tuned else ''}, {gain}"


def findings(result: Map, rows: Sequence[Sequence[Panel]]) -> Iterator[str]:
    """Say what could change the answer, and how the prediction and the bound agree with the runs."""
    yield from list_map_caveats([race_of(row[0]) for row in rows], [*result.baselines, *result.rivals])
    for runs, *others in rows:
        if runs.cells_with_time and not runs.doubts:
            sentences = [*warn_of_unused_ideas(runs), *_warn_of_rivals(runs), *_warn_of_edges(result, runs)]
            sentences += [_compare_with_runs(panel, runs) for panel in others]
            yield from (_end_sentence(sentence, runs, len(rows)) for sentence in sentences)
    studies = result.studies
    yield from name_defaults(studies)
    yield from warn_of_step_sizes([point for study in studies for point in study.points])
    # A study has an `origin` or a `bound_accuracy` if its bound was asked for.
    unproved = [
        study.title
        for study in studies
        if (study.origin or study.bound_accuracy) and not any(math.isfinite(point.bound) for point in study.points)
    ]
    if unproved:
        yield f"No time is proved for {join_with_and(list(dict.fromkeys(unproved)))}."
    if not studies[0].is_measured:
        yield "The steps are predicted on a quadratic model, and only runs show whether that holds."


def warn_of_unused_ideas(panel: Panel) -> Iterator[str]:
    """Say so if tuning has turned off an idea of the method in the fastest cell."""
    if panel.cells_with_time and not panel.doubts and (unpaid := panel.points[panel.fastest_cell].unpaid):
        yield f"For {_name_cell(panel, panel.fastest_cell)}, {unpaid}"


def _warn_of_rivals(panel: Panel) -> Iterator[str]:
    """Say where a rival wins on the other networks, and which rivals may be faster than they seem."""
    networks = _cells_by_network(panel).values()
    if panel.rivals and len(networks) > 1 and (losses := sum(map(panel.is_beaten, networks))):
        yield f"A baseline beats every cell on {losses} of {len(networks)} networks"
    for rival in panel.rivals:
        point = panel.point_at(rival, panel.best)
        if math.isnan(point.tuned):
            yield f"{rival.title} has no time: {rival.shortfall}" if rival.is_measured else rival.why_no_prediction
        elif point.at_ends and not panel.is_beaten(panel.best):
            yield f"The tuning of {rival.title} ended at the edge of its range, at {point.at_ends}"


def _compare_with_runs(theory: Panel, runs: Panel) -> str:
    """Compare a panel of theory with the runs: its times, and the cell that it picks on the best cell's network."""
    both = [index for index in runs.cells_with_time if index in theory.cells_with_time]
    if not both:
        return f"No cell has both a {theory.source} and a simulated time"
    ratios = [theory.points[index].tuned / runs.points[index].tuned for index in both]
    if theory.source is Source.MODEL:
        sentence = f"The prediction is {format_range(ratios, '{:.2f}'.format)} times the simulated time"
    else:
        sentence = f"The proved bound is {format_range(ratios, format_ratio)} times the simulated time"
    if len(both) < len(runs.cells):
        sentence += f" in the {len(both)} of {len(runs.cells)} cells that have both"

    chosen = theory.best_on_same_network(runs.best)
    # Cells are `marked` as the fastest only where several share a network.
    has_alternatives = runs.marked or len(runs.studies) > 1
    if chosen is None or not has_alternatives:
        return sentence
    picked, least = theory.leader(chosen).points[chosen], runs.points[runs.fastest_cell]
    if fastest([picked, least]) != (1,):
        return f"{sentence}, and picks one of the fastest {'cells' if runs.marked else 'methods'}"
    slowdown = picked.tuned / least.tuned
    outcome = f"take {slowdown:.2f} times as long" if math.isfinite(slowdown) else "miss the target"
    return f"{sentence}. It prefers {_name_cell(theory, chosen)}, where runs {outcome}"


def _warn_of_edges(result: Map, panel: Panel) -> Iterator[str]:
    """Warn if the fastest cell lies on an edge of the map beyond which there are further values."""
    ends = {
        name: value
        for name, value in panel.cells[panel.fastest_cell].items()
        if name not in NETWORK
        and value in (result.over[name][0], result.over[name][-1])
        and value not in LIMITS.get(name, (0,))
    }
    if ends:
        yield f"The fastest cell lies at the edge of the map, at {describe_cell(ends)}"


def _lay_out_panels(result: Map, row: Sequence[Panel], is_short: bool) -> list[str]:
    """Return the tables of one problem side by side.

    Those that do not fit follow below, or are left to the details.
    """
    first = row[0]
    blocks = [_tabulate_panel(result, first, has_names=True)]
    for panel in row[1:]:
        width = max(map(len, blocks[-1]))
        beside = zip(blocks[-1], _tabulate_panel(result, panel, has_names=False), strict=True)
        joined = [f"{left:{width}} {right}" for left, right in beside]
        if max(map(len, joined)) <= COLUMNS:
            blocks[-1] = joined
        else:
            blocks.append(_tabulate_panel(result, panel, has_names=True))

    lines = [line for block in (blocks[:1] if is_short else blocks) for line in block]
    ending = [] if is_short else list(map(wrapped, describe_other_accuracies(row)))
    if is_short and (in_cells := tabulate_cell_choices(result, first)):  # the details have a line for each cell
        ending += ["", *map(str, in_cells.folded(COLUMNS, labels=2))]
    if choices := tabulate_choices(result, row):
        ending += ["", str(choices), wrapped(explain_choices(result), "  ")]
    return [wrapped(heading_of(race_of(first))), *lines, wrapped("; ".join(legend_of_panel(first)), "  "), *ending]


def legend_of_panel(panel: Panel) -> list[str]:
    legend = ["* fastest, or not clearly slower"] if panel.marked else []
    legend += [] if panel.doubts else legend_of_methods(panel.studies)
    for rival in (panel.sgd, *panel.rivals):
        seconds = [panel.point_at(rival, index).tuned for index in range(len(panel.cells))]
        if all(map(math.isfinite, seconds)):
            legend.append(f"{rival.title} {format_range(seconds, format_number)} s")
    return legend


def describe_other_accuracies(row: Sequence[Panel]) -> list[str]:
    """Say so if a theorem bounds another error than the one that the runs measure."""
    others = {study.bound_accuracy for study in row[0].studies} - {"", row[0].sgd.accuracy}
    is_shown = others and row[-1].source is Source.BOUND
    return [f"For this problem, the proved times are until {' or '.join(sorted(others))}."] if is_shown else []


def rows_of_panel(result: Map, panel: Panel) -> list[list[str]]:
    """Return the header and the rows.  The last sign of a cell is its mark."""
    *row_quantities, column_quantity = result.over  # a map over one quantity has a single row
    columns = result.over[column_quantity]
    table = [[" \\ ".join(result.over), *(f"{format_tick(column_quantity, value)} " for value in columns)]]
    for start in range(0, len(panel.cells), len(columns)):
        row = ["".join(format_tick(name, panel.cells[start][name]) for name in row_quantities)]
        for index in range(start, start + len(columns)):
            mark = "*" if index in panel.marked else " "
            winners = "".join(ascii_uppercase[method] for method in panel.winners(index))
            row.append(f"{winners} {format_number(panel.points[index].tuned)}{mark}".lstrip())
        table.append(row)
    return table


def _tabulate_panel(result: Map, panel: Panel, has_names: bool) -> list[str]:
    """Return the lines of one panel.  ``has_names`` adds the column with the values of the rows."""
    table = rows_of_panel(result, panel)
    lines = align_columns(table) if has_names else align_columns([row[1:] for row in table], left=0)
    indent = 2 + max(len(row[0]) for row in table) if has_names else 0
    return [f"{'':{indent}}  {panel.source}", *lines]


def _tabulate_cells(panel: Panel) -> Iterator[list[str]]:
    """Yield for each method a table with one line a cell: its tuned values, those of the bound, and all times."""
    for study in panel.studies:
        rows = [["cell", "tuned values", "the bound's values", "simulated", "from", "to", "predicted", "proved"]]
        for cell, point in zip(panel.cells, study.points, strict=True):
            tuned = _describe_choice(cell, *tuned_values(study, point))
            in_bound = _describe_choice(cell, point.settings, point.batches, point.gamma)
            seconds = (point.tuned, point.tuned_low, point.tuned_high, point.predicted, point.bound)
            rows.append([describe_cell(cell), tuned, in_bound, *map(format_number, seconds)])
        yield [f"{study.method}, {study.problem}", *align_columns(rows, left=3)]


def _tabulate_rivals(panel: Panel) -> list[str]:
    """Return a line for SGD and for each rival on each network."""
    rows = [["baseline", "tuned values", "simulated", "from", "to", "predicted"]]
    for rival in (panel.sgd, *panel.rivals):
        for network, index in _cells_by_network(panel).items():
            point = rival.points[index]
            name = f"{rival.title}, {network}" if network else rival.title
            seconds = map(format_number, (point.tuned, point.tuned_low, point.tuned_high, point.predicted))
            rows.append([name, describe_choice(*tuned_values(rival, point)), *seconds])
    return [f"baselines, {panel.sgd.problem}", *align_columns(rows, left=2)]


def _describe_choice(cell: Cell, settings: dict[str, float], batches: int, gamma: float) -> str:
    """Write the values that the cell has not fixed itself."""
    free = {name: value for name, value in settings.items() if value != cell.get(name)}
    return describe_choice(free, batches, gamma)

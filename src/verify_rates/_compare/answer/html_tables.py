"""The short answer as HTML, for a notebook; a report shares its table.  All text is escaped here."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from html import escape

from verify_rates._compare.answer import map_text, short_answer
from verify_rates._compare.answer.map_choices import explain_choices, tabulate_cell_choices, tabulate_choices
from verify_rates._compare.answer.panels import Map, Panel, panels_of
from verify_rates._compare.answer.races import Race, make_races
from verify_rates._compare.answer.text import Sweep
from verify_rates._support.views import preformatted

Rows = Iterable[Sequence[str]]


def short_html(result: Map, sweeps: Sequence[Sweep]) -> str:
    if result.over:
        rows = panels_of(result)
        opening, tables = (
            map_text.headlines(rows),
            [_tabulate_map(result, row[0]) + _tabulate_choices(result, row) for row in rows],
        )
        remarks = [*map_text.findings(result, rows), map_text.describe_modelling(result)]
    else:
        races = make_races(sweeps)
        opening, tables = short_answer.write_opening(result.studies, races), [tabulate_races(races)]
        remarks = short_answer.list_remarks(sweeps, races, result.network)
    above, below = (f"<p>{'<br>'.join(map(escape, lines))}</p>" for lines in (opening, remarks))
    return "".join([above, *tables, below, preformatted("\n".join(result.advice))])


def tabulate_races(races: Sequence[Race]) -> str:
    """Return the table of the short answer, with all problems and networks."""
    places = range(len(races[0].networks))
    parts = [(short_answer.heading_of(race), short_answer.rows_of_times(race, places)) for race in races]
    return _table(list(short_answer.rows_of_networks(races[0], places)), parts, short_answer.legend_of(races, places))


def _tabulate_map(result: Map, panel: Panel) -> str:
    header, *rows = map_text.rows_of_panel(result, panel)
    return _table([header], [(short_answer.heading_of(map_text.race_of(panel)), rows)], map_text.legend_of_panel(panel))


def _tabulate_choices(result: Map, row: Sequence[Panel]) -> str:
    in_cells, choices = tabulate_cell_choices(result, row[0]), tabulate_choices(result, row)
    by_source = f"{choices.html()}<p class=legend>{escape(explain_choices(result))}</p>" if choices else ""
    return (in_cells.html() if in_cells else "") + by_source


def _table(header: Sequence[Sequence[str]], parts: Sequence[tuple[str, Rows]], legend: Sequence[str]) -> str:
    """The last sign of a cell is its mark.  Every tag is closed, since a notebook's export would nest open ones."""
    names = ("".join(f"<th>{escape(cell.strip())}</th>" for cell in row) for row in header)
    table = f"<thead>{''.join(f'<tr>{row}</tr>' for row in names)}</thead>"
    for heading, rows in parts:
        table += f"<tbody><tr><th colspan={len(header[0])}>{escape(heading)}</th></tr>"
        for label, *cells in rows:
            times = "".join(f"<td>{escape(cell[:-1])}<i>{cell[-1].strip()}</i></td>" for cell in cells)
            table += f"<tr><th>{escape(label)}</th>{times}</tr>"
        table += "</tbody>"
    return f"<div class=wide><table class=times>{table}</table></div><p class=legend>{escape('; '.join(legend))}</p>"

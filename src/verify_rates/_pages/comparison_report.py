"""The report of a comparison as one HTML file.  It loads nothing from elsewhere, and it makes no runs.

It opens with the answer, one figure, one table and what was run.  All the rest is folded.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from copy import deepcopy
from html import escape

from verify_rates._compare.answer import map_text, short_answer, tables, text
from verify_rates._compare.answer.caveats import list_caveats
from verify_rates._compare.answer.comparison import Comparison, describe_each_study
from verify_rates._compare.answer.doubts import WARNING
from verify_rates._compare.answer.headline import write_headline
from verify_rates._compare.answer.html_tables import tabulate_races
from verify_rates._compare.answer.notes import describe_setup, describe_tuning, list_notes
from verify_rates._compare.answer.panels import panels_of
from verify_rates._compare.answer.races import Race, make_races
from verify_rates._compare.answer.result import CLOSE, Point, Study
from verify_rates._compare.answer.tuned_values import tuned_values
from verify_rates._compare.answer.winners import count_good_predictions, distinct_runs, summarise
from verify_rates._pages.markup import embedded, filled
from verify_rates._plots.compare import has_bands
from verify_rates._pricing.number_formats import format_quantity, format_range
from verify_rates._support.lists import join_with_and
from verify_rates.checks.reports._store import versions

DPI = 170
SECONDS = "The seconds that each method needs to the target. A case is one problem on one network."
BANDS = (
    "The upper panels show the worst case among all problems with the constants of this one. "
    "Each band reaches from the time that an explicit function forces up to the bound."
)
HOW_TO_READ = (
    "Times without a unit are seconds. Under a simulated time stand its 95 % interval and the tuned values. "
    f"A ! marks a prediction that is off by more than a factor of {CLOSE}."
)


def page_of(result: Comparison) -> str:
    """The gap is in it if it has been asked for before."""
    if result.over:
        return _page_of_map(result)
    known = deepcopy(result)  # a copy has no values that are computed on demand
    races = make_races(known.sweeps)
    answer, *opening = [*_verdict(known.studies), *write_headline(races)]
    warnings = [*list_caveats(known.sweeps, races), *short_answer.explain_open_verdict(known.studies)]
    theory = list(short_answer.describe_theory(known.studies, races))
    if known.studies[0].is_measured and (runs := [run for race in races for run in distinct_runs(race.cases)]):
        theory.insert(0, f"{count_good_predictions(runs)}.")
    return filled(
        "comparison_report.html",
        answer=escape(answer),
        opening=f"<p>{escape(' '.join(opening))}</p>",
        seconds=embedded(known.plot(), SECONDS, DPI),
        times=tabulate_races(races) + _next_step(known),
        caveats=f"{_list(warnings)}<p>{escape(' '.join(theory))}</p>",
        setup="".join(f"<dt>{escape(term)}<dd>{_lines(lines)}" for term, lines in _setup(known, races) if lines),
        details="".join(_folded(*part) for part in _details(known)),
        made=escape(f"verify-rates {versions()['verify-rates']}"),
    )


def _page_of_map(result: Comparison) -> str:
    rows = panels_of(result)
    answer, *opening = map_text.headlines(rows)
    notes = list_notes([result], result.network)[1:]  # the first one repeats the network
    return filled(
        "comparison_report.html",
        answer=escape(answer),
        opening=f"<p>{escape(' '.join(opening))}</p>",
        seconds=embedded(result.plot(title=""), "The seconds to the target in each cell.", DPI),
        times=_next_step(result),
        caveats=_list(map_text.findings(result, rows)),
        setup=f"<dt>Network<dd>{escape(map_text.describe_modelling(result))}<dt>Notes<dd>{_lines(notes)}",
        details=_folded("All times and tuned values", f"<pre>{escape(result.details())}</pre>"),
        made=escape(f"verify-rates {versions()['verify-rates']}"),
    )


def _next_step(result: Comparison) -> str:
    advice = "\n".join(result.advice)
    return f"<pre>{escape(advice)}</pre>" if advice else ""


def _verdict(studies: Sequence[Study]) -> list[str]:
    """With its reasons, if it is the answer."""
    if not text.is_verdict_first(studies):
        return []
    return [
        f"{text.verdict_line(studies)}.",
        *text.list_findings([one for one in studies if text.is_verdict_first([one])]),
    ]


# --- what was run -----------------------------------------------------------------------------------------------------


def _setup(result: Comparison, races: Sequence[Race]) -> Iterator[tuple[str, list[str]]]:
    """Each term with its lines.  What holds for all problems is said once."""
    tasks = [[line for line in race.studies[0].task if not line.startswith(WARNING)] for race in races]
    shared = [line for line in tasks[0] if all(line in task for task in tasks)]
    yield "Data and task", [f"{line}." for line in shared]
    networks = [_range_of_networks(sweep) for sweep in result.sweeps]
    yield "Networks", [*networks, f"Wall-clock time is simulated: {result.network}."]
    yield "Tuning", list(dict.fromkeys(f"{note}." for race in races for note in describe_tuning(race.studies)))
    methods = (note for study in result.studies for note in describe_setup(study))
    yield "Methods", [f"{note}." for note in dict.fromkeys(methods)]
    for race, task in zip(races, tasks, strict=True):
        first = race.studies[0]
        target = f"The target is reached when {first.accuracy}."
        own = [f"{line}." for line in task if line not in shared]
        chosen = (_chosen(study, [case[place] for case in race.cases]) for place, study in enumerate(race.studies))
        yield f"{race.name} ({text.problem_class(first)})", [" ".join([target, *own]), *filter(None, chosen)]


def _range_of_networks(sweep: Comparison) -> str:
    values = join_with_and([format_quantity(sweep.axis, value) for value in sweep.values])
    return ", ".join(filter(None, [f"{sweep.axis.capitalize()} {values}", tables.describe_fixed(sweep)])) + "."


def _chosen(study: Study, points: Sequence[Point]) -> str:
    """The range of each tuned value over the networks on which the method arrives."""
    values: dict[str, list[float]] = {}
    for point in (point for point in points if math.isfinite(point.tuned)):
        settings, batches, gamma = tuned_values(study, point)
        has_batches = study.tuning and len(study.tuning.batches) > 1
        for name, value in {"learning rate": gamma, **settings, **({"B": batches} if has_batches else {})}.items():
            values.setdefault(name, []).append(value)
    ranges = ", ".join(f"{name} = {format_range(each, tables.format_setting)}" for name, each in values.items())
    return ranges and f"{study.title}: {ranges}."


def _lines(lines: Iterable[str]) -> str:
    return "<br>".join(map(escape, lines))


# --- the details ------------------------------------------------------------------------------------------------------


def _details(result: Comparison) -> Iterator[tuple[str, str]]:
    """The title and the markup of each part."""
    sweeps = result.sweeps
    yield "The winners on each network", "".join(map(_paragraph, summarise(sweeps).split("\n\n")))
    times = "".join(_table(sweeps, *table) for table in tables.cells_of_seconds(sweeps))
    yield "All times", f"<p>{escape(HOW_TO_READ)}</p>{times}"
    yield "Each method's settings and theorem", "".join(map(_study, result.studies, describe_each_study(result)))
    if all(study.traces for study in result.studies):
        yield "The runs", embedded(result.plot_errors(), "The error over steps, bits and seconds on one network.", DPI)
    if has_bands(result) and not text.is_verdict_first(result.studies):  # else the first figure has them
        yield "The worst case", embedded(result.plot(bands=True), BANDS, DPI)
    if any(study.gap or study.exponents for study in result.studies):
        yield "The gap to the bounds", embedded(result.plot_gap(), "Why the bounds lie above the runs.", DPI)
    yield "Notes", _list(list_notes(sweeps, result.network))


def _folded(title: str, markup: str) -> str:
    return f"<details><summary>{escape(title)}</summary>{markup}</details>"


def _list(sentences: Iterable[str]) -> str:
    items = "".join(f"<li>{escape(sentence)}</li>" for sentence in sentences)
    return items and f"<ul>{items}</ul>"


def _paragraph(printed: str) -> str:
    heading, *items = text.unwrap_items(printed)
    return f"<h3>{escape(heading)}</h3>{_list(items)}"


def _table(sweeps: Sequence[Comparison], title: str, cells: Sequence[Sequence[str]]) -> str:
    """The rows of each method form a group."""
    ranges = "".join(
        f"<th colspan={len(sweep.values)}>{escape(f'{sweep.axis} {tables.describe_fixed(sweep)}')}" for sweep in sweeps
    )
    head, *body = ([escape(cell.rstrip()) for cell in row] for row in cells)
    rows = ""
    for method, name, *times in body:
        rows += "<tbody>" if method else ""
        rows += f"<tr><th>{method}<th>{name}<td>{'<td>'.join(times)}"
    top = f"<thead><tr><th><th>{ranges}<tr><th>{'<th>'.join(head)}"
    return f"<div class=wide><table class=all><caption>{escape(title)}</caption>{top}{rows}</table></div>"


def _study(study: Study, printed: str) -> str:
    _, _, details = printed.partition("\n")
    return _folded(f"{study.title}, {study.problem}", f"<pre>{escape(details)}</pre>")

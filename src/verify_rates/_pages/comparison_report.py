"""The report of a comparison as one HTML file.  It loads nothing from elsewhere, and it makes no runs."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from copy import deepcopy
from html import escape

from verify_rates._compare.answer import tables, text
from verify_rates._compare.answer.caveats import caveats
from verify_rates._compare.answer.comparison import Comparison, of_each_study
from verify_rates._compare.answer.headline import headline
from verify_rates._compare.answer.notes import sentences_of_notes
from verify_rates._compare.answer.races import races_of
from verify_rates._compare.answer.result import Study
from verify_rates._compare.answer.winners import summary
from verify_rates._pages.markup import embedded, filled
from verify_rates._plots.compare import has_bands
from verify_rates.checks.reports._store import versions

DPI = 170
BANDS = (
    "The upper panels show the worst case among all problems with the constants of this one. "
    "Each band reaches from the time that an explicit function forces up to the bound."
)


def page_of(result: Comparison) -> str:
    """The gap is in it if it has been asked for before."""
    known = deepcopy(result)  # a copy has no values that are computed on demand
    races = races_of(known.sweeps)
    verdict = [f"{text.first_line(known.studies)}."] if text.is_verdict_first(known.studies) else []
    answer, *opening = [*verdict, *headline(races)]
    return filled(
        "comparison_report.html",
        answer=escape(answer),
        opening=f"<p>{escape(' '.join(opening))}</p>{_list(caveats(known.sweeps, races))}",
        seconds=embedded(known.plot(), "The seconds that each method needs to the target.", DPI),
        winners="".join(map(_paragraph, summary(known.sweeps).split("\n\n"))),
        tables="".join(_table(known.sweeps, *table) for table in tables.cells_of_seconds(known.sweeps)),
        figures="".join(_further_figures(known)),
        notes=_list(sentences_of_notes(known.sweeps, known.network)),
        studies="".join(map(_study, known.studies, of_each_study(known))),
        made=escape(f"verify-rates {versions()['verify-rates']}"),
    )


def _list(sentences: Iterable[str]) -> str:
    items = "".join(f"<li>{escape(sentence)}</li>" for sentence in sentences)
    return items and f"<ul>{items}</ul>"


def _paragraph(printed: str) -> str:
    heading, *items = text.unwrapped(printed)
    return f"<h3>{escape(heading)}</h3>{_list(items)}"


def _table(sweeps: Sequence[Comparison], title: str, cells: Sequence[Sequence[str]]) -> str:
    """The rows of each method form a group."""
    ranges = "".join(
        f"<th colspan={len(sweep.values)}>{escape(f'{sweep.axis} {tables.fixed_in_words(sweep)}')}" for sweep in sweeps
    )
    head, *body = ([escape(cell.rstrip()) for cell in row] for row in cells)
    rows = ""
    for method, name, *times in body:
        rows += "<tbody>" if method else ""
        rows += f"<tr><th>{method}<th>{name}<td>{'<td>'.join(times)}"
    top = f"<thead><tr><th><th>{ranges}<tr><th>{'<th>'.join(head)}"
    return f"<div class=wide><table><caption>{escape(title)}</caption>{top}{rows}</table></div>"


def _further_figures(result: Comparison) -> Iterator[str]:
    if has_bands(result) and not text.is_verdict_first(result.studies):  # else the first figure has them
        yield "<h2>The worst case</h2>"
        yield embedded(result.plot(bands=True), BANDS, DPI)
    if any(study.gap or study.exponents for study in result.studies):
        yield embedded(result.plot_gap(), "Why the bounds lie above the runs.", DPI)
    if all(study.traces for study in result.studies):
        yield "<h2>The runs</h2>"
        yield embedded(result.plot_errors(), "The error over steps, bits and seconds on one network.", DPI)


def _study(study: Study, printed: str) -> str:
    _, _, details = printed.partition("\n")
    name = f"{study.title}, {study.problem}"
    return f"<details><summary>{escape(name)}</summary><pre>{escape(details)}</pre></details>"

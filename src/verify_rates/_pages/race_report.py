"""The report of a race as one HTML file.  It loads nothing from elsewhere.

It opens with the answer, one figure, one table and what was run.  All the rest is folded.
"""

from collections.abc import Iterator
from contextlib import suppress
from copy import deepcopy
from html import escape

from matplotlib.figure import Figure

from verify_rates._job.compare.answer.comparison import Comparison
from verify_rates._job.guarantees.result import Guarantee, Guarantees
from verify_rates._job.race.caption import Captioned, write_caption
from verify_rates._job.race.layout import Layout
from verify_rates._job.race.text import Race
from verify_rates._pages.markup import embedded, filled
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._caching.code_digests import versions

DPI = 170


def page_of(result: Comparison | Guarantees | Guarantee) -> str:
    """A comparison makes no runs for it, so its gap is in it only if that has been asked for before."""
    if isinstance(result, Comparison):
        result = deepcopy(result)  # a copy has no values that are computed on demand
    elif isinstance(result, Guarantee):
        result = result._as_sweep
    race = result._race
    answer, *opening = race.opening or [race.overviews(is_brief=True)[0].title.removesuffix(":")]
    (_, first), *others = _list_figures(result, race)
    details = [("All times, values and theorems", f"<pre>{escape(result.details())}</pre>")]
    details += [(title, embedded(figure, title, DPI)) for title, figure in others]
    return filled(
        "race_report.html",
        answer=escape(answer.partition("\n")[0]),
        opening=f"<p>{'<br>'.join(map(escape, [*answer.splitlines()[1:], *opening]))}</p>",
        figure=embedded(first, "The figure of this answer.", DPI),
        tables=race.html_under_opening(),
        setup=escape(write_caption(race.records, None, Captioned("setup"))),
        details="".join(f"<details><summary>{title}</summary>{markup}</details>" for title, markup in details),
        made=escape(f"verify-rates {versions()['verify-rates']}"),
    )


def _list_figures(result: Comparison | Guarantees, race: Race) -> Iterator[tuple[str, Figure]]:
    if isinstance(result, Guarantees):
        layout = Layout(race.records)
        of_network = [name for name in layout.cases if race.records[0].setting.number(name) is not None]
        yield "The costs", result.plot(x=next(iter([*of_network, *layout.rivals_first]), None))
    else:
        yield "The costs", result.plot()
    with suppress(Unsupported, UsageError):  # there are no curves, or none on a common error
        yield "The runs", result.plot_errors()
    if isinstance(result, Comparison):
        if not result.over and any("forced" in record.checked.costs for record in race.records):
            yield "The worst case", result.plot(bands=True)
        if any(study.gap for study in result.studies):
            yield "The gap to the bounds", result.plot_gap()

"""The answer of a race, as text and as a notebook's cell.

It has a headline, the verdict on the bounds, one table, and each warning that could change them.
"""

import html
import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from verify_rates._job.experiment.caveats import Kind
from verify_rates._job.pricing.run_seconds import MODELLED
from verify_rates._job.race.baselines import compare_with_baselines
from verify_rates._job.race.layout import Layout
from verify_rates._job.race.notes import with_brief_caveats
from verify_rates._job.race.overview import WIDTH, Overview, make_overview, name_errors
from verify_rates._job.race.record import Record, split
from verify_rates._job.race.remarks import say_caveats, say_once
from verify_rates._job.race.standings import group_by_case
from verify_rates._job.race.task import describe_data_and_split
from verify_rates._job.race.winners import NO_RANKING, compare_with_proofs, describe_winners, warn_of_defaults
from verify_rates._support.lists import counted, shared_by_all
from verify_rates._support.screen import LINES, in_columns, paragraphs
from verify_rates._support.views import preformatted

ON_HEADLINE = {Kind.MISSED_BY_MINIMISER, Kind.DOUBTFUL_ORDER, Kind.REDUCED}  # they void or rename a winner
MOST_LINES = 2 * LINES  # of a short answer's table; a longer one leaves networks to the details


@dataclass(frozen=True)
class Race:
    """The records, and the sentences that only their maker can write.

    Attributes
    ----------
    baselines : references that lack some varied quantity of the records, and so get a table of their own.
    verdict : on the bounds.  It opens the answer if it ``leads``, or if the runs have no order.
    findings : sentences that follow the headline.
    notes : those that open the text under the table.
    said : a caveat that the verdict has already.
    has_said_why : whether the verdict says that the runs are too short for their bounds.
    next_steps : the last lines, which keep their breaks.
    shows_forced : whether the short table has the forced costs too.
    """

    records: Sequence[Record]
    baselines: Sequence[Record] = ()
    verdict: str = ""
    leads: bool = False
    findings: Sequence[str] = ()
    notes: Sequence[str] = ()
    said: str = ""
    has_said_why: bool = False
    next_steps: Sequence[str] = ()
    shows_forced: bool = False

    @property
    def headline(self) -> str:
        warnings, others = compare_with_baselines([*self.records, *self.baselines])
        return " ".join([*warnings, *describe_winners(self.records), *others, *self.findings])

    @property
    def on_baselines(self) -> list[str]:
        """What a caption must add, since it has no table of the baselines."""
        return [sentence for some in compare_with_baselines([*self.records, *self.baselines]) for sentence in some]

    @property
    def opening(self) -> list[str]:
        headline, on_task = self.headline, say_caveats(with_brief_caveats(self.records, has_order=True), ON_HEADLINE)
        leads = self.leads or not headline or headline == NO_RANKING
        lines = [self.verdict, headline, *on_task] if leads else [headline, *on_task, self.verdict]
        return list(filter(None, lines))

    def overviews(self, *, is_brief: bool) -> list[Overview]:
        """Problems with several networks or with different goals get a table each."""
        first, groups = self.records[0].setting, [self.records]
        if "problem" in first.of_task & first.named and (
            len(first.case) > 1 or len({one.measure for one in self.records}) > 1
        ):
            groups = list(split(self.records, ("problem",)).values())
        overviews = []
        for records in groups:
            problem = records[0].setting.typed("problem") if len(groups) > 1 else ""
            overview = self._tabulate(records, problem, is_brief=is_brief)
            overviews.append(overview._replace(title=_name_task(records[0], problem, overview.title)))
            if baselines := [one for one in self.baselines if not problem or one.setting.typed("problem") == problem]:
                overviews.append(self._tabulate(baselines, problem, is_brief=is_brief)._replace(title="Baselines:"))
        return _with_notes_once(overviews)

    def _tabulate(self, records: Sequence[Record], problem: str, *, is_brief: bool) -> Overview:
        layout = Layout([_without_problem(one) for one in records] if problem else records)
        in_detail = not is_brief and all(one.setting.follows_network for one in records)  # else a second table has all
        overview = make_overview(layout, in_detail=in_detail, with_forced=self.shows_forced or not is_brief)
        overview = overview._replace(notes=[*overview.notes, *name_errors(layout.records, with_means=not is_brief)])
        return _thinned(overview) if is_brief and layout.records[0].setting.of_network else overview

    def list_notes(self, *, is_brief: bool) -> Iterator[str]:
        """Yield the sentences under the table."""
        records = self.records
        if is_brief:
            records = list(map(_without_reason, records)) if self.has_said_why else records
            records = with_brief_caveats(records, has_order=has_order(records))
        yield from self.notes
        if data := describe_data_and_split([record.task for record in records], is_brief=is_brief):
            yield f"Data: {data}."
        yield from say_caveats(records, set(Kind) - {Kind.SECONDS, *(ON_HEADLINE if is_brief else ())}, said=self.said)
        yield from warn_of_defaults(records)
        yield from describe_network(records, counted(records[0].task.workers, "worker") if data and is_brief else "")
        yield from say_caveats(records, [Kind.SECONDS])

    def write_tables(self, *, is_brief: bool = True) -> str:
        """Return the opening and the tables."""
        tables = []
        for title, table, labels, notes in self.overviews(is_brief=is_brief):
            parts = "\n\n".join(map(str, table.folded(WIDTH, labels)))
            tables.append([in_columns(title, WIDTH), parts, *(in_columns(f"  {note}", WIDTH) for note in notes)])
        return paragraphs([in_columns(line, WIDTH) for line in self.opening], *tables)

    def __str__(self) -> str:
        notes = [in_columns(line, WIDTH) for line in self.list_notes(is_brief=True)]
        return paragraphs([self.write_tables()], [*notes, *self.next_steps])

    def details(self, *further: Iterable[str]) -> str:
        """Return the whole answer, and then the maker's own paragraphs."""
        notes = map(in_columns, [*compare_with_proofs(self.records), *self.list_notes(is_brief=False)])
        return paragraphs([self.write_tables(is_brief=False)], notes, *further)

    def html(self) -> str:
        first, *others = list(map(html.escape, self.opening)) or [""]
        return f"<p>{'<br>'.join([f'<b>{first}</b>', *others])}</p>{self.html_under_opening()}"

    def html_under_opening(self) -> str:
        parts = [
            f"<p>{html.escape(title)}</p>{table.html()}{_as_paragraph(notes)}"
            for title, table, _, notes in self.overviews(is_brief=True)
        ]
        next_steps = preformatted("\n".join(self.next_steps)) if self.next_steps else ""
        return "".join([*parts, _as_paragraph(self.list_notes(is_brief=True)), next_steps])


def has_order(records: Sequence[Record]) -> bool:
    has_rivals = any(len(race) > 1 for race in group_by_case(records).values())
    return has_rivals and any(record.was_tuned or record.leads_with_last for record in records)


def _name_task(record: Record, problem: str, title: str) -> str:
    """Put before the goal what no other line names.  The task of a comparison has only its name."""
    if not (record.task.workers or record.setting.of_task):
        problem = (
            record.task.problem if "method" in record.setting.labels else f"{record.title} on {record.task.problem}"
        )
    return f"{problem}, {title[0].lower()}{title[1:]}" if problem else title


def _as_paragraph(lines: Iterable[str]) -> str:
    return f"<p>{'<br>'.join(map(html.escape, lines))}</p>"


def _without_reason(record: Record) -> Record:
    others = [caveat for caveat in record.caveats if caveat.kind is not Kind.BOUND]
    return replace(record, caveats=others) if math.isfinite(record.steps_to_test) else record


def _without_problem(record: Record) -> Record:
    labels = {name: label for name, label in record.setting.labels.items() if name != "problem"}
    return replace(record, setting=replace(record.setting, labels=labels))


def _with_notes_once(overviews: Sequence[Overview]) -> list[Overview]:
    """A note that several tables share stands under the last of them."""
    return [
        one._replace(notes=[note for note in one.notes if all(note not in later.notes for later in overviews[index:])])
        for index, one in enumerate(overviews, start=1)
    ]


def _thinned(overview: Overview) -> Overview:
    """Keep as many columns as fit side by side, evenly spread, if folding would make the table too long."""
    table, labels = overview.table, overview.labels
    count = len(table.header) - labels
    if labels == 1 or len(table.folded(WIDTH, labels)) * (len(table.rows) + 2) <= MOST_LINES:
        return overview
    for kept in range(count, 0, -1):
        indices = [*range(labels), *(labels + round(k * (count - 1) / max(kept - 1, 1)) for k in range(kept))]
        header, *rows = ([row[index] for index in indices] for row in (table.header, *table.rows))
        if len((thin := table._replace(header=header, rows=rows)).folded(WIDTH, labels)) == 1:
            break
    on_rest = [f"the details have {counted(count - kept, 'more column')}"] if kept < count else []
    return overview._replace(table=thin, notes=[*overview.notes, *on_rest])


def describe_network(records: Sequence[Record], said: str = "") -> Iterator[str]:
    if not (timed := [record for record in records if record.network]):
        return
    shared = shared_by_all([record.network for record in timed])
    if compressed := [record.network for record in timed if record.compressor]:  # it is true of the others too
        shared += [clause for clause in shared_by_all(compressed) if "compressing" in clause and clause not in shared]

    def assumed_alone(record: Record) -> list[str]:
        rest = ", ".join(clause for clause in record.network if clause not in shared)
        return [f"the seconds assume {rest}"] if rest else []

    yield f"{MODELLED}{', '.join(clause for clause in shared if clause != said)}."
    yield from say_once(records, assumed_alone)

"""Give the records of a comparison their caveats: all that can change the choice of a method.  The notes have the rest.

They are about warnings and missing times, about how the samples were dealt to the workers, about a lead that plain SGD
or momentum alone may explain, and about tuning that ended at the edge of its range.
"""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from verify_rates._job.compare.answer.doubts import join_doubts, list_warnings
from verify_rates._job.compare.answer.old_phrases import ends_of, facts_of, has_caveat
from verify_rates._job.compare.answer.records import SPLITS, RecordedPoint
from verify_rates._job.compare.answer.result import Study
from verify_rates._job.experiment.caveats import LEAD_BY_MOMENTUM, Caveat, Kind, on_mean_model
from verify_rates._job.pricing.number_formats import UNCOMPRESSED
from verify_rates._job.race.record import Record
from verify_rates._job.race.standings import Rank, find_standings, list_leaders_by_momentum
from verify_rates._support.lists import grouped, join_with_and

ON_SPLITS = {
    "label": Caveat(
        Kind.REMARK, "the data are non-IID (sorted by label)", ". With the problem's shards=iid, another method may win"
    ),
    "iid": Caveat(
        Kind.REMARK, "the data are IID", ". With the problem's option shards=label (non-IID), another method may win"
    ),
}
SYNCHRONOUS = Caveat(Kind.REMARK, "the tuned runs wait for all workers, so they are synchronous")
LEADING = (Rank.FIRST, Rank.TIED, Rank.UNDECIDED)


def with_caveats(entries: Sequence[RecordedPoint], baselines: Sequence[RecordedPoint]) -> list[RecordedPoint]:
    """Return the entries with their own caveats, and with those of their problem's baselines."""
    by_problem = grouped([*entries, *baselines], lambda entry: entry.study.problem)
    names = {entry.record.task.problem for entry in entries}
    shared = {problem: list(_find_in_problem(own, names)) for problem, own in by_problem.items()}
    entries = [_with(entry, shared[entry.study.problem]) for entry in entries]  # a doubt takes all ranks away

    records = [entry.record for entry in entries]
    ranks = {name: standing.rank for name, standing in find_standings(records, "seconds").items()}
    by_momentum = list_leaders_by_momentum([*records, *(entry.record for entry in baselines)])
    leading_methods = {(one.task.problem, one.title) for one in records if one.setting.name in by_momentum}
    ends = _list_ends(entries, ranks)
    cases = {one.setting.case for one in records}
    ahead = {one.setting.case for one in records if ranks[one.setting.name] is Rank.BEHIND}

    def find(entry: RecordedPoint) -> Iterator[Caveat]:
        record, study, method = entry.record, entry.study, (entry.record.task.problem, entry.record.title)
        yield from _find_missing_time(record, study)
        yield from (caveat for caveat in facts_of(study).caveats if caveat.kind is Kind.BOUND)
        if has_caveat(study, Kind.MEAN_MODEL):
            yield on_mean_model("error")
        if study.arrivals and (updates := study.arrivals[entry.number]).buffer == updates.workers:
            yield SYNCHRONOUS
        is_ahead = ranks[record.setting.name] in LEADING and record.setting.case in ahead
        if entry.point.unpaid and (is_ahead or len(ranks) == len(cases)):  # a single setting is the answer
            yield Caveat(Kind.REDUCED, entry.point.unpaid, is_warning=True)
        if method in leading_methods:
            yield LEAD_BY_MOMENTUM
        if ends.get(method):
            yield Caveat(Kind.REMARK, f"tuning ended at the edge of its range, at {join_with_and(ends[method])}")

    return [_with(entry, list(find(entry))) for entry in entries]


def _with(entry: RecordedPoint, caveats: Sequence[Caveat]) -> RecordedPoint:
    return entry._replace(record=replace(entry.record, caveats=[*entry.record.caveats, *caveats]))


def _find_in_problem(entries: Sequence[RecordedPoint], problems: Collection[str]) -> Iterator[Caveat]:
    """These name their methods themselves."""
    studies = list({id(entry.study): entry.study for entry in entries}.values())
    doubts = join_doubts(studies)
    yield from (Caveat.of_sentence(Kind.DOUBTFUL_ORDER, doubt, is_warning=True) for doubt in doubts)
    yield from (warning for warning in list_warnings(studies) if warning.text not in doubts)
    for title in dict.fromkeys(study.title for study in studies if has_caveat(study, Kind.UNCOMPRESSED)):
        yield Caveat(Kind.UNCOMPRESSED, f"{title} runs {UNCOMPRESSED} here", is_warning=True)
    for entry in (entry for entry in entries if entry.record.is_reference):
        for caveat in _find_missing_time(entry.record, entry.study):
            yield caveat._replace(fact=f"for the baseline {entry.record.title}, {caveat.fact}")
    if len({entry.record.title for entry in entries}) > 1:
        yield from _find_in_rivals(studies, entries[0].record.task.problem, problems)


def _find_in_rivals(studies: Sequence[Study], problem: str, problems: Collection[str]) -> Iterator[Caveat]:
    name = problem.rpartition(", ")[0]
    if (split := facts_of(studies[0]).split) in ON_SPLITS and not all(
        f"{name}, {one}" in problems for one in SPLITS.values()
    ):
        yield ON_SPLITS[split]
    # SlowMo and CO2 without overlap are one method, but their papers have different momenta.
    momenta = {study.title: study.defaults["beta"] for study in studies if study.defaults.get("beta")}
    if len(set(momenta.values())) > 1:
        fact = f"{join_with_and(momenta)} have different defaults of beta, which may decide between them"
        yield Caveat(Kind.REMARK, fact, "; give each beta=[0, 0.5, 0.9]")


def _find_missing_time(record: Record, study: Study) -> Iterator[Caveat]:
    """A method without a time has not simply lost."""
    if not study.is_measured and study.why_no_prediction:
        yield Caveat(Kind.NO_TUNED_TIME, study.why_no_prediction, is_warning=True)
    elif study.is_measured and study.shortfall and not math.isfinite(record.cost.size):
        yield Caveat(Kind.NO_TUNED_TIME, f"there is no tuned time, since {study.shortfall}", is_warning=True)


def _list_ends(entries: Sequence[RecordedPoint], ranks: Mapping[str, Rank]) -> dict[tuple[str, str], dict[str, None]]:
    """Name each method's values at an end of their range.  A sole winner is left out, as a wider range helps it."""
    ends: dict[tuple[str, str], dict[str, None]] = {}
    for entry in entries if len(entries) > 1 else ():
        if ranks[entry.record.setting.name] is not Rank.FIRST:
            values = (f"{name} = {value:.5g}" for name, value in ends_of(entry.point).items())
            ends.setdefault((entry.record.task.problem, entry.record.title), {}).update(dict.fromkeys(values))
    return ends

"""Choose the notes of a short answer and of a short caption.  The details, the rows and a whole caption have all.

A note stays if it can change the order of the settings.  So a new kind of caveat stays, with its advice.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from verify_rates._job.experiment.caveats import Caveat, Kind
from verify_rates._job.race.changed_values import list_surprises_of_bound
from verify_rates._job.race.record import Record
from verify_rates._job.race.remarks import merge_caveats
from verify_rates._job.race.standings import group_by_case
from verify_rates._support.lists import join_with_and
from verify_rates.theory._typeset.captions import format_value

ONLY_IN_DETAILS = {Kind.INHERITED_VALUE, Kind.UNKNOWN_MINIMUM}
BRIEF = {
    Kind.UNTUNED_BATCH: "the batch size is not tuned",
    Kind.TUNED_ON_HELD_OUT: "the same held-out data tune and measure the result",
}
REASON = re.compile(r"( among \d+ workers)?(: .*)?$")  # of a caveat on the seconds; it takes several lines
SLIGHT_ROUNDING = 1.25  # of a compression ratio; a search for the best learning rate is hardly finer


def with_brief_caveats(records: Sequence[Record], *, has_order: bool) -> list[Record]:
    """If the runs have no order, the bounds are the answer, and keep the reason why one is missing or untested.

    A doubt takes the winner from a whole race, so it is said of all its settings.
    """
    doubts = {
        case: [caveat for record in race for caveat in record.caveats if caveat.kind is Kind.DOUBTFUL_ORDER]
        for case, race in group_by_case(records).items()
    }
    merged = merge_caveats(records, lambda one: [*_list_brief(one, has_order=has_order), *doubts[one.setting.case]])
    return [replace(record, caveats=merged[record.setting.name]) for record in records]


def _list_brief(record: Record, *, has_order: bool) -> Iterator[Caveat]:
    remarks = [one for one in record.caveats if one.kind is Kind.BOUND][1:]  # the first one gives the reason
    is_in_doubt = record.is_contradicted or record.is_suspect
    keeps_bounds = not has_order or is_in_doubt or record.bounded.has_claim
    left_out = ONLY_IN_DETAILS | (set() if keeps_bounds else {Kind.BOUND})
    if not (keeps_bounds or record.has_bounded_cost):  # no number rests on these values
        left_out |= {Kind.VALUES_OF_BOUND}
    of_bound = {name: record.bounded.values[name] for name in list_surprises_of_bound(record)}
    has_others_in_table = of_bound and all(record.choices.get(name, one) != one for name, one in of_bound.items())
    for caveat in record.caveats:
        if caveat.kind in left_out or caveat in remarks:
            continue
        if caveat.kind is Kind.ROUNDED_RATIO and record.shares:
            asked, kept = (f"{100 * share:.3g} %" for share in record.shares)
            if max(record.shares) > SLIGHT_ROUNDING * min(record.shares):
                yield caveat._replace(fact=f"rounding keeps {kept} of the entries, not {asked}", advice="")
        elif caveat.kind in BRIEF:
            yield caveat._replace(fact=BRIEF[caveat.kind], advice="")
        elif caveat.kind is Kind.SECONDS:
            yield caveat._replace(fact=REASON.sub("", caveat.fact), advice="")
        elif caveat.kind is Kind.VALUES_OF_BOUND and has_others_in_table:
            values = join_with_and(f"{name}={format_value(value)}" for name, value in of_bound.items())
            yield caveat._replace(fact=f"the bound is for {values}")
        else:
            yield caveat
